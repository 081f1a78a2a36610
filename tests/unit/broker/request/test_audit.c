/* The audit log, and the limit on lines about clients. */
#include "base/fairness/account.h"
#include "broker/api/handlers.h"
#include "broker/node/node.h"
#include "broker/request/audit_backlog.h"
#include "broker/request/caller.h"
#include "broker/request/net.h"
#include "proto/field.h"
#include "proto/schema/AlterUserScramCredentials.h"
#include "proto/schema/CreateAcls.h"
#include "proto/schema/DeleteTopics.h"
#include "tests/unit/broker/support/node_world.h"
#include "tests/wire/requests.h"

static const struct authorizer refuses = {.super_users = NULL}, allows = {.super_users = "User:ANONYMOUS"};

static struct node_world *begin(const struct authorizer *a)
{
    static const char *const sets[] = {"num.serving.threads=1"};
    struct node_world *w = node_world_new(1, 1, sets, 1);

    CHECK_EQ(node_topic(w, "orders", 1, NULL, 0), 0);
    w->whole->node->authorizer = a;
    return w;
}

static void end(struct node_world *w)
{
    w->whole->node->authorizer = NULL;
    node_world_drop(w);
}

/* Counts the occurrences of `text` in the node's log. */
static int logged(struct node_world *w, const char *text)
{
    struct arena *a = &w->requests[1].arena;
    int n = 0;

    for (const char *at = arena_str(a, io_recent_log(w->whole->io, a)); (at = strstr(at, text)); at++)
        n++;
    return n;
}

/* Deletes n topics, of which the last is "orders", and returns the error for that one. */
static int16_t topics_delete(struct node_world *w, int n)
{
    struct DeleteTopicsRequest *in = node_in(w, 0, API_DeleteTopics);
    struct arena *a = &w->requests[0].arena;
    const struct DeleteTopicsResponse *out;

    in->topic_names.v = arena_array(a, struct slice, n);
    in->topic_names.n = n;
    in->timeout_ms = 5000;
    for (int i = 0; i < n; i++)
        in->topic_names.v[i] = SLICE(i == n - 1 ? "orders" : arena_printf(a, "x%d", i));
    out = node_request(w, 0, 4, in);
    for (int i = 0; i < out->responses.n; i++)
        if (slice_eq(out->responses.v[i].name, SLICE("orders")))
            return out->responses.v[i].error_code;
    return -1;
}

/* An allowed administrative change gets a line in the audit log at any log level, even after many denied requests and other changes. */
TEST(audit, logs_every_allowed_change)
{
    struct node_world *w = begin(&refuses);

    CHECK(topics_delete(w, 100) != 0);
    w->whole->node->authorizer = &allows;
    trace_logger_set(io_trace(w->whole->io), TRACE_ROOT, TRACE_FATAL);
    CHECK_EQ(topics_delete(w, 100), 0);
    CHECK_EQ(logged(w, "allowed: User:ANONYMOUS from "), 100);
    CHECK_EQ(logged(w, "DELETE TOPIC orders (DeleteTopics)"), 1);
    end(w);
}

/* Gives each array one element. All strings are "orders", and resources are topics. */
static void fill(struct arena *a, const struct proto_type *type, int version, void *message)
{
    for (const struct proto_field *f = type->fields; f < type->fields + type->n_fields; f++) {
        void *at = (char *)message + f->offset;
        struct proto_array *array = at;

        if (!proto_in(f->versions, version))
            continue;
        if (f->flags & PROTO_ARRAY) {
            at = f->kind == PROTO_STRUCT ? proto_new(f->sub, a, 1) : arena_alloc(a, proto_item_size(f));
            *array = (struct proto_array){.v = at, .n = 1};
        }
        if (f->kind == PROTO_STRUCT)
            fill(a, f->sub, version, at);
        else if (f->kind == PROTO_STRING)
            *(struct slice *)at = SLICE("orders");
        else if (strcmp(f->name, "resourceType") == 0)
            *(int8_t *)at = CONFIG_TOPIC;
    }
}

/* Tokens need a login, so test_controller_requests.c has them. */
static bool names_a_change(const char *api)
{
    static const char *const verbs[] = {"Create", "Alter",      "Delete",         "Remove",
                                        "Elect",  "Unregister", "UpdateFeatures", "AddRaftVoter"};

    for (size_t i = 0; i < sizeof(verbs) / sizeof(verbs[0]); i++)
        if (strstr(api, verbs[i]))
            return !strstr(api, "Token") && strcmp(api, "DeleteShareGroupState") != 0; /* brokers send that */
    return false;
}

