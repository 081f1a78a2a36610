/* Share groups in the group coordinator. The tests play the share coordinator, by group_world_end_task(). */
#include "broker/services/share/group/share_internal.h"
#include "proto/schema/AlterShareGroupOffsets.h"
#include "proto/schema/DeleteGroups.h"
#include "proto/schema/ShareGroupHeartbeat.h"
#include "tests/unit/broker/services/group/group_world.h"

static struct slice group = {(uint8_t *)"g", 1};

struct sharer {
    const char *id;
    int32_t epoch;
    int32_t partitions; /* that it has */
};

/* Sends a full heartbeat for the topic t. */
static enum err beat(struct group_world *w, struct sharer *m)
{
    struct slice topic = SLICE("t");
    struct ShareGroupHeartbeatRequest in = {.group_id = group,
                                            .member_id = SLICE(m->id),
                                            .member_epoch = m->epoch,
                                            .subscribed_topic_names = {&topic, 1}};
    const struct ShareGroupHeartbeatResponse *out =
        group_world_send(w, API_ShareGroupHeartbeat, 1, &in)->r.out;

    if (out->error_code)
        return err_of_wire(out->error_code);
    m->epoch = out->member_epoch;
    m->partitions = out->assignment && out->assignment->topic_partitions.n
                        ? out->assignment->topic_partitions.v[0].partitions.n
                        : 0;
    return E_OK;
}

static int32_t partitions_after_beat(struct group_world *w, struct sharer *m)
{
    CHECK_OK(beat(w, m));
    return m->partitions;
}

/* A member has joined, and the two partitions of t are being initialized. */
static struct sharer begin(struct group_world *w)
{
    struct sharer a = {.id = "a"};

    group_world_init(w);
    group_world_topic(w, "t", 2);
    CHECK_OK(beat(w, &a));
    return a;
}

static void begin_empty(struct group_world *w)
{
    struct sharer a = begin(w);

    group_world_end_task(w, E_OK);
    a.epoch = -1;
    CHECK_OK(beat(w, &a));
}

static struct group_request *delete_group(struct group_world *w, int16_t version)
{
    static const struct DeleteGroupsRequest in = {.groups_names = {&group, 1}};

    return group_world_send(w, API_DeleteGroups, version, &in);
}

static void check_deletion(const struct group_request *r, enum err err)
{
    CHECK(r->responded);
    CHECK_EQ(GROUP_OUT(r, DeleteGroups)->results.v[0].error_code, err_wire(err));
}

/* Sets the start offset of partition 0 of t. */
static const struct AlterShareGroupOffsetsResponse *alter(struct group_world *w, int64_t offset)
{
    struct AlterShareGroupOffsetsRequest *in = proto_new(&AlterShareGroupOffsetsRequest_type, &w->arena, 1);
    struct AlterShareGroupOffsetsResponse *out =
        proto_new(&AlterShareGroupOffsetsResponse_type, &w->arena, 1);

    in->group_id = group;
    PROTO_ARRAY_NEW(&w->arena, AlterShareGroupOffsetsRequest_AlterShareGroupOffsetsRequestTopic, in->topics,
                    1);
    PROTO_ARRAY_NEW(&w->arena, AlterShareGroupOffsetsRequest_AlterShareGroupOffsetsRequestPartition,
                    in->topics.v[0].partitions, 1);
    in->topics.v[0].partitions.v[0].start_offset = offset;
    PROTO_ARRAY_NEW(&w->arena, AlterShareGroupOffsetsResponse_AlterShareGroupOffsetsResponseTopic,
                    out->responses, 1);
    PROTO_ARRAY_NEW(&w->arena, AlterShareGroupOffsetsResponse_AlterShareGroupOffsetsResponsePartition,
                    out->responses.v[0].partitions, 1);
    out->responses.v[0].topic_id = (struct uuid){{'t'}};
    w->next_out = out;
    return group_world_send(w, API_AlterShareGroupOffsets, 0, in)->r.out;
}

/* ---- Initialization ---- */

/* A partition is assigned only when the share coordinator has its state. One that has failed is tried again. */
TEST(share_group, only_initialized_partitions_are_assigned)
{
    struct group_world w;
    struct sharer a = begin(&w);

    CHECK_EQ(partitions_after_beat(&w, &a), 0);
    CHECK_EQ(w.task->partitions.n, 2);
    group_world_end_task(&w, E_COORDINATOR_NOT_AVAILABLE);
    CHECK_EQ(partitions_after_beat(&w, &a), 0);
    CHECK(!w.task);
    group_world_run(&w, 1000);
    CHECK_EQ(w.task->start_offsets[0], -1);
    group_world_end_task(&w, E_OK);
    CHECK_EQ(partitions_after_beat(&w, &a), 2);
    group_world_drop(&w);
}

