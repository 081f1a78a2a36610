/* Opening a log against its manifest, whatever has become of its files. test_missing.c has lost segments, and test_log_faults.c crashes. */
#include "base/compression/codec.h"
#include "base/whole_file.h"
#include "log/damage/damage.h"
#include "log/damage/scrub.h"
#include "log/retention.h"
#include "log/sync.h"
#include "proto/bigend.h"
#include "tests/unit/log/manifest_world.h"
#include <stdlib.h>

/* ---- the files ---- */

static void check_hex(const struct bytes *b, const char *expected)
{
    char hex[FILE_MAX];

    for (size_t i = 0; i < b->len; i++)
        (void)snprintf(hex + 2 * i, 3, "%02x", b->p[i]);
    CHECK_STR(hex, expected);
}

static void encode_both(struct run *r, struct log_world *w)
{
    struct heap *heap = io_heap(w->io);
    struct manifest back, m = {.topic_id = {{0xaa}},
                               .partition = 3,
                               .compacted = true,
                               .start = 1,
                               .reindex_from = 3,
                               .compact_from = 4,
                               .purged_below = 23,
                               .missed_purges_below = 24,
                               .tip = {.generation = 5,
                                       .log_id = 6,
                                       .active = {{10, 20, 7, 8, 9, 10, 11, true, 18, 19}, false, 22},
                                       .recovered_tail = {20, 21},
                                       .snapshot = 12,
                                       .snapshot_crc = 13,
                                       .has_producers = true},
                               .epochs.heap = heap};
    struct bytes b;

    *vector_add(heap, &m.closed) = (struct manifest_segment){manifest_row_empty(0), true, 17};
    (void)epochs_assign(&m.epochs, 14, 1);
    ranges_add(&m.damage, heap, (struct offset_range){15, 16});
    bytes_init(&b, heap);
    manifest_encode(&m, &b);
    check_hex(&b, "0000aa00000000000000000000000000000000000003"
                  "02000000000000000100000000000000030000000000000004"
                  "00000000000000170000000000000018"
                  "00000006000000000000000501000000000000000c0000000d"
                  "000000000000000a000000000000001400000000000000070000000000000008000000090000000a0000000b01"
                  "00000016000000120000001300000000000000140000000000000015"
                  "00000001"
                  "000000000000000000000000000000000000000000000000ffffffffffffffff00000000000000000000000002"
                  "00000011"
                  "000000010000000e0000000000000001"
                  "00000001000000000000000f0000000000000010"
                  "eb2b94a5");
    for (size_t len = 0; len <= b.len; len++) {
        CHECK_EQ(manifest_decode(heap, slice_of(b.p, len), &back), len == b.len);
        manifest_drop(&back);
    }
    b.len = 0;
    manifest_checkpoint_add(&b, m.topic_id, m.partition, &back.tip);
    CHECK_OK(manifest_checkpoint_save(w->io, WORLD_DIR, bytes_slice(&b)));
    b.len = 0;
    CHECK_OK(whole_file_read(w->io, WORLD_DIR "/" MANIFEST_CHECKPOINT, FILE_MAX, &b));
    check_hex(&b, "0000aa00000000000000000000000000000000000003"
                  "eb2b94a5"
                  "00000006000000000000000501000000000000000c0000000d"
                  "000000000000000a000000000000001400000000000000070000000000000008000000090000000a0000000b01"
                  "00000016000000120000001300000000000000140000000000000015"
                  "294aa695");
    bytes_drop(&b);
    manifest_drop(&m);
}

/* The manifest and the directory's checkpoint have the documented bytes. */
TEST(manifest, files_have_the_expected_bytes)
{
    run_variants(encode_both, 1);
}

static void append_in_one_segment(struct run *r, struct log_world *w)
{
    run_checkpoint_at(r, 1);
    run_checkpoint_at(r, 3);
    world_kill_and_start(w);
    CHECK_EQ(log_env_counters(w->env)->recovered_bytes, 0);
    run_checkpoint_at(r, 4);
    CHECK_EQ(log_manifest_tip(w->log)->generation, 1);
}

