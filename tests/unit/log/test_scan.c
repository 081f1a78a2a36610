/* What happens to the files of an open log is damage, and reaches neither another replica nor a compacted segment. */
#include "log/clean/clean.h"
#include "log/damage/scan.h"
#include "log/damage/scrub.h"
#include "log/log_internal.h"
#include "log/read.h"
#include "log/sync.h"
#include "tests/unit/log/log_world.h"

#define FOLDER  WORLD_DIR "/" WORLD_LOG
#define SEGMENT FOLDER "/00000000000000000000"

enum { BATCHES = 24, GAP = 4, OFFSET_BYTE = 7, EPOCH_BYTE = 15, VALUE_MAX = 250000 };

struct run {
    struct log_world w;
    struct sim *sim;
    void (*fn)(struct run *r);
    int64_t step;      /* from the offset of one batch to that of the next */
    size_t value_len;  /* of each record */
    int64_t batch_len; /* they are all alike */
    int batch;         /* to be damaged */
    int byte;
    uint8_t bits;
};

static void run_on_log(struct loop *loop, void *arg)
{
    struct run *r = arg;

    CHECK_OK(world_start(&r->w, r->w.io));
    r->fn(r);
    CHECK(!r->w.dir->offline);
    world_drop(&r->w);
}

static void run(struct run *r, void (*fn)(struct run *r))
{
    r->fn = fn;
    r->sim = sim_new(1);
    world_config(&r->w);
    r->w.config.segment_bytes = r->w.config.segment_index_bytes = INT32_MAX;
    r->w.never_wait = true;
    r->w.io = sim_node(r->sim, 1);
    CHECK(sim_call(r->sim, r->w.io, LOOP_DISK, run_on_log, r));
    sim_drop(r->sim);
}

static struct bytes build_batch(struct run *r, int64_t offset, int32_t epoch, struct slice value)
{
    struct bytes b;
    struct batch_spec spec;

    batch_spec_init(&spec);
    spec.base_offset = offset;
    spec.leader_epoch = epoch;
    spec.v = &(struct batch_record){.timestamp = WORLD_T0, .key = SLICE("key"), .value = value};
    spec.n = 1;
    bytes_init(&b, io_heap(r->w.io));
    batch_build(NULL, &spec, &b);
    return b;
}

static void append(struct run *r, int64_t offset, int32_t epoch, struct slice value)
{
    struct bytes b = build_batch(r, offset, epoch, value);

    CHECK_OK(log_append(
        r->w.log,
        &(struct log_append){.bytes = bytes_slice(&b), .origin = LOG_FROM_LEADER, .now_ms = WORLD_T0}));
    r->batch_len = (int64_t)b.len;
    bytes_drop(&b);
}

static void fill(struct run *r)
{
    static uint8_t value[VALUE_MAX];

    for (int i = 0; i < BATCHES; i++)
        append(r, i * r->step, i / 5, slice_of(value, r->value_len));
}

static void flip(struct run *r, int batch, int byte, uint8_t bits)
{
    CHECK_OK(sim_file_flip(r->sim, 1, SEGMENT ".log", batch * r->batch_len + byte, bits));
}

static void scrub(struct run *r)
{
    struct log_scrub s = {0};

    while (s.is_partial || s.next < log_end(r->w.log)) {
        log_scrub_init(&s, r->w.log, s.next, 3 * r->batch_len);
        CHECK_OK(log_task_run(&s.task, WORLD_T0));
        vector_drop(io_heap(r->w.io), &s.damage);
    }
}

static void check_damage(const struct run *r, int64_t first, int64_t end)
{
    CHECK_EQ(log_damage(r->w.log)->n, 1);
    CHECK_EQ(log_damage(r->w.log)->v[0].first, first);
    CHECK_EQ(log_damage(r->w.log)->v[0].end, end);
}

/* ---- copies ---- */

