/* Limits on the memory and time that a client's batches cost a log after they are appended. */
#include "log/log_internal.h"
#include "log/producers/marker.h"
#include "log/read.h"
#include "tests/unit/log/log_world.h"
#include <stdio.h>

static struct log_world world;

static void in_world(void (*fn)(struct loop *loop, void *arg))
{
    struct sim *s = sim_new(1);

    world = (struct log_world){.io = sim_node(s, 1)};
    log_config_init(&world.config);
    CHECK(sim_call(s, world.io, LOOP_DISK, fn, &world));
    sim_drop(s);
}

/* A batch with one record. */
struct one {
    int64_t producer_id; /* -1: none */
    int32_t sequence;
    bool transactional;
    int64_t timestamp;
    int64_t now_ms;
    size_t value_len;
    enum log_origin origin;
};

static enum err append_to(struct log *log, struct one one)
{
    static uint8_t value[100000];
    struct batch_record record = {.timestamp = one.timestamp, .value = slice_of(value, one.value_len)};
    struct batch_spec spec;
    struct bytes batch;

    batch_spec_init(&spec);
    spec.base_offset = log_end(log);
    spec.attributes = one.transactional ? BATCH_TRANSACTIONAL : 0;
    spec.producer_id = one.producer_id;
    spec.producer_epoch = 0;
    spec.base_sequence = one.sequence;
    spec.v = &record;
    spec.n = 1;
    bytes_init(&batch, log->env->heap);
    batch_build(NULL, &spec, &batch);
    enum err err = log_append(
        log, &(struct log_append){.bytes = bytes_slice(&batch), .origin = one.origin, .now_ms = one.now_ms});
    bytes_drop(&batch);
    return err;
}

static void append(struct log_world *w, int64_t producer_id, int64_t timestamp)
{
    CHECK_OK(
        append_to(w->log, (struct one){.producer_id = producer_id, .timestamp = timestamp, .value_len = 1}));
}

static void use_many_producer_ids(struct loop *loop, void *arg)
{
    struct log_world *w = arg;

    (void)loop;
    CHECK_OK(world_start(w, w->io));
    w->env->config.producers_bytes_max = 300 * sizeof(struct producer);
    for (int id = 0; id < 2000; id++) {
        append(w, id, 2000 - id);
        CHECK(w->log->producers.capacity < 330);
        CHECK(producers_get(&w->log->producers, id > 20 ? id - 20 : 0));
    }
    CHECK_OK(world_stop(w));
}

/* The partitions on one thread share a memory limit for idempotent producer state. When it is exceeded, the producers that have been idle
 * longest are evicted. */
TEST(log_limits, producer_state_takes_limited_memory)
{
    in_world(use_many_producer_ids);
}

/* A partition keeps state for a limited number of producer ids and evicts the oldest, but never a producer with an open transaction. */
TEST(log_limits, a_partition_has_limited_producers)
{
    struct heap *h = heap_new(true);
    struct producers p;

    producers_init(&p, h, 1);
    for (int64_t id = 0; id < 2 * PRODUCERS_MAX; id++)
        producers_apply(
            &p, &(struct producer_batch){
                    .producer_id = id, .base_offset = id, .last_offset = id, .transactional = id == 0});
    CHECK(p.capacity <= PRODUCERS_MAX * 3 / 2);
    CHECK(producers_get(&p, 0) && !producers_get(&p, 1) && producers_get(&p, 2 * PRODUCERS_MAX - 1));
    heap_drop(h);
}

static void search_in_steps(struct loop *loop, void *arg)
{
    enum { LARGEST = 3000, BATCHES = 70000 };
    struct log_world *w = arg;
    struct log_search s = {.largest = true, .up_to = BATCHES - 1, .short_on = loop};
    enum err err;
    int steps = 1;

    CHECK_OK(world_start(w, w->io));
    for (int i = 0; i < BATCHES; i++)
        append(w, -1, i == LARGEST ? 7 : i == BATCHES - 1 ? 9 : 5);
    while ((err = log_search(w->log, &s)) == E_PENDING) {
        steps++;
        if (s.batch.file)
            CHECK_OK(log_search_batch(&s, io_heap(w->io), w->codecs));
    }
    CHECK_OK(err);
    CHECK(steps > 2 && s.found.offset == LARGEST && s.found.timestamp == 7);
    CHECK_OK(world_stop(w));
}

