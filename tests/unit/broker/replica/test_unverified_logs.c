/* Tests how logs without a manifest are verified, on whole nodes. */
#include "broker/api/admin/scrub.h"
#include "tests/unit/broker/support/replicated_topic.h"
#include <stdio.h>

#define FOLDER         "/data/0/t-0"
#define SEGMENT(digit) FOLDER "/0000000000000000000" #digit ".log"
enum { SEGMENTS = 4, WAIT_MS = 20000, PATH_BYTES = 200 };

/* t-0 has one batch in each segment, and all nodes are stopped. */
static void write_and_stop(struct three_nodes *w, const char *policy)
{
    struct uuid topic;

    three_nodes_init_with(w, 1, (const char *const[]){"log.verification.timeout.ms=20000"}, 1);
    topic = three_nodes_topic(w, 1, N, "message.timestamp.type", "LogAppendTime");
    three_nodes_set(w, "segment.ms", "1000");
    three_nodes_set(w, "min.compaction.lag.ms", "86400000");
    three_nodes_set(w, "cleanup.policy", policy);
    for (int i = 0; i < SEGMENTS; i++) {
        three_nodes_run(w, 2000);
        three_nodes_produce(w, 0, topic, 0, 1);
    }
    three_nodes_run(w, 2000);
    for (int i = 0; i < N; i++)
        weir_node_stop(w->v[i]);
    for (int i = 0; i < N; i++)
        CHECK(sim_run(w->sim, weir_node_over, w->v[i], 3 * WAIT_MS * NS_PER_MS));
}

struct search {
    const char *part;
    char path[PATH_BYTES];
};

static void note_match(void *arg, const char *path, bool is_dir, int64_t size)
{
    struct search *s = arg;

    if (strstr(path, s->part))
        (void)snprintf(s->path, sizeof(s->path), "%s", path);
}

static void remove_files(struct three_nodes *w, int i, const char *part)
{
    for (;;) {
        struct search s = {.part = part};

        sim_files(w->sim, i + 1, "/data/0", note_match, &s);
        if (!s.path[0])
            return;
        CHECK_OK(sim_file_remove(w->sim, i + 1, s.path));
    }
}

static void add_segment_size(void *sum, const char *path, bool is_dir, int64_t size)
{
    *(int64_t *)sum += strcmp(path + strlen(path) - strlen(".log"), ".log") == 0 ? size : 0;
}

static void settle(struct three_nodes *w)
{
    three_nodes_run(w, WAIT_MS);
    CHECK(sim_call(w->sim, w->client, LOOP_NET, three_nodes_client_dial, w));
    three_nodes_run(w, 1000);
}

static void start_unverified(struct three_nodes *w, int i)
{
    remove_files(w, i, "weir-manifest");
    weir_node_start(w->v[i]);
}

static void start_without_manifests(struct three_nodes *w)
{
    for (int i = 0; i < N; i++)
        start_unverified(w, i);
    settle(w);
}

static bool is_verified(struct three_nodes *w, int i)
{
    const struct ScrubResponse *out = three_nodes_request(w, i, wire_in(&w->requests[i], API_Scrub));

    return out->unverified_replicas == 0;
}

static void check_whole_and_verified(struct three_nodes *w, int i, int64_t size, bool has_copied)
{
    const struct ScrubResponse *out = three_nodes_request(w, i, wire_in(&w->requests[i], API_Scrub));
    int64_t sum = 0;

    CHECK_EQ(out->unverified_replicas, 0);
    for (int k = 0; k < out->findings.n; k++)
        CHECK_EQ(out->findings.v[k].outcome, SCRUB_REPAIRED);
    sim_files(w->sim, i + 1, FOLDER, add_segment_size, &sum);
    CHECK_EQ(sum, size);
    CHECK_EQ(three_nodes_log_count(w, i, TR_damage_repaired) + three_nodes_log_count(w, i, TR_log_completed) >
                 0,
             has_copied);
}

