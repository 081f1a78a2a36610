/* Tests how logs without a manifest are verified, on whole nodes. */
#include "broker/api/admin/scrub.h"
#include "tests/unit/broker/support/replicated_topic.h"
#include <stdio.h>

#define FOLDER "/data/0/t-0"
enum { SEGMENTS = 4, WAIT_MS = 20000, PATH_BYTES = 200 };

/* t-0 has one batch in each segment, and all nodes are stopped. */
static void write_and_stop(struct three_nodes *w, const char *policy)
{
    struct uuid topic;

    three_nodes_init(w, 1);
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

static void start_without_manifests(struct three_nodes *w)
{
    for (int i = 0; i < N; i++) {
        remove_files(w, i, "weir-manifest");
        weir_node_start(w->v[i]);
    }
    three_nodes_run(w, WAIT_MS);
    CHECK(sim_call(w->sim, w->client, LOOP_NET, three_nodes_client_dial, w));
    three_nodes_run(w, 1000);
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
