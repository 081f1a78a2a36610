#include "log/read.h"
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
        while ((err = clean_world_step(w, c)) == E_PENDING)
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

static void outdate_checkpoint(struct loop *loop, void *arg)
{
    struct clean_world *w = arg;
    struct clean_range range;

    (void)loop;
    CHECK_OK(clean_world_open(w, w->io));
    CHECK_OK(clean_world_fill(w, 100, CLEAN_WORLD_KEYS));
    CHECK_OK(clean_world_clean(w, MAP_BYTES));
    const int64_t compacted_below = w->checkpoint;

    CHECK_OK(clean_world_fill(w, 100, CLEAN_WORLD_KEYS));
    CHECK_OK(clean_world_close(w));
    CHECK_OK(clean_world_open(w, w->io));
    w->checkpoint = log_end(w->log) - 1; /* too high, as after a restore of only the partition's directory */
    CHECK_OK(clean_world_find_range(w, log_end(w->log), &range));
    CHECK_EQ(range.from, compacted_below);

    CHECK_OK(log_truncate(w->log, compacted_below / 2));
    const int64_t truncated_to = w->n = log_end(w->log);

    /* The truncation has removed the producer's last batches, so the log would refuse that producer's next batch as out of order. */
    w->has_no_producer = true;
    CHECK_OK(clean_world_fill(w, 200, CLEAN_WORLD_KEYS));
    CHECK_OK(clean_world_close(w));
    CHECK_OK(clean_world_open(w, w->io));
    CHECK_OK(clean_world_find_range(w, log_end(w->log), &range));
    CHECK_EQ(range.from, truncated_to);
    CHECK_OK(clean_world_close(w));
}

