#include "log/clean_task.h"
#include "tests/unit/log/clean_world.h"
#include <limits.h>

enum { MAP_BYTES = 1 << 20 };

static struct clean_world_record model[CLEAN_WORLD_RECORDS];

static void in_sim(uint64_t seed, void (*fn)(struct loop *loop, void *arg), struct clean_world *w)
{
    struct sim *s = sim_new(seed);

    clean_world_init(w, model, seed);
    w->io = sim_node(s, 1);
    CHECK(sim_call(s, w->io, LOOP_DISK, fn, w));
    CHECK_EQ(sim_files_open(s, 1), 0);
    sim_drop(s);
}

static void last_values(struct loop *loop, void *arg)
{
    struct clean_world *w = arg;

    (void)loop;
    CHECK_OK(clean_world_open(w, w->io));
    CHECK_OK(clean_world_fill(w, 200, CLEAN_WORLD_KEYS));
    int64_t before = log_size(w->log);
    CHECK_OK(clean_world_clean(w, MAP_BYTES));
    CHECK(w->checkpoint > w->n / 2 && log_size(w->log) < before / 2);
    clean_world_check(w, w->checkpoint, w->checkpoint);
    CHECK_OK(clean_world_close(w));
    CHECK_OK(clean_world_open(w, w->io));
    clean_world_check(w, w->checkpoint, w->checkpoint);
    CHECK_OK(clean_world_close(w));
}

/* Compaction leaves only the last record of each key below the cleaner checkpoint, and all records above it. A restart changes nothing. */
TEST(clean, last_value_of_each_key_is_left)
{
    struct clean_world w;
    in_sim(1, last_values, &w);
}

static void expire_tombstones(struct loop *loop, void *arg)
{
    struct clean_world *w = arg;
    struct clean_progress p[3];

    (void)loop;
    CHECK_OK(clean_world_open(w, w->io));
    CHECK_OK(clean_world_fill(w, 200, CLEAN_WORLD_KEYS));
    for (int i = 0; i < 3; i++) {
        struct clean_range range;
        w->now_ms += i == 2 ? 100000 : 0;
        CHECK_OK(clean_find_range(w->log, -1, log_end(w->log), w->now_ms, &range));
        struct clean *c = clean_new(w->log, &range, MAP_BYTES, w->now_ms);
        enum err err;
        while ((err = clean_step(c, w->now_ms)) == E_BUSY)
            ;
        CHECK_OK(err);
        p[i] = *clean_progress(c);
        w->checkpoint = clean_reached_offset(c);
        clean_drop(c);
        clean_world_check(w, w->checkpoint, w->checkpoint);
    }
    CHECK(p[0].records_kept < p[0].records_read);
    CHECK_EQ(p[1].records_kept, p[0].records_kept);
    CHECK(p[2].records_kept < p[1].records_kept);
    CHECK_OK(clean_world_close(w));
}

/* A tombstone is kept for delete.retention.ms after its first compaction. The next compaction then removes it. */
TEST(clean, tombstones_are_kept_for_delete_retention_ms)
{
    struct clean_world w;
    in_sim(3, expire_tombstones, &w);
}

static void small_map(struct loop *loop, void *arg)
{
    struct clean_world *w = arg;
    int rounds = 0;
    int64_t before = -1;

    (void)loop;
    CHECK_OK(clean_world_open(w, w->io));
    CHECK_OK(clean_world_fill(w, 200, CLEAN_WORLD_KEYS));
    while (w->checkpoint > before || rounds == 0) {
        before = w->checkpoint;
        CHECK_OK(clean_world_clean(w, 24 * 12));
        clean_world_check(w, 0, w->checkpoint);
        rounds++;
    }
    CHECK(rounds > 3);
    CHECK_EQ(clean_world_clean(w, MAP_BYTES), E_OK);
    CHECK_OK(clean_world_close(w));
}