/* Neither appends to the active segment nor a restart make a checkpoint write the manifest again. */
TEST(manifest, appends_do_not_rewrite_it)
{
    run_variants(append_in_one_segment, 1);
}

enum { GONE, FLIPPED, OLDER, OF_ANOTHER_PARTITION, MANIFEST_FAULTS };

static void spoil_manifest(struct run *r, struct log_world *w)
{
    uint8_t old[FILE_MAX];
    size_t len;

    run_checkpoint_at(r, BATCHES / 2);
    CHECK_OK(sim_file_read(r->sim, 1, run_manifest_path(r), 0, old, sizeof(old), &len));
    if (r->variant == OF_ANOTHER_PARTITION)
        CHECK_OK(log_rename(w->log, "events-1"));
    run_checkpoint_at(r, BATCHES);
    if (r->variant == OF_ANOTHER_PARTITION)
        CHECK_OK(log_rename(w->log, WORLD_LOG));
    else if (r->variant == FLIPPED)
        CHECK_OK(sim_file_flip(r->sim, 1, run_manifest_path(r), 30, 1));
    else
        world_remove_manifest(w);
    if (r->variant == OLDER)
        CHECK_OK(sim_file_put(r->sim, 1, r->path, old, len));
    for (int i = 1; i <= 2; i++) {
        world_kill_and_start(w);
        world_check_whole(w, false);
        run_checkpoint_at(r, BATCHES + i);
    }
}

/* A log whose manifest is missing, damaged, out of date or another partition's keeps all records, and stays unverified across restarts. */
TEST(manifest, a_bad_manifest_leaves_the_log_unverified)
{
    run_variants(spoil_manifest, MANIFEST_FAULTS);
}

static void forbid_manifest(struct run *r, struct log_world *w)
{
    run_checkpoint_at(r, BATCHES);
    sim_disk_forbid(r->sim, 1, run_manifest_path(r));
    world_drop(w);
    CHECK(world_start(w, w->io) != E_OK);
    sim_disk_forbid(r->sim, 1, NULL);
    world_kill_and_start(w);
    world_check_whole(w, true);
}

/* A manifest that can't be opened for the moment isn't damaged. Once the operator has mended its rights, the log is verified. */
TEST(manifest, a_forbidden_manifest_is_kept)
{
    run_variants(forbid_manifest, 1);
}

static void put_back_expired_segment(struct run *r, struct log_world *w)
{
    uint8_t old[FILE_MAX];
    size_t len;
    int removed;

    run_checkpoint_at(r, BATCHES);
    CHECK_OK(sim_file_read(r->sim, 1, run_path_of(r, 0, ".log"), 0, old, sizeof(old), &len));
    w->config.retention_bytes = 3000;
    CHECK_OK(log_apply_retention(w->log, WORLD_T0, log_end(w->log), &removed));
    run_checkpoint_at(r, BATCHES);

    const int64_t start = log_start(w->log);

    CHECK(start > 0);
    CHECK_OK(sim_file_put(r->sim, 1, run_path_of(r, 0, ".log"), old, len));
    world_kill_and_start(w);
    CHECK_EQ(log_start(w->log), start);
    CHECK_EQ(sim_file_size(r->sim, 1, run_path_of(r, 0, ".log")), -1);
    for (int state = 0; state < SET_ASIDE_STATES; state++)
        CHECK(!world_has_set_aside(w, state));
    world_check_whole(w, true);
}

/* A power cut may bring back the file of an expired segment. The file goes again, and no copy of its records is kept. */
TEST(manifest, an_expired_segment_that_comes_back_is_removed)
{
    run_variants(put_back_expired_segment, 1);
}

