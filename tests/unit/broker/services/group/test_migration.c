#include "group_client.h"
#include "proto/schema/ConsumerProtocolAssignment.h"
#include "proto/schema/JoinGroup.h"
#include "proto/schema/LeaveGroup.h"
#include "proto/schema/ListGroups.h"
#include "proto/schema/SyncGroup.h"

/* Consumers that change from the classic protocol to the new one, or back. */

static struct slice classic_assignment(struct group_world *w, int member, int members, int partitions)
{
    struct ConsumerProtocolAssignment out;
    struct bytes b;
    struct slice copy;

    proto_defaults(&ConsumerProtocolAssignment_type, &out);
    PROTO_ARRAY_NEW(&w->arena, ConsumerProtocolAssignment_TopicPartition, out.assigned_partitions, 1);
    out.assigned_partitions.v[0].topic = SLICE("a");
    out.assigned_partitions.v[0].partitions.v = arena_array(&w->arena, int32_t, PARTITIONS_MAX);
    for (int p = member; p < partitions; p += members)
        out.assigned_partitions.v[0].partitions.v[out.assigned_partitions.v[0].partitions.n++] = p;
    bytes_init(&b, w->heap);
    bytes_add(&b, "\0\0", 2);
    CHECK_OK(proto_encode(&ConsumerProtocolAssignment_type, 0, &out, &b, NULL));
    copy = arena_copy(&w->arena, bytes_slice(&b));
    bytes_drop(&b);
    return copy;
}

/* Sends SyncGroup. As the leader, the client assigns the partitions round-robin. */
static struct group_request *classic_sync(struct group_world *w, const struct JoinGroupResponse *j,
                                          int partitions)
{
    struct SyncGroupRequest *in = proto_new(&SyncGroupRequest_type, &w->arena, 1);

    in->group_id = SLICE("g");
    in->member_id = j->member_id;
    in->generation_id = j->generation_id;
    in->protocol_type = j->protocol_type;
    in->protocol_name = j->protocol_name;
    PROTO_ARRAY_NEW(&w->arena, SyncGroupRequest_SyncGroupRequestAssignment, in->assignments, j->members.n);
    for (int i = 0; i < j->members.n; i++) {
        in->assignments.v[i].member_id = j->members.v[i].member_id;
        in->assignments.v[i].assignment = classic_assignment(w, i, j->members.n, partitions);
    }
    return group_world_send(w, API_SyncGroup, 5, in);
}

static void classic_assigned(struct group_world *w, struct group_client *c, struct slice bytes)
{
    struct ConsumerProtocolAssignment in;
    size_t used;

    if (bytes.len == 0)
        return;
    CHECK_OK(proto_decode_prefix(&ConsumerProtocolAssignment_type, 0, slice_of(bytes.p + 2, bytes.len - 2),
                                 &w->arena, &in, &used));
    for (int i = 0; i < in.assigned_partitions.n; i++)
        for (int j = 0; j < in.assigned_partitions.v[i].partitions.n; j++)
            c->has[0][in.assigned_partitions.v[i].partitions.v[j]] = true;
}

static void classic_client_step(struct group_world *w, struct group_client *c, int partitions)
{
    if (c->join && c->join->responded) {
        const struct JoinGroupResponse *out = GROUP_OUT(c->join, JoinGroup);
        if (out->error_code == err_wire(E_UNKNOWN_MEMBER_ID))
            c->id = "";
        else
            c->id = joined_member_id(c->join);
        c->epoch = out->generation_id;
        c->sync = out->error_code ? NULL : classic_sync(w, out, partitions);
        c->join = NULL;
    } else if (c->sync && c->sync->responded) {
        c->member = GROUP_OUT(c->sync, SyncGroup)->error_code == 0;
        if (c->member)
            classic_assigned(w, c, GROUP_OUT(c->sync, SyncGroup)->assignment);
        c->sync = NULL;
    } else if (c->member) {
        c->member = group_world_heartbeat(w, "g", c->id, c->epoch) == 0;
        if (!c->member)
            memset(c->has, 0, sizeof(c->has));
    } else if (!c->join && !c->sync) {
        c->join = JOIN(w, .id = c->id, .topic = "a", .session_ms = 45000);
    }
}