/* When a topic grows, only its new partitions are initialized, also by a new coordinator. The others would lose their state. */
TEST(share_group, no_partition_is_initialized_twice)
{
    struct group_world w;
    struct sharer a = begin(&w);

    group_world_end_task(&w, E_OK);
    group_world_failover(&w);
    group_world_topic(&w, "t", 3);
    CHECK_EQ(partitions_after_beat(&w, &a), 2);
    CHECK(w.task->partitions.n == 1 && w.task->partitions.v[0].partition == 2 &&
          w.task->start_offsets[0] == 0);
    group_world_end_task(&w, E_OK);
    CHECK_EQ(partitions_after_beat(&w, &a), 3);
    CHECK_EQ(w.task->state_epoch, 0); /* it only restores lost states */
    group_world_end_task(&w, E_FENCED_STATE_EPOCH);
    CHECK(!w.task);
    group_world_drop(&w);
}

/* The next coordinator finishes an initialization without any request. */
TEST(share_group, initialization_is_resumed_after_a_failover)
{
    struct group_world w;
    struct sharer a = begin(&w);

    group_world_failover(&w);
    group_world_run(&w, 1);
    group_world_end_task(&w, E_OK);
    CHECK_EQ(partitions_after_beat(&w, &a), 2);
    group_world_drop(&w);
}

/* If the result of an initialization can't be appended, the initialization is repeated when the log works again. */
TEST(share_group, initialization_survives_failed_appends)
{
    struct group_world w;
    struct sharer a = begin(&w);

    w.append = E_COORDINATOR_NOT_AVAILABLE;
    group_world_end_task(&w, E_OK);
    group_world_run(&w, 3000);
    CHECK(!w.task);
    w.append = E_OK;
    group_world_run(&w, 3000);
    group_world_end_task(&w, E_OK);
    CHECK_EQ(partitions_after_beat(&w, &a), 2);
    group_world_drop(&w);
}

/* ---- Members ---- */

/* A silent member is removed after its session timeout, also by a new coordinator, and the other member gets its partitions. */
TEST(share_group, a_silent_member_is_removed)
{
    struct group_world w;
    struct sharer a = begin(&w), b = {.id = "b"};

    group_world_end_task(&w, E_OK);
    CHECK_EQ(partitions_after_beat(&w, &b), 1);
    group_world_failover(&w);
    group_world_run(&w, 44999);
    CHECK_EQ(partitions_after_beat(&w, &b), 1);
    group_world_run(&w, 1);
    CHECK_EQ(partitions_after_beat(&w, &b), 2);
    CHECK_EQ(beat(&w, &a), E_UNKNOWN_MEMBER_ID);
    group_world_drop(&w);
}

/* A member that joins within the assignment interval gets its partitions when that has passed. */
TEST(share_group, assignments_keep_their_interval)
{
    struct group_world w;
    struct sharer b = {.id = "b"};

    (void)begin(&w);
    w.config.timing[PROTOCOL_SHARE].assignment_interval_ms = 1000;
    groups_configure(w.groups, &w.config);
    group_world_end_task(&w, E_OK);
    CHECK_EQ(partitions_after_beat(&w, &b), 0);
    CHECK(b.epoch > 0);
    group_world_run(&w, 1000);
    CHECK_EQ(partitions_after_beat(&w, &b), 1);
    group_world_drop(&w);
}

/* At the memory limit a group takes no new member and no new partition, but its members go on. */
TEST(share_group, the_memory_limit_stops_growth)
{
    struct group_world w;
    struct sharer a = begin(&w), b = {.id = "b"};

    group_world_end_task(&w, E_OK);
    w.config.memory_max = heap_used(w.state);
    groups_configure(w.groups, &w.config);
    group_world_topic(&w, "t", 3);
    CHECK_EQ(beat(&w, &b), E_COORDINATOR_NOT_AVAILABLE);
    CHECK_EQ(partitions_after_beat(&w, &a), 2);
    CHECK(!w.task);
    group_world_drop(&w);
}

/* An empty share group doesn't expire, as it would leave its state behind. */
TEST(share_group, an_empty_group_stays)
{
    struct group_world w;

    begin_empty(&w);
    group_world_run(&w, 2 * w.config.offsets_retention_ms);
    CHECK(group_find(w.groups, group));
    group_world_drop(&w);
}