/* Each API for clients whose name says that it changes something appears in the audit log. */
TEST(audit, covers_every_api_that_changes_something)
{
    struct node_world *w = begin(&allows);
    struct arena *a = &w->requests[0].arena;

    for (const struct handler *h = handler_next(NULL); h; h = handler_next(h)) {
        const char *api = proto_api(h->key)->name;
        const int version = proto_api(h->key)->stable_max;
        void *in;

        if (!(h->on & ON_BROKER) || !names_a_change(api))
            continue;
        in = node_in(w, 0, h->key);
        fill(a, h->in, version, in);
        (void)node_request(w, 0, version, in);
        if (!logged(w, arena_printf(a, "(%s)", api)) && !logged(w, arena_printf(a, ": %s ", api)))
            test_fail(__FILE__, __LINE__, "%s isn't logged", api);
        CHECK(h->traits & AUDITED);
    }
    end(w);
}

static int16_t commit_error(struct node_world *w, const char *group, const char *member)
{
    const struct OffsetCommitResponse *out = node_request(
        w, 0, 8,
        WIRE_BUILD(&w->requests[0], OffsetCommit, .group = group, .member = member, .topic = "orders"));

    return out->topics.v[0].partitions.v[0].error_code;
}

/* No reset of offsets takes effect without its line. While the audit log is behind, the reset is refused, but a
 * member's commit isn't. */
TEST(audit, a_reset_of_offsets_needs_room_in_the_log)
{
    struct node_world *w = begin(&allows);
    struct account *user = account_open(w->whole->node->accounts, SLICE("ANONYMOUS"));
    const int16_t try_again = err_wire(E_COORDINATOR_LOAD_IN_PROGRESS);

    account_charge(user, ACCOUNT_LOG_LINES, AUDIT_USER_LINES_MAX);
    CHECK_EQ(commit_error(w, "reset", NULL), try_again);
    CHECK(commit_error(w, "joined", "member") != try_again);
    CHECK_EQ(logged(w, "OffsetCommit groupId="), 0);
    account_charge(user, ACCOUNT_LOG_LINES, -AUDIT_USER_LINES_MAX);
    (void)commit_error(w, "reset", NULL);
    CHECK_EQ(logged(w, "OffsetCommit groupId=reset"), 1);
    account_unref(user);
    end(w);
}

/* The audit log names the setting, ACL or user that was changed, and contains no secrets. */
TEST(audit, records_changes_without_secrets)
{
    struct node_world *w = begin(&allows);
    struct arena *a = &w->requests[0].arena;

    (void)node_alter(w, 0, CONFIG_TOPIC, "orders", "retention.ms", "1");
    CHECK(logged(
        w,
        "resourceType=TOPIC resourceName=orders configs=[{name=retention.ms configOperation=SET value=1}]"));
    (void)node_alter(w, 0, CONFIG_BROKER, "1", "listener.name.plaintext.ssl.key.password", "SECRET");
    (void)node_alter(w, 0, CONFIG_BROKER, "1", "of.a.plugin", "SECRET");
    (void)node_alter(w, 0, CONFIG_TOPIC, "orders", "sasl.jaas.config", "SECRET");
    CHECK_EQ(logged(w, "value=(hidden)"), 3);

    struct AlterUserScramCredentialsRequest *users = node_in(w, 0, API_AlterUserScramCredentials);
    PROTO_ARRAY_NEW(a, AlterUserScramCredentialsRequest_ScramCredentialUpsertion, users->upsertions, 1);
    users->upsertions.v[0].name = slice_of("b\0b \n\033", 6);
    users->upsertions.v[0].salt = users->upsertions.v[0].salted_password = SLICE("SECRET");
    (void)node_request(w, 0, -1, users);
    CHECK(logged(w, "upsertions=[{name=\"b\\x00b \\x0a\\x1b\" mechanism=0 iterations=0}]"));
    CHECK(!logged(w, "SECRET"));

    struct CreateAclsRequest *acls = node_in(w, 0, API_CreateAcls);
    PROTO_ARRAY_NEW(a, CreateAclsRequest_AclCreation, acls->creations, 50);
    for (int i = 0; i < 50; i++)
        acls->creations.v[i] = (struct CreateAclsRequest_AclCreation){.resource_type = RES_TOPIC,
                                                                      .resource_name = SLICE("orders"),
                                                                      .resource_pattern_type = ACL_LITERAL,
                                                                      .principal = SLICE("User:eve"),
                                                                      .host = SLICE("*"),
                                                                      .operation = OP_READ,
                                                                      .permission_type = ACL_ALLOW};
    (void)node_request(w, 0, -1, acls);
    CHECK(logged(w, "resourceType=TOPIC resourceName=orders resourcePatternType=LITERAL principal=User:eve "
                    "host=* operation=READ permissionType=ALLOW"));
    CHECK_EQ(logged(w, "principal=User:eve"), 50);
    end(w);
}

