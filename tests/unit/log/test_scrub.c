/* A scrub finds every damaged batch and every wrong index row, and nothing in a sound log. */
#include "log/damage/scrub.h"
#include "log/log_internal.h"
#include "log/manifest_file.h"
#include "log/producers/snapshot_files.h"
#include "log/segment/aborted.h"
#include "log/sync.h"
#include "tests/unit/log/log_world.h"
#include <stdio.h>

#define FIRST_SEGMENT WORLD_DIR "/" WORLD_LOG "/00000000000000000000"

enum { BATCHES = 90, FILE_MAX = 16384 };

struct run {
    struct log_world w;
    struct sim *sim;
    void (*fn)(struct run *r);
};

struct found {
    int64_t bytes;
    struct offset_range damage; /* the last that was found */
    int wrong_indexes;
};

static struct found scrub_log(struct run *r, int64_t stretch_bytes)
{
    struct found found = {0};
    struct log_scrub s = {0};

    while (s.next < log_end(r->w.log) || s.is_partial) {
        log_scrub_init(&s, r->w.log, s.next, stretch_bytes);
        CHECK_OK(log_task_run(&s.task, WORLD_T0));
        found.bytes += s.bytes;
        found.wrong_indexes += s.wrong_index;
        if (s.damage.n > 0)
            found.damage = s.damage.v[s.damage.n - 1];
        vector_drop(io_heap(r->w.io), &s.damage);
    }
    return found;
}

static void run_on_log(struct loop *loop, void *arg)
{
    struct run *r = arg;

    CHECK_OK(world_start(&r->w, r->w.io));
    for (int i = 0; i < BATCHES; i++)
        CHECK_OK(world_append(&r->w));
    r->fn(r);
    world_drop(&r->w);
}

/* Runs `fn` on a log that has overlapping transactions, closed segments and an active one. */
static void run(void (*fn)(struct run *r))
{
    static struct run r;

    r = (struct run){.sim = sim_new(1), .w.transactions = true, .fn = fn};
    world_config(&r.w);
    r.w.config.segment_bytes = 6000;
    r.w.io = sim_node(r.sim, 1);
    CHECK(sim_call(r.sim, r.w.io, LOOP_DISK, run_on_log, &r));
    sim_drop(r.sim);
}

static void scrub_sound_log(struct run *r)
{
    for (int64_t stretch = 1; stretch < 100000; stretch *= 7) {
        struct found found = scrub_log(r, stretch);

        CHECK(found.bytes == log_size(r->w.log) && found.wrong_indexes == 0 && log_damage(r->w.log)->n == 0);
    }
    CHECK_OK(log_start_set(r->w.log, r->w.base[11] + 1, INT64_MAX));
    CHECK_EQ(scrub_log(r, INT32_MAX).wrong_indexes, 0);
}

/* In a sound log each byte is checked once and nothing is found, however long the stretches are. */
TEST(scrub, finds_nothing_in_a_sound_log)
{
    run(scrub_sound_log);
}

static void flip_last_byte(struct run *r, const char *path)
{
    CHECK_OK(sim_file_flip(r->sim, 1, path, sim_file_size(r->sim, 1, path) - 1, 1));
}

static void scrub_flipped_bits(struct run *r)
{
    char *active = log_active_file(r->w.log);
    struct found found;

    CHECK_OK(sim_file_flip(r->sim, 1, FIRST_SEGMENT ".log", 70, 1));
    flip_last_byte(r, active);
    heap_free(io_heap(r->w.io), active);
    found = scrub_log(r, 500);
    CHECK(found.damage.first == r->w.base[BATCHES - 1] && found.damage.end == r->w.base[BATCHES]);
    CHECK(log_damage(r->w.log)->n == 2 && log_damage(r->w.log)->v[0].end == r->w.base[1]);
    CHECK_EQ(found.wrong_indexes, 0);
}

/* A flipped bit in the records is found, in a closed segment and in the active one. Only its batch counts as damaged. */
TEST(scrub, finds_flipped_bits)
{
    run(scrub_flipped_bits);
}