static void leave_group(struct group_world *w, struct group_client *c)
{
    struct LeaveGroupRequest *in = proto_new(&LeaveGroupRequest_type, &w->arena, 1);

    if (c->classic) {
        in->group_id = SLICE("g");
        PROTO_ARRAY_NEW(&w->arena, LeaveGroupRequest_MemberIdentity, in->members, 1);
        in->members.v[0].member_id = SLICE(c->id);
        CHECK_EQ(GROUP_OUT(group_world_send(w, API_LeaveGroup, 5, in), LeaveGroup)->members.v[0].error_code,
                 0);
    } else {
        c->epoch = -1;
        CHECK_EQ(group_client_heartbeat(w, c), 0);
    }
    memset(c, 0, sizeof(*c));
}

enum { CLIENTS = 4 };

/* Runs the clients until every partition has an owner. */
static void run_until_assigned(struct group_world *w, struct group_client *c, int partitions)
{
    int sum = 0;

    for (int i = 0; i < 200 && sum < partitions; i++) {
        sum = 0;
        for (int j = 0; j < CLIENTS; j++) {
            if (c[j].classic)
                classic_client_step(w, &c[j], partitions);
            else
                CHECK_EQ(group_client_heartbeat(w, &c[j]), 0);
            group_clients_check_owners(c, CLIENTS);
        }
        for (int j = 0; j < CLIENTS; j++)
            sum += group_client_owned(&c[j]);
        group_world_run(w, 500);
    }
    CHECK_EQ(sum, partitions);
}

static const char *group_type(struct group_world *w)
{
    struct ListGroupsRequest in = {.states_filter = {NULL, 0}};
    struct group_request *a = group_world_send(w, API_ListGroups, 5, &in);

    return GROUP_OUT(a, ListGroups)->groups.n == 0
               ? "none"
               : arena_str(&a->arena, GROUP_OUT(a, ListGroups)->groups.v[0].group_type);
}

static const bool failovers[] = {false, true};
/* Consumers migrate one by one to the new protocol and back. After each step every partition has exactly one owner, with or without a
 * coordinator failover. */
TEST_EACH(consumer_group, consumers_change_protocol_one_by_one, failovers)
{
    static const char *const ids[CLIENTS] = {"new-0", "new-1", "new-2", "new-3"};
    struct group_client c[CLIENTS] = {{0}};
    struct group_world w;

    group_world_init(&w);
    w.config.upgrade = w.config.downgrade = true;
    groups_configure(w.groups, &w.config);
    group_world_topic(&w, "a", 8);
    for (int i = 0; i < CLIENTS; i++)
        c[i] = (struct group_client){.id = "", .classic = true};
    run_until_assigned(&w, c, 8);
    CHECK_STR(group_type(&w), "classic");
    for (int i = 0; i < CLIENTS; i++) {
        leave_group(&w, &c[i]);
        c[i] = (struct group_client){.id = ids[i], .topics = 1};
        run_until_assigned(&w, c, 8);
        CHECK_STR(group_type(&w), "consumer");
        if (*row)
            group_world_failover(&w);
    }
    for (int i = 0; i < CLIENTS; i++) {
        leave_group(&w, &c[i]);
        c[i] = (struct group_client){.id = "", .classic = true};
        run_until_assigned(&w, c, 8);
        CHECK_STR(group_type(&w), i < CLIENTS - 1 ? "consumer" : "classic");
        if (*row)
            group_world_failover(&w);
    }
    group_world_drop(&w);
}

/* Offsets of an open transaction survive the group's change from the consumer to the classic protocol, and become visible when the
 * transaction commits. */
TEST(consumer_group, pending_offsets_survive_a_protocol_change)
{
    static const struct step_producer producer = {.id = 100};
    struct group_client c[CLIENTS] = {{.id = "m", .topics = 1}};
    struct group_world w;

    group_world_init(&w);
    w.config.upgrade = w.config.downgrade = true;
    groups_configure(w.groups, &w.config);
    group_world_topic(&w, "a", 8);
    for (int i = 1; i < CLIENTS; i++)
        c[i] = (struct group_client){.id = "", .classic = true};
    while (group_client_owned(&c[CLIENTS - 1]) == 0)
        run_until_assigned(&w, c, 8);
    CHECK_STR(group_type(&w), "consumer");
    w.producer = &producer;
    CHECK_EQ(group_world_commit(&w, "g", "a", 0, 5), 0);
    CHECK_EQ(group_world_commit(&w, "g", "b", 0, 6), 0);
    w.producer = NULL;
    leave_group(&w, &c[0]);
    c[0] = (struct group_client){.id = "", .classic = true};
    run_until_assigned(&w, c, 8);
    CHECK_STR(group_type(&w), "classic");
    CHECK_EQ(group_world_committed(&w, "g", "a", 0), -1);
    group_world_transaction_ended(&w, producer.id, true);
    CHECK_EQ(group_world_committed(&w, "g", "a", 0), 5);
    group_world_drop(&w);
}