/* A search by timestamp that must read 70,000 batch headers pauses several times with E_PENDING, so it doesn't block its thread, and still
 * finds the right record. */
TEST(log_limits, long_timestamp_search_yields_the_thread)
{
    in_world(search_in_steps);
}

/* ---- segments ---- */

enum { MINUTE_MS = 60000 };

/* Appends n batches with timestamps 10 ms apart, so that each one rolls a segment if segment.ms is shorter. */
static void append_jumping(struct log *log, int n, struct one one)
{
    one.producer_id = -1;
    for (int i = 0; i < n; i++) {
        one.timestamp = log_end(log) * 10;
        CHECK_OK(append_to(log, one));
    }
}

static struct log *another_log(struct log_world *w)
{
    struct log *log;

    CHECK_OK(log_open(w->env, w->dir, "other-0", &(struct uuid){{9}}, &w->config,
                      &(struct log_start){.start = -1}, &log));
    return log;
}

static const struct tiny {
    int64_t segment_ms;
    int32_t segment_bytes, segment_index_bytes;
    enum log_origin origin;
} TINY[] = {{1, 1 << 30, 1 << 20, LOG_FROM_CLIENT},
            {1, 1 << 30, 1 << 20, LOG_FROM_LEADER},
            {INT64_MAX, 100, 1 << 20, LOG_FROM_CLIENT},
            {INT64_MAX, 1 << 30, 4, LOG_FROM_CLIENT}};
static const struct tiny *tiny;

static void roll_each_batch(struct loop *loop, void *arg)
{
    struct log_world *w = arg;

    w->config.segment_ms = tiny->segment_ms;
    w->config.segment_bytes = tiny->segment_bytes;
    w->config.segment_index_bytes = tiny->segment_index_bytes;
    CHECK_OK(world_start(w, w->io));
    append_jumping(w->log, LOG_SEGMENTS_MANY, (struct one){.origin = tiny->origin});
    CHECK_EQ(w->log->segments_n, LOG_SEGMENTS_MANY);
    append_jumping(w->log, 200, (struct one){.origin = tiny->origin, .now_ms = 1});
    CHECK_EQ(w->log->segments_n, LOG_SEGMENTS_MANY);
    CHECK_EQ(trace_count(io_trace(w->io), TR_log_roll_delayed), 1);
    world_drop(w);
}

/* If a topic's settings cause tiny segments, they are obeyed until a partition has 1000 segments. After that, segments roll less often, and
 * appends still succeed. */
TEST_EACH(log_limits, rolls_are_delayed_once_a_log_has_many_segments, TINY)
{
    tiny = row;
    in_world(roll_each_batch);
}

static void roll_by_age_and_size(struct loop *loop, void *arg)
{
    struct log_world *w = arg;
    int removed;

    w->config.segment_ms = 1;
    CHECK_OK(world_start(w, w->io));
    append_jumping(w->log, LOG_SEGMENTS_MANY, (struct one){0});
    for (int64_t minute = 0; minute <= 1 + 2 + 3; minute++)
        append_jumping(w->log, 2, (struct one){.now_ms = minute * MINUTE_MS});
    CHECK_EQ(w->log->segments_n, LOG_SEGMENTS_MANY + 3);
    append_jumping(w->log, 50, (struct one){.now_ms = 6 * MINUTE_MS, .value_len = 100000});
    CHECK_EQ(w->log->segments_n, LOG_SEGMENTS_MANY + 4);

    w->config.retention_ms = 0;
    CHECK_OK(log_apply_retention(w->log, log_end(w->log) * 10, log_end(w->log), &removed));
    CHECK_EQ(log_size(w->log), 0);
    append_jumping(w->log, 5, (struct one){.now_ms = 6 * MINUTE_MS});
    CHECK_EQ(w->log->segments_n, 5);
    world_drop(w);
}

/* Once a partition has 1000 segments, each further segment must grow a minute older or a MiB larger than the previous one before it rolls.
 * After retention has deleted the segments, segment.ms applies again. */
TEST(log_limits, a_log_with_many_segments_still_rolls)
{
    in_world(roll_by_age_and_size);
}

