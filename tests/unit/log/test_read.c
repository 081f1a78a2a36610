/* Tests of what reading a log costs: file calls, the density of its index, and waits for the disk. */
#include "log/read.h"
#include "log/segment/cold.h"
#include "log/segment/recent.h"
#include "tests/unit/log/log_world.h"
#include <stdlib.h>

#define FIRST_SEGMENT WORLD_DIR "/" WORLD_LOG "/00000000000000000000"

struct run {
    struct log_world w;
    struct sim *sim;
    struct io *io;
    void (*fn)(struct run *r);
};

static void run_one(struct loop *loop, void *arg)
{
    struct run *r = arg;

    r->fn(r);
}

/* The log has one large segment, unless `fn` changes the settings. */
static void on_disk_loop(void (*fn)(struct run *r))
{
    struct run *r = calloc(1, sizeof *r);

    r->fn = fn;
    r->sim = sim_new(1);
    r->io = sim_node(r->sim, 1);
    world_config(&r->w);
    r->w.config.segment_bytes = 1 << 30;
    CHECK(sim_call(r->sim, r->io, LOOP_DISK, run_one, r));
    sim_drop(r->sim);
    free(r);
}

static void append_n(struct log_world *w, int n)
{
    for (int i = 0; i < n; i++)
        CHECK_OK(world_append(w));
}

/* Reads the batches [first, end). The result has no file. */
static struct log_range read_batches(struct log_world *w, int first, int end)
{
    struct aborted_list aborted = {.heap = io_heap(w->io)};
    struct log_limits limits = {.up_to = w->base[end], .max_bytes = 1 << 20, .aborted = &aborted};
    struct log_range range;

    CHECK_OK(log_read(w->log, w->base[first + 1] - 1, &limits, &range));
    CHECK_EQ(range.base_offset, w->base[first]);
    file_unref(range.file);
    range.file = NULL;
    heap_free(aborted.heap, aborted.v);
    return range;
}

/* ---- cached pages of the index ---- */

static void read_small_segment(struct run *r)
{
    struct log_world *w = &r->w;

    w->config.segment_bytes = 2000;
    CHECK_OK(world_start(w, r->io));
    append_n(w, 100);
    const size_t before = heap_used(io_heap(w->io));
    const uint64_t pages_before = log_env_counters(w->env)->index_reads;

    (void)read_batches(w, 5, 6);
    CHECK_EQ(log_env_counters(w->env)->index_reads, pages_before + 1);
    CHECK(heap_used(io_heap(w->io)) < before + 1000);
    CHECK_OK(world_stop(w));
}

/* The cached index of a small segment takes only the memory that its entries need, and not a whole page. */
TEST(read, a_small_index_takes_little_memory)
{
    on_disk_loop(read_small_segment);
}

/* ---- recent batches ---- */

static void read_recent_batches(struct run *r)
{
    enum { N = 100, FIRST = N - RECENT_BATCHES };
    struct log_range from_memory[N + 1][RECENT_BATCHES];
    struct log_world *w = &r->w;
    int64_t calls;

    CHECK_OK(world_start(w, r->io));
    append_n(w, N);
    calls = sim_file_calls(r->sim, 1);
    for (int first = FIRST; first < N; first++)
        for (int end = first + 1; end <= N; end++)
            from_memory[end][first - FIRST] = read_batches(w, first, end);
    CHECK_EQ(sim_file_calls(r->sim, 1), calls);
    CHECK_OK(log_release_files(w->log));
    for (int first = FIRST; first < N; first++)
        for (int end = first + 1; end <= N; end++) {
            struct log_range a = from_memory[end][first - FIRST], b = read_batches(w, first, end);

            CHECK(a.at == b.at && a.len == b.len && a.first_len == b.first_len);
        }
    CHECK_OK(world_stop(w));
}

/* A read from and up to one of the latest batches makes no file call, and returns the same range as a search in the files. */
TEST(read, recent_batches_need_no_file_call)
{
    on_disk_loop(read_recent_batches);
}