/* If compaction's key-to-offset map is too small for all keys, repeated compactions each advance the cleaner checkpoint as far as the map
 * allows. */
TEST(clean, small_map_takes_several_passes)
{
    struct clean_world w;
    in_sim(4, small_map, &w);
}

static void too_small_map(struct loop *loop, void *arg)
{
    struct clean_world *w = arg;

    (void)loop;
    CHECK_OK(clean_world_open(w, w->io));
    for (int i = 0; i < 60; i++)
        CHECK_OK(clean_world_append(w, 8, CLEAN_WORLD_KEYS));
    int64_t before = log_size(w->log);
    for (int round = 0; round < 20; round++) {
        int64_t checkpoint = w->checkpoint;

        w->config.min_cleanable_dirty_ratio = 0;
        CHECK_OK(clean_world_clean(w, 24 * 2));
        CHECK(w->checkpoint > checkpoint);
        clean_world_check(w, 0, w->checkpoint);
    }
    CHECK(log_size(w->log) < before);
    CHECK_OK(clean_world_close(w));
}

/* If compaction's key-to-offset map can't hold the keys of even one batch, compaction stops inside that batch, and the next compaction
 * continues there. */
TEST(clean, map_smaller_than_a_batch_makes_progress)
{
    struct clean_world w;
    in_sim(5, too_small_map, &w);
}

static void read_during_compaction(struct loop *loop, void *arg)
{
    struct clean_world *w = arg;
    struct log_limits limits = {.up_to = INT64_MAX, .max_bytes = 1 << 20, .min_one = true};
    struct log_range range;
    uint8_t before[2000], after[2000];
    size_t got;

    (void)loop;
    CHECK_OK(clean_world_open(w, w->io));
    CHECK_OK(clean_world_fill(w, 100, 2));
    CHECK_OK(log_read(w->log, 0, &limits, &range));
    CHECK(range.len > 0 && range.len <= sizeof(before));
    CHECK_OK(file_read(range.file, range.at, before, range.len, &got));
    CHECK_OK(clean_world_clean(w, MAP_BYTES));
    (void)log_env_run_due(w->env, w->now_ms + 100000); /* deletes the old files */
    CHECK_OK(file_read(range.file, range.at, after, range.len, &got));
    CHECK(got == range.len && memcmp(before, after, got) == 0);
    log_range_drop(&range);
    clean_world_check(w, w->checkpoint, w->checkpoint);
    CHECK_OK(clean_world_close(w));
}

/* A reader that holds a segment file can keep reading it after compaction has replaced the segment. */
TEST(clean, reader_keeps_a_replaced_segment_file)
{
    struct clean_world w;
    in_sim(6, read_during_compaction, &w);
}

static void retention_during_compaction(struct loop *loop, void *arg)
{
    struct clean_world *w = arg;
    struct clean_range range;
    int removed;

    (void)loop;
    CHECK_OK(clean_world_open(w, w->io));
    CHECK_OK(clean_world_fill(w, 100, 2));
    CHECK_OK(clean_find_range(w->log, -1, log_end(w->log), w->now_ms, &range));
    struct clean *c = clean_new(w->log, &range, MAP_BYTES, w->now_ms);
    CHECK_EQ(clean_step(c, w->now_ms), E_BUSY);
    CHECK_OK(log_start_set(w->log, w->n - 1, w->n));
    CHECK_OK(log_apply_retention(w->log, w->now_ms, w->n, &removed));
    CHECK(removed > 0);
    enum err err;
    while ((err = clean_step(c, w->now_ms)) == E_BUSY)
        ;
    CHECK_EQ(err, E_CANCELED);
    clean_drop(c);
    clean_world_check(w, 0, 0);
    CHECK_OK(clean_world_close(w));
}

/* If retention deletes segments during a compaction, the compaction is canceled and the log stays intact. */
TEST(clean, retention_cancels_a_compaction)
{
    struct clean_world w;
    in_sim(7, retention_during_compaction, &w);
}