static const struct {
    const char *policy, *lost;
} losses[] = {{"delete", NULL},
              {"compact", NULL},
              {"delete", FOLDER "/00000000000000000000."},
              {"compact", FOLDER "/00000000000000000000."},
              {"delete", FOLDER "/00000000000000000002."},
              {"compact", FOLDER "/00000000000000000002."}};

/* After an upgrade no replica has a manifest. All become verified, and only one that has lost a segment copies anything. */
TEST_EACH(unverified_logs, only_a_replica_that_has_lost_files_copies, losses)
{
    for (int bad = 0; bad < 2; bad++) {
        struct three_nodes w;
        int64_t size;

        write_and_stop(&w, row->policy);
        size = SEGMENTS * three_nodes_replica_size(&w, 0, 0);
        if (row->lost)
            remove_files(&w, bad, row->lost);
        start_without_manifests(&w);
        for (int i = 0; i < N; i++)
            check_whole_and_verified(&w, i, size, row->lost && i == bad);
        three_nodes_drop(&w);
    }
}

/* No replica is verified, and each has another damaged batch. They repair each other. */
TEST(unverified_logs, damaged_replicas_repair_each_other)
{
    struct three_nodes w;
    int64_t batch_size;

    write_and_stop(&w, "delete");
    batch_size = three_nodes_replica_size(&w, 0, 0);
    for (int i = 0; i < N; i++) {
        char path[PATH_BYTES];

        (void)snprintf(path, sizeof(path), FOLDER "/%020d.log", i);
        CHECK_OK(sim_file_flip(w.sim, i + 1, path, batch_size - 2, 1));
    }
    start_without_manifests(&w);
    for (int i = 0; i < N; i++)
        check_whole_and_verified(&w, i, SEGMENTS * batch_size, true);
    three_nodes_drop(&w);
}

/* A replica without its leader epochs can't see that a batch has a wrong one. The comparison finds that. */
TEST(unverified_logs, a_wrong_epoch_is_replaced)
{
    const char *path = FOLDER "/00000000000000000000.log";
    struct three_nodes w;
    int64_t size;

    write_and_stop(&w, "delete");
    size = SEGMENTS * three_nodes_replica_size(&w, 0, 0);
    remove_files(&w, 1, FOLDER "/leader-epoch-checkpoint");
    for (int at = BATCH_PREFIX; at < BATCH_MAGIC_AT; at++)
        CHECK_OK(sim_file_flip(w.sim, 2, path, at, 0xff));
    start_without_manifests(&w);
    for (int i = 0; i < N; i++)
        check_whole_and_verified(&w, i, size, i == 1);
    three_nodes_drop(&w);
}

/* With the third replica down, a replica gets its lost files back from the second. In a compacted topic the second has to be verified
 * first, which may take the timeout. */
TEST_EACH(unverified_logs, two_replicas_need_no_third, losses)
{
    for (int bad = 0; bad < 2; bad++) {
        struct three_nodes w;
        int64_t size;

        write_and_stop(&w, row->policy);
        size = SEGMENTS * three_nodes_replica_size(&w, 0, 0);
        if (row->lost)
            remove_files(&w, bad, row->lost);
        for (int i = 0; i < 2; i++)
            start_unverified(&w, i);
        three_nodes_run(&w, 3 * WAIT_MS);
        settle(&w);
        for (int i = 0; i < 2; i++)
            check_whole_and_verified(&w, i, size, row->lost && i == bad);
        weir_node_start(w.v[2]);
        settle(&w);
        three_nodes_drop(&w);
    }
}

/* A segment has taken the name of the one before it. That looks like a gap that compaction has left. */
TEST(unverified_logs, a_gap_within_a_segment_is_filled)
{
    struct three_nodes w;
    uint8_t batch[1024];
    size_t len;

    write_and_stop(&w, "delete");
    CHECK_OK(sim_file_read(w.sim, 2, SEGMENT(2), 0, batch, sizeof(batch), &len));
    CHECK_OK(sim_file_put(w.sim, 2, SEGMENT(1), batch, len));
    remove_files(&w, 1, FOLDER "/00000000000000000002.");
    start_without_manifests(&w);
    check_whole_and_verified(&w, 1, SEGMENTS * (int64_t)len, true);
    three_nodes_drop(&w);
}