static void append_to_manifest(struct run *r, struct log_world *w)
{
    uint8_t file[FILE_MAX] = {0};
    size_t len;

    run_checkpoint_at(r, BATCHES);
    CHECK_OK(sim_file_read(r->sim, 1, run_manifest_path(r), 0, file, sizeof(file), &len));
    put_be32(file + len, crc32c(0, file, len)); /* the old checksum becomes an unknown field */

    struct manifest m;

    CHECK(!manifest_decode(io_heap(w->io), slice_of(file, len + 4), &m));
    manifest_drop(&m);
}

/* A manifest with a field that this version doesn't know isn't believed in part, although its checksum is right. */
TEST(manifest, an_unknown_field_is_refused)
{
    run_variants(append_to_manifest, 1);
}

static void ask_unused_log_for_retention(struct run *r, struct log_world *w)
{
    w->config.retention_ms = 1;
    CHECK_EQ(log_retention_used(w->log, 0, WORLD_T0), 0);
    CHECK(!log_manifest_is_due(w->log));
}

/* A partition that has never had a record needs no manifest, and its readers are in no danger from retention. */
TEST(manifest, an_unused_log_has_nothing_to_keep)
{
    run_variants(ask_unused_log_for_retention, 1);
}

static void spoil_small_file(struct run *r, struct log_world *w)
{
    static const char *const files[][2] = {
        {WORLD_DIR "/" MANIFEST_CHECKPOINT, "garbage"},
        {WORLD_DIR "/" CHECKPOINT_RECOVERY, "0\n1\nevents 0 999\n"},
        {DIR "/" EPOCHS_FILE, "0\n1\n7 0\n"},
        {DIR "/" METADATA_FILE, "version: 0\ntopic_id: BBBBBBBBBBBBBBBBBBBBBA"}};
    const char *const *file = files[r->variant];

    run_checkpoint_at(r, BATCHES - 1);
    run_append_until(r, BATCHES);
    CHECK_OK(world_stop(w));
    CHECK_OK(sim_file_put(r->sim, 1, file[0], file[1], strlen(file[1])));
    CHECK_OK(world_start(w, w->io));
    world_check_whole(w, true);
}

/* With its manifest, a log is verified and whole whatever the checkpoints, the epochs file or partition.metadata say. */
TEST(manifest, it_overrules_the_other_files)
{
    run_variants(spoil_small_file, 4);
}

static void lose_txn_index(struct run *r, struct log_world *w)
{
    w->transactions = true;
    run_checkpoint_at(r, BATCHES);
    if (r->variant == 0)
        CHECK_OK(sim_file_remove(r->sim, 1, run_path_of(r, 0, ".txnindex")));
    else
        CHECK_OK(sim_file_flip(r->sim, 1, run_path_of(r, 0, ".txnindex"), 9, 4));
    world_kill_and_start(w);
    world_check_whole(w, true);
}

/* A .txnindex that is missing, or names another producer, is rebuilt when the log is opened. */
TEST(manifest, a_wrong_txnindex_is_rebuilt)
{
    run_variants(lose_txn_index, 2);
}

static void lose_snapshot(struct run *r, struct log_world *w)
{
    uint8_t old[FILE_MAX];
    size_t len;

    w->idempotent = true;
    run_checkpoint_at(r, 2);
    CHECK_OK(sim_file_read(r->sim, 1, run_path_of(r, w->base[2], ".snapshot"), 0, old, sizeof(old), &len));
    CHECK_OK(sim_file_remove(r->sim, 1, r->path));
    run_append_until(r, 8);
    CHECK_OK(world_stop(w));
    CHECK_OK(sim_file_remove(r->sim, 1, run_path_of(r, w->base[8], ".snapshot")));
    if (r->variant == 1)
        CHECK_OK(sim_file_put(r->sim, 1, r->path, old, len));
    CHECK_OK(world_start(w, w->io));
    world_verify_producers(w);
}

/* If the last snapshot is lost or has an older one's content, the producers are read from the batches. */
TEST(manifest, a_wrong_snapshot_loses_no_producer)
{
    run_variants(lose_snapshot, 2);
}