static void exhaust_segment_limit(struct loop *loop, void *arg)
{
    struct log_world *w = arg;

    w->config.segment_ms = 1;
    CHECK_OK(world_start(w, w->io));
    w->env->config.segments_max = 100;
    struct log *other = another_log(w);
    append_jumping(w->log, 200, (struct one){0});
    append_jumping(other, 200, (struct one){0});
    CHECK_EQ(w->log->segments_n, 100);
    CHECK_EQ(other->segments_n, LOG_SEGMENTS_FEW);
    CHECK_OK(log_delete(w->log, 0));
    w->log = other;
    append_jumping(other, 10, (struct one){0});
    CHECK_EQ(other->segments_n, LOG_SEGMENTS_FEW + 10);
    world_drop(w);
}

/* The partitions on one thread share a limit on their total number of segments. If one partition has used it up, every other can still have
 * a few segments. */
TEST(log_limits, logs_of_one_thread_share_a_segment_limit)
{
    in_world(exhaust_segment_limit);
}

static void roll_with_many_producers(struct loop *loop, void *arg)
{
    struct log_world *w = arg;

    w->config.segment_ms = 1;
    CHECK_OK(world_start(w, w->io));
    for (int id = 0; id < SNAPSHOT_PRODUCERS_MANY; id++)
        append(w, id, 0);
    append_jumping(w->log, 20, (struct one){0});
    CHECK_EQ(w->log->segments_n, 1);
    append_jumping(w->log, 20, (struct one){.now_ms = MINUTE_MS});
    CHECK_EQ(w->log->segments_n, 2);
    world_drop(w);
}

/* Each segment roll writes a producer snapshot, so a partition with many producers rolls later than a tiny segment.ms asks for. */
TEST(log_limits, many_producers_delay_rolls)
{
    in_world(roll_with_many_producers);
}

/* ---- deletion ---- */

static void count_file(void *arg, const char *name, bool is_dir)
{
    ++*(int *)arg;
}

static int files_in(struct log_world *w, const char *dir)
{
    int n = 0;

    CHECK_OK(dir_list(w->io, dir, count_file, &n));
    return n;
}

static void delete_with_a_long_delay(struct loop *loop, void *arg)
{
    struct log_world *w = arg;
    int removed;

    w->config.segment_ms = 1;
    w->config.file_delete_delay_ms = INT32_MAX;
    CHECK_OK(world_start(w, w->io));
    for (int round = 0; round < REMOVALS_MAX / SEGMENT_FILES / 100 + 3; round++) {
        append_jumping(w->log, 100, (struct one){0});
        CHECK_OK(log_start_set(w->log, log_end(w->log), log_end(w->log)));
        CHECK_OK(log_apply_retention(w->log, 0, log_end(w->log), &removed));
        (void)log_env_run_due(w->env, 0);
        CHECK(round > 0 || w->env->removals_n == removed * SEGMENT_FILES);
    }
    CHECK(w->env->removals_n <= REMOVALS_MAX);
    world_drop(w);
}

/* Only a limited number of deleted segment files wait for file.delete.delay.ms. Files beyond that limit are removed without the delay. */
TEST(log_limits, pending_file_deletions_are_limited)
{
    in_world(delete_with_a_long_delay);
}

static void delete_a_large_log(struct loop *loop, void *arg)
{
    struct log_world *w = arg;
    struct list due;
    int steps = 0;

    w->config.segment_ms = 1;
    w->config.file_delete_delay_ms = 0;
    CHECK_OK(world_start(w, w->io));
    int others = files_in(w, WORLD_DIR);
    append_jumping(w->log, 200, (struct one){0});
    CHECK_OK(log_delete(w->log, 0));
    w->log = NULL;
    CHECK_EQ(log_removals_take_due(w->env, w->dir, 0, &due), INT64_MAX);
    for (; !list_empty(&due); steps++)
        log_removals_step(w->io, &due);
    CHECK(steps >= 600);
    CHECK_EQ(files_in(w, WORLD_DIR), others);
    world_drop(w);
}

/* When a partition with many segments is deleted, its files are removed one at a time, so that a shutdown need not wait for all. */
TEST(log_limits, large_partition_directory_is_removed_incrementally)
{
    in_world(delete_a_large_log);
}

/* ---- transactions ---- */