static void reset_during_compaction(struct loop *loop, void *arg)
{
    struct clean_world *w = arg;
    struct clean_range range;

    (void)loop;
    CHECK_OK(clean_world_open(w, w->io));
    test_random_init(&w->random, 8);
    CHECK_OK(clean_world_fill(w, 100, 2));
    CHECK_OK(clean_find_range(w->log, -1, log_end(w->log), w->now_ms, &range));
    struct clean *c = clean_new(w->log, &range, MAP_BYTES, w->now_ms);
    CHECK_EQ(clean_step(c, w->now_ms), E_BUSY);
    CHECK_OK(log_restart_at(w->log, 0, w->now_ms));
    w->n = 0;
    w->sequence = 0;
    test_random_init(&w->random, 8);
    CHECK_OK(clean_world_fill(w, 100, 2)); /* segments with the same bases again */
    CHECK_EQ(clean_step(c, w->now_ms), E_CANCELED);
    clean_drop(c);
    clean_world_check(w, 0, 0);
    CHECK_OK(clean_world_close(w));
}

/* If the log is emptied and refilled during a compaction, the compaction is canceled, because its offset map is stale. */
TEST(clean, log_reset_cancels_a_compaction)
{
    struct clean_world w;
    in_sim(8, reset_during_compaction, &w);
}

static void damaged(struct loop *loop, void *arg)
{
    const struct log_limits limits = {.up_to = INT64_MAX, .max_bytes = 1, .min_one = true};
    struct clean_world *w = arg;
    struct log_range range;

    (void)loop;
    CHECK_OK(clean_world_open(w, w->io));
    CHECK_OK(clean_world_fill(w, 100, 2));
    CHECK_OK(log_read(w->log, 30, &limits, &range));
    CHECK_OK(sim_file_flip(sim_of(w->io), 1, "d/t-0/00000000000000000000.log", range.at + BATCH_HEAD, 1));
    log_range_drop(&range);
    int64_t before = log_size(w->log);
    CHECK_EQ(clean_world_clean(w, MAP_BYTES), E_CORRUPT_MESSAGE);
    CHECK_EQ(log_size(w->log), before);
    CHECK_EQ(log_read(w->log, 30, &limits, &range), E_CORRUPT_MESSAGE);
    CHECK_OK(log_read(w->log, 60, &limits, &range));
    log_range_drop(&range);
    CHECK_OK(clean_world_close(w));
}

/* A log with a damaged batch isn't compacted, because that would hide the loss of records. Its other batches stay readable. */
TEST(clean, damaged_log_is_not_compacted)
{
    struct clean_world w;
    in_sim(9, damaged, &w);
}

static void large_segment(struct loop *loop, void *arg)
{
    struct clean_world *w = arg;
    struct clean_range range;

    (void)loop;
    w->config.segment_bytes = 9 << 20;
    CHECK_OK(clean_world_open(w, w->io));
    for (int i = 0; i < 10; i++) {
        struct batch_record r = {.timestamp = w->now_ms, .key = SLICE("key")};
        struct log_append a = {.now_ms = w->now_ms};
        struct batch_spec spec;
        struct bytes out;

        r.value = slice_of(heap_alloc(io_heap(w->io), 1 << 20), 1 << 20);
        batch_spec_init(&spec);
        spec.v = &r;
        spec.n = 1;
        bytes_init(&out, io_heap(w->io));
        batch_build(w->codecs, &spec, &out);
        a.bytes = bytes_slice(&out);
        CHECK_OK(log_append(w->log, &a));
        bytes_drop(&out);
        heap_free(io_heap(w->io), r.value.p);
    }
    CHECK_OK(clean_find_range(w->log, -1, log_end(w->log), w->now_ms, &range));
    CHECK(!range.due);
    CHECK_OK(log_sync(&w->log, 1, LOG_SYNC_DATA));
    CHECK_OK(clean_find_range(w->log, -1, log_end(w->log), w->now_ms, &range));
    CHECK(range.due && range.upto == 8);
    CHECK_OK(clean_world_close(w));
}