static void read_after_time_has_passed(struct run *r)
{
    struct log_world *w = &r->w;

    CHECK_OK(world_start(w, r->io));
    append_n(w, 50);
    CHECK(read_batches(w, 0, 50).warm);
    sim_wall_jump(r->sim, 1, RECENT_MS + 1);
    append_n(w, 1);
    CHECK(read_batches(w, 0, 51).warm);
    sim_wall_jump(r->sim, 1, 3600000);
    append_n(w, 1);
    CHECK(!read_batches(w, 0, 52).warm && !read_batches(w, 50, 52).warm && read_batches(w, 51, 52).warm);
    CHECK_OK(world_stop(w));
    CHECK_OK(world_start(w, r->io));
    CHECK(!read_batches(w, 51, 52).warm);
    CHECK_OK(world_stop(w));
}

/* A range counts as cached only if this process appended it a short while ago, however near it is to the log's end. */
TEST(read, only_fresh_appends_are_warm)
{
    on_disk_loop(read_after_time_has_passed);
}

/* A read at an offset that compaction has removed on the leader finds the next batch, but only if the batch before the gap is known. */
TEST(read, recent_batches_may_have_gaps)
{
    struct recent recent = {0};
    struct batch_view head;
    int64_t at;

    recent_add(&recent, 10, 11, 500, 100, 0);
    recent_add(&recent, 20, 21, 600, 70, 0);
    CHECK(recent_find(&recent, 15, &at, &head) && at == 600 && head.base_offset == 20 && head.len == 70);
    CHECK(!recent_find(&recent, 9, &at, &head) && !recent_find(&recent, 22, &at, &head));
}

/* ---- the density of the index ---- */

static void interrupt_nothing(struct run *r)
{
}

static void interrupt_by_closing_files(struct run *r)
{
    CHECK_OK(log_release_files(r->w.log));
}

static void interrupt_by_restart(struct run *r)
{
    CHECK_OK(world_stop(&r->w));
    CHECK_OK(world_start(&r->w, r->io));
}

static void interrupt_by_truncation(struct run *r)
{
    append_n(&r->w, 1);
    CHECK_OK(log_truncate(r->w.log, r->w.base[r->w.n - 1]));
    world_adopt_end(&r->w);
}

/* Returns the size of the index after many appends, with an interruption after each. */
static int64_t index_bytes_with(struct run *r, void (*interrupt)(struct run *r))
{
    int64_t bytes;

    r->w.config.index_interval_bytes = 1000;
    r->w.n = 0;
    CHECK_OK(world_start(&r->w, r->io));
    for (int i = 0; i < 60; i++) {
        append_n(&r->w, 1);
        interrupt(r);
    }
    CHECK_OK(world_stop(&r->w));
    bytes = sim_file_size(r->sim, 1, FIRST_SEGMENT ".index");
    CHECK_OK(path_remove(r->io, WORLD_DIR));
    return bytes;
}

static void append_with_interruptions(struct run *r)
{
    int64_t bytes = index_bytes_with(r, interrupt_nothing);

    CHECK(bytes >= 10 * INDEX_ROW);
    CHECK_EQ(index_bytes_with(r, interrupt_by_closing_files), bytes);
    CHECK_EQ(index_bytes_with(r, interrupt_by_restart), bytes);
    CHECK_EQ(index_bytes_with(r, interrupt_by_truncation), bytes);
}

/* The index gets a row after each index.interval.bytes, even if the log is closed, restarted or truncated after every append. */
TEST(read, index_rows_survive_interruptions)
{
    on_disk_loop(append_with_interruptions);
}

/* ---- sparse indexes ---- */

/* Fills a closed segment and the active one with indexes that have no rows, and stops. */
static void fill_without_index_rows(struct run *r)
{
    struct log_world *w = &r->w;

    w->config.index_interval_bytes = 1 << 20;
    w->config.segment_bytes = 140 << 10;
    CHECK_OK(world_start(w, r->io));
    while (log_size(w->log) < 275 << 10)
        append_n(w, 1);
    CHECK_EQ(log_env_counters(w->env)->rolls, 2);
    CHECK_OK(world_stop(w));
    CHECK_EQ(sim_file_size(r->sim, 1, FIRST_SEGMENT ".index"), 0);
    w->config.index_interval_bytes = 1000;
}

static void start_with_sparse_indexes(struct run *r)
{
    struct log_world *w = &r->w;

    fill_without_index_rows(r);
    CHECK_OK(world_start(w, r->io));
    CHECK_EQ(log_env_counters(w->env)->recovered_bytes, log_size(w->log));
    CHECK(sim_file_size(r->sim, 1, FIRST_SEGMENT ".index") > 100 * INDEX_ROW);
    CHECK_OK(world_stop(w));
    CHECK_OK(world_start(w, r->io));
    CHECK_EQ(log_env_counters(w->env)->recovered_bytes, 0);
    CHECK_OK(world_stop(w));
}

