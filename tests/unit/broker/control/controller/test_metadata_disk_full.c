/* Another node leads when the leader's metadata disk is full or hangs. */
#include "base/trace.h"
#include "proto/schema/DescribeQuorum.h"
#include "proto/schema/ListPartitionReassignments.h"
#include "tests/unit/broker/support/three_nodes_world.h"

/* ---- a disk that is full ---- */

enum { FREE_BYTES = 65536 }; /* enough for the topics that the tests delete once the disk is full */

static void limit(struct three_nodes *w, int i, int64_t free_bytes)
{
    sim_disk_limit(w->sim, i + 1, free_bytes < 0 ? -1 : sim_disk_used(w->sim, i + 1) + free_bytes);
}

static int64_t count_handovers(const struct three_nodes *w)
{
    int64_t n = 0;

    for (int i = 0; i < N; i++)
        n += three_nodes_log_count(w, i, TR_quorum_hands_over);
    return n;
}

static bool is_on_reserve(const struct three_nodes *w, int i)
{
    return w->v[i]->node->control->on_reserve;
}

/* Waits for the pending response, then limits node i's disk again, because a snapshot may have freed space meanwhile. */
static void wait_and_limit(struct three_nodes *w, int i, int via)
{
    CHECK(sim_run(w->sim, three_nodes_has_response, &w->responded[via], 35000 * NS_PER_MS));
    limit(w, i, FREE_BYTES);
}

/* Creates topics until node i is out of disk space. The last one may wait. */
static void fill(struct three_nodes *w, int i, int via)
{
    if (!is_on_reserve(w, i) && w->requests[via].wire)
        wait_and_limit(w, i, via);
    for (int n = 0; !is_on_reserve(w, i); n++) {
        CHECK(n < 2000);
        three_nodes_create_begin(w, via);
        if (sim_run(w->sim, three_nodes_has_response, &w->responded[via], 3000 * NS_PER_MS)) {
            three_nodes_wait_created(w, via, 0);
            three_nodes_run(w, 5);
        } else if (!is_on_reserve(w, i)) {
            wait_and_limit(w, i, via);
        }
    }
    three_nodes_run(w, 100);
    CHECK(is_on_reserve(w, i));
}

/* A Raft leader whose metadata disk is so full that it has to use its reserved space hands the leadership to a voter with free space. */
TEST_LONG(metadata_disk_full, a_leader_on_reserve_hands_over)
{
    for (uint64_t seed = 1; seed <= 6; seed++) {
        struct three_nodes w;
        int i, other;

        three_nodes_init(&w, seed);
        i = three_nodes_leader(&w);
        other = (i + 1) % N;
        limit(&w, i, FREE_BYTES);
        limit(&w, other, FREE_BYTES); /* the third one is to lead */
        fill(&w, i, seed % 2 ? other : i);
        three_nodes_create_begin(&w, i);
        three_nodes_create_begin(&w, other);
        three_nodes_wait_created(&w, i, 1000);
        three_nodes_wait_created(&w, other, 1000);
        CHECK_EQ(three_nodes_leader(&w), (i + 2) % N);
        three_nodes_run(&w, 60000);
        CHECK_EQ(three_nodes_leader(&w), (i + 2) % N);
        CHECK(count_handovers(&w) <= 2); /* the second node may have had free space until it became leader */
        limit(&w, i, -1);
        limit(&w, other, -1);
        three_nodes_run(&w, 1000);
        CHECK(!is_on_reserve(&w, i) && !is_on_reserve(&w, other));
        three_nodes_drop(&w);
    }
}

/* If the metadata disks of all voters are full, the Raft leader keeps leading. Waiting requests complete as soon as one voter has free
 * space. */
TEST_LONG(metadata_disk_full, a_leader_stays_if_all_disks_are_full)
{
    for (uint64_t seed = 1; seed <= 4; seed++) {
        struct three_nodes w;
        int64_t handovers;
        int i;

        three_nodes_init(&w, seed);
        for (i = 0; i < N; i++)
            limit(&w, i, FREE_BYTES);
        for (i = 0; i < N; i++)
            fill(&w, i, 0);
        three_nodes_run(&w, 35000);
        three_nodes_dial(&w); /* the wait may have exceeded the connections' idle timeout */
        handovers = count_handovers(&w);
        i = three_nodes_leader(&w);
        three_nodes_create_begin(&w, i);
        three_nodes_run(&w, 25000);
        CHECK(!w.responded[i] && count_handovers(&w) == handovers && three_nodes_leader(&w) == i);
        limit(&w, (i + 1) % N, -1);
        three_nodes_wait_created(&w, i, 3000);
        CHECK_EQ(three_nodes_leader(&w), (i + 1) % N);
        three_nodes_drop(&w);
    }
}

