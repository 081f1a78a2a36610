/* One user can't take the connections, the open files or the audit log from the others. */
#include "base/fairness/account.h"
#include "base/trace.h"
#include "broker/node/node.h"
#include "broker/request/audit_backlog.h"
#include "metadata/acl.h"
#include "metadata/image.h"
#include "metadata/payer.h"
#include "proto/schema/CreateAcls.h"
#include "proto/schema/DeleteGroups.h"
#include "proto/schema/DeleteRecords.h"
#include "proto/schema/Fetch.h"
#include "proto/schema/SaslAuthenticate.h"
#include "proto/schema/SaslHandshake.h"
#include "tests/unit/broker/support/node_world.h"

enum { ADMIN, EVE, BOB, SPARE }; /* the connections */
enum { PARTITIONS = 4 };

/* False: the node has closed the connection. */
static bool log_in(struct node_world *w, int i, const char *user)
{
    struct SaslHandshakeRequest *handshake = node_in(w, i, API_SaslHandshake);
    struct SaslAuthenticateRequest *in;

    handshake->mechanism = SLICE("PLAIN");
    (void)node_request(w, i, 1, handshake);
    in = node_in(w, i, API_SaslAuthenticate);
    in->auth_bytes = SLICE(arena_printf(&w->requests[i].arena, " %s secret", user));
    in->auth_bytes.p[0] = in->auth_bytes.p[1 + strlen(user)] = 0;
    node_send(w, i, 1, in);
    node_run(w, 100);
    return w->wires[i].open;
}

/* topic NULL: the cluster. */
static void allow(struct node_world *w, const char *principal, enum acl_operation op, const char *topic)
{
    struct CreateAclsRequest *in = node_in(w, ADMIN, API_CreateAcls);

    PROTO_ARRAY_NEW(&w->requests[ADMIN].arena, CreateAclsRequest_AclCreation, in->creations, 1);
    in->creations.v[0] =
        (struct CreateAclsRequest_AclCreation){.resource_type = topic ? RES_TOPIC : RES_CLUSTER,
                                               .resource_name = topic ? SLICE(topic) : CLUSTER_NAME,
                                               .resource_pattern_type = ACL_LITERAL,
                                               .principal = SLICE(principal),
                                               .host = SLICE("*"),
                                               .operation = (int8_t)op,
                                               .permission_type = ACL_ALLOW};
    (void)node_request(w, ADMIN, -1, in);
}

/* Everybody may do everything, except with the cluster. */
static struct node_world *begin(const char *setting)
{
    const char *const sets[] = {
        "num.serving.threads=1",
        "listener.security.protocol.map=PLAINTEXT:SASL_PLAINTEXT,CONTROLLER:PLAINTEXT",
        "inter.broker.listener.name=PLAINTEXT",
        "sasl.enabled.mechanisms=PLAIN",
        "sasl.mechanism.inter.broker.protocol=PLAIN",
        ("listener.name.plaintext.plain.sasl.jaas.config=org.apache.kafka.common.security.plain."
         "PlainLoginModule required "
         "username=admin password=secret user_admin=secret user_eve=secret user_bob=secret;"),
        "authorizer.class.name=org.apache.kafka.metadata.authorizer.StandardAuthorizer",
        "super.users=User:admin;User:ANONYMOUS",
        "allow.everyone.if.no.acl.found=true",
        setting};
    struct node_world *w = node_world_new(1, 1, sets, (int)(sizeof(sets) / sizeof(sets[0])) - !setting);

    CHECK(log_in(w, ADMIN, "admin") && log_in(w, EVE, "eve"));
    allow(w, "User:admin", OP_ALTER, NULL);
    CHECK_EQ(node_topic(w, "t", PARTITIONS, NULL, 0), 0);
    return w;
}

/* Stands for what eve holds on many other connections. */
static void charge_eve(struct node_world *w, enum account_kind kind, int64_t amount)
{
    struct account *eve = account_open(w->whole->node->accounts, SLICE("eve"));

    account_charge(eve, kind, amount);
    account_unref(eve);
}

/* ---- connections ---- */