static void scrub_garbage_without_index(struct run *r)
{
    static uint8_t bytes[FILE_MAX];
    char *path;
    size_t len;

    r->w.config.index_interval_bytes = FILE_MAX;
    CHECK_OK(log_roll_durably(r->w.log));
    for (int i = 0; i < 3; i++)
        CHECK_OK(world_append(&r->w));
    path = log_active_file(r->w.log);
    CHECK_OK(sim_file_read(r->sim, 1, path, 0, bytes, sizeof(bytes), &len));
    memset(bytes, 0, BATCH_HEAD);
    CHECK_OK(sim_file_put(r->sim, 1, path, bytes, len));
    heap_free(io_heap(r->w.io), path);
    CHECK_EQ(scrub_log(r, INT32_MAX).damage.end, r->w.base[BATCHES + 2]);
}

/* The last batch stays readable although neither a header nor an index row leads to it. */
TEST(scrub, finds_the_last_batch_behind_garbage)
{
    run(scrub_garbage_without_index);
}

static void scrub_junk_after_deleted_damage(struct run *r)
{
    static uint8_t bytes[FILE_MAX];
    size_t len;

    CHECK_OK(log_start_set(r->w.log, r->w.base[3], INT64_MAX));
    CHECK_OK(sim_file_read(r->sim, 1, FIRST_SEGMENT ".log", 0, bytes, sizeof(bytes), &len));
    bytes[70] ^= 1;
    CHECK_OK(sim_file_put(r->sim, 1, FIRST_SEGMENT ".log", bytes, len + 100));
    (void)scrub_log(r, INT32_MAX);
    CHECK(log_damage(r->w.log)->n == 0 && sim_file_size(r->sim, 1, FIRST_SEGMENT ".log") == (int64_t)len);
}

/* Bytes after a segment's last batch are cut off, even if its deleted records are damaged. */
TEST(scrub, trims_a_segment_that_no_repair_replaces)
{
    run(scrub_junk_after_deleted_damage);
}

static void scrub_wrong_epochs_file(struct run *r)
{
    static const char path[] = WORLD_DIR "/" WORLD_LOG "/" EPOCHS_FILE;
    int64_t size;

    CHECK_OK(log_sync(&r->w.log, 1, LOG_SYNC_ALL));
    size = sim_file_size(r->sim, 1, path);
    (void)scrub_log(r, INT32_MAX);
    CHECK(size > 0 && !log_needs_sync(r->w.log, LOG_SYNC_ALL));
    CHECK_OK(sim_file_remove(r->sim, 1, path));
    (void)scrub_log(r, INT32_MAX);
    CHECK_OK(log_sync(&r->w.log, 1, LOG_SYNC_ALL));
    CHECK_EQ(sim_file_size(r->sim, 1, path), size);
}

/* If leader-epoch-checkpoint is lost while the log is open, the sync after a scrub writes it again. */
TEST(scrub, finds_a_lost_epochs_file)
{
    run(scrub_wrong_epochs_file);
}

static void scrub_hidden_bad_sectors(struct run *r)
{
    static const char epochs[] = WORLD_DIR "/" WORLD_LOG "/" EPOCHS_FILE;
    char *manifest;

    CHECK_OK(log_sync(&r->w.log, 1, LOG_SYNC_ALL));
    manifest =
        manifest_path(io_heap(r->w.io), WORLD_DIR "/" WORLD_LOG, log_manifest_tip(r->w.log)->generation);
    for (int i = 0; i < 2; i++) {
        const char *path = i == 0 ? manifest : epochs;

        CHECK_OK(sim_file_spoil(r->sim, 1, path, 0, 1));
        (void)scrub_log(r, INT32_MAX);
        CHECK_OK(log_sync(&r->w.log, 1, LOG_SYNC_ALL));
        CHECK(!sim_file_is_spoiled(r->sim, 1, path, 0, 1));
    }
    heap_free(io_heap(r->w.io), manifest);
}

