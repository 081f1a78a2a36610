/* An admin's requests about share groups in a complete node, where the group coordinator calls the share coordinator. */
#include "base/time.h"
#include "base/trace.h"
#include "proto/schema/AlterShareGroupOffsets.h"
#include "proto/schema/DeleteGroups.h"
#include "proto/schema/DescribeShareGroupOffsets.h"
#include "proto/schema/FindCoordinator.h"
#include "proto/schema/ShareGroupHeartbeat.h"
#include "proto/schema/UpdateFeatures.h"
#include "tests/unit/broker/support/node_world.h"

enum { PARTITIONS = 600 /* more than the calls that run at a time */, RECORDS = 5 };

static struct slice group = {(uint8_t *)"g", 1};

/* With more than one replica, the share coordinator's topic can't be created on this single node. */
static struct node_world *start(bool share_coordinator)
{
    const char *sets[] = {"offsets.topic.num.partitions=1", "offsets.topic.replication.factor=1",
                          "share.coordinator.state.topic.num.partitions=2",
                          "share.coordinator.state.topic.min.isr=1",
                          share_coordinator ? "share.coordinator.state.topic.replication.factor=1"
                                            : "share.coordinator.state.topic.replication.factor=2"};
    struct node_world *w = node_world_new(1, 1, sets, 5);
    struct FindCoordinatorRequest *find;

    CHECK_EQ(node_topic(w, "t", PARTITIONS, NULL, 0), 0);
    find = node_in(w, 0, API_FindCoordinator);
    find->key = group;
    (void)node_request(w, 0, 3, find);
    node_run(w, 2000);
    return w;
}

/* Sets each partition's start offset to its number. */
static const void *alter_all(struct node_world *w)
{
    struct AlterShareGroupOffsetsRequest *in = node_in(w, 0, API_AlterShareGroupOffsets);
    struct arena *a = &w->requests[0].arena;

    in->group_id = group;
    PROTO_ARRAY_NEW(a, AlterShareGroupOffsetsRequest_AlterShareGroupOffsetsRequestTopic, in->topics, 1);
    in->topics.v[0].topic_name = SLICE("t");
    PROTO_ARRAY_NEW(a, AlterShareGroupOffsetsRequest_AlterShareGroupOffsetsRequestPartition,
                    in->topics.v[0].partitions, PARTITIONS);
    for (int32_t i = 0; i < PARTITIONS; i++)
        in->topics.v[0].partitions.v[i].start_offset = in->topics.v[0].partitions.v[i].partition_index = i;
    return in;
}

static void check_altered(const struct AlterShareGroupOffsetsResponse *out, enum err err)
{
    CHECK_EQ(out->error_code, 0);
    for (int32_t i = 0; i < PARTITIONS; i++)
        CHECK_EQ(out->responses.v[0].partitions.v[i].error_code, err_wire(err));
}

/* For connection 1. */
static const void *describe_all(struct node_world *w)
{
    struct DescribeShareGroupOffsetsRequest *in = node_in(w, 1, API_DescribeShareGroupOffsets);
    struct arena *a = &w->requests[1].arena;
    int32_t *numbers = arena_array(a, numbers[0], PARTITIONS);

    for (int32_t i = 0; i < PARTITIONS; i++)
        numbers[i] = i;
    PROTO_ARRAY_NEW(a, DescribeShareGroupOffsetsRequest_DescribeShareGroupOffsetsRequestGroup, in->groups, 1);
    in->groups.v[0].group_id = group;
    PROTO_ARRAY_NEW(a, DescribeShareGroupOffsetsRequest_DescribeShareGroupOffsetsRequestTopic,
                    in->groups.v[0].topics, 1);
    in->groups.v[0].topics.v[0].topic_name = SLICE("t");
    in->groups.v[0].topics.v[0].partitions.v = numbers;
    in->groups.v[0].topics.v[0].partitions.n = PARTITIONS;
    return in;
}

/* Each of many partitions gets its own offset and lag, and loses them with the group. */
TEST(share_offsets, many_offsets_are_set_described_and_deleted)
{
    struct node_world *w = start(true);
    const struct DescribeShareGroupOffsetsResponse *out;
    struct DeleteGroupsRequest *deletion = node_in(w, 2, API_DeleteGroups);

    CHECK_EQ(node_produce(w, "t", 2, &(struct node_batch){.producer_id = -1, .n = RECORDS})->error_code, 0);
    check_altered(node_request(w, 0, 0, alter_all(w)), E_OK);
    out = node_request(w, 1, 1, describe_all(w));
    for (int32_t i = 0; i < PARTITIONS; i++) {
        CHECK_EQ(out->groups.v[0].topics.v[0].partitions.v[i].start_offset, i);
        CHECK_EQ(out->groups.v[0].topics.v[0].partitions.v[i].lag, i == 2 ? RECORDS - 2 : 0);
    }
    deletion->groups_names.v = &group;
    deletion->groups_names.n = 1;
    CHECK_EQ(((struct DeleteGroupsResponse *)node_request(w, 2, 3, deletion))->results.v[0].error_code, 0);
    out = node_request(w, 1, 1, describe_all(w));
    for (int32_t i = 0; i < PARTITIONS; i++)
        CHECK_EQ(out->groups.v[0].topics.v[0].partitions.v[i].start_offset, -1);
    node_world_drop(w);
}

/* Without a share coordinator, all partitions fail after a single timeout. The log says why. */
TEST(share_offsets, a_missing_share_coordinator_costs_one_timeout)
{
    struct node_world *w = start(false);

    w->wires[0].timeout = 60000 * NS_PER_MS;
    node_send(w, 0, 0, alter_all(w));
    check_altered(node_wait(w, 0, 11000), E_COORDINATOR_NOT_AVAILABLE);
    CHECK_EQ(trace_count(io_trace(w->whole->io), TR_share_task_failed), 1);
    CHECK(trace_count(io_trace(w->whole->io), TR_internal_topic_not_created) > 0);
    node_world_drop(w);
}

/* A node stops without a leak while requests wait for the share coordinator. */
TEST(share_offsets, a_stop_ends_waiting_requests)
{
    struct node_world *w = start(false);

    node_send(w, 0, 0, alter_all(w));
    node_send(w, 1, 1, describe_all(w));
    node_run(w, 1000);
    CHECK(!node_has_response(w, 0) && !node_has_response(w, 1));
    node_world_drop(w);
}

/* At share.version 0, no request creates a share group. */
TEST(share_offsets, share_groups_need_their_feature_level)
{
    struct node_world *w = start(true);
    const void *off = WIRE_BUILD(&w->requests[0], UpdateFeatures, .feature = "share.version", .level = 0,
                                 .upgrade_type = 2); /* a safe downgrade */
    const struct ShareGroupHeartbeatResponse *joined;
    const struct AlterShareGroupOffsetsResponse *altered;

    CHECK_EQ(((struct UpdateFeaturesResponse *)node_request(w, 0, 2, off))->error_code, 0);
    joined = node_request(w, 1, 1, node_in(w, 1, API_ShareGroupHeartbeat));
    CHECK_EQ(joined->error_code, err_wire(E_UNSUPPORTED_VERSION));
    altered = node_request(w, 0, 0, alter_all(w));
    CHECK_EQ(altered->error_code, err_wire(E_UNSUPPORTED_VERSION));
    node_world_drop(w);
}