/* A Raft leader whose metadata disk is full, including its reserved space, is replaced. It rejoins as a follower when there is free
 * space. */
TEST_LONG(metadata_disk_full, a_leader_without_free_space_hands_over)
{
    for (uint64_t seed = 1; seed <= 6; seed++) {
        struct three_nodes w;
        int64_t handovers;
        int i, other;

        three_nodes_init(&w, seed);
        i = three_nodes_leader(&w);
        other = (i + 1) % N;
        for (int n = 0; n < N; n++)
            limit(&w, n, FREE_BYTES);
        for (int n = 0; n < N; n++)
            fill(&w, n, other);
        i = three_nodes_leader(&w);
        other = (i + 1) % N;
        handovers = three_nodes_log_count(&w, i, TR_quorum_hands_over);
        limit(&w, i, 0);
        for (int n = 0; three_nodes_log_count(&w, i, TR_quorum_hands_over) == handovers; n++) {
            CHECK(n < w.topics);
            three_nodes_delete_topic(&w, other, n);
        }
        CHECK(three_nodes_leader(&w) != i);
        for (int n = 0; n < N; n++)
            limit(&w, n, -1);
        three_nodes_run(&w, 40000);
        three_nodes_create_begin(&w, i);
        three_nodes_wait_created(&w, i, 5000);
        CHECK(sim_run(w.sim, three_nodes_all_equal, &w, 5000 * NS_PER_MS));
        CHECK(w.v[i]->ready && !w.v[i]->stopped);
        CHECK(control_quorum_view(w.v[i]->node->control).failed == E_OK);
        three_nodes_drop(&w);
    }
}

static void check_reads_are_answered(struct three_nodes *w, int via)
{
    struct DescribeQuorumRequest *in = wire_in(&w->requests[via], API_DescribeQuorum);

    PROTO_ARRAY_NEW(&w->requests[via].arena, DescribeQuorumRequest_TopicData, in->topics, 1);
    PROTO_ARRAY_NEW(&w->requests[via].arena, DescribeQuorumRequest_PartitionData, in->topics.v[0].partitions,
                    1);
    in->topics.v[0].topic_name = SLICE("__cluster_metadata");
    const struct DescribeQuorumResponse *quorum = three_nodes_request(w, via, in);

    CHECK_EQ(quorum->error_code, 0);
    CHECK_EQ(quorum->topics.v[0].partitions.v[0].leader_id, three_nodes_leader(w) + 1);

    const struct ListPartitionReassignmentsResponse *moves =
        three_nodes_request(w, via, wire_in(&w->requests[via], API_ListPartitionReassignments));

    CHECK_EQ(moves->error_code, 0);
}

/* Requests that only read are answered on full metadata disks, even behind a deletion that waits for space. */
TEST(metadata_disk_full, reads_never_wait_for_space)
{
    struct three_nodes w;

    three_nodes_init(&w, 1);
    for (int i = 0; i < N; i++)
        limit(&w, i, FREE_BYTES);
    for (int i = 0; i < N; i++)
        fill(&w, i, 0);
    check_reads_are_answered(&w, 1);
    for (int i = 0; i < N; i++)
        sim_disk_limit(w.sim, i + 1, 0);
    for (int n = 0; n == 0 || w.responded[2]; n++) {
        char topic[16];

        CHECK(n < w.topics);
        snprintf(topic, sizeof(topic), "t%d", n);
        three_nodes_send(&w, 2, WIRE_BUILD(&w.requests[2], DeleteTopics, .topic = topic));
        (void)sim_run(w.sim, three_nodes_has_response, &w.responded[2], 1000 * NS_PER_MS);
    }
    check_reads_are_answered(&w, 1);
    CHECK(!w.responded[2]);
    for (int i = 0; i < N; i++)
        limit(&w, i, -1);
    three_nodes_run(&w, 5000); /* the waiting requests end */
    three_nodes_drop(&w);
}

/* ---- a start without disk space ---- */

/* If one of three voters starts with a full disk, it waits while the others keep working. It rejoins once there is free space. */
TEST(metadata_disk_full, a_voter_waits_for_free_space_at_startup)
{
    for (uint64_t seed = 21; seed <= 28; seed++) {
        struct three_nodes w;
        int i, other;

        three_nodes_init(&w, seed);
        i = (three_nodes_leader(&w) + (int)(seed % 3)) % N;
        other = (i + 1) % N;
        weir_node_crash(w.v[i], seed % 2 ? SIM_PROCESS : SIM_POWER);
        for (int n = 0; n < 3; n++) {
            three_nodes_create_begin(&w, other);
            three_nodes_wait_created(&w, other, 10000);
        }
        sim_disk_limit(w.sim, i + 1, 0);
        weir_node_start(w.v[i]);
        three_nodes_run(&w, 20000);
        CHECK(!w.v[i]->ready && !w.v[i]->stopped);
        three_nodes_create_begin(&w, other);
        three_nodes_wait_created(&w, other, 1000);
        limit(&w, i, -1);
        CHECK(sim_run(w.sim, three_nodes_is_voter, w.v[i], 5000 * NS_PER_MS));
        weir_node_crash(w.v[other], SIM_PROCESS); /* its vote is needed now */
        three_nodes_create_begin(&w, (i + 2) % N);
        three_nodes_wait_created(&w, (i + 2) % N, 5000);
        weir_node_start(w.v[other]);
        CHECK(sim_run(w.sim, three_nodes_is_voter, w.v[other], 20000 * NS_PER_MS));
        three_nodes_drop(&w);
    }
}