/* A large segment that hasn't been fsynced isn't compacted until the log has been synced, because syncing it during compaction would be
 * slow. */
TEST(clean, large_segments_are_compacted_only_after_a_sync)
{
    struct clean_world w;
    in_sim(10, large_segment, &w);
}

static void random_operations(struct loop *loop, void *arg)
{
    struct clean_world *w = arg;
    int cleanings = 0;

    (void)loop;
    CHECK_OK(clean_world_open(w, w->io));
    for (int i = 0; i < 150 && w->n < CLEAN_WORLD_RECORDS - 200; i++) {
        int keys = 1 + (int)test_random_below(&w->random, CLEAN_WORLD_KEYS);
        w->codec = (enum codec)test_random_below(&w->random, 5);
        CHECK_OK(clean_world_fill(w, (int)test_random_below(&w->random, 20), keys));
        w->now_ms += (int64_t)test_random_below(&w->random, 3000);
        if (test_random_below(&w->random, 4) == 0) {
            int64_t before = w->checkpoint;
            CHECK_OK(clean_world_clean(w, test_random_below(&w->random, 2) ? 24 * 20 : MAP_BYTES));
            cleanings += w->checkpoint > before;
            clean_world_check(w, w->checkpoint, w->checkpoint);
        }
        if (test_random_below(&w->random, 20) == 0) {
            CHECK_OK(clean_world_close(w));
            CHECK_OK(clean_world_open(w, w->io));
        }
        (void)log_env_run_due(w->env, w->now_ms);
    }
    clean_world_check(w, w->checkpoint, w->checkpoint);
    CHECK(cleanings > 3);
    CHECK_OK(clean_world_close(w));
}

static const uint64_t seeds[] = {11, 12, 13, 14, 15, 16, 17, 18};
/* After random appends, compactions and restarts, with random codecs and map sizes, the log matches a model that keeps every record. */
TEST_EACH(clean, random_operations_match_the_model, seeds)
{
    struct clean_world w;
    in_sim(*row, random_operations, &w);
}

/* ---- compaction as a task on the event loop ---- */

struct task_run {
    struct clean_task task;
    struct msg other;
    struct loop *loop;
    struct clean_world w;
    int others; /* how often another message ran during the compaction */
    bool done;
    enum err err;
    int64_t began, ended;
};

static void other_turn(struct msg *msg)
{
    struct task_run *t = container_of(msg, struct task_run, other);

    if (t->done)
        return;
    t->others++;
    loop_post(t->loop, &t->other, other_turn);
}

static void task_done(struct clean_task *task, enum err err)
{
    struct task_run *t = container_of(task, struct task_run, task);

    t->done = true;
    t->err = err;
    t->ended = loop_now(t->loop);
}

static void task_begin(struct loop *loop, void *arg)
{
    struct task_run *t = arg;
    struct clean_range range;

    t->loop = loop;
    CHECK_OK(clean_world_open(&t->w, t->w.io));
    CHECK_OK(clean_world_fill(&t->w, 300, 4));
    CHECK_OK(clean_find_range(t->w.log, -1, log_end(t->w.log), t->w.now_ms, &range));
    t->task.loop = loop;
    t->task.io = t->w.io;
    t->task.done = task_done;
    t->began = loop_now(loop);
    clean_task_start(&t->task, clean_new(t->w.log, &range, MAP_BYTES, t->w.now_ms));
    loop_post(loop, &t->other, other_turn);
}

static void task_end(struct loop *loop, void *arg)
{
    struct task_run *t = arg;

    (void)loop;
    clean_world_check(&t->w, 0, t->task.reached);
    CHECK_OK(clean_world_close(&t->w));
}

