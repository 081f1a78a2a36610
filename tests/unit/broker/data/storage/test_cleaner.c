/* Compaction on a whole node: it runs in the pool, within the node's limits, and gives way to other work. */
#include "base/trace.h"
#include "broker/node/node.h"
#include "proto/schema/AlterReplicaLogDirs.h"
#include "proto/schema/Produce.h"
#include "tests/unit/broker/support/node_world.h"

enum { SEGMENTS = 10, FILL = 10000, BACKOFF_MS = 5000, PARTITIONS = 8 };

static const struct node_batch BATCH = {.producer_id = -1, .n = 1, .fill = FILL, .key = "k"};
static const char THROTTLED[] = "log.cleaner.io.max.bytes.per.second=10000";

/* A compacted topic "t" with SEGMENTS segments in each partition. The cleaner hasn't looked at it yet. */
static struct node_world *world(int partitions, const char *set)
{
    static const struct node_setting settings[] = {{"cleanup.policy", "compact,delete"},
                                                   {"segment.index.bytes", "4"}};
    const char *sets[] = {"log.cleaner.backoff.ms=5000", set};
    struct node_world *w = node_world_new(1, 1, sets, set ? 2 : 1);

    CHECK_EQ(node_topic(w, "t", partitions, settings, 2), 0);
    for (int i = 0; i < SEGMENTS * partitions; i++)
        CHECK_EQ(node_produce(w, "t", i % partitions, &BATCH)->error_code, 0);
    return w;
}

static uint64_t count(struct node_world *w, enum trace_id id)
{
    return trace_count(io_trace(w->whole->io), id);
}

static bool has_compacted(void *arg)
{
    return count(arg, TR_log_compacted) > 0;
}

static void count_copy(void *arg, const char *path, bool is_dir, int64_t size)
{
    *(int *)arg += strstr(path, ".log.cleaned") != NULL;
}

static int copies(struct node_world *w)
{
    int n = 0;

    sim_files(w->sim, 1, "/data", count_copy, &n);
    return n;
}

static bool is_copying(void *arg)
{
    return copies(arg) > 0;
}

/* On a disk whose syncs take 2 s, a partition answers produces and fetches at once throughout its compaction. */
TEST(cleaner, slow_syncs_delay_no_request)
{
    struct node_world *w = world(1, NULL);

    sim_disk_slow(w->sim, 1, "/data/0", 2 * NS_PER_S, SIM_FOREVER);
    for (int i = 0; !has_compacted(w); i++) {
        int64_t began = sim_now(w->sim);

        CHECK(i < 500);
        CHECK_EQ(node_produce(w, "t", 0, &BATCH)->error_code, 0);
        CHECK(node_fetched(node_request(w, 0, 11, node_fetch_in(w, 0, "t", 0, 0, 0, 1)))->records.len > 0);
        CHECK(sim_now(w->sim) - began < 50 * NS_PER_MS);
        node_run(w, 1900);
    }
    sim_disk_slow(w->sim, 1, NULL, 0, 0);
    node_world_drop(w);
}

/* Compaction reads and writes no faster than log.cleaner.io.max.bytes.per.second. */
TEST(cleaner, io_is_throttled)
{
    struct node_world *w = world(1, THROTTLED);
    int64_t began = sim_now(w->sim);

    CHECK(sim_run(w->sim, has_compacted, w, 60 * NS_PER_S));
    CHECK(sim_now(w->sim) - began > (BACKOFF_MS / 1000 + 2 * (SEGMENTS - 2)) * NS_PER_S); /* two passes */
    node_world_drop(w);
}

static bool has_compacted_all(void *arg)
{
    CHECK(copies(arg) <= 1);
    return count(arg, TR_log_compacted) == PARTITIONS;
}

/* With log.cleaner.threads=1 the serving loops compact one log at a time, and go on without a back-off while logs are due. */
TEST(cleaner, loops_take_turns)
{
    struct node_world *w = world(PARTITIONS, NULL);

    sim_disk_slow(w->sim, 1, "/data/0", NS_PER_MS, SIM_FOREVER);
    CHECK(sim_run(w->sim, has_compacted_all, w, 2 * BACKOFF_MS * NS_PER_MS));
    node_world_drop(w);
}

/* With log.cleaner.enable=false, no record is compacted away. */
TEST(cleaner, can_be_turned_off)
{
    struct node_world *w = world(1, "log.cleaner.enable=false");

    node_run(w, 3 * BACKOFF_MS);
    CHECK(!has_compacted(w));
    node_world_drop(w);
}

static bool is_deleted(void *arg)
{
    return count(arg, TR_partition_deleted) > 0;
}

/* Deleting a topic doesn't wait for its throttled compaction. */
TEST(cleaner, deletion_cancels_a_compaction)
{
    struct node_world *w = world(1, THROTTLED);

    CHECK(sim_run(w->sim, is_copying, w, 60 * NS_PER_S));
    node_send(w, 0, -1, WIRE_BUILD(&w->requests[0], DeleteTopics, .topic = "t"));
    CHECK(sim_run(w->sim, is_deleted, w, 200 * NS_PER_MS));
    CHECK(!has_compacted(w));
    node_world_drop(w);
}

