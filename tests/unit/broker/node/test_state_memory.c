/* Groups, transactional ids and metadata stay within their memory limits (base/fairness/growth.h), and existing ones keep working. */
#include "base/trace.h"
#include "proto/schema/AlterClientQuotas.h"
#include "proto/schema/AlterConfigs.h"
#include "proto/schema/AlterUserScramCredentials.h"
#include "proto/schema/CreateAcls.h"
#include "proto/schema/FindCoordinator.h"
#include "proto/schema/InitProducerId.h"
#include "proto/schema/OffsetCommit.h"
#include "tests/unit/broker/services/group/group_client.h"
#include "tests/unit/broker/support/node_world.h"
#include "tests/unit/metadata/meta_world.h"

enum { LIMIT = 1 << 20, TRIES_MAX = 20000 };

/* A name of that length, another one for each i. */
static char *long_name(struct arena *a, int i, int len)
{
    return arena_printf(a, "%0*d", len, i);
}

/* ---- groups ---- */

static void limited_init(struct group_world *w, size_t limit)
{
    group_world_init(w);
    w->config.memory_max = limit;
    groups_configure(w->groups, &w->config);
    group_world_topic(w, "a", 8);
}

static int16_t join_error(const struct group_request *a)
{
    int16_t code = GROUP_OUT(a, JoinGroup)->error_code;

    return code == err_wire(E_MEMBER_ID_REQUIRED) ? 0 : code;
}

static int16_t add_member(struct group_world *w, const char *group, int i)
{
    return join_error(JOIN(w, .group = group, .version = 3, .topic = long_name(&w->arena, i, 10000)));
}

static int16_t add_member_id(struct group_world *w, const char *group, int i)
{
    return join_error(JOIN(w, .group = group));
}

static int16_t add_consumer(struct group_world *w, const char *group, int i)
{
    struct group_client c = {.id = long_name(&w->arena, i, 2000), .group = group, .topics = 1};

    return group_client_heartbeat(w, &c);
}

static int16_t add_offset(struct group_world *w, const char *group, int i)
{
    return group_world_commit(w, group, "a", i, 1);
}

static int16_t add_pending_offset(struct group_world *w, const char *group, int i)
{
    struct step_producer producer = {.id = i};
    int16_t code;

    w->producer = &producer;
    code = group_world_commit(w, group, "a", 0, 1);
    w->producer = NULL;
    return code;
}

static const struct {
    int16_t (*add)(struct group_world *w, const char *group, int i);
} additions[] = {{add_member}, {add_member_id}, {add_consumer}, {add_offset}, {add_pending_offset}};

/* A single group that keeps adding members or offsets is refused before it uses half of the coordinator's memory limit, so other groups can
 * still grow. */
TEST_EACH(state_memory, one_group_leaves_memory_for_others, additions)
{
    struct group_world w;
    int16_t code = 0;

    limited_init(&w, LIMIT);
    for (int i = 0; i < TRIES_MAX && !code; i++)
        code = row->add(&w, "g", i);
    CHECK_EQ(code, err_wire(E_COORDINATOR_NOT_AVAILABLE));
    CHECK(heap_used(w.state) > LIMIT / 16 && heap_used(w.state) < LIMIT / 2);
    CHECK_EQ(row->add(&w, "other", 0), 0);
    group_world_drop(&w);
}

/* When there is no memory for a new group, existing groups can still commit, add members and rebalance, even after a failover. */
TEST_EACH(state_memory, existing_groups_work_when_no_new_one_fits, additions)
{
    struct group_client c[2] = {{.id = "one", .group = "new", .topics = 1},
                                {.id = "two", .group = "new", .topics = 1}};
    struct group_request *joined[2];
    struct group_world w;
    int16_t code = 0;

    limited_init(&w, LIMIT);
    CHECK_EQ(add_offset(&w, "classic", 0), 0);
    CHECK_EQ(group_client_heartbeat(&w, &c[0]), 0);
    for (int i = 0; i < TRIES_MAX && !code; i++)
        code = row->add(&w, long_name(&w.arena, i, 1000), 0);
    CHECK_EQ(code, err_wire(E_COORDINATOR_NOT_AVAILABLE));
    CHECK(heap_used(w.state) > LIMIT / 2 && heap_used(w.state) < LIMIT);
    CHECK_EQ(add_offset(&w, "classic", 1), 0);
    group_world_stable(&w, "classic", joined, 2);
    group_world_failover(&w);
    group_clients_run(&w, c, 2, 4);
    CHECK_EQ(group_client_owned(&c[1]), 4);
    group_world_drop(&w);
}