/* ---- An admin's requests ---- */

/* Each change of offsets has a higher state epoch, or the share coordinator would take it for a retry. */
TEST(share_group, each_change_of_offsets_has_a_new_state_epoch)
{
    struct group_world w;
    int32_t epoch = 2;

    begin_empty(&w);
    for (int64_t offset = 7; offset > 4; offset--) {
        const struct AlterShareGroupOffsetsResponse *out = alter(&w, offset);

        CHECK(w.task->state_epoch > epoch && w.task->start_offsets[0] == offset);
        epoch = w.task->state_epoch;
        group_world_end_task(&w, E_COORDINATOR_NOT_AVAILABLE);
        CHECK_EQ(out->responses.v[0].partitions.v[0].error_code, err_wire(E_COORDINATOR_NOT_AVAILABLE));
        group_world_failover(&w);
    }
    group_world_drop(&w);
}

/* A group is deleted only after its state. Until then, members and other admins have to retry. */
TEST(share_group, the_state_is_deleted_before_the_group)
{
    struct group_world w;
    const struct group_request *r;

    begin_empty(&w);
    r = delete_group(&w, 3);
    CHECK(!r->responded && w.task->deletes && w.task->partitions.n == 2);
    CHECK_EQ(beat(&w, &(struct sharer){.id = "b"}), E_COORDINATOR_LOAD_IN_PROGRESS);
    CHECK_EQ(alter(&w, 1)->error_code, err_wire(E_COORDINATOR_LOAD_IN_PROGRESS));
    check_deletion(delete_group(&w, 3), E_COORDINATOR_LOAD_IN_PROGRESS);
    group_world_end_task(&w, E_OK);
    check_deletion(r, E_OK);
    group_world_failover(&w);
    CHECK(!group_find(w.groups, group));
    group_world_drop(&w);
}

static const struct {
    int16_t version;
    enum err cause, result;
} failed_deletions[] = {
    {3, E_COORDINATOR_NOT_AVAILABLE, E_COORDINATOR_NOT_AVAILABLE},
    {3, E_CLUSTER_AUTHORIZATION_FAILED, E_GROUP_DELETION_FAILED},
    {2, E_CLUSTER_AUTHORIZATION_FAILED, E_UNKNOWN_SERVER_ERROR},
};

/* If its state can't be deleted, the group stays, and the response says why. */
TEST_EACH(share_group, a_failed_deletion_keeps_the_group, failed_deletions)
{
    struct group_world w;
    const struct group_request *r;

    begin_empty(&w);
    r = delete_group(&w, row->version);
    group_world_end_task(&w, row->cause);
    check_deletion(r, row->result);
    CHECK(GROUP_OUT(r, DeleteGroups)->results.v[0].error_message.len > 0);
    CHECK(group_find(w.groups, group));
    group_world_drop(&w);
}

/* No state is deleted if the intent can't be recorded. */
TEST(share_group, a_deletion_needs_its_record)
{
    struct group_world w;

    begin_empty(&w);
    w.append = E_NOT_COORDINATOR;
    check_deletion(delete_group(&w, 3), E_NOT_COORDINATOR);
    CHECK(!w.task);
    group_world_drop(&w);
}

/* The next coordinator finishes a deletion of state. Only then does it initialize the partitions for a new member. */
TEST(share_group, deletion_is_resumed_after_a_failover)
{
    struct group_world w;
    struct sharer b = {.id = "b"};
    const struct group_request *r;

    begin_empty(&w);
    r = delete_group(&w, 3);
    group_world_failover(&w);
    check_deletion(r, E_NOT_COORDINATOR);
    CHECK_EQ(partitions_after_beat(&w, &b), 0);
    CHECK(w.task->deletes);
    group_world_end_task(&w, E_OK);
    group_world_run(&w, 1000);
    CHECK(!w.task->deletes);
    group_world_end_task(&w, E_OK);
    CHECK_EQ(partitions_after_beat(&w, &b), 2);
    group_world_drop(&w);
}

/* ---- Records ---- */

#define ID_OF_T         "74000000000000000000000000000000"
#define BOTH_PARTITIONS "030000000000000001"

static const char *const golden[][2] = {
    {"000a000167000161", "00000007636c69656e740b2f3132372e302e302e3102027400"},
    {"000b000167", "000000000003d1d31d7887078ada00"},
    {"000c000167", "0000000000030100080000018bcfe56800"},
    {"000d000167000161", "000002" ID_OF_T BOTH_PARTITIONS "0000"},
    {"000e000167000161", "000000000003000000020002" ID_OF_T BOTH_PARTITIONS "0000"},
    {"000f000167", "00000102" ID_OF_T "0274" BOTH_PARTITIONS "000100"},
};

