/* Tests of what reading a log costs: file calls, the density of its index, and waits for the disk. */
#include "log/recent.h"
#include "log/segment.h"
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