/* The manifest and leader-epoch-checkpoint are replaced if they have a bad sector, although the page cache hides it. */
TEST(scrub, finds_bad_sectors_in_small_files)
{
    run(scrub_hidden_bad_sectors);
}

/* Checks that a scrub has the file rebuilt as it was. */
static void check_restored(struct run *r, const char *path, struct slice good)
{
    static uint8_t now[FILE_MAX];
    size_t got;

    CHECK_EQ(scrub_log(r, INT32_MAX).wrong_indexes, 1);
    CHECK_OK(sim_file_read(r->sim, 1, path, 0, now, sizeof(now), &got));
    CHECK(slice_eq(slice_of(now, got), good) && log_damage(r->w.log)->n == 0);
}

static struct slice read_file(struct run *r, const char *path)
{
    static uint8_t bytes[FILE_MAX];
    size_t got;

    CHECK_OK(sim_file_read(r->sim, 1, path, 0, bytes, sizeof(bytes), &got));
    CHECK(got > 0);
    return slice_of(bytes, got);
}

static void scrub_wrong_rows(struct run *r)
{
    static const char *const paths[] = {FIRST_SEGMENT ".index", FIRST_SEGMENT ".timeindex"};

    for (int i = 0; i < 2; i++) {
        struct slice good = read_file(r, paths[i]);

        for (size_t at = 0; at < good.len; at++) {
            CHECK_OK(sim_file_flip(r->sim, 1, paths[i], (int64_t)at, 0x08));
            check_restored(r, paths[i], good);
        }
    }
}

/* A flipped bit in any byte of .index or .timeindex is found, and the index is rebuilt. */
TEST(scrub, finds_wrong_index_rows)
{
    run(scrub_wrong_rows);
}

static void rebuild_index_with_bad_sector(struct loop *loop, void *arg)
{
    struct run *r = arg;

    CHECK_OK(world_start(&r->w, r->w.io));
    for (int i = 0; i < BATCHES; i++)
        CHECK_OK(world_append(&r->w));
    CHECK_OK(log_sync(&r->w.log, 1, LOG_SYNC_ALL));
    CHECK_OK(sim_file_spoil(r->sim, 1, FIRST_SEGMENT ".index", 0, 1));
    CHECK_EQ(scrub_log(r, INT32_MAX).wrong_indexes, 1);
}

/* A power cut doesn't bring back an index with a bad sector, which would take the log directory offline at the next start. */
TEST(scrub, a_rebuilt_index_survives_a_power_cut)
{
    static struct run r;

    for (uint64_t seed = 1; seed <= 10; seed++) {
        r = (struct run){.sim = sim_new(seed)};
        world_config(&r.w);
        r.w.io = sim_node(r.sim, 1);
        CHECK(sim_call(r.sim, r.w.io, LOOP_DISK, rebuild_index_with_bad_sector, &r));
        sim_crash(r.sim, 1, SIM_POWER);
        CHECK(!sim_file_is_spoiled(r.sim, 1, FIRST_SEGMENT ".index", 0, 1));
        sim_drop(r.sim);
    }
}

static void scrub_row_beyond_end(struct run *r)
{
    enum { OFFSET_FROM_END = 3 };
    char path[200], *active = log_active_file(r->w.log);

    snprintf(path, sizeof(path), "%.*s.timeindex", (int)(strlen(active) - strlen(".log")), active);
    heap_free(io_heap(r->w.io), active);
    CHECK_OK(world_stop(&r->w));
    CHECK_OK(world_start(&r->w, r->w.io));
    CHECK_OK(sim_file_flip(r->sim, 1, path, sim_file_size(r->sim, 1, path) - OFFSET_FROM_END, 1));
    CHECK_EQ(scrub_log(r, INT32_MAX).wrong_indexes, 1);
    CHECK_EQ(scrub_log(r, INT32_MAX).wrong_indexes, 0);
}

/* A row of the active segment's .timeindex that names an offset after the log's end is found, and the index is rebuilt. */
TEST(scrub, finds_a_time_row_beyond_the_end)
{
    run(scrub_row_beyond_end);
}