/* Reads as a follower does until the log refuses, and checks each header that it gets. Returns the number of batches. */
static int copy_log(struct run *r)
{
    const struct log_limits limits = {
        .up_to = INT64_MAX, .max_bytes = 3 * (size_t)r->batch_len, .checks_header = true};
    struct batch_view v = {.last_offset = -1};
    struct log_range range;
    int n = 0;

    while (n < BATCHES && !world_read(r->w.log, v.last_offset + 1, &limits, &range)) {
        CHECK(range.len > 0);
        for (int64_t at = 0; at < (int64_t)range.len; at += r->batch_len, n++) {
            uint8_t head[BATCH_HEAD];
            size_t got;

            CHECK_OK(file_read(range.file, range.at + at, head, sizeof(head), &got));
            CHECK_OK(batch_head(slice_of(head, got), &v));
            CHECK(v.base_offset == n * r->step && v.leader_epoch == n / 5);
        }
        log_range_drop(&range);
    }
    return n;
}

static void copy_before_and_after_damage(struct run *r)
{
    fill(r);
    CHECK_EQ(copy_log(r), BATCHES);
    flip(r, r->batch, r->byte, r->bits);
    CHECK(copy_log(r) <= r->batch && log_damage(r->w.log)->n > 0);
}

static const int steps[] = {1, GAP};

/* No wrong offset or epoch is read for a copy, in a log with or without gaps, even if it fits between its neighbours. */
TEST_EACH(scan, a_copy_gets_no_wrong_offset_or_epoch, steps)
{
    for (int i = 0; i < 2 * BATCHES; i++)
        for (uint8_t bits = 1; bits <= 8; bits++)
            run(
                &(struct run){
                    .step = *row, .batch = i / 2, .byte = i % 2 ? OFFSET_BYTE : EPOCH_BYTE, .bits = bits},
                copy_before_and_after_damage);
}

/* That also holds in a compacted segment that is too large for one read to scan, and was whole when it was scanned. */
TEST(scan, a_copy_gets_no_wrong_offset_from_a_large_segment)
{
    run(&(struct run){.step = GAP, .value_len = VALUE_MAX, .batch = 9, .byte = OFFSET_BYTE, .bits = 1},
        copy_before_and_after_damage);
}

static void replace_by_misdirected_file(struct run *r)
{
    struct bytes b = build_batch(r, 0, 0, SLICE("of another topic"));

    fill(r);
    CHECK_OK(sim_file_put(r->sim, 1, SEGMENT ".log", b.p, b.len));
    CHECK_OK(log_release_files(r->w.log));
    CHECK_EQ(copy_log(r), 0);
    bytes_drop(&b);
}

/* Nothing is copied from another log's file, although its first batch has the right offset and epoch. */
TEST(scan, a_copy_gets_nothing_from_a_misdirected_file)
{
    run(&(struct run){.step = 1}, replace_by_misdirected_file);
}

static void replace_by_smaller_batches(struct run *r)
{
    struct bytes file;
    int64_t offset = 0;

    fill(r);
    bytes_init(&file, io_heap(r->w.io));
    for (int i = 0; i < BATCHES; i++) {
        struct bytes b = build_batch(r, i, i / 5, SLICE(""));

        bytes_add(&file, b.p, b.len);
        bytes_drop(&b);
    }
    CHECK_OK(sim_file_put(r->sim, 1, SEGMENT ".log", file.p, file.len));
    CHECK_EQ(log_check_segment(r->w.log, &offset), E_CORRUPT_MESSAGE);
    check_damage(r, 0, BATCHES);
    bytes_drop(&file);
}

/* Another log's file is damage, also if it has all the offsets, and only bytes are left over. */
TEST(scan, a_file_with_all_offsets_in_fewer_bytes_is_damaged)
{
    run(&(struct run){.step = 1, .value_len = 10}, replace_by_smaller_batches);
}

static void replace_one_batch(struct run *r)
{
    static uint8_t value[VALUE_MAX] = {1};
    struct bytes b = build_batch(r, r->batch, r->batch / 5, slice_of(value, r->value_len));
    const struct slice batch = bytes_slice(&b);
    struct file *file;

    fill(r);
    CHECK_OK(segment_file(log_active(r->w.log), SEGMENT_LOG, &file));
    CHECK_OK(file_write(file, r->batch * r->batch_len, &batch, 1));
    CHECK(copy_log(r) <= r->batch);
    check_damage(r, 0, BATCHES);
    bytes_drop(&b);
}

static const int value_lens[] = {1, VALUE_MAX};