static void replace_older_snapshot(struct run *r, struct log_world *w)
{
    uint8_t other[FILE_MAX];
    size_t len;

    w->idempotent = true;
    run_checkpoint_at(r, 2);
    CHECK_OK(
        sim_file_read(r->sim, 1, run_path_of(r, w->base[2], ".snapshot"), 0, other, sizeof(other), &len));
    run_checkpoint_at(r, BATCHES);
    world_kill_and_start(w);

    const int64_t offset = r->variant ? r->segment[BATCHES - 1] : w->base[5];

    CHECK_OK(sim_file_put(r->sim, 1, run_path_of(r, offset, ".snapshot"), other, len));
    CHECK_OK(log_truncate(w->log, offset));
    world_adopt_end(w);
    world_verify_producers(w);
}

/* A truncation or a repair goes back to an older snapshot. A valid one with other producers doesn't count, at a segment's base or elsewhere. */
TEST(manifest, it_vouches_for_older_snapshots)
{
    run_variants(replace_older_snapshot, 2);
}

/* ---- while the log is open ---- */

static void truncate_after_fault(struct run *r, struct log_world *w)
{
    run_checkpoint_at(r, BATCHES);
    CHECK_OK(log_release_files(w->log));
    if (r->variant == 0)
        CHECK_OK(sim_file_remove(r->sim, 1, run_path_of(r, 0, ".index")));
    else
        run_flip(r, 1, BATCH_HEAD - 5, 1);
    CHECK_OK(log_truncate(w->log, w->base[5]));
    world_kill_and_start(w);
    CHECK_EQ(log_end(w->log), w->base[5]);
    CHECK_EQ(log_is_verified(w->log), r->variant == 0);
}

/* A truncation needs no index, but it never takes a damaged header into the manifest of a verified log. */
TEST(manifest, truncation_checks_what_it_keeps)
{
    run_variants(truncate_after_fault, 2);
}

static void truncate_in_damaged_segment(struct run *r, struct log_world *w)
{
    run_checkpoint_at(r, BATCHES);
    run_flip(r, 1, BATCH_HEAD - 5, 1);
    damage_add_whole(w->log->segments[0]);
    CHECK_OK(log_truncate(w->log, w->base[5]));
    CHECK_EQ(sim_file_size(r->sim, 1, run_path_of(r, 0, ".log")), r->at[5]);
    CHECK(ranges_contain(log_damage(w->log), w->base[4]));
}

/* One misdirected batch makes a whole segment damaged. A truncation keeps the batches before its offset, which may be the last copies. */
TEST(manifest, truncation_keeps_the_batches_of_a_damaged_part)
{
    run_variants(truncate_in_damaged_segment, 1);
}

static void truncate_after_checkpoint(struct run *r, struct log_world *w)
{
    w->config.segment_bytes = 1 << 20;
    run_checkpoint_at(r, BATCHES);
    run_append_until(r, BATCHES + 2);
    run_flip(r, 3, BATCH_HEAD - 5, 1);
    CHECK_OK(log_truncate(w->log, w->base[--w->n]));
    run_flip(r, 3, BATCH_HEAD - 5, 1);
    world_check_whole(w, true);
}

/* A truncation after the last checkpoint extends that checkpoint's row, so the headers before it don't matter. */
TEST(manifest, truncation_begins_with_the_checkpointed_row)
{
    run_variants(truncate_after_checkpoint, 1);
}

static void truncate_lost_log(struct run *r, struct log_world *w)
{
    static const char points[] = "0\n1\nevents 0 5000000000\n";

    CHECK_OK(sim_file_put(r->sim, 1, WORLD_DIR "/" CHECKPOINT_RECOVERY, points, strlen(points)));
    world_kill_and_start(w);
    CHECK_OK(log_truncate(w->log, 4000000000));
    run_append_until(r, 1);
    CHECK_EQ(r->segment[0], 4000000000);
}

