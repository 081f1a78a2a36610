/* Tests coordinators whose logs have lost their manifests. */
#include "proto/schema/FindCoordinator.h"
#include "proto/schema/OffsetCommit.h"
#include "proto/schema/OffsetFetch.h"
#include "tests/unit/broker/support/replicated_topic.h"

#define FOLDER "/data/0/__consumer_offsets-0"
enum { GROUPS = 6, LOST = 2, OFFSET = 7, WAIT_MS = 60000, POLL_MS = 5 };

static struct slice group_name(int group)
{
    return slice_of(SLICE("abcdef").p + group, 1);
}

static bool commit_offset(struct three_nodes *w, int i, struct uuid topic, int group)
{
    const void *in = WIRE_BUILD(&w->requests[i], OffsetCommit,
                                .group = arena_str(&w->requests[i].arena, group_name(group)),
                                .topic_id = topic, .offset = OFFSET);
    const struct OffsetCommitResponse *out = three_nodes_request(w, i, in);

    return out->topics.v[0].partitions.v[0].error_code == 0;
}

/* Returns the first answer of a coordinator; -1: the group has no offset. */
static int64_t fetch_offset(struct three_nodes *w, int group, int within_ms)
{
    for (int i = 0;; i = (i + 1) % N, within_ms -= POLL_MS) {
        struct OffsetFetchRequest *in = wire_in(&w->requests[i], API_OffsetFetch);
        const struct OffsetFetchResponse *out;

        CHECK(within_ms > 0);
        three_nodes_run(w, POLL_MS);
        if (weir_node_over(w->v[i]) || !w->wires[i].open)
            continue;
        PROTO_ARRAY_NEW(&w->requests[i].arena, OffsetFetchRequest_OffsetFetchRequestGroup, in->groups, 1);
        in->groups.v[0].group_id = group_name(group);
        in->groups.v[0].topics.n = -1;
        out = three_nodes_request(w, i, in);
        if (out->groups.v[0].error_code == 0)
            return out->groups.v[0].topics.n > 0
                       ? out->groups.v[0].topics.v[0].partitions.v[0].committed_offset
                       : -1;
    }
}

/* Each group has an offset in a segment of its own. Returns the id of the topic t. */
static struct uuid commit_offsets(struct three_nodes *w, const char *setting)
{
    const char *const settings[] = {"offsets.topic.num.partitions=1",
                                    "offsets.topic.replication.factor=3",
                                    "offsets.commit.timeout.ms=500",
                                    "log.roll.ms=1000",
                                    "log.cleaner.min.compaction.lag.ms=86400000",
                                    setting};
    struct FindCoordinatorRequest *in;
    struct uuid topic;
    int coordinator = 0;

    three_nodes_init_with(w, 1, settings, sizeof(settings) / sizeof(settings[0]));
    topic = three_nodes_topic(w, 1, N, "cleanup.policy", "delete");
    in = wire_in(&w->requests[0], API_FindCoordinator);
    in->coordinator_keys.v = (struct slice[]){group_name(0)};
    in->coordinator_keys.n = 1;
    (void)three_nodes_request(w, 0, in);
    for (int group = 0; group < GROUPS; group++) {
        three_nodes_run(w, 2000);
        while (!commit_offset(w, coordinator, topic, group))
            CHECK(++coordinator < N);
    }
    return topic;
}

static bool are_all_ready(void *arg)
{
    const struct three_nodes *w = arg;

    return w->v[0]->ready && w->v[1]->ready && w->v[2]->ready;
}

static void start_all(struct three_nodes *w)
{
    for (int i = 0; i < N; i++)
        weir_node_start(w->v[i]);
    CHECK(sim_run(w->sim, are_all_ready, w, WAIT_MS * NS_PER_MS));
    CHECK(sim_call(w->sim, w->client, LOOP_NET, three_nodes_client_dial, w));
    three_nodes_run(w, 10 * POLL_MS);
}

static const struct image_partition *offsets_partition(const struct three_nodes *w, int i)
{
    const struct image *image = control_image(weir_node_control(w->v[i]));

    return image_partition(image_topic_by_name(image, SLICE("__consumer_offsets")), 0);
}