static void scrub_wrong_aborts(struct run *r)
{
    const char *path = FIRST_SEGMENT ".txnindex";
    struct slice good = read_file(r, path);

    for (size_t at = 0; at < good.len; at++) {
        CHECK_OK(sim_file_flip(r->sim, 1, path, (int64_t)at, 0x01));
        check_restored(r, path, good);
    }
    CHECK_OK(sim_file_put(r->sim, 1, path, good.p, good.len - ABORTED_ROW));
    check_restored(r, path, good);
}

/* A wrong or missing row of .txnindex is found and rebuilt, although it looks valid by itself. */
TEST(scrub, finds_wrong_aborted_transactions)
{
    run(scrub_wrong_aborts);
}

static void read_wrong_aborts(struct run *r)
{
    enum { PRODUCER_ID_END = 10 };

    world_verify_aborted(&r->w, 0, FILE_MAX);
    CHECK_OK(sim_file_flip(r->sim, 1, FIRST_SEGMENT ".txnindex", PRODUCER_ID_END - 1, 0x40));
    world_verify_aborted(&r->w, 0, FILE_MAX);
}

/* Even before any scrub, a read of committed records doesn't believe a wrong row of .txnindex. */
TEST(scrub, is_not_needed_for_a_read_of_committed_records)
{
    run(read_wrong_aborts);
}

static void scrub_dead_disk(struct run *r)
{
    struct log_scrub s;

    CHECK_OK(sim_file_spoil(r->sim, 1, FIRST_SEGMENT ".log", 0, 1));
    CHECK_OK(sim_file_spoil(r->sim, 1, WORLD_DIR "/" WORLD_LOG "/partition.metadata", 0, 1));
    sim_cache_drop(r->sim, 1, WORLD_DIR);
    log_scrub_init(&s, r->w.log, 0, INT32_MAX);
    CHECK_EQ(log_task_run(&s.task, WORLD_T0), E_KAFKA_STORAGE_ERROR);
    CHECK(log_directory(r->w.log)->offline && log_damage(r->w.log)->n == 0);
}

/* If the disk can't read another file either, its directory goes offline, and no offset counts as damaged. */
TEST(scrub, tells_a_failed_disk_from_a_bad_sector)
{
    run(scrub_dead_disk);
}

static void scrub_empty_segment(struct run *r)
{
    char *path;

    CHECK_OK(log_roll_durably(r->w.log));
    path = segment_path(log_active(r->w.log), SEGMENT_LOG, "");
    for (int i = 0; i < 2; i++) {
        CHECK_OK(sim_file_put(r->sim, 1, path, "junk", 4));
        (void)scrub_log(r, INT32_MAX);
        CHECK_EQ(sim_file_size(r->sim, 1, path), 0);
        CHECK(sim_file_is_synced(r->sim, 1, path));
        CHECK_OK(log_start_set(r->w.log, log_end(r->w.log), INT64_MAX));
    }
    heap_free(io_heap(r->w.io), path);
}

/* Junk in an empty active segment is cut off durably, also if the log has no records. */
TEST(scrub, trims_an_empty_segment)
{
    run(scrub_empty_segment);
}

static void scrub_deleted_records(struct run *r)
{
    struct log *log = r->w.log;
    char *path = log_active_file(log);
    int removed;

    CHECK_OK(log_start_set(log, log_end(log), INT64_MAX));
    CHECK_OK(world_sync(&r->w, LOG_SYNC_ALL));
    CHECK_EQ(scrub_log(r, 1).wrong_indexes, 0);
    CHECK(!log_end_is_damaged(log));
    CHECK_OK(sim_file_remove(r->sim, 1, path));
    heap_free(io_heap(r->w.io), path);
    (void)scrub_log(r, 1);
    CHECK_OK(log_apply_retention(log, WORLD_T0, INT64_MAX, &removed));
    CHECK(log_active(log)->base == log_end(log) && !log_end_is_damaged(log));
}

/* A log whose records are all deleted gets a new active segment if the disk has lost the old one. */
TEST(scrub, checks_a_log_whose_records_are_deleted)
{
    run(scrub_deleted_records);
}