/* Compaction begins at the first batch that was never compacted, even if cleaner-offset-checkpoint has a higher offset. */
TEST(clean, too_high_checkpoint_skips_no_batch)
{
    struct clean_world w;
    in_sim(3, outdate_checkpoint, &w);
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

static struct clean *begin_compaction(struct clean_world *w)
{
    struct clean_range range;

    CHECK_OK(clean_world_find_range(w, log_end(w->log), &range));
    return clean_new(w->log, &range, MAP_BYTES, w->now_ms);
}

/* Leaves a log whose next compaction purges tombstones, in one swap. */
static void let_tombstones_expire(struct clean_world *w)
{
    CHECK_OK(clean_world_open(w, w->io));
    CHECK_OK(clean_world_fill(w, 200, CLEAN_WORLD_KEYS));
    w->config.segment_bytes = 1 << 20;
    CHECK_OK(clean_world_clean(w, MAP_BYTES));
    w->checkpoint = -1;
    w->now_ms += 100000;
}

static void purge_below_the_purge_offset(struct loop *loop, void *arg)
{
    struct clean_world *w = arg;

    let_tombstones_expire(w);
    const int64_t before = log_end(w->log);
    log_note_purges(w->log, before);
    CHECK_OK(clean_world_fill(w, 5, CLEAN_WORLD_KEYS));
    for (int i = 0; i < 2; i++) {
        w->checkpoint = -1;
        CHECK_OK(clean_world_clean(w, MAP_BYTES));
        CHECK_EQ(log_purged_below(w->log), before + 1);
    }
    CHECK_OK(clean_world_close(w));
}

/* A purge raises the purge offset even if the tombstone lies below it. A compaction that purges nothing leaves the offset as it is. */
TEST(clean, each_purge_raises_the_purge_offset)
{
    struct clean_world w;
    in_sim(2, purge_below_the_purge_offset, &w);
}

static struct purge_wait add_replica_after_a_purge(void *clean)
{
    const struct clean_progress *p = clean_progress(clean);

    return (struct purge_wait){.copied_below = p->records_kept < p->records_read ? 0 : INT64_MAX,
                               .max_ms = INT64_MAX};
}

static void add_replica_during_compaction(struct loop *loop, void *arg)
{
    struct clean_world *w = arg;

    let_tombstones_expire(w);
    struct clean *c = begin_compaction(w);
    clean_set_purge_wait(c, add_replica_after_a_purge, c);
    CHECK_EQ(log_task_run(clean_task(c), w->now_ms), E_CANCELED);
    CHECK_EQ(log_purged_below(w->log), 0);
    clean_drop(c);
    CHECK_OK(clean_world_close(w));
}

/* A compaction that is under way purges nothing that a new replica needs. */
TEST(clean, a_new_replica_stops_a_purge_that_is_under_way)
{
    struct clean_world w;
    in_sim(2, add_replica_during_compaction, &w);
}

static void use_between_steps(struct loop *loop, void *arg)
{
    struct clean_world *w = arg;
    struct clean *c;
    enum err err;

    CHECK_OK(clean_world_open(w, w->io));
    CHECK_OK(clean_world_fill(w, 60, CLEAN_WORLD_KEYS));
    w->config.segment_bytes = 4000;
    c = begin_compaction(w);
    while ((err = log_task_advance(clean_task(c), w->now_ms)) == E_PENDING) {
        clean_world_check(w, 0, w->n);
        log_task_work(clean_task(c));
        CHECK_OK(log_release_files(w->log)); /* so the check opens each file by its name */
        clean_world_check(w, 0, w->n);
        CHECK_OK(clean_world_fill(w, 1, CLEAN_WORLD_KEYS));
    }
    CHECK_OK(err);
    CHECK(clean_progress(c)->segments_after > 1);
    clean_drop(c);
    CHECK_OK(clean_world_close(w));
}

/* A log takes appends and gives readers the right records at every moment of a compaction, also while segment files are being renamed. */
TEST(clean, log_is_usable_at_every_step)
{
    struct clean_world w;
    in_sim(7, use_between_steps, &w);
}

static void count_temporary_file(void *arg, const char *path, bool is_dir, int64_t size)
{
    *(int *)arg += strstr(path, ".cleaned") || strstr(path, ".swap");
}

static void cancel_at_each_step(struct loop *loop, void *arg)
{
    struct clean_world *w = arg;
    enum err err = E_CANCELED;

    CHECK_OK(clean_world_open(w, w->io));
    CHECK_OK(clean_world_fill(w, 60, CLEAN_WORLD_KEYS));
    for (int steps = 0; err == E_CANCELED; steps++) {
        struct clean *c = begin_compaction(w);
        int after = 0, left = 0;

        for (int i = 0; (err = clean_world_step(w, c)) == E_PENDING; i++) {
            after += i > steps;
            if (i == steps)
                log_task_cancel(clean_task(c));
        }
        clean_drop(c);
        sim_files(sim_of(w->io), 1, "d", count_temporary_file, &left);
        CHECK(after <= 3 && left == 0);
        clean_world_check(w, 0, w->n);
    }
    CHECK_OK(err);
    CHECK_OK(clean_world_close(w));
}

/* A compaction that is canceled ends within three steps, leaves no temporary file, and the log stays intact. */
TEST(clean, cancellation_is_prompt_at_every_step)
{
    struct clean_world w;
    in_sim(12, cancel_at_each_step, &w);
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
    CHECK_EQ(clean_world_step(w, c), E_PENDING);
    CHECK_OK(log_restart_at(w->log, 0, w->now_ms));
    w->n = 0;
    w->sequence = 0;
    test_random_init(&w->random, 8);
    CHECK_OK(clean_world_fill(w, 100, 2)); /* segments with the same bases again */
    CHECK_EQ(clean_world_step(w, c), E_CANCELED);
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

static void choose_after_restart(struct loop *loop, void *arg)
{
    struct clean_world *w = arg;
    struct clean_range range;
    int64_t calls;

    CHECK_OK(clean_world_open(w, w->io));
    CHECK_OK(clean_world_fill(w, 100, 2));
    CHECK_OK(clean_world_close(w));
    w->config.min_compaction_lag_ms = 500;
    CHECK_OK(clean_world_open(w, w->io));
    calls = sim_file_calls(sim_of(w->io), 1);
    CHECK_EQ(clean_find_range(w->log, -1, log_end(w->log), w->now_ms, &range), E_COLD);
    CHECK_EQ(sim_file_calls(sim_of(w->io), 1), calls);
    CHECK_OK(clean_world_find_range(w, log_end(w->log), &range));
    CHECK(range.due && w->records[range.upto - 1].timestamp <= w->now_ms - 500);
    CHECK_OK(clean_world_close(w));
}

/* Choosing what to compact reads no file. After a restart, min.compaction.lag.ms holds once a task has loaded the timestamps. */
TEST(clean, choosing_reads_no_file)
{
    struct clean_world w;
    in_sim(10, choose_after_restart, &w);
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
TEST_LONG_EACH(clean, random_operations_match_the_model, seeds)
{
    struct clean_world w;
    in_sim(*row, random_operations, &w);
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