static enum err transaction_open(struct log *log, int64_t id, enum log_origin origin)
{
    return append_to(log, (struct one){.producer_id = id, .transactional = true, .origin = origin});
}

static void transaction_abort(struct log *log, int64_t id)
{
    struct bytes batch;

    bytes_init(&batch, log->env->heap);
    marker_build(&(struct marker){.producer_id = id}, 0, &batch);
    CHECK_OK(
        log_append(log, &(struct log_append){.bytes = bytes_slice(&batch), .origin = LOG_FROM_COORDINATOR}));
    bytes_drop(&batch);
}

static void open_transactions(struct loop *loop, void *arg)
{
    enum { MAX = LOG_TRANSACTIONS_MAX };
    struct log_world *w = arg;

    CHECK_OK(world_start(w, w->io));
    for (int id = 0; id < MAX; id++)
        CHECK_OK(transaction_open(w->log, id, LOG_FROM_CLIENT));
    CHECK_OK(world_stop(w));
    CHECK_OK(world_start(w, w->io));
    CHECK_EQ(transaction_open(w->log, MAX, LOG_FROM_CLIENT), E_NOT_ENOUGH_REPLICAS);
    CHECK_OK(append_to(w->log, (struct one){.producer_id = 0, .sequence = 1, .transactional = true}));
    transaction_abort(w->log, 0);
    CHECK_OK(transaction_open(w->log, MAX, LOG_FROM_CLIENT));
    CHECK_OK(transaction_open(w->log, MAX + 1, LOG_FROM_LEADER));
    world_drop(w);
}

/* A partition that has reached its limit of open transactions rejects new ones from clients, but the open ones can continue and end. The
 * limit doesn't apply to a follower. */
TEST(log_limits, a_partition_has_limited_open_transactions)
{
    in_world(open_transactions);
}

/* Returns how many the log has accepted. */
static int open_all_transactions(struct log *log)
{
    int n = 0;

    while (transaction_open(log, n, LOG_FROM_CLIENT) == E_OK)
        n++;
    return n;
}

static void open_transactions_everywhere(struct loop *loop, void *arg)
{
    struct log_world *w = arg;

    CHECK_OK(world_start(w, w->io));
    w->env->config.producers_bytes_max = 300 * sizeof(struct producer);
    struct log *other = another_log(w);
    int n = open_all_transactions(w->log);
    CHECK(n > 50 && n < 150);
    CHECK(open_all_transactions(other) > 2 * LOG_TRANSACTIONS_FEW);
    CHECK_EQ(transaction_open(other, n, LOG_FROM_CLIENT), E_NOT_ENOUGH_REPLICAS);
    CHECK_OK(log_truncate(w->log, 10));
    CHECK_OK(transaction_open(other, n, LOG_FROM_CLIENT));
    log_abandon(other);
    world_drop(w);
}

/* The partitions on one thread share a limit on open transactions. Even when it is reached, each partition can still open a few. */
TEST(log_limits, logs_of_one_thread_share_an_open_transaction_limit)
{
    in_world(open_transactions_everywhere);
}

static void crowd_with_many_logs(struct loop *loop, void *arg)
{
    enum { LOGS = 50, LIVE = 150 };
    struct log_world *w = arg;
    struct log *logs[LOGS];

    CHECK_OK(world_start(w, w->io));
    w->env->config.producers_bytes_max = 5000 * sizeof(struct producer);
    for (int id = 0; id < LIVE; id++)
        append(w, 10000 + id, 1);
    for (int i = 0; i < LOGS; i++) {
        char name[16];

        snprintf(name, sizeof(name), "eve-%d", i);
        logs[i] = log_new(w->env, w->dir, name, &(struct uuid){{9}}, &w->config);
        log_set_owner(logs[i], SLICE("eve"));
        CHECK_OK(log_load(logs[i], &(struct log_start){.start = -1}));
        for (int id = 0; id < 100; id++)
            CHECK_OK(append_to(logs[i], (struct one){.producer_id = 10000 + id}));
    }
    CHECK(logs[0]->producers.n < 100);
    CHECK_EQ(w->log->producers.n, LIVE);
    for (int i = 0; i < LOGS; i++)
        CHECK(open_all_transactions(logs[i]) >= LOG_TRANSACTIONS_FEW);
    CHECK(open_all_transactions(w->log) > 50);
    for (int i = 0; i < LOGS; i++)
        log_abandon(logs[i]);
    world_drop(w);
}