/* Another log's batch isn't copied, although it has the right offset, epoch and size, and a good CRC. */
TEST_EACH(scan, a_copy_gets_no_misdirected_batch_that_fits, value_lens)
{
    run(&(struct run){.step = 1, .value_len = (size_t)*row, .batch = 9}, replace_one_batch);
}

static void copy_last_batch(struct run *r)
{
    const struct log_limits limits = {.up_to = INT64_MAX, .min_one = true, .checks_header = true};
    struct log_range range;

    fill(r);
    CHECK_OK(log_truncate(r->w.log, BATCHES - 2));
    append(r, BATCHES - 2, BATCHES, SLICE(""));
    flip(r, BATCHES / 2, BATCH_HEAD, 1); /* a scan would find it */
    CHECK_OK(world_read(r->w.log, BATCHES - 3, &limits, &range));
    CHECK(range.len > 0 && log_damage(r->w.log)->n == 0);
    log_range_drop(&range);
}

/* A follower that lacks little, as in a failover, doesn't wait for a scan of the whole segment. */
TEST(scan, a_copy_of_the_end_scans_only_the_end)
{
    run(&(struct run){.step = 1, .value_len = VALUE_MAX}, copy_last_batch);
}

/* ---- compaction ---- */

static void compact_wrong_offset(struct run *r)
{
    struct clean *c;

    fill(r);
    CHECK_OK(log_roll_durably(r->w.log));
    flip(r, 9, OFFSET_BYTE, 1);
    c = clean_new(r->w.log, &(struct clean_range){.upto = log_end(r->w.log)}, 1 << 20, WORLD_T0);
    CHECK_EQ(log_task_run(clean_task(c), WORLD_T0), E_CORRUPT_MESSAGE);
    CHECK_EQ(log_rewrites(r->w.log), 0);
    check_damage(r, 0, log_end(r->w.log));
    clean_drop(c);
}

/* A compaction replaces no segment that differs from its row, even if each batch looks good. */
TEST(scan, compaction_keeps_a_segment_that_differs)
{
    run(&(struct run){.step = GAP}, compact_wrong_offset);
}

/* ---- the way past damage ---- */

static void destroy_header_before_inner_batch(struct run *r)
{
    struct bytes inner = build_batch(r, 1, 0, SLICE("smuggled"));

    r->w.config.index_interval_bytes = 1;
    for (int i = 0; i < 3; i++)
        append(r, i * GAP, 0, bytes_slice(&inner));
    for (int i = 0; i < BATCH_HEAD; i++)
        flip(r, 0, i, 0x55);
    for (int64_t offset = 0; log_check_segment(r->w.log, &offset) != E_CORRUPT_MESSAGE;)
        CHECK(offset < INT64_MAX);
    check_damage(r, 0, GAP);
    bytes_drop(&inner);
}

/* A batch within the value of a damaged batch isn't taken for the next good one. */
TEST(scan, a_batch_in_a_value_stays_there)
{
    run(&(struct run){0}, destroy_header_before_inner_batch);
}

/* ---- the scrub ---- */

static void scrub_wrong_offset(struct run *r)
{
    fill(r);
    scrub(r);
    CHECK_EQ(log_damage(r->w.log)->n, 0);
    flip(r, 9, OFFSET_BYTE, 1);
    scrub(r);
    check_damage(r, 0, log_end(r->w.log));
}

/* If a segment differs from its row and no batch is to blame, a scrub in many stretches finds all of it damaged. */
TEST(scan, a_scrub_compares_the_row)
{
    run(&(struct run){.step = GAP}, scrub_wrong_offset);
}

static void check_all_is_lost(struct run *r)
{
    check_damage(r, 0, BATCHES);
    CHECK(log_end(r->w.log) == BATCHES && epochs_latest(log_epochs(r->w.log)) == BATCHES / 5);
    CHECK_OK(log_roll_durably(r->w.log));
    append(r, BATCHES, BATCHES, SLICE(""));
}

static void scrub_without_file(struct run *r)
{
    fill(r);
    CHECK_OK(path_remove(r->w.io, SEGMENT ".log"));
    scrub(r);
    check_all_is_lost(r);
}

static void scrub_without_folder(struct run *r)
{
    fill(r);
    CHECK_OK(path_remove(r->w.io, FOLDER));
    scrub(r);
    check_all_is_lost(r);
}