/* The only other replica stays down. The log is believed after the timeout, so that it can be compacted. */
TEST(unverified_logs, a_dead_replica_is_awaited_until_the_timeout)
{
    struct three_nodes w;

    three_nodes_init_with(
        &w, 1, (const char *const[]){"log.verification.timeout.ms=40000", "log.retention.ms=-1"}, 2);
    three_nodes_produce(&w, 0, three_nodes_topic(&w, 1, 2, "min.insync.replicas", "1"), 0, 1);
    weir_node_crash(w.v[1], SIM_PROCESS);
    three_nodes_run(&w, WAIT_MS);
    weir_node_stop(w.v[0]);
    CHECK(sim_run(w.sim, weir_node_over, w.v[0], 3 * WAIT_MS * NS_PER_MS));
    start_unverified(&w, 0);
    settle(&w);
    CHECK(!is_verified(&w, 0));
    three_nodes_run(&w, 3 * WAIT_MS);
    CHECK(is_verified(&w, 0));
    weir_node_start(w.v[1]);
    settle(&w);
    three_nodes_drop(&w);
}

/* Node 0 is killed with a batch at offset 1 that only it has. The others commit theirs in epoch 1. Returns the position of both. */
static int64_t diverge(struct three_nodes *w)
{
    struct uuid topic;
    int64_t at;

    three_nodes_init(w, 1);
    topic = three_nodes_topic(w, 1, N, "message.timestamp.type", "LogAppendTime");
    three_nodes_produce(w, 0, topic, 0, 1);
    three_nodes_run(w, 2000);
    at = three_nodes_replica_size(w, 0, 0);
    for (int other = 2; other <= N; other++)
        sim_partition(w->sim, 1, other, true);
    three_nodes_produce(w, 0, topic, 0, 1);
    weir_node_crash(w->v[0], SIM_PROCESS);
    three_nodes_run(w, WAIT_MS);
    for (int other = 2; other <= N; other++)
        sim_partition(w->sim, 1, other, false);
    three_nodes_produce(w, 1, topic, 0, 1);
    three_nodes_run(w, 1000);
    return at;
}

static bool has_converged(struct three_nodes *w, int64_t at)
{
    uint8_t heads[2][BATCH_HEAD] = {0};
    size_t len;

    CHECK_OK(sim_file_read(w->sim, 1, SEGMENT(0), at, heads[0], BATCH_HEAD, &len));
    CHECK_OK(sim_file_read(w->sim, 3, SEGMENT(0), at, heads[1], BATCH_HEAD, &len));
    return memcmp(heads[0], heads[1], BATCH_HEAD) == 0;
}

/* Only a dead replica could confirm the leader's last batch. A follower that has another batch there doesn't wait for that. */
TEST(unverified_logs, a_diverged_follower_waits_for_no_dead_replica)
{
    struct three_nodes w;
    const int64_t at = diverge(&w);

    weir_node_crash(w.v[2], SIM_PROCESS);
    weir_node_stop(w.v[1]);
    CHECK(sim_run(w.sim, weir_node_over, w.v[1], 3 * WAIT_MS * NS_PER_MS));
    start_unverified(&w, 1);
    weir_node_start(w.v[0]);
    settle(&w);
    three_nodes_set(&w, "unclean.leader.election.enable", "true");
    three_nodes_run(&w, WAIT_MS);
    CHECK(has_converged(&w, at));
    weir_node_start(w.v[2]);
    settle(&w);
    three_nodes_drop(&w);
}

/* A flipped bit gives a batch that was never committed the epoch of the leader's batch. The other replicas refute it. */
TEST(unverified_logs, a_batch_does_not_pass_for_the_leaders)
{
    struct three_nodes w;
    const int64_t at = diverge(&w);

    CHECK_OK(sim_file_flip(w.sim, 1, SEGMENT(0), at + BATCH_MAGIC_AT - 1, 1));
    weir_node_start(w.v[0]);
    settle(&w);
    CHECK(has_converged(&w, at));
    check_whole_and_verified(&w, 0, 2 * at, true);
    three_nodes_drop(&w);
}