static const char *hex(struct group_world *w, struct slice bytes)
{
    const char *text = "";

    for (size_t i = 0; i < bytes.len; i++)
        text = arena_printf(&w->arena, "%s%02x", text, bytes.p[i]);
    return text;
}

/* The last record of each key has these bytes, in Kafka's format. */
TEST_EACH(share_group, records_keep_their_bytes, golden)
{
    struct group_world w;
    struct sharer a = begin(&w);
    const char *value = NULL;

    group_world_end_task(&w, E_OK);
    CHECK_OK(beat(&w, &a));
    for (int i = 0; i < w.log_n; i++)
        if (strcmp(hex(&w, w.log[i].key), (*row)[0]) == 0)
            value = hex(&w, w.log[i].value);
    CHECK_STR(value, (*row)[1]);
    group_world_drop(&w);
}

/* Whatever bytes a client has changed in stored records, the coordinator neither crashes nor leaks. */
TEST(share_group, damaged_records_do_no_harm)
{
    for (uint64_t seed = 0; seed < 500; seed++) {
        struct test_random random = {seed};
        struct group_world w;
        struct sharer a = begin(&w);

        group_world_end_task(&w, E_OK);
        CHECK_OK(beat(&w, &a));
        for (int i = 0; i < w.log_n; i++) {
            struct slice value = w.log[i].value;

            value.p[test_random_next(&random) % value.len] = (uint8_t)test_random_next(&random);
            (void)groups_replay(w.groups, w.log[i].key, test_random_next(&random) % 8 ? value : SLICE_NULL,
                                SLICE_NULL);
        }
        a.epoch = 0;
        for (int i = 0; i < 4; i++) {
            (void)beat(&w, &a);
            group_world_run(&w, 50000);
            (void)delete_group(&w, 3);
            if (w.task)
                group_world_end_task(&w, E_OK);
        }
        group_world_drop(&w);
    }
}

static const struct uuid DELETED_ID = {{'t'}}, UNDELETED_ID = {{3}};

/* A share group's start offsets come back from the deleted topic's state, although the group has a member, and has used a newer topic of
 * that name. Until then the group doesn't initialize the undeleted topic, which would make it begin anew. */
TEST(share_group, undeleted_topic_gets_the_old_start_offsets)
{
    struct group_world w;
    struct sharer a = begin(&w);

    group_world_end_task(&w, E_OK);
    group_world_delete_topic(&w, "t", true);
    group_world_topic_with_id(&w, "t", (struct uuid){{2}}, 1);
    CHECK_OK(beat(&w, &a));
    group_world_end_task(&w, E_OK);
    group_world_delete_topic(&w, "t", true);
    group_world_undelete_topic(&w, DELETED_ID, "t", UNDELETED_ID);
    group_world_failover(&w);
    CHECK_OK(beat(&w, &a));
    group_world_run(&w, 5000);
    CHECK(!w.task);

    CHECK_EQ(group_world_undelete_offsets(&w, DELETED_ID, UNDELETED_ID, SIZE_MAX)->remaining, 1);
    CHECK(uuid_eq(w.task->deleted_id, DELETED_ID));
    CHECK_EQ(w.task->partitions.n, 2);
    group_world_end_task(&w, E_COORDINATOR_NOT_AVAILABLE);
    CHECK_EQ(group_world_undelete_offsets(&w, DELETED_ID, UNDELETED_ID, SIZE_MAX)->remaining, 1);
    group_world_end_task(&w, E_OK);
    CHECK_EQ(group_world_undelete_offsets(&w, DELETED_ID, UNDELETED_ID, SIZE_MAX)->restored, 1);
    CHECK_EQ(partitions_after_beat(&w, &a), 2);
    group_world_drop(&w);
}

/* A share group that an operator has deleted doesn't come back with the topic. */
TEST(share_group, deleted_group_stays_away_from_an_undeleted_topic)
{
    struct group_world w;

    begin_empty(&w);
    group_world_delete_topic(&w, "t", true);
    check_deletion(delete_group(&w, 2), E_OK);
    group_world_undelete_topic(&w, DELETED_ID, "t", UNDELETED_ID);
    CHECK_EQ(group_world_undelete_offsets(&w, DELETED_ID, UNDELETED_ID, SIZE_MAX)->restored, 0);
    CHECK(!w.task);
    group_world_drop(&w);
}