/* A log may have lost more offsets than a segment can hold, and be truncated among them. */
TEST(manifest, truncation_within_billions_of_lost_offsets)
{
    run_variants(truncate_lost_log, 1);
}

static void expire_lost_segment(struct run *r, struct log_world *w)
{
    int removed, last = 0;

    run_checkpoint_at(r, BATCHES);
    while (r->segment[last + 1] == 0)
        last++;
    CHECK_OK(sim_file_remove(r->sim, 1, run_path_of(r, 0, ".log")));
    world_kill_and_start(w);
    w->config.retention_ms = 0;
    CHECK_OK(log_apply_retention(w->log, world_time(last) + r->variant, log_end(w->log), &removed));
    CHECK_EQ(removed, r->variant);
}

/* A segment expires by the timestamp in the manifest, whatever its files have. */
TEST(manifest, retention_goes_by_it)
{
    run_variants(expire_lost_segment, 2);
}

static void sync_without_directory(struct run *r, struct log_world *w)
{
    run_append_until(r, BATCHES);
    CHECK_OK(segment_finish(log_active(w->log)));
    CHECK_OK(path_remove(w->io, DIR));
    CHECK_OK(world_sync(w, LOG_SYNC_DATA));
    CHECK_OK(world_sync(w, LOG_SYNC_ALL));
    world_kill_and_start(w);
    CHECK(log_is_verified(w->log) && log_damage(w->log)->n == 1);
    CHECK(log_damage(w->log)->v[0].first == 0 && log_damage(w->log)->v[0].end == w->base[BATCHES]);
}

/* If a partition's directory vanishes, the next checkpoint still saves what the log should have. */
TEST(manifest, it_outlives_a_vanished_directory)
{
    run_variants(sync_without_directory, 1);
}

static void scrub_without_manifest(struct run *r, struct log_world *w)
{
    struct log_scrub scrub;

    run_checkpoint_at(r, BATCHES);
    world_remove_manifest(w);
    CHECK_OK(sim_file_put(r->sim, 1, run_path_of(r, 1, ".log"), "old", 3));
    if (r->variant == 1)
        CHECK_OK(sim_file_put(r->sim, 1, DIR "/" MANIFEST_PREFIX "99.deleted", "old", 3));
    log_scrub_init(&scrub, w->log, 0, INT32_MAX);
    CHECK_OK(log_task_run(&scrub.task, WORLD_T0));
    CHECK_EQ(sim_file_size(r->sim, 1, r->path), -1);
    run_checkpoint_at(r, BATCHES);
    world_kill_and_start(w);
    world_check_whole(w, true);
}

/* If the scrub misses the manifest, the next checkpoint writes it again. Files that have come back from the past are removed. */
TEST(manifest, the_scrub_restores_it)
{
    run_variants(scrub_without_manifest, 2);
}

static bool refuse_reindex(void *arg, struct log *log)
{
    return false;
}

static void stop_before_reindex(struct run *r, struct log_world *w)
{
    struct log_scrub scrub;

    w->transactions = w->never_wait = true;
    run_checkpoint_at(r, BATCHES);
    world_remove_manifest(w);
    CHECK_OK(sim_file_remove(r->sim, 1, run_path_of(r, 0, ".txnindex")));
    world_kill_and_start(w);
    w->env->config.needs_reindex = refuse_reindex;
    log_scrub_init(&scrub, w->log, 0, INT32_MAX);
    CHECK_OK(log_task_run(&scrub.task, WORLD_T0));
    CHECK(scrub.wrong_index);
    CHECK_OK(world_stop(w));
    CHECK_OK(world_start(w, w->io));
    CHECK(w->log->segments[0]->unscanned);
}

/* If the broker stops between finding a wrong .txnindex in an unverified log and rebuilding it, the segment is scanned again. */
TEST(manifest, it_does_not_adopt_a_wrong_txnindex)
{
    run_variants(stop_before_reindex, 1);
}