/* A group coordinator that has loaded more state than its memory limit allows still accepts heartbeats, commits that overwrite an offset,
 * and leaving members. It refuses an offset for a new partition. */
TEST(state_memory, requests_that_add_no_state_work_beyond_the_limit)
{
    struct group_client c = {.id = "one", .group = "new", .topics = 1};
    struct group_request *joined;
    struct group_world w;

    limited_init(&w, LIMIT);
    CHECK_EQ(add_offset(&w, "simple", 0), 0);
    group_clients_run(&w, &c, 1, 2);
    group_world_stable(&w, "classic", &joined, 1);
    w.config.memory_max = 1;
    group_world_failover(&w);
    CHECK_EQ(add_offset(&w, "simple", 1), err_wire(E_COORDINATOR_NOT_AVAILABLE));
    CHECK_EQ(add_offset(&w, "simple", 0), 0);
    CHECK_EQ(add_pending_offset(&w, "simple", 7), 0);
    joined = JOIN(&w, .group = "classic", .id = joined_member_id(joined));
    CHECK_EQ(join_error(joined), 0);
    CHECK_EQ(
        GROUP_OUT(group_world_sync(&w, "classic", joined, "more than it had before"), SyncGroup)->error_code,
        err_wire(E_COORDINATOR_NOT_AVAILABLE));
    CHECK_EQ(GROUP_OUT(group_world_sync(&w, "classic", joined, "some partitions"), SyncGroup)->error_code, 0);
    CHECK_EQ(group_client_heartbeat(&w, &c), 0);
    c.epoch = -1;
    CHECK_EQ(group_client_heartbeat(&w, &c), 0);
    group_world_drop(&w);
}

/* Even if a group coordinator has loaded somewhat more state than its memory limit allows, a member still gets the partitions of a member
 * that has left. */
TEST(state_memory, partitions_are_reassigned_above_the_memory_limit)
{
    struct group_client c[2] = {{.id = "one", .topics = 1}, {.id = "two", .topics = 1}};
    struct group_world w;

    limited_init(&w, LIMIT);
    for (int i = 0; i < 500; i++)
        CHECK_EQ(add_offset(&w, "simple", i), 0);
    group_clients_run(&w, c, 2, 4);
    w.config.memory_max = heap_used(w.state) / 10 * 9;
    group_world_failover(&w);
    c[1].epoch = -1;
    CHECK_EQ(group_client_heartbeat(&w, &c[1]), 0);
    for (int i = 0; i < 3; i++) {
        group_world_run(&w, 5000);
        CHECK_EQ(group_client_heartbeat(&w, &c[0]), 0);
    }
    CHECK_EQ(group_client_owned(&c[0]), 8);
    group_world_drop(&w);
}

/* Even without a memory limit, a classic group refuses new members with GROUP_MAX_SIZE_REACHED once it is too large for its one record in
 * __consumer_offsets. */
TEST(state_memory, classic_group_is_limited_by_its_record_size)
{
    struct group_world w;
    int16_t code = 0;

    limited_init(&w, 0);
    for (int i = 0; i < 1000 && !code; i++)
        code = add_member(&w, "g", i);
    CHECK_EQ(code, err_wire(E_GROUP_MAX_SIZE_REACHED));
    group_world_drop(&w);
}

/* A group of 1,000 members fits within the group coordinator's memory limit on a node with 512 MB. */
TEST(state_memory, large_group_fits_on_a_small_node)
{
    struct group_request *joined[1000];
    struct group_world w;

    limited_init(&w, 32 << 20);
    group_world_stable(&w, "g", joined, 1000);
    group_world_drop(&w);
}