static void scrub_idle_log(struct run *r)
{
    char *path = segment_path(log_active(r->w.log), SEGMENT_LOG, "");

    CHECK_OK(world_sync(&r->w, LOG_SYNC_ALL));
    CHECK_OK(sim_file_spoil(r->sim, 1, path, 0, 1));
    CHECK(scrub_log(r, INT32_MAX).damage.end > log_active(r->w.log)->base);
    heap_free(io_heap(r->w.io), path);
}

static void scrub_idle_index(struct run *r)
{
    char *path = segment_path(log_active(r->w.log), SEGMENT_INDEX, "");

    CHECK_OK(world_sync(&r->w, LOG_SYNC_ALL));
    CHECK_OK(sim_file_spoil(r->sim, 1, path, 0, 1));
    CHECK_EQ(scrub_log(r, INT32_MAX).wrong_indexes, 1);
    heap_free(io_heap(r->w.io), path);
}

/* An idle log never rolls. The page cache must not hide a bad sector of its active segment for ever. */
TEST(scrub, reads_an_idle_active_segment_from_the_disk)
{
    run(scrub_idle_log);
    run(scrub_idle_index);
}

static void scrub_cold_log(struct run *r)
{
    struct file *f;
    uint8_t byte;
    size_t got;

    sim_cache_drop(r->sim, 1, WORLD_DIR);
    (void)scrub_log(r, 500);
    CHECK_OK(file_open(r->w.io, FIRST_SEGMENT ".log", 0, &f));
    CHECK_EQ(file_peek(f, 0, &byte, 1, &got), E_COLD);
    file_unref(f);
}

/* A scrub brings nothing into the page cache. */
TEST(scrub, leaves_the_page_cache_alone)
{
    run(scrub_cold_log);
}

static void scan_wrong_first_offsets(struct run *r)
{
    enum { FIRST_OFFSET_END = 18 };
    const char *path = FIRST_SEGMENT ".txnindex";
    const struct slice good = read_file(r, path);

    for (int i = 0; i < 4; i++) {
        const size_t at = good.len - ABORTED_ROW + FIRST_OFFSET_END - 1;
        const bool is_wrong = i % 2;

        r->w.config.cleanup_compact = i / 2;
        CHECK_OK(world_stop(&r->w));
        world_remove_manifest(&r->w);
        if (is_wrong)
            CHECK_OK(sim_file_flip(r->sim, 1, path, (int64_t)at, good.p[at]));
        CHECK_OK(world_start(&r->w, r->w.io));
        CHECK_EQ(scrub_log(r, 1).wrong_indexes, is_wrong);
        world_verify_aborted(&r->w, 0, FILE_MAX);
    }
}

/* Without a manifest, a row that would abort earlier transactions too is found, however many stretches lie between them. */
TEST(scrub, a_scan_finds_a_transaction_that_begins_too_early)
{
    run(scan_wrong_first_offsets);
}

static void scan_behind_deleted_damage(struct run *r)
{
    enum { N_DELETED = 2 };
    struct log_scrub first;

    CHECK_OK(world_stop(&r->w));
    world_remove_manifest(&r->w);
    CHECK_OK(sim_file_flip(r->sim, 1, FIRST_SEGMENT ".log", BATCH_HEAD, 1));
    CHECK_OK(sim_file_put(r->sim, 1, FIRST_SEGMENT ".txnindex", "", 0));
    CHECK_OK(world_start(&r->w, r->w.io));
    CHECK_OK(log_start_set(r->w.log, r->w.base[N_DELETED], INT64_MAX));
    log_scrub_init(&first, r->w.log, 0, INT32_MAX);
    CHECK_OK(log_task_run(&first.task, WORLD_T0));
    CHECK(first.wrong_index);
    world_verify_aborted(&r->w, N_DELETED, FILE_MAX);
}

/* Without a manifest, missing rows are found in a damaged segment too. No repair would write them if the damage is before the log's start. */
TEST(scrub, a_scan_finds_missing_aborts_behind_damage)
{
    run(scan_behind_deleted_damage);
}