static void retain_on_full_disk(struct run *r, struct log_world *w)
{
    int removed;

    run_checkpoint_at(r, BATCHES);
    sim_disk_limit(r->sim, 1, 0);
    w->config.retention_bytes = 3000;
    CHECK_OK(log_apply_retention(w->log, WORLD_T0, log_end(w->log), &removed));
    CHECK(removed > 0);
    sim_disk_limit(r->sim, 1, -1);
    if (r->variant == 1)
        run_checkpoint_at(r, BATCHES);
    world_kill_and_start(w);
    world_check_whole(w, r->variant == 1);
}

/* Retention works without a free byte. A crash before the next checkpoint then leaves the log unverified, but not damaged. */
TEST(manifest, a_full_disk_does_not_stop_retention)
{
    run_variants(retain_on_full_disk, 2);
}

static void expire_all_on_full_disk(struct run *r, struct log_world *w)
{
    int removed;

    w->idempotent = true;
    run_append_until(r, BATCHES);
    sim_disk_limit(r->sim, 1, 0);
    w->config.retention_bytes = 0;
    (void)log_apply_retention(w->log, WORLD_T0, log_end(w->log), &removed);
    CHECK_EQ(w->log->segments_n, 1);
}

/* The active segment needs a new one in its place. The segments before it don't wait for that. */
TEST(manifest, retention_frees_space_before_it_rolls)
{
    run_variants(expire_all_on_full_disk, 1);
}

static void kill_in_retention(struct run *r, struct log_world *w)
{
    int removed;

    run_checkpoint_at(r, BATCHES);
    w->config.retention_bytes = 3000;
    sim_fail_at(r->sim, 1, r->variant, SIM_CRASH_PROCESS);
    CHECK_OK(log_apply_retention(w->log, WORLD_T0, log_end(w->log), &removed));
    sim_fail_at(r->sim, 1, 0, SIM_CRASH_PROCESS);
    CHECK(removed > 0);
}

static void check_verified(struct run *r, struct log_world *w)
{
    world_check_whole(w, true);
}

/* Kills retention at one file call, and cuts the power at another of the next start. Returns false if retention has ended before. */
static bool crash_twice(int kill_at, int cut_at)
{
    struct run *r = calloc(1, sizeof(*r));
    bool was_killed;

    r->variant = kill_at;
    r->sim = sim_new((uint64_t)cut_at);
    world_config(&r->w);
    was_killed = !run_process(r, kill_in_retention, 0);
    if (was_killed && !run_process(r, check_verified, cut_at))
        CHECK(run_process(r, check_verified, 0));
    sim_drop(r->sim);
    free(r);
    return was_killed;
}

/* A killed process leaves renames that aren't synced. The next start removes files on their word, so a power cut must not undo them. */
TEST_LONG(manifest, a_power_cut_after_a_killed_retention_is_no_damage)
{
    for (int cut_at = 1; cut_at < 100; cut_at += 4)
        for (int kill_at = 1; crash_twice(kill_at, cut_at);)
            kill_at++;
}

static const struct {
    enum log_doubt doubt;
    uint8_t flags;
} doubts[] = {
    {DOUBT_NONE, 0x00}, {DOUBT_FROM_KAFKA, 0x11}, {DOUBT_WRONG_RECORDS, 0x21}, {DOUBT_NO_MANIFEST, 0x01}};

/* The file keeps why a log is unverified. The lowest bit alone means the most serious doubt. */
TEST_EACH(manifest, the_flags_keep_the_doubt, doubts)
{
    enum { FLAGS_AT = 22 };
    struct heap *heap = heap_new(true);
    struct manifest back,
        m = {.doubt = row->doubt, .tip = {.generation = 1, .active.row = manifest_row_empty(0)}};
    struct bytes file = {.heap = heap};

    manifest_encode(&m, &file);
    CHECK_EQ(file.p[FLAGS_AT], row->flags);
    CHECK(manifest_decode(heap, bytes_slice(&file), &back) && back.doubt == row->doubt);
    heap_drop(heap);
}