/* Matches as many topics as `arg` says. */
static enum err many_topics(void *arg, const struct image *image, struct slice regex,
                            const struct step_request *by, struct arena *a, struct slice **topics, int32_t *n)
{
    if (!image)
        return E_OK;
    *n = *(int *)arg;
    *topics = arena_alloc(a, (size_t)*n * sizeof(**topics));
    for (int i = 0; i < *n; i++)
        (*topics)[i] = SLICE(long_name(a, i, 200));
    return E_OK;
}

/* If a regular expression that 100 members subscribe to begins to match many more topics, heartbeats still succeed and the group's memory
 * stays within its limit. */
TEST(state_memory, regex_matches_stay_within_the_memory_limit)
{
    struct group_client c;
    struct group_world w;
    int topics = 0;

    limited_init(&w, LIMIT);
    w.config.topics_matching = many_topics;
    w.config.arg = &topics;
    groups_configure(w.groups, &w.config);
    for (int i = 0; i < 100; i++) {
        c = (struct group_client){.id = long_name(&w.arena, i, 3), .regex = ".*"};
        CHECK_EQ(group_client_heartbeat(&w, &c), 0);
    }
    topics = 100;
    CHECK_EQ(group_client_heartbeat(&w, &c), 0);
    CHECK(heap_used(w.state) < LIMIT / 4);
    group_world_drop(&w);
}

/* ---- a whole node ---- */

static int16_t node_add_group(struct node_world *w, int i)
{
    const void *in = WIRE_BUILD(&w->requests[0], OffsetCommit,
                                .group = long_name(&w->requests[0].arena, i, 30000), .topic = "t");

    return ((struct OffsetCommitResponse *)node_request(w, 0, 9, in))->topics.v[0].partitions.v[0].error_code;
}

static int16_t node_add_transactional_id(struct node_world *w, int i)
{
    struct InitProducerIdRequest *in = node_in(w, 0, API_InitProducerId);

    in->transactional_id = SLICE(long_name(&w->requests[0].arena, i, 30000));
    in->transaction_timeout_ms = 1000;
    return ((struct InitProducerIdResponse *)node_request(w, 0, 4, in))->error_code;
}

static int16_t node_add_topic(struct node_world *w, int i)
{
    char name[16];

    snprintf(name, sizeof(name), "t%d", i);
    return node_topic(w, name, 200, NULL, 0);
}

static const struct {
    int16_t (*add)(struct node_world *w, int i);
    enum err err;
} kinds[] = {{node_add_group, E_COORDINATOR_NOT_AVAILABLE},
             {node_add_transactional_id, E_COORDINATOR_NOT_AVAILABLE},
             {node_add_topic, E_POLICY_VIOLATION}};

/* A node refuses new groups, transactional ids and topics at a limit derived from its memory, also after a restart. It counts each
 * refusal. */
TEST_EACH(state_memory, node_refuses_what_does_not_fit, kinds)
{
    const char *sets[] = {"offsets.topic.num.partitions=2", "transaction.state.log.num.partitions=2",
                          "max.new.id.bytes=30000"};
    struct sim_options o = sim_plain(1);
    struct node_world *w;
    int n = 0;

    o.memory_max = 32 << 20;
    w = node_world_with(&o, 1, sets, 3);
    CHECK_EQ(node_topic(w, "t", 1, NULL, 0), 0);
    for (int8_t type = 0; type < 2; type++) {
        struct FindCoordinatorRequest *find = node_in(w, 0, API_FindCoordinator);
        find->key = SLICE("g");
        find->key_type = type;
        (void)node_request(w, 0, 3, find);
    }
    node_run(w, 500);
    while (n < 100 && row->add(w, n) == 0)
        n++;
    CHECK(n > 5 && n < 100);
    node_world_stop(w);
    node_world_start(w);
    node_run(w, 500);
    for (int i = 0; i < 100 && row->add(w, n) == 0; i++) /* loading may use a little less memory */
        n++;
    CHECK_EQ(row->add(w, n), err_wire(row->err));
    CHECK(n < 100);
    CHECK_EQ(trace_count(io_trace(w->whole->io), TR_state_memory_full), 2);
    node_world_drop(w);
}

/* ---- metadata ---- */