static bool has_retired(void *arg)
{
    return count(arg, TR_log_segment_retired) > 0;
}

/* Segments that DeleteRecords has made obsolete are deleted without waiting for a throttled compaction. */
TEST(cleaner, retention_cancels_a_compaction)
{
    struct node_world *w = world(1, THROTTLED);

    CHECK(sim_run(w->sim, is_copying, w, 60 * NS_PER_S));
    node_send(w, 0, -1, WIRE_BUILD(&w->requests[0], DeleteRecords, .topic = "t", .before = 3));
    CHECK(sim_run(w->sim, has_retired, w, 200 * NS_PER_MS));
    CHECK(!has_compacted(w) && copies(w) == 0);
    node_world_drop(w);
}

/* A shutdown waits neither for a throttled compaction nor for the loops that wait for their turn, and leaves no unfinished copy. */
TEST(cleaner, shutdown_cancels_a_compaction)
{
    struct node_world *w = world(PARTITIONS, THROTTLED);
    int64_t began;

    CHECK(sim_run(w->sim, is_copying, w, 60 * NS_PER_S));
    began = sim_now(w->sim);
    node_world_stop(w);
    CHECK(sim_now(w->sim) - began < 3 * NS_PER_S && copies(w) == 0);
    node_world_drop(w);
}

static void produce_key(struct node_world *w, struct slice key, struct slice value)
{
    const struct ProduceResponse *out;
    const void *in;
    struct batch_spec spec;
    struct bytes batch;

    node_produce_make(w, 0, "t", 0, 1, &(struct node_batch){.producer_id = -1, .n = 1}, &in);
    batch_spec_init(&spec);
    spec.v = &(struct batch_record){.key = key, .value = value};
    spec.n = 1;
    bytes_init(&batch, w->requests[0].arena.heap);
    batch_build(NULL, &spec, &batch);
    ((const struct ProduceRequest *)in)->topic_data.v[0].partition_data.v[0].records = bytes_slice(&batch);
    out = node_request(w, 0, 9, in);
    CHECK_EQ(out->responses.v[0].partition_responses.v[0].error_code, 0);
    bytes_drop(&batch);
}

static void start_move(struct node_world *w, const char *dir)
{
    struct AlterReplicaLogDirsRequest *in = node_in(w, 0, API_AlterReplicaLogDirs);
    struct arena *a = &w->requests[0].arena;

    PROTO_ARRAY_NEW(a, AlterReplicaLogDirsRequest_AlterReplicaLogDir, in->dirs, 1);
    PROTO_ARRAY_NEW(a, AlterReplicaLogDirsRequest_AlterReplicaLogDirTopic, in->dirs.v[0].topics, 1);
    in->dirs.v[0].path = SLICE(dir);
    in->dirs.v[0].topics.v[0].name = SLICE("t");
    in->dirs.v[0].topics.v[0].partitions.v = arena_alloc(a, sizeof(int32_t));
    in->dirs.v[0].topics.v[0].partitions.n = 1;
    (void)node_request(w, 0, -1, in);
}

/* A key that is deleted after a slow move has copied it stays deleted, and the move doesn't start over. */
TEST_LONG(cleaner, a_move_brings_no_deleted_key_back)
{
    static const struct node_setting settings[] = {{"cleanup.policy", "compact"},
                                                   {"segment.index.bytes", "4"},
                                                   {"delete.retention.ms", "0"},
                                                   {"min.cleanable.dirty.ratio", "0"}};
    const char *sets[] = {"log.cleaner.backoff.ms=500",
                          "replica.alter.log.dirs.io.max.bytes.per.second=10000"};
    const char *firsts[] = {"/data/0/t-0/00000000000000000000.log", "/data/1/t-0/00000000000000000000.log"};
    struct node_world *w = node_world_new(1, 2, sets, 2);
    uint8_t value[FILL] = {0};
    int to;

    CHECK_EQ(node_topic(w, "t", 1, settings, 4), 0);
    for (char key = 'a'; key <= 'z'; key++)
        produce_key(w, slice_of(&key, 1), slice_of(value, FILL));
    to = sim_file_size(w->sim, 1, firsts[0]) > FILL;
    start_move(w, to ? "/data/1" : "/data/0");
    node_run(w, 3000);
    produce_key(w, SLICE("a"), SLICE_NULL);
    for (int second = 0; second < 50; second++) {
        CHECK(second > 5 || count(w, TR_replica_moved) == 0);
        produce_key(w, SLICE("later"), SLICE("v"));
        node_run(w, 1000);
    }
    CHECK_EQ(count(w, TR_replica_moved), 1);
    CHECK_EQ(count(w, TR_replica_move_starts_over), 0);
    CHECK(sim_file_size(w->sim, 1, firsts[to]) < FILL);
    node_world_drop(w);
}