/* A user with many partitions takes neither the producer ids of another user's partition nor its room for transactions. */
TEST(log_limits, the_largest_owner_is_limited_first)
{
    in_world(crowd_with_many_logs);
}

static void abort_transactions(struct loop *loop, void *arg)
{
    struct log_world *w = arg;

    CHECK_OK(world_start(w, w->io));
    for (int i = 0; i <= SEGMENT_ABORTED_MAX; i++) {
        CHECK_OK(append_to(w->log, (struct one){.producer_id = 1, .sequence = i, .transactional = true}));
        transaction_abort(w->log, 1);
    }
    CHECK_EQ(w->log->segments[0]->aborted_n, SEGMENT_ABORTED_MAX);
    world_drop(w);
}

/* A segment holds at most SEGMENT_ABORTED_MAX aborted transactions, so that compaction can keep them all in memory. */
TEST_LONG(log_limits, a_segment_has_limited_aborted_transactions)
{
    in_world(abort_transactions);
}

static void truncate_during_search(struct loop *loop, void *arg)
{
    struct log_world *w = arg;
    struct log_search s = {.timestamp = 7, .up_to = INT64_MAX, .short_on = loop};

    CHECK_OK(world_start(w, w->io));
    append(w, -1, 5);
    append(w, -1, 7);
    CHECK_OK(log_search(w->log, &s));
    s.batch = (struct log_range){.base_offset = 1, .first_end = 2};
    s.batch_failed = true; /* as if log_search_batch() had read it after the truncation */
    CHECK_OK(log_truncate(w->log, 1));
    append(w, -1, 6);
    append(w, -1, 8);
    CHECK_OK(log_search(w->log, &s));
    CHECK(!ranges_contain(log_damage(w->log), 1));
    CHECK_EQ(s.found.offset, 2);
    CHECK_OK(world_stop(w));
}

/* A follower may truncate between the steps of a search. It then begins again, and takes no removed batch for damage. */
TEST(log_limits, a_truncation_restarts_a_timestamp_search)
{
    in_world(truncate_during_search);
}

static void end_many_transactions_where_kafka_has_run(struct loop *loop, void *arg)
{
    struct log_world *w = arg;

    CHECK_OK(sim_file_put(sim_of(w->io), 1, WORLD_DIR "/weir-from-kafka", "", 0));
    w->config.segment_index_bytes = 4; /* asks for a roll after each batch */
    CHECK_OK(world_start(w, w->io));
    CHECK_OK(append_to(w->log, (struct one){.producer_id = -1, .value_len = 4096}));
    for (int id = 0; id < 100; id++)
        transaction_abort(w->log, id);
    CHECK_EQ(w->log->segments_n, 1);
    world_drop(w);
}

/* One request can cause thousands of markers. Even where Kafka has run, they roll no segment that has room. */
TEST(log_limits, markers_roll_only_a_full_segment)
{
    in_world(end_many_transactions_where_kafka_has_run);
}

static void expire_undated_segment(struct loop *loop, void *arg)
{
    enum { OLD_MS = 1000, NEW_MS = 9000 };
    struct log_world *w = arg;
    int removed;

    w->config.retention_ms = 1000;
    CHECK_OK(world_start(w, w->io));
    append(w, -1, OLD_MS);
    append(w, -1, NEW_MS);
    for (int i = 0; i < 2; i++) {
        CHECK_OK(log_roll(w->log, log_end(w->log), 0));
        append(w, -1, OLD_MS);
    }
    CHECK_OK(world_stop(w));
    world_remove_manifest(w);
    CHECK_OK(world_start(w, w->io));
    log_note_damage(w->log, (struct offset_range){0, 1});
    CHECK_OK(log_apply_retention(w->log, NEW_MS, log_end(w->log), &removed));
    CHECK_EQ(removed, 0);
    world_drop(w);
}

/* Producers choose the timestamps. So a damaged segment without a manifest keeps its unexpired records, even if the next one has expired. */
TEST(log_limits, a_damaged_segment_does_not_expire_with_the_next)
{
    in_world(expire_undated_segment);
}