static void scan_empty_snapshot(struct run *r, struct offset_range damage)
{
    const uint32_t n_open = r->w.log->producers.open_n;
    struct producers none;

    CHECK(n_open > 0);
    producers_init(&none, io_heap(r->w.io), 1);
    producers_advance(&none, log_end(r->w.log));
    CHECK_OK(world_stop(&r->w));
    world_remove_manifest(&r->w);
    CHECK_OK(snapshot_write(&none, r->w.io, WORLD_DIR "/" WORLD_LOG));
    CHECK_OK(world_start(&r->w, r->w.io));
    log_note_damage(r->w.log, damage);
    CHECK_EQ(scrub_log(r, 1).wrong_indexes, 1);
    CHECK_EQ(r->w.log->producers.open_n, n_open);
}

static void scan_wrong_snapshot(struct run *r)
{
    scan_empty_snapshot(r, (struct offset_range){0});
    scan_empty_snapshot(r, (struct offset_range){0, r->w.base[1]});
}

/* Without a manifest, a valid snapshot that lacks open transactions is found, even if another segment is damaged. Their aborts would get no rows. */
TEST(scrub, a_scan_finds_a_snapshot_that_hides_a_transaction)
{
    run(scan_wrong_snapshot);
}

/* The snapshot claims that the batch ending at `offset` is the first one of an unknown producer. */
static void start_with_stranger(struct run *r, int64_t id, int64_t offset)
{
    struct producers misdirected;

    producers_init(&misdirected, io_heap(r->w.io), 1);
    producers_advance(&misdirected, log_end(r->w.log));
    producers_put(&misdirected, &(struct producer){.id = id,
                                                   .last_timestamp = io_wall_ms(r->w.io),
                                                   .txn_first = -1,
                                                   .n = 1,
                                                   .past = {{.last_offset = offset}}});
    for (uint32_t i = 0; i < r->w.log->producers.n; i++)
        producers_put(&misdirected, &r->w.log->producers.rows[i]);
    CHECK_OK(world_stop(&r->w));
    world_remove_manifest(&r->w);
    CHECK_OK(snapshot_write(&misdirected, r->w.io, WORLD_DIR "/" WORLD_LOG));
    producers_drop(&misdirected);
    CHECK_OK(world_start(&r->w, r->w.io));
}

static void scan_misdirected_producers(struct run *r)
{
    enum { STRANGER = 77 };

    start_with_stranger(r, STRANGER, r->w.base[BATCHES] - 1);
    CHECK(!producers_get(&r->w.log->producers, STRANGER));
    start_with_stranger(r, STRANGER, r->w.base[3] - 1);
    CHECK_EQ(scrub_log(r, 1).wrong_indexes, 1);
    CHECK(!producers_get(&r->w.log->producers, STRANGER));
}

/* Without a manifest, a batch that only a snapshot has is forgotten: the newest one at the start, and others by the scan. */
TEST(scrub, a_misdirected_snapshot_makes_no_batch_a_retry)
{
    run(scan_misdirected_producers);
}

static void scrub_shifted_batches(struct run *r)
{
    struct segment *s = r->w.log->segments[0];

    CHECK_OK(log_start_set(r->w.log, r->w.base[2], INT64_MAX));
    CHECK_OK(sim_file_flip(r->sim, 1, FIRST_SEGMENT ".log", 70, 1));
    s->row.size = s->size += BATCH_HEAD; /* as if the first batch had been longer */
    CHECK_EQ(scrub_log(r, INT32_MAX).damage.end, s->row.end);
}

/* A segment whose batches end too early is repaired, even if its only bad batch is deleted. */
TEST(scrub, deleted_damage_hides_no_other_file)
{
    run(scrub_shifted_batches);
}