/* Opening a log rebuilds indexes that are far too sparse, also those of closed segments. The next start scans nothing. */
TEST(read, sparse_indexes_are_rebuilt_at_the_start)
{
    on_disk_loop(start_with_sparse_indexes);
}

static void read_through_a_sparse_index(struct run *r)
{
    struct log_world *w = &r->w;

    fill_without_index_rows(r);
    w->config.index_interval_bytes = 1 << 20;
    w->never_wait = true;
    CHECK_OK(world_start(w, r->io));
    w->config.index_interval_bytes = 1000;
    for (int i = w->n - 1; i >= 0; i -= 10) {
        struct log_range range;

        CHECK_OK(world_read(w->log, w->base[i], &(struct log_limits){.up_to = INT64_MAX}, &range));
        CHECK_EQ(range.base_offset, w->base[i]);
    }
    CHECK_EQ(w->reindexed, 2);
    CHECK(sim_file_size(r->sim, 1, FIRST_SEGMENT ".index") > 100 * INDEX_ROW);
    CHECK_OK(world_stop(w));
}

/* A read that finds an index far too sparse has it rebuilt. */
TEST(read, sparse_indexes_are_rebuilt_for_a_read)
{
    on_disk_loop(read_through_a_sparse_index);
}

/* ---- a cold disk ---- */

static void restart_as_serving_loop(struct run *r)
{
    CHECK_OK(world_stop(&r->w));
    r->w.never_wait = true;
    CHECK_OK(world_start(&r->w, r->io));
    CHECK_OK(log_release_files(r->w.log));
    sim_cache_drop(r->sim, 1, "/" WORLD_DIR);
}

static void start_cold(struct run *r)
{
    r->w.transactions = true;
    CHECK_OK(world_start(&r->w, r->io));
    append_n(&r->w, 300);
    restart_as_serving_loop(r);
}

static void read_from_a_slow_disk(struct run *r)
{
    struct aborted_list aborted = {.heap = io_heap(r->io)};
    struct log_limits limits = {.max_bytes = 4000, .aborted = &aborted};
    struct log_range range;
    int64_t began;
    int trips = 0;
    enum err err;

    start_cold(r);
    sim_disk_slow(r->sim, 1, WORLD_DIR, NS_PER_S, SIM_FOREVER);
    began = sim_now(r->sim);
    limits.up_to = r->w.base[290];
    for (; (err = log_read(r->w.log, r->w.base[100], &limits, &range)) == E_COLD; trips++) {
        CHECK_EQ(aborted.n, 0);
        CHECK_OK(file_warm(range.file, range.at, range.len));
        log_range_drop(&range);
    }
    CHECK(err == E_OK && range.base_offset == r->w.base[100] && aborted.n > 0);
    CHECK_EQ(trips, 3);
    CHECK_EQ((sim_now(r->sim) - began) / NS_PER_S, trips);
    log_range_drop(&range);
    heap_free(aborted.heap, aborted.v);
    CHECK_OK(world_stop(&r->w));
}

/* A read from a cold disk waits for nothing itself. It asks once each for the index, the batches and the aborted transactions. */
TEST(read, a_cold_read_asks_for_each_file_once)
{
    on_disk_loop(read_from_a_slow_disk);
}

static void verify_cold_segments(struct run *r)
{
    r->w.config.segment_bytes = 9000;
    start_cold(r);
    CHECK_EQ(world_search(r->w.log, world_time(150), INT64_MAX).offset, r->w.base[150]);
    sim_cache_drop(r->sim, 1, "/" WORLD_DIR);
    world_verify(&r->w);
    CHECK(r->w.reindexed == 0 && r->w.offline == 0);
    CHECK_OK(world_stop(&r->w));
}

/* Reads and searches by time that are interrupted by cold pages find the right batches, and take nothing for damage or for a failed disk. */
TEST(read, cold_pages_change_no_result)
{
    on_disk_loop(verify_cold_segments);
}