#define CALL_CONTROLLER(w, Api, decide, in, version)                                                         \
    ((struct Api##Response *)call_controller(w, decide, in, &Api##Response_type, version))

static void *call_controller(struct ctl_world *w, ctl_decide_fn decide, const void *in,
                             const struct proto_type *response, int16_t version)
{
    void *out = proto_new(response, &w->arena, 1);

    ctl_world_call(w, decide, in, out, version);
    return out;
}

static int16_t add_partitions(struct ctl_world *w, int i)
{
    const void *in = BUILD_REQUEST(&w->arena, CreatePartitions, .topic = "t", .partitions = 2 + 3 * i);

    return CALL_CONTROLLER(w, CreatePartitions, decide_create_partitions, in, 3)->results.v[0].error_code;
}

static int16_t add_setting(struct ctl_world *w, int i)
{
    struct AlterConfigsRequest *in = proto_new(&AlterConfigsRequest_type, &w->arena, 1);

    PROTO_ARRAY_NEW(&w->arena, AlterConfigsRequest_AlterConfigsResource, in->resources, 1);
    in->resources.v[0].resource_type = CONFIG_GROUP;
    in->resources.v[0].resource_name = SLICE(long_name(&w->arena, i, 10000));
    PROTO_ARRAY_NEW(&w->arena, AlterConfigsRequest_AlterableConfig, in->resources.v[0].configs, 1);
    in->resources.v[0].configs.v[0].name = in->resources.v[0].configs.v[0].value = SLICE("x");
    return CALL_CONTROLLER(w, AlterConfigs, decide_alter_configs, in, 2)->responses.v[0].error_code;
}

static int16_t add_acl(struct ctl_world *w, int i)
{
    struct CreateAclsRequest *in = proto_new(&CreateAclsRequest_type, &w->arena, 1);

    PROTO_ARRAY_NEW(&w->arena, CreateAclsRequest_AclCreation, in->creations, 1);
    in->creations.v[0] =
        (struct CreateAclsRequest_AclCreation){.resource_type = RES_GROUP,
                                               .resource_name = SLICE(long_name(&w->arena, i, 10000)),
                                               .resource_pattern_type = ACL_LITERAL,
                                               .principal = SLICE("User:a"),
                                               .host = SLICE("*"),
                                               .operation = OP_READ,
                                               .permission_type = ACL_ALLOW};
    return CALL_CONTROLLER(w, CreateAcls, decide_create_acls, in, 3)->results.v[0].error_code;
}

static int16_t add_quota(struct ctl_world *w, int i)
{
    struct AlterClientQuotasRequest *in = proto_new(&AlterClientQuotasRequest_type, &w->arena, 1);
    struct AlterClientQuotasRequest_EntryData *e;

    PROTO_ARRAY_NEW(&w->arena, AlterClientQuotasRequest_EntryData, in->entries, 1);
    e = &in->entries.v[0];
    PROTO_ARRAY_NEW(&w->arena, AlterClientQuotasRequest_EntityData, e->entity, 1);
    e->entity.v[0].entity_type = SLICE("user");
    e->entity.v[0].entity_name = SLICE(long_name(&w->arena, i, 1000));
    PROTO_ARRAY_NEW(&w->arena, AlterClientQuotasRequest_OpData, e->ops, 1);
    e->ops.v[0].key = SLICE("producer_byte_rate");
    e->ops.v[0].value = 1000;
    return CALL_CONTROLLER(w, AlterClientQuotas, decide_alter_client_quotas, in, 1)->entries.v[0].error_code;
}

static int16_t add_user(struct ctl_world *w, int i)
{
    struct AlterUserScramCredentialsRequest *in =
        proto_new(&AlterUserScramCredentialsRequest_type, &w->arena, 1);

    PROTO_ARRAY_NEW(&w->arena, AlterUserScramCredentialsRequest_ScramCredentialUpsertion, in->upsertions, 1);
    in->upsertions.v[0] = (struct AlterUserScramCredentialsRequest_ScramCredentialUpsertion){
        .name = SLICE(long_name(&w->arena, i, 10)),
        .mechanism = 1,
        .iterations = 4096,
        .salt = SLICE(long_name(&w->arena, i, 1000)),
        .salted_password = SLICE(long_name(&w->arena, i, 32))};
    return CALL_CONTROLLER(w, AlterUserScramCredentials, decide_alter_scram, in, 0)->results.v[0].error_code;
}

static const struct {
    int16_t (*add)(struct ctl_world *w, int i);
} changes[] = {{add_partitions}, {add_setting}, {add_acl}, {add_quota}, {add_user}};

/* Once the metadata that clients create reaches the controller's memory limit, further additions get POLICY_VIOLATION. Deleting a topic
 * frees memory for them. */
TEST_EACH(state_memory, metadata_is_limited, changes)
{
    struct ctl_world w;
    int16_t code;
    int n = 0;

    ctl_world_start(&w);
    ctl_world_broker(&w, 1, NULL);
    w.rules.memory_max = LIMIT / 4;
    CHECK_EQ(ctl_world_topic(&w, "t", 1, 1)->error_code, 0);
    CHECK_EQ(ctl_world_topic(&w, "large", 10, 1)->error_code, 0);
    while (!(code = row->add(&w, n)) && n < 1000)
        n++;
    CHECK_EQ(code, err_wire(E_POLICY_VIOLATION));
    CHECK(n > 5);
    const void *removal = BUILD_REQUEST(&w.arena, DeleteTopics, .topic = "large");
    CHECK_EQ(CALL_CONTROLLER(&w, DeleteTopics, decide_delete_topics, removal, 6)->responses.v[0].error_code,
             0);
    CHECK_EQ(row->add(&w, n), 0);
    ctl_world_stop(&w);
}

static int16_t add_topic_named(struct ctl_world *w, const char *name, int partitions)
{
    return ctl_world_topic(w, name, partitions, 1)->error_code;
}

static int16_t add_numbered_topic(struct ctl_world *w, int i)
{
    return add_topic_named(w, long_name(&w->arena, i, 10), 1);
}

static const struct {
    int16_t (*add)(struct ctl_world *w, int i);
} tenant_changes[] = {{add_numbered_topic}, {add_partitions}, {add_setting}};

/* A user who adds metadata until it is refused leaves room for another one, even if it has enlarged the other's topic. */
TEST_EACH(state_memory, the_largest_user_of_the_metadata_leaves_room, tenant_changes)
{
    const struct ctl_user bob = {SLICE("bob"), USER_ORDINARY}, eve = {SLICE("eve"), USER_ORDINARY};
    struct ctl_world w;

    ctl_world_start(&w);
    ctl_world_broker(&w, 1, NULL);
    w.rules.memory_max = LIMIT;
    w.user = bob;
    CHECK_EQ(add_topic_named(&w, "t", 1), 0);
    w.user = eve;
    for (int i = 0; !row->add(&w, i); i++)
        CHECK(i < 1000);
    CHECK(image_memory_of(ctl_image(w.c), eve.name) > LIMIT / 2);
    w.user = bob;
    CHECK_EQ(add_topic_named(&w, "more", 30), 0);
    ctl_world_stop(&w);
}

/* When many small users have filled the metadata, a super user can still lock them out, and the nodes get their internal topics. */
TEST(state_memory, full_metadata_has_room_for_super_users_and_nodes)
{
    struct ctl_world w;
    int n = 0;

    ctl_world_start(&w);
    ctl_world_broker(&w, 1, NULL);
    w.rules.memory_max = LIMIT;
    do
        w.user = (struct ctl_user){slice_of(long_name(&w.arena, ++n, 4), 4), USER_ORDINARY};
    while (n < 1000 && !add_numbered_topic(&w, n));
    CHECK_EQ(add_acl(&w, 0), err_wire(E_POLICY_VIOLATION));
    w.user.rank = USER_SUPER;
    CHECK_EQ(add_acl(&w, 0), 0);
    CHECK_EQ(add_quota(&w, 0), 0);
    CHECK_EQ(add_user(&w, 0), 0);
    w.user.rank = USER_ORDINARY;
    CHECK_EQ(add_topic_named(&w, "__consumer_offsets", 50), 0);
    CHECK_EQ(image_memory_of(ctl_image(w.c), w.user.name), 0);
    ctl_world_stop(&w);
}