static void scrub_row_within_batch(struct run *r)
{
    struct index_row row;

    r->w.log->from_kafka = true;
    CHECK_OK(world_sync(&r->w, LOG_SYNC_ALL));
    CHECK_OK(index_get(r->w.log->segments[0], 0, &row));
    CHECK_OK(sim_file_flip(r->sim, 1, FIRST_SEGMENT ".index", INDEX_ROW - 1, (uint8_t)(row.at & -row.at)));
    CHECK_EQ(scrub_log(r, INT32_MAX).wrong_indexes, 1);
}

/* Kafka's index rows may point to an earlier batch, but not into one. */
TEST(scrub, finds_an_index_row_within_a_batch)
{
    run(scrub_row_within_batch);
}

static void scrub_row_before_the_previous(struct run *r)
{
    struct index_row first, second;

    r->w.log->from_kafka = true;
    CHECK_OK(world_sync(&r->w, LOG_SYNC_ALL));
    CHECK_OK(index_get(r->w.log->segments[0], 0, &first));
    CHECK_OK(index_get(r->w.log->segments[0], 1, &second));
    for (int i = 0; i < 4; i++)
        CHECK_OK(sim_file_flip(r->sim, 1, FIRST_SEGMENT ".index", 2 * INDEX_ROW - 1 - i,
                               (uint8_t)((second.at ^ (first.at + 1)) >> 8 * i)));
    CHECK_EQ(scrub_log(r, INT32_MAX).wrong_indexes, 1);
}

/* Nor may they point into the batch of the previous row. */
TEST(scrub, finds_an_index_row_that_goes_back)
{
    run(scrub_row_before_the_previous);
}

static void scrub_surplus_rows(struct run *r)
{
    char path[200], *active = log_active_file(r->w.log);

    snprintf(path, sizeof(path), "%.*s.timeindex", (int)(strlen(active) - strlen(".log")), active);
    heap_free(io_heap(r->w.io), active);
    for (uint8_t beyond_end = 0; beyond_end <= 1; beyond_end++) {
        uint8_t rows[4096];
        struct slice good;

        CHECK_OK(world_stop(&r->w));
        good = read_file(r, path);
        CHECK(good.len >= TIME_ROW && good.len + TIME_ROW <= sizeof(rows));
        memcpy(rows, good.p, good.len);
        memcpy(rows + good.len, good.p + good.len - TIME_ROW, TIME_ROW);
        rows[good.len + TIME_ROW - 3] = beyond_end;
        CHECK_OK(sim_file_put(r->sim, 1, path, rows, good.len + TIME_ROW));
        CHECK_OK(world_start(&r->w, r->w.io));
        (void)scrub_log(r, INT32_MAX);
        CHECK(sim_file_size(r->sim, 1, path) <= (int64_t)good.len);
    }
}

/* A row that follows the one of the log's last batch is removed. */
TEST(scrub, finds_surplus_rows_in_the_active_segment)
{
    run(scrub_surplus_rows);
}

static void scan_stranger_before_gap(struct run *r)
{
    enum { STRANGER = 77, GAP = 10 };
    struct log_append a = {.origin = LOG_FROM_LEADER};
    const int64_t before_gap = log_active(r->w.log)->base;
    const int64_t after_gap = log_end(r->w.log) + GAP;
    struct bytes batch;

    r->w.config.cleanup_compact = true;
    CHECK_OK(log_roll(r->w.log, after_gap, WORLD_T0));
    world_batch(io_heap(r->w.io), BATCHES, after_gap, &batch);
    a.bytes = bytes_slice(&batch);
    CHECK_OK(log_append(r->w.log, &a));
    bytes_drop(&batch);
    start_with_stranger(r, STRANGER, before_gap);
    CHECK(producers_get(&r->w.log->producers, STRANGER));
    (void)scrub_log(r, INT32_MAX);
    CHECK(!producers_get(&r->w.log->producers, STRANGER));
}

/* A wrong snapshot names a batch that its producer has never written, so the log would drop that producer's next batch as a retry. The
 * scan notices that even if compaction has removed the end of the batch's segment. */
TEST(scrub, a_compacted_end_hides_no_misdirected_snapshot)
{
    run(scan_stranger_before_gap);
}