static void read_without_folder(struct run *r)
{
    fill(r);
    CHECK_OK(log_release_files(r->w.log));
    CHECK_OK(path_remove(r->w.io, FOLDER));
    CHECK_EQ(copy_log(r), 0);
    check_all_is_lost(r);
}

static void (*const losses[])(struct run *r) = {scrub_without_file, scrub_without_folder,
                                                read_without_folder};

/* A log that loses its active segment or its folder keeps its end and its epochs, counts the offsets as damaged, and goes on. */
TEST_EACH(scan, lost_files_are_damage, losses)
{
    run(&(struct run){.step = 1}, *row);
}

static void open_directory_as_index(struct run *r)
{
    struct file *file;

    fill(r);
    CHECK_OK(log_roll_durably(r->w.log));
    segment_files_close(r->w.log->segments[0]);
    CHECK_OK(path_remove(r->w.io, SEGMENT ".index"));
    CHECK_OK(dir_make(r->w.io, SEGMENT ".index"));
    CHECK(segment_file(r->w.log->segments[0], SEGMENT_INDEX, &file) != E_OK);
    CHECK_EQ(trace_count(io_trace(r->w.io), TR_log_file_failed), 1);
}

/* The operator learns which file can't be opened. */
TEST(scan, a_file_that_does_not_open_is_named)
{
    run(&(struct run){.step = 1}, open_directory_as_index);
}

static void scan_during_appends(struct run *r)
{
    struct segment *s;
    struct manifest_row expected;
    struct log_scrub x;

    fill(r);
    s = log_active(r->w.log);
    s->unscanned = true;
    log_raise_doubt(r->w.log, DOUBT_NO_MANIFEST);
    log_scrub_init(&x, r->w.log, 0, INT32_MAX);
    CHECK_EQ(log_task_advance(&x.task, WORLD_T0), E_PENDING);
    log_task_work(&x.task);
    append(r, BATCHES, BATCHES, SLICE(""));
    expected = s->row;
    s->row.headers_crc = 0;
    CHECK_OK(log_task_advance(&x.task, WORLD_T0));
    CHECK(log_is_scanned(r->w.log) && manifest_rows_match(&s->row, &expected));
}

/* A scrub gives an unscanned segment its row, with the batches that were appended meanwhile. */
TEST(scan, a_scrub_computes_a_missing_row)
{
    run(&(struct run){.step = 1}, scan_during_appends);
}

static void read_before_a_cut(struct run *r)
{
    const struct log_limits limits = {
        .up_to = INT64_MAX, .max_bytes = INT32_MAX, .checks_header = true, .is_for_follower = true};
    struct log_range range;

    fill(r);
    CHECK_OK(sim_file_cut(r->sim, 1, SEGMENT ".log", 10 * r->batch_len));
    CHECK_OK(world_read(r->w.log, 0, &limits, &range));
    check_damage(r, 10, BATCHES);
    CHECK(range.is_unchecked && (int64_t)range.len == 10 * r->batch_len);
    log_range_drop(&range);
}

/* A follower gets the batches before the cut of a file. They aren't reported as damaged, so they may have won an election. */
TEST(scan, a_follower_gets_what_a_cut_has_left)
{
    run(&(struct run){.step = 1}, read_before_a_cut);
}

static void read_checkpointed_batch_at_the_tail(struct run *r)
{
    const struct log_limits limits = {.up_to = INT64_MAX, .max_bytes = INT32_MAX, .is_for_follower = true};
    struct log_range range;

    fill(r);
    CHECK_OK(log_sync(&r->w.log, 1, LOG_SYNC_ALL));
    flip(r, 9, OFFSET_BYTE, 1);
    CHECK_EQ(world_read(r->w.log, 0, &limits, &range), E_CORRUPT_MESSAGE);
}

/* What the manifest covers is checked even for a follower that has all committed records. */
TEST(scan, a_follower_gets_only_what_matches_the_manifest)
{
    run(&(struct run){.step = GAP}, read_checkpointed_batch_at_the_tail);
}

/* Brokers of all versions compute the same digest. */
TEST(scan, the_digest_has_golden_bytes)
{
    CHECK_EQ(batch_digest(&(struct batch_view){.base_offset = 1, .leader_epoch = 2, .crc = 3}), 0xa1d8d656);
}