static void verify_with_wrong_indexes(struct run *r)
{
    start_cold(r);
    CHECK_OK(sim_file_flip(r->sim, 1, FIRST_SEGMENT ".txnindex", 0, 1));
    world_verify(&r->w);
    CHECK_EQ(r->w.reindexed, 1);
    for (int reindexed = 2; reindexed <= 3; reindexed++) {
        CHECK_OK(log_release_files(r->w.log));
        CHECK_OK(sim_file_flip(r->sim, 1, FIRST_SEGMENT ".index", 20 * INDEX_ROW - 1, 1));
        world_verify(&r->w);
        CHECK_EQ(r->w.reindexed, 2);
    }
    CHECK_OK(world_stop(&r->w));
}

/* A read that must not wait leaves a wrong index to log_reindex(). If the offset index is wrong again, reads do without it. */
TEST(read, wrong_indexes_are_left_to_log_reindex)
{
    on_disk_loop(verify_with_wrong_indexes);
}

static void search_on_a_full_disk(struct run *r)
{
    struct log_world *w = &r->w;

    w->config.segment_bytes = 9000;
    start_cold(r);
    CHECK_OK(sim_file_flip(r->sim, 1, FIRST_SEGMENT ".timeindex",
                           sim_file_size(r->sim, 1, FIRST_SEGMENT ".timeindex") - TIME_ROW + 7, 1));
    sim_disk_limit(r->sim, 1, sim_disk_used(r->sim, 1));
    CHECK_EQ(world_search(w->log, world_time(150), INT64_MAX).offset, w->base[150]);
    CHECK_EQ(w->reindexed, 1);
    sim_disk_limit(r->sim, 1, -1);
    CHECK_OK(world_stop(w));
}

/* If the disk is too full to rebuild a wrong time index, a search does without it. It doesn't ask for the rebuild again and again. */
TEST(read, a_full_disk_is_searched_without_its_wrong_time_index)
{
    on_disk_loop(search_on_a_full_disk);
}

enum { LARGE_BATCHES = 100, LARGE_VALUE = COLD_SCAN_MAX / 64 };

/* Starts with a closed segment of large batches that all have the same timestamp. */
static void start_with_large_batches(struct run *r)
{
    static uint8_t value[LARGE_VALUE];
    struct batch_record record = {.timestamp = WORLD_T0, .value = slice_of(value, sizeof value)};
    struct batch_spec spec;
    struct bytes batch;

    batch_spec_init(&spec);
    spec.v = &record;
    spec.n = 1;
    bytes_init(&batch, io_heap(r->io));
    batch_build(NULL, &spec, &batch);
    r->w.config.segment_bytes = (int32_t)batch.len * LARGE_BATCHES;
    CHECK_OK(world_start(&r->w, r->io));
    for (int i = 0; i <= LARGE_BATCHES; i++)
        CHECK_OK(
            log_append(r->w.log, &(struct log_append){.bytes = bytes_slice(&batch), .now_ms = WORLD_T0}));
    bytes_drop(&batch);
    restart_as_serving_loop(r);
}

static void search_equal_timestamps(struct run *r)
{
    start_with_large_batches(r);
    CHECK_EQ(world_search(r->w.log, WORLD_LARGEST, INT64_MAX).offset, 0);
    CHECK(r->w.reindexed == 1 && log_env_counters(r->w.env)->recovered_bytes == 0);
    CHECK_OK(world_stop(&r->w));
}

/* If timestamps don't rise, finding a segment's largest one is a long walk. A search leaves that to log_reindex(), which rebuilds nothing. */
TEST(read, a_long_walk_for_timestamps_is_left_to_log_reindex)
{
    on_disk_loop(search_equal_timestamps);
}

static void read_with_a_damaged_length(struct run *r)
{
    const struct log_limits limits = {.up_to = INT64_MAX};
    struct log_range range;

    start_with_large_batches(r);
    CHECK_OK(sim_file_flip(r->sim, 1, FIRST_SEGMENT ".log", 9, COLD_SCAN_MAX >> 16));
    CHECK_EQ(world_read(r->w.log, 0, &limits, &range), E_CORRUPT_MESSAGE);
    CHECK_EQ(r->w.reindexed, 1);
    CHECK_OK(world_read(r->w.log, 1, &limits, &range));
    CHECK_OK(world_stop(&r->w));
}

/* A read leaves a long scan for damage to log_reindex(). Afterwards only the damaged batch is unreadable. */
TEST(read, a_long_scan_for_damage_is_left_to_log_reindex)
{
    on_disk_loop(read_with_a_damaged_length);
}