static const uint64_t seeds[] = {1, 2, 3, 4, 5, 6, 7, 8, 9, 10};
/* In a group with both classic and consumer protocol members, a partition never has two owners, despite crashes, failovers and failed
 * appends. */
TEST_EACH(consumer_group, no_partition_has_two_owners_in_mixed_groups, seeds)
{
    struct group_world w;
    struct group_client c[CLIENTS] = {{0}};
    struct test_random random;
    char ids[4000][16];
    int next = 0, migrations = 0;
    bool consumer = false;

    test_random_init(&random, *row);
    group_world_init(&w);
    w.config.upgrade = w.config.downgrade = true;
    groups_configure(w.groups, &w.config);
    group_world_topic(&w, "a", 8);
    for (int i = 0; i < 4000; i++) {
        struct group_client *one = &c[test_random_below(&random, CLIENTS)];
        uint64_t what = test_random_below(&random, 200);
        w.append = what > 20 && test_random_below(&random, 20) == 0 ? E_COORDINATOR_NOT_AVAILABLE : E_OK;
        if (what == 0) {
            group_world_failover(&w);
        } else if (what <= 2) {
            memset(one, 0, sizeof(*one)); /* crashes without leaving the group */
        } else if (what < 15 && !one->id) {
            snprintf(ids[next], sizeof(ids[next]), "m%d", next);
            *one = (struct group_client){
                .id = ids[next++], .topics = 1, .classic = test_random_below(&random, 2)};
            one->id = one->classic ? "" : one->id;
        } else if (what < 60) {
            group_world_run(&w, (int64_t)test_random_below(&random, 1000));
        } else if (one->id && one->classic) {
            classic_client_step(&w, one, 8);
        } else if (one->id) {
            (void)group_client_heartbeat(&w, one);
        }
        group_clients_check_owners(c, CLIENTS);
        if (i % 50 == 0 && i > 50) {
            migrations += consumer != (strcmp(group_type(&w), "consumer") == 0);
            consumer = strcmp(group_type(&w), "consumer") == 0;
        }
    }
    w.append = E_OK;
    for (int i = 0; i < CLIENTS; i++)
        if (!c[i].id)
            c[i] = (struct group_client){.id = "", .classic = true};
    group_world_run(&w, 1);
    for (int i = 0; i < 200; i++) {
        for (int j = 0; j < CLIENTS; j++) {
            if (c[j].classic)
                classic_client_step(&w, &c[j], 8);
            else
                (void)group_client_heartbeat(&w, &c[j]);
        }
        group_world_run(&w, 500);
    }
    run_until_assigned(&w, c, 8);
    CHECK(migrations > 0);
    group_world_drop(&w);
}

/* If a consumer group refuses a classic member, the response has neither a protocol name nor a member id, as in Kafka. */
TEST(consumer_group, refused_classic_member_gets_no_id)
{
    struct group_client c = {.id = "m", .topics = 1};
    const struct JoinGroupResponse *out;
    struct group_world w;

    group_world_init(&w);
    w.config.upgrade = w.config.downgrade = true;
    groups_configure(w.groups, &w.config);
    group_world_topic(&w, "a", 1);
    CHECK_EQ(group_client_heartbeat(&w, &c), 0);
    out = GROUP_OUT(JOIN(&w, .id = "nobody", .type = "connect", .session_ms = 45000), JoinGroup);
    CHECK_EQ(out->error_code, err_wire(E_INCONSISTENT_GROUP_PROTOCOL));
    CHECK(out->protocol_name.p == NULL && out->member_id.len == 0);
    group_world_drop(&w);
}

/* The leader of a classic group can assign arbitrary partition numbers. An upgrade to the new protocol drops negative and duplicate
 * ones. */