/* The leader loses its manifest and a segment. It is elected again, because only it has the newest commit. Returns its index. */
static int restart_with_bad_leader(struct three_nodes *w, struct uuid topic, bool are_brokers_cut)
{
    const int leader = offsets_partition(w, 0)->leader - 1;

    for (int i = 0; i < N; i++)
        if (i != leader)
            weir_node_crash(w->v[i], SIM_PROCESS);
    CHECK(!commit_offset(w, leader, topic, 0));
    weir_node_crash(w->v[leader], SIM_PROCESS);
    three_nodes_remove_files(w, leader, "weir-manifest");
    CHECK_OK(sim_file_remove(w->sim, leader + 1, FOLDER "/00000000000000000002.log"));
    for (int i = 1; i <= N && are_brokers_cut; i++)
        sim_partition_port(w->sim, i, N, WEIR_NODE_PORT);
    start_all(w);
    return leader;
}

/* No coordinator responds without the lost offsets, and none waits for a slow scan: a verified replica takes over. */
TEST(unverified_state, a_leader_without_a_manifest_gives_way)
{
    struct three_nodes w;
    const int bad =
        restart_with_bad_leader(&w, commit_offsets(&w, "log.scrub.io.max.bytes.per.second=1"), false);

    CHECK_EQ(fetch_offset(&w, LOST, WAIT_MS / 10), OFFSET);
    CHECK(offsets_partition(&w, 0)->leader != bad + 1);
    three_nodes_drop(&w);
}

static void connect_brokers(struct three_nodes *w)
{
    for (int i = 1; i <= N; i++)
        sim_partition_port(w->sim, i, 0, 0);
}

/* A coordinator loads its state again when its log is replaced, although it stays the leader. */
TEST(unverified_state, a_replaced_state_is_loaded_again)
{
    struct three_nodes w;
    int32_t leader, epoch;

    leader = restart_with_bad_leader(&w, commit_offsets(&w, "min.insync.replicas=1"), true);
    CHECK_EQ(fetch_offset(&w, LOST, WAIT_MS), -1);
    epoch = offsets_partition(&w, leader)->leader_epoch;
    connect_brokers(&w);
    for (int i = 1; i <= N; i++) /* without a controller, nobody can take over */
        sim_partition_port(w.sim, i, N, WEIR_NODE_CONTROL_PORT);
    three_nodes_run(&w, WAIT_MS);
    CHECK_EQ(fetch_offset(&w, LOST, WAIT_MS), OFFSET);
    CHECK_EQ(offsets_partition(&w, leader)->leader_epoch, epoch);
    connect_brokers(&w);
    three_nodes_run(&w, WAIT_MS / 3);
    three_nodes_drop(&w);
}

/* A coordinator that can reach no other replica serves what it has. When it reaches them, it drops that state. */
TEST(unverified_state, a_coordinator_waits_for_no_replica_that_is_down)
{
    struct three_nodes w;

    restart_with_bad_leader(&w, commit_offsets(&w, "min.insync.replicas=1"), true);
    CHECK_EQ(fetch_offset(&w, LOST, WAIT_MS), -1);
    connect_brokers(&w);
    three_nodes_run(&w, WAIT_MS);
    CHECK_EQ(fetch_offset(&w, LOST, WAIT_MS), OFFSET);
    three_nodes_drop(&w);
}

/* The copy of an unverified log writes no more than log.repair.io.max.bytes.per.second. */
TEST(unverified_state, a_copy_obeys_the_throttle)
{
    struct three_nodes w;

    commit_offsets(&w, "log.repair.io.max.bytes.per.second=20");
    three_nodes_stop(&w, 0);
    three_nodes_remove_files(&w, 0, "weir-manifest");
    three_nodes_remove_files(&w, 0, FOLDER "/00000000000000000002.");
    weir_node_start(w.v[0]);
    three_nodes_run(&w, WAIT_MS / 3);
    CHECK_EQ(three_nodes_log_count(&w, 0, TR_log_copied), 0);
    three_nodes_run(&w, 2 * WAIT_MS);
    CHECK_EQ(three_nodes_log_count(&w, 0, TR_log_copied), 1);
    three_nodes_drop(&w);
}