/* If the only voter starts with a full disk, it waits for free space, even at its first start. It can be stopped while it waits. */
TEST(metadata_disk_full, the_only_voter_waits_for_free_space_at_startup)
{
    static const char *const sets[] = {"metadata.log.dir=/meta"};

    for (uint64_t seed = 31; seed <= 36; seed++) {
        struct sim *sim = sim_new(seed);
        struct weir_node *v = weir_node_new(sim, 1, 1, sets, 1);

        weir_node_dir(v, "/meta", 0x20);
        if (seed % 3) {
            weir_node_start(v);
            CHECK(sim_run(sim, weir_node_ready, v, 20000 * NS_PER_MS));
            weir_node_crash(v, seed % 3 == 1 ? SIM_PROCESS : SIM_POWER);
        }
        for (int again = 0; again < 2; again++) {
            sim_disk_limit(sim, 1, 0);
            weir_node_start(v);
            (void)sim_run(sim, NULL, NULL, 9000 * NS_PER_MS);
            CHECK(!v->ready && !v->stopped);
            if (again) {
                sim_disk_limit(sim, 1, -1);
                CHECK(sim_run(sim, three_nodes_is_voter, v, 5000 * NS_PER_MS));
            }
            weir_node_stop(v);
            CHECK(sim_run(sim, weir_node_over, v, 10000 * NS_PER_MS));
            CHECK_OK(v->why);
        }
        weir_node_drop(v);
        sim_drop(sim);
    }
}

/* ---- a disk that hangs ---- */

struct failing {
    struct three_nodes *w;
    int i;
};

static bool has_other_leader(void *arg)
{
    const struct failing *f = arg;

    return three_nodes_leader(f->w) >= 0 && three_nodes_leader(f->w) != f->i;
}

/* If the leader's disk hangs, another voter takes over. The old leader becomes a follower once its disk responds again. */
TEST(metadata_disk_full, a_leaders_disk_hangs)
{
    for (uint64_t seed = 1; seed <= 6; seed++) {
        struct three_nodes w;
        struct failing f = {.w = &w, .i = -1};
        int i, other;

        three_nodes_init(&w, seed);
        i = f.i = three_nodes_leader(&w);
        other = (i + 1) % N;
        sim_disk_stall(w.sim, i + 1, sim_now(w.sim) + 20000 * NS_PER_MS);
        three_nodes_create_begin(&w, other);
        CHECK(sim_run(w.sim, has_other_leader, &f, 5000 * NS_PER_MS));
        three_nodes_wait_created(&w, other, 1000);
        three_nodes_run(&w, 16000);
        CHECK_EQ(three_nodes_log_count(&w, i, TR_metadata_disk_stalled), 1);
        CHECK(w.v[i]->ready && !w.v[i]->stopped);
        CHECK(sim_run(w.sim, three_nodes_all_equal, &w, 10000 * NS_PER_MS));
        three_nodes_create_begin(&w, i);
        three_nodes_wait_created(&w, i, 2000);
        three_nodes_drop(&w);
    }
}

/* If the metadata disks of all voters hang, the Raft leader keeps leading and nothing is lost. */
TEST(metadata_disk_full, all_disks_hang)
{
    for (uint64_t seed = 1; seed <= 4; seed++) {
        struct three_nodes w;

        three_nodes_init(&w, seed);
        for (int i = 0; i < N; i++)
            sim_disk_slow(w.sim, i + 1, "/", SIM_FOREVER, sim_now(w.sim) + 9000 * NS_PER_MS);
        three_nodes_create_begin(&w, 0);
        three_nodes_wait_created(&w, 0, 15000);
        for (int i = 0; i < N; i++) {
            CHECK(three_nodes_log_count(&w, i, TR_metadata_disk_stalled) >= 2);
            CHECK_EQ(three_nodes_log_count(&w, i, TR_metadata_disk_responds), 1);
            CHECK_EQ(three_nodes_log_count(&w, i, TR_server_failed), 0);
        }
        CHECK(sim_run(w.sim, three_nodes_all_equal, &w, 2000 * NS_PER_MS));
        three_nodes_drop(&w);
    }
}