static bool is_done(void *arg)
{
    return ((struct task_run *)arg)->done;
}

/* A compaction works in small increments, so its event loop handles other messages while it is in progress. */
TEST(clean_task, compaction_does_not_block_the_event_loop)
{
    struct sim *s = sim_new(21);
    struct task_run t = {.task.bytes_per_second = 1e300};

    clean_world_init(&t.w, model, 21);
    t.w.io = sim_node(s, 1);
    CHECK(sim_call(s, t.w.io, LOOP_DISK, task_begin, &t));
    CHECK(!t.done);
    CHECK(sim_run(s, is_done, &t, (int64_t)60e9));
    CHECK_OK(t.err);
    CHECK(t.others > 10 && t.task.progress.segments_after > 0);
    CHECK(sim_call(s, t.w.io, LOOP_DISK, task_end, &t));
    sim_drop(s);
}

/* A compaction reads and writes no faster than its bytes_per_second limit. */
TEST(clean_task, io_is_throttled)
{
    struct sim *s = sim_new(22);
    struct task_run t = {.task.bytes_per_second = 10000};

    clean_world_init(&t.w, model, 22);
    t.w.io = sim_node(s, 1);
    CHECK(sim_call(s, t.w.io, LOOP_DISK, task_begin, &t));
    CHECK(sim_run(s, is_done, &t, (int64_t)600e9));
    int64_t bytes = t.task.progress.bytes_read + t.task.progress.bytes_written;
    CHECK_OK(t.err);
    CHECK(t.ended - t.began > (bytes - 4 * CLEAN_STEP_BYTES) * 100000 && t.ended - t.began > (int64_t)1e9);
    CHECK(sim_call(s, t.w.io, LOOP_DISK, task_end, &t));
    sim_drop(s);
}

static void task_stop(struct loop *loop, void *arg)
{
    struct task_run *t = arg;

    (void)loop;
    clean_task_stop(&t->task);
    clean_task_stop(&t->task);
    CHECK(!t->done);
    clean_world_check(&t->w, 0, t->w.n);
    CHECK_OK(clean_world_close(&t->w));
}

/* If a running compaction is stopped with clean_task_stop(), it releases the partition's log immediately. Its completion callback runs
 * later, with E_CANCELED. */
TEST(clean_task, stop_releases_the_log_immediately)
{
    struct sim *s = sim_new(23);
    struct task_run t = {.task.bytes_per_second = 10000};

    clean_world_init(&t.w, model, 23);
    t.w.io = sim_node(s, 1);
    CHECK(sim_call(s, t.w.io, LOOP_DISK, task_begin, &t));
    CHECK(sim_call(s, t.w.io, LOOP_DISK, task_stop, &t));
    CHECK(sim_run(s, is_done, &t, (int64_t)600e9));
    CHECK_EQ(t.err, E_CANCELED);
    CHECK_EQ(sim_files_open(s, 1), 0);
    sim_drop(s);
}

static void retention_after_cleaning(struct loop *loop, void *arg)
{
    struct clean_world *w = arg;
    int removed;

    (void)loop;
    CHECK_OK(clean_world_open(w, w->io));
    CHECK_OK(clean_world_fill(w, 100, 2));
    CHECK_OK(clean_world_clean(w, MAP_BYTES));
    w->config.cleanup_delete = true;
    w->config.retention_ms = 1000;
    CHECK_OK(log_apply_retention(w->log, w->now_ms + 2000, w->n, &removed));
    CHECK_EQ(log_start(w->log), w->n);
    CHECK_OK(clean_world_close(w));
}

/* With cleanup.policy=compact,delete, segments that compaction has emptied don't stop retention. */
TEST(clean, empty_segments_do_not_block_retention)
{
    struct clean_world w;
    in_sim(11, retention_after_cleaning, &w);
}