/* Near max.connections the largest user can't log in again, but a smaller one can. */
TEST(user_limits, the_largest_user_gets_no_more_connections)
{
    struct node_world *w = begin("max.connections=100");

    charge_eve(w, ACCOUNT_CONNECTIONS, 82);
    CHECK(!log_in(w, SPARE, "eve"));
    CHECK(log_in(w, BOB, "bob"));
    charge_eve(w, ACCOUNT_CONNECTIONS, -82);
    CHECK_EQ(accounts_used(w->whole->node->accounts, ACCOUNT_CONNECTIONS), 3);
    node_world_drop(w);
}

/* A super user is served beyond max.connections, and no other user is. */
TEST(user_limits, super_users_connect_to_a_full_broker)
{
    struct node_world *w = begin("max.connections=0");

    node_send(w, EVE, -1, node_in(w, EVE, API_Metadata));
    node_run(w, 100);
    CHECK(w->wires[ADMIN].open && !w->wires[EVE].open);
    node_world_drop(w);
}

/* ---- payers ---- */

/* Eve may name other payers, and names the super user. */
static struct node_world *begin_with_service(const char *setting)
{
    struct node_world *w = begin(setting);

    allow(w, "User:eve", OP_WRITE, PAYER_RIGHT_TOPIC);
    allow(w, "User:eve", OP_DESCRIBE_CONFIGS, NULL);
    w->wires[EVE].client_id = PAYER_CLIENT_ID_PREFIX "admin";
    return w;
}

/* The connections that a full broker keeps for super users aren't for a service that names one. */
TEST(user_limits, a_payer_gives_no_connection_to_a_full_broker)
{
    struct node_world *w = begin_with_service("max.connections=0");

    node_send(w, EVE, -1, node_in(w, EVE, API_Metadata));
    node_run(w, 100);
    CHECK(!w->wires[EVE].open);
    node_world_drop(w);
}

/* Dead letters are written with the rights of the setting's owner. So that must be the user who has logged in. */
TEST(user_limits, a_payer_doesnt_own_a_setting)
{
    const char *const name = "errors.deadletterqueue.topic.name";
    struct node_world *w = begin_with_service(NULL);

    (void)node_alter(w, EVE, CONFIG_GROUP, "g", name, "dlq.t");
    CHECK(slice_eq(
        image_config_owner(w->whole->node->serving->v[0]->image, CONFIG_GROUP, SLICE("g"), SLICE(name)),
        SLICE("eve")));
    node_world_drop(w);
}

/* ---- files ---- */

static void send_fetch(struct node_world *w, int i, int wait_ms, int min_bytes)
{
    node_send(w, i, 12,
              WIRE_BUILD(&w->requests[i], Fetch, .topic = "t", .partitions = PARTITIONS,
                         .max_wait_ms = wait_ms, .min_bytes = min_bytes));
}

static int count_fetched(struct node_world *w, int i)
{
    const struct FetchResponse *out = node_wait(w, i, 5000);
    int n = 0;

    for (int p = 0; p < PARTITIONS; p++)
        n += out->responses.v[0].partitions.v[p].records.len > 0;
    return n;
}

static struct node_world *begin_with_records(size_t bytes)
{
    struct node_world *w = begin(NULL);

    for (int p = 0; p < PARTITIONS; p++)
        CHECK_EQ(node_produce(w, "t", p, &(struct node_batch){.producer_id = -1, .n = 1, .fill = bytes})
                     ->error_code,
                 0);
    return w;
}

/* The files of a fetch count while it waits, and until its response has been sent. */
TEST(user_limits, files_count_until_the_response_is_sent)
{
    struct node_world *w = begin_with_records(500000);
    const struct accounts *all = w->whole->node->accounts;

    send_fetch(w, EVE, 200, INT32_MAX);
    node_run(w, 100);
    CHECK_EQ(accounts_used(all, ACCOUNT_FILES), PARTITIONS);
    sim_partition(w->sim, 1, NODE_CLIENT, true);
    node_run(w, 200);
    CHECK_EQ(accounts_used(all, ACCOUNT_FILES), PARTITIONS);
    sim_partition(w->sim, 1, NODE_CLIENT, false);
    CHECK_EQ(count_fetched(w, EVE), PARTITIONS);
    CHECK_EQ(accounts_used(all, ACCOUNT_FILES), 0);
    node_world_drop(w);
}