/* If a client is denied many times, only the first denials get an audit line. A later line reports how many were suppressed, even if no
 * further request arrives. */
TEST(audit, limits_refusals_and_counts_the_rest)
{
    struct node_world *w = begin(&refuses);

    CHECK(topics_delete(w, CLIENT_LINES_MAX + 80) != 0);
    CHECK_EQ(logged(w, "denied: "), CLIENT_LINES_MAX);
    CHECK_EQ(trace_count(io_trace(w->whole->io), TR_audit_denied), CLIENT_LINES_MAX + 80);
    node_run(w, CLIENT_LOG_S * 1000);
    CHECK(logged(w, "left out 80 more lines of the kind audit_denied"));
    end(w);
}

struct flooding {
    struct msg msg;
    struct net_loop *on;
    bool done;
};

static void flood_run(struct msg *msg)
{
    struct flooding *f = container_of(msg, struct flooding, msg);
    struct client_log *log = net_client_log(f->on->net);
    const struct addr attacker = sim_addr(5, 1);
    int lines = 0;

    for (int i = 0; i < 1000; i++)
        lines += client_log_admits(log, &attacker, TR_net_bad_request);
    CHECK_EQ(lines, CLIENT_LINES_MAX);
    CHECK(client_log_admits(log, &attacker, TR_net_refused_login));
    for (int i = 0; i < 4 * CLIENT_LOG_ROWS; i++)
        CHECK(client_log_admits(log, &(struct addr){.ip = {1, (uint8_t)i, (uint8_t)(i >> 8)}},
                                TR_net_bad_request));
    f->done = true;
}

/* When one client address exceeds the rate limit for one kind of audit line, lines of other kinds and of other addresses are still
 * logged. */
TEST(audit, rate_limit_is_per_address_and_kind_of_line)
{
    struct node_world *w = begin(NULL);
    struct flooding f = {.on = w->whole->node->net[0]};

    loop_post(f.on->loop, &f.msg, flood_run);
    node_run(w, 10);
    CHECK(f.done);
    end(w);
}

struct other_protocol {
    struct msg msg;
    struct net_loop *on;
};

static void authorize_without_request(struct msg *msg)
{
    struct net_loop *on = container_of(msg, struct other_protocol, msg)->on;
    const struct principal impostor = {.type = principal_broker.type, .name = principal_broker.name};
    const struct addr peer = sim_addr(5, 1);
    struct caller_identity c = {on, net_client_log(on->net), &impostor, &peer, "/path"};

    CHECK(!caller_authorize(&c, OP_DELETE, RES_TOPIC, SLICE("a")));
    c.principal = &principal_broker;
    CHECK(caller_authorize(&c, OP_DELETE, RES_TOPIC, SLICE("b")));
    CHECK(caller_authorize(&c, OP_READ, RES_TOPIC, SLICE("c")));
}

/* A request of another protocol is authorized and logged like one of Kafka's. The broker's name alone gives no rights. */
TEST(audit, needs_no_kafka_request)
{
    struct node_world *w = begin(&refuses);
    struct other_protocol call = {.on = w->whole->node->net[0]};

    loop_post(call.on->loop, &call.msg, authorize_without_request);
    node_run(w, 100);
    CHECK_EQ(logged(w, "denied: Broker:ANONYMOUS from 10.0.0.5: DELETE TOPIC a (/path)"), 1);
    CHECK_EQ(logged(w, "allowed: Broker:ANONYMOUS from 10.0.0.5: DELETE TOPIC b (/path)"), 1);
    CHECK_EQ(logged(w, "(/path)"), 2);
    end(w);
}