TEST(consumer_group, upgrade_drops_negative_and_repeated_partitions)
{
    static const char assignment[] = "\0\0\0\0\0\1\0\1a\0\0\0\4"
                                     "\x88\0\0\0\xff\xff\xff\xff\0\0\0\1\0\0\0\1\xff\xff\xff\xff";
    struct SyncGroupRequest_SyncGroupRequestAssignment to = {
        .assignment = slice_of(assignment, sizeof(assignment) - 1)};
    struct SyncGroupRequest sync = {.group_id = SLICE("g"), .assignments = {&to, 1}};
    struct group_client classic = {0}, c = {.id = "m"};
    struct group_request *joined;
    struct group_world w;

    group_world_init(&w);
    w.config.upgrade = true;
    groups_configure(w.groups, &w.config);
    group_world_topic(&w, "a", 2);
    joined = JOIN(&w, .id = "", .topic = "a", .version = 3, .session_ms = 45000);
    group_world_run(&w, 10000);
    sync.member_id = to.member_id = GROUP_OUT(joined, JoinGroup)->member_id;
    sync.generation_id = GROUP_OUT(joined, JoinGroup)->generation_id;
    CHECK_EQ(GROUP_OUT(group_world_send(&w, API_SyncGroup, 3, &sync), SyncGroup)->error_code, 0);
    c.topics = 2;
    CHECK_EQ(group_client_heartbeat(&w, &c), 0);
    CHECK_STR(group_type(&w), "consumer");
    joined = JOIN(&w, .id = joined_member_id(joined), .topic = "a", .session_ms = 45000);
    classic_assigned(&w, &classic,
                     GROUP_OUT(classic_sync(&w, GROUP_OUT(joined, JoinGroup), 0), SyncGroup)->assignment);
    CHECK_EQ(group_client_owned(&classic), 2);
    group_world_drop(&w);
}

static bool deny_allocation(struct allowance *a, size_t bytes)
{
    return false;
}

/* If a ConsumerGroupHeartbeat runs out of memory while it converts a classic group to the consumer protocol, it fails and the group stays
 * classic. */
TEST(consumer_group, an_upgrade_without_memory_changes_nothing)
{
    struct allowance none = {.count = deny_allocation};
    struct group_client c[CLIENTS] = {{0}}, newcomer = {.id = "new-0"};
    struct group_world w;

    group_world_init(&w);
    w.config.upgrade = true;
    groups_configure(w.groups, &w.config);
    group_world_topic(&w, "a", 8);
    for (int i = 0; i < CLIENTS; i++)
        c[i] = (struct group_client){.id = "", .classic = true};
    run_until_assigned(&w, c, 8);
    w.allowance = &none;
    w.append = E_UNKNOWN_SERVER_ERROR; /* as the coordinator does when an allowance is exceeded */
    CHECK_EQ(group_client_heartbeat(&w, &newcomer), err_wire(E_UNKNOWN_SERVER_ERROR));
    w.allowance = NULL;
    w.append = E_OK;
    CHECK_STR(group_type(&w), "classic");
    group_world_drop(&w);
}

/* A classic group in which two members have the same partition isn't upgraded, because Kafka couldn't load the result. */
TEST(consumer_group, a_partition_with_two_owners_prevents_the_upgrade)
{
    struct group_client c[CLIENTS], joiner = {.id = "new", .topics = 1};
    struct slice record, second;
    struct group_world w;
    uint8_t *found;

    group_world_init(&w);
    w.config.upgrade = true;
    group_world_topic(&w, "a", CLIENTS);
    for (int i = 0; i < CLIENTS; i++)
        c[i] = (struct group_client){.id = "", .classic = true};
    run_until_assigned(&w, c, CLIENTS);
    record = w.log[w.log_n - 1].value;
    second = classic_assignment(&w, 1, CLIENTS, CLIENTS);
    found = memmem(record.p, record.len, second.p, second.len);
    CHECK(found);
    memcpy(found, classic_assignment(&w, 0, CLIENTS, CLIENTS).p, second.len);
    group_world_failover(&w);
    CHECK_EQ(group_client_heartbeat(&w, &joiner), err_wire(E_GROUP_ID_NOT_FOUND));
    CHECK_STR(group_type(&w), "classic");
    group_world_drop(&w);
}