/* A user who holds many files gets one partition without waiting, and at last none. Another user gets all. */
TEST(user_limits, the_largest_user_fetches_fewer_partitions)
{
    struct node_world *w = begin_with_records(10);
    const int64_t part = io_files_max(w->whole->io) / 8 / 32;

    charge_eve(w, ACCOUNT_FILES, 24 * part);
    send_fetch(w, EVE, 60000, INT32_MAX);
    CHECK_EQ(count_fetched(w, EVE), 1);
    charge_eve(w, ACCOUNT_FILES, 3 * part);
    send_fetch(w, EVE, 100, 1);
    CHECK_EQ(count_fetched(w, EVE), 0);
    CHECK(log_in(w, BOB, "bob"));
    send_fetch(w, BOB, 100, 1);
    CHECK_EQ(count_fetched(w, BOB), PARTITIONS);
    charge_eve(w, ACCOUNT_FILES, -27 * part);
    node_world_drop(w);
}

/* ---- the audit log ---- */

static void send_group_deletions(struct node_world *w, int i, int n)
{
    struct DeleteGroupsRequest *in = node_in(w, i, API_DeleteGroups);
    struct arena *a = &w->requests[i].arena;

    in->groups_names.v = arena_array(a, struct slice, n);
    in->groups_names.n = n;
    for (int k = 0; k < n; k++)
        in->groups_names.v[k] = SLICE(arena_printf(a, "g%d", k));
    node_send(w, i, -1, in);
    node_run(w, 500);
}

static uint64_t count_audit_lines(const struct node_world *w)
{
    return trace_count(io_trace(w->whole->io), TR_audit_allowed);
}

/* While the log stalls, only the user who has filled it waits, and every change gets its line. The node can stop meanwhile. */
TEST(user_limits, too_many_audit_lines_delay_only_their_user)
{
    enum { MANY = AUDIT_USER_LINES_MAX + 10 };
    struct node_world *w = begin(NULL);
    const uint64_t before = count_audit_lines(w);

    CHECK(log_in(w, BOB, "bob"));
    sim_log_behind(w->sim, 1, true);
    send_group_deletions(w, EVE, MANY);
    CHECK_EQ(count_audit_lines(w), before + MANY);
    send_group_deletions(w, EVE, MANY);
    send_group_deletions(w, BOB, 1);
    CHECK_EQ(node_topic(w, "u", 1, NULL, 0), 0);
    CHECK(node_has_response(w, BOB) && !node_has_response(w, EVE));
    CHECK_EQ(count_audit_lines(w), before + MANY + 2);
    sim_log_behind(w->sim, 1, false);
    (void)node_wait(w, EVE, 1000);
    CHECK_EQ(count_audit_lines(w), before + 2 * MANY + 2);
    node_run(w, 100);
    sim_log_behind(w->sim, 1, true);
    send_group_deletions(w, EVE, MANY);
    send_group_deletions(w, EVE, 1);
    node_world_drop(w);
}

static void send_record_deletions(struct node_world *w, int n)
{
    struct DeleteRecordsRequest *in = node_in(w, EVE, API_DeleteRecords);
    struct arena *a = &w->requests[EVE].arena;

    PROTO_ARRAY_NEW(a, DeleteRecordsRequest_DeleteRecordsTopic, in->topics, n);
    for (int i = 0; i < n; i++)
        in->topics.v[i].name = SLICE(arena_printf(a, "t%d", i));
    node_send(w, EVE, -1, in);
    node_run(w, 1000);
}

/* A request that is handled in steps waits between two of them while its user has too many audit lines. The node can stop meanwhile. */
TEST(user_limits, a_long_request_pauses_while_the_audit_log_is_behind)
{
    struct node_world *w = begin(NULL);
    const uint64_t before = count_audit_lines(w);

    sim_log_behind(w->sim, 1, true);
    send_record_deletions(w, 2 * AUDIT_USER_LINES_MAX);
    CHECK(count_audit_lines(w) <= before + AUDIT_USER_LINES_MAX && !node_has_response(w, EVE));
    sim_log_behind(w->sim, 1, false);
    (void)node_wait(w, EVE, 1000);
    CHECK_EQ(count_audit_lines(w), before + 2 * AUDIT_USER_LINES_MAX);
    sim_log_behind(w->sim, 1, true);
    send_record_deletions(w, 2 * AUDIT_USER_LINES_MAX);
    node_world_drop(w);
}
