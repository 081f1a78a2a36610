/* Opening a log that has batches beyond its manifest. */
#include "base/whole_file.h"
#include "log/damage/gaps.h"
#include "log/damage/scrub.h"
#include "log/dir/stray.h"
#include "log/sync.h"
#include "tests/unit/log/manifest_world.h"
#include <stdio.h>
#include <stdlib.h>

static void damage_new_batch(struct run *r, struct log_world *w)
{
    static const int bytes[] = {LAST_OFFSET_BYTE, 10, EPOCH_AT, BATCH_MAGIC_AT, BATCH_HEAD + 1};

    run_checkpoint_at(r, 10);
    run_append_until(r, BATCHES);
    run_flip(r, 12, bytes[r->variant / 2], 0x80);
    w->replicated = r->variant % 2;
    world_kill_and_start(w);
    w->n = 12;
    world_check_whole(w, true);
    CHECK_EQ(sim_file_size(r->sim, 1, run_path_of(r, r->segment[12], ".log")), r->at[12]);
    CHECK_EQ(world_has_set_aside(w, SET_ASIDE_COMMITTED), !w->replicated);
    CHECK_EQ(world_has_set_aside(w, SET_ASIDE_UNCONFIRMED), w->replicated);
}

/* Beyond the manifest a log ends before a batch with a wrong offset, length, epoch or CRC, and the rest is set aside. A single
 * replica has committed it. */
TEST(manifest, the_log_ends_at_the_first_bad_batch)
{
    run_variants(damage_new_batch, 10);
}

static void zero_preallocated_header(struct run *r, struct log_world *w)
{
    enum { LONG_HOLE = 600 << 10 };
    static uint8_t bytes[LONG_HOLE + FILE_MAX];
    size_t len;

    w->config.preallocate = true;
    run_checkpoint_at(r, 1);
    run_append_until(r, 3);
    world_drop(w);
    CHECK_OK(sim_file_read(r->sim, 1, run_path_of(r, 0, ".log"), 0, bytes, sizeof(bytes), &len));
    if (r->variant == 2)
        memcpy(bytes + LONG_HOLE, bytes, FILE_MAX);
    if (r->variant)
        memset(bytes + r->at[1], 0, r->variant == 2 ? FILE_MAX : BATCH_HEAD);
    CHECK_OK(sim_file_put(r->sim, 1, r->path, bytes, sizeof(bytes)));
    CHECK_OK(world_start(w, w->io));
    CHECK_EQ(world_has_set_aside(w, SET_ASIDE_COMMITTED), r->variant > 0);
    CHECK(!world_has_set_aside(w, SET_ASIDE_UNCONFIRMED));
}

/* The batches after a hole of any length in a preallocated file are set aside. Its unused space isn't. */
TEST(manifest, a_hole_is_not_taken_for_preallocated_space)
{
    run_variants(zero_preallocated_header, 3);
}

enum { PREALLOCATED_BYTES = 16 << 20 };

static void append_to_preallocated_file(struct run *r, bool has_checkpoint)
{
    r->w.config.preallocate = true;
    r->w.config.segment_bytes = PREALLOCATED_BYTES;
    if (has_checkpoint) {
        run_checkpoint_at(r, 1); /* truncates the unused space, so a new segment is needed */
        CHECK_OK(log_roll_durably(r->w.log));
    }
    run_append_until(r, 3);
    CHECK_EQ(sim_file_size(r->sim, 1, run_path_of(r, r->segment[2], ".log")), PREALLOCATED_BYTES);
}

static void turn_preallocation_off(struct run *r, struct log_world *w)
{
    append_to_preallocated_file(r, r->variant);
    w->config.preallocate = false;
    world_kill_and_start(w);
    world_check_whole(w, true);
    CHECK(!world_has_set_aside(w, SET_ASIDE_COMMITTED) && !world_has_set_aside(w, SET_ASIDE_UNCONFIRMED));
    CHECK_EQ(trace_count(io_trace(w->io), TR_log_tail_truncated), 1);
}

/* `preallocate` is turned off, and the broker is killed. Recovery keeps all records, sets nothing aside, and warns once. */
TEST(manifest, turning_preallocate_off_is_not_taken_for_damage)
{
    run_variants(turn_preallocation_off, 2);
}

static void damage_batch_before_unused_space(struct run *r, struct log_world *w)
{
    append_to_preallocated_file(r, true);
    if (r->variant / 2)
        CHECK_OK(log_roll(w->log, log_end(w->log), io_wall_ms(w->io)));
    run_append_until(r, 5);
    run_flip(r, 2, BATCH_HEAD + 1, 1);
    w->config.preallocate = r->variant % 2;
    world_kill_and_start(w);
    CHECK(world_has_set_aside(w, SET_ASIDE_COMMITTED));
    CHECK(sim_disk_used(r->sim, 1) < PREALLOCATED_BYTES / 16);
}

/* When recovery sets a damaged segment or a later one aside, it leaves out the unused space. */
TEST(manifest, preallocated_space_is_not_set_aside)
{
    run_variants(damage_batch_before_unused_space, 4);
}

/* Any client can set a delete horizon, so only missing records show compaction. */
TEST(manifest, a_delete_horizon_is_no_sign_of_compaction)
{
    struct manifest_row row = manifest_row_empty(0);

    manifest_row_add(&row,
                     &(struct batch_view){.len = BATCH_HEAD, .count = 1, .attributes = BATCH_DELETE_HORIZON});
    CHECK(!row.compacted);
}

static void damage_tail_on_full_disk(struct run *r, struct log_world *w)
{
    run_checkpoint_at(r, 1);
    run_append_until(r, 3);
    run_flip(r, 1, BATCH_HEAD + 1, 1);
    w->replicated = r->variant;
    world_drop(w);
    sim_disk_limit(r->sim, 1, 0);
    CHECK_EQ(world_start(w, w->io), w->replicated ? E_OK : E_FULL);
}

/* If there is no space to set a damaged tail aside, only a log with other replicas opens without it. */
TEST(manifest, a_full_disk_keeps_only_the_last_copy_of_a_tail)
{
    run_variants(damage_tail_on_full_disk, 2);
}

static void lengthen_compressed_batch(struct run *r, struct log_world *w)
{
    enum { LENGTH_BYTE = 9, CODEC_BYTE = 22 };

    run_checkpoint_at(r, 1);
    run_append_until(r, 3);
    run_flip(r, 1, CODEC_BYTE, CODEC_GZIP);
    run_flip(r, 1, LENGTH_BYTE, 1);
    world_kill_and_start(w);
    CHECK(world_has_set_aside(w, SET_ASIDE_UNCONFIRMED));
}

/* A compressed batch with a wrong length looks like a torn append. A single replica still sets the batches after it aside. */
TEST(manifest, a_single_replica_keeps_what_only_looks_torn)
{
    run_variants(lengthen_compressed_batch, 1);
}

static void tear_batch_with_a_batch(struct run *r, struct log_world *w)
{
    struct bytes inner, outer;
    struct batch_spec spec;
    struct file *file;

    (r->variant ? run_checkpoint_at : run_append_until)(r, 2);
    world_batch(io_heap(w->io), 0, log_end(w->log) + 1, &inner);
    batch_spec_init(&spec);
    spec.v = &(struct batch_record){.value = bytes_slice(&inner)};
    spec.n = 1;
    bytes_init(&outer, io_heap(w->io));
    batch_build(NULL, &spec, &outer);
    CHECK_OK(log_append(w->log, &(struct log_append){.bytes = bytes_slice(&outer)}));
    CHECK_OK(segment_file(log_active(w->log), SEGMENT_LOG, &file));
    CHECK_OK(file_resize(file, log_size(w->log) - 1));
    w->replicated = true;
    world_kill_and_start(w);
    world_check_whole(w, true);
    CHECK(!world_has_set_aside(w, SET_ASIDE_UNCONFIRMED));
    bytes_drop(&inner);
    bytes_drop(&outer);
}

/* A torn last append is simply truncated, also if one of its values is a valid batch. */
TEST(manifest, a_batch_in_a_torn_value_is_not_taken)
{
    run_variants(tear_batch_with_a_batch, 2);
}

static void kill_after_cutting_manifest(struct run *r, struct log_world *w)
{
    struct manifest_segment cut;

    run_checkpoint_at(r, 2);
    cut = log_manifest_tip(w->log)->active;
    w->terms++;
    run_append_until(r, 3);
    world_kill_and_start(w);
    CHECK_OK(log_manifest_save_cut(w->log, 0, cut));
    world_kill_and_start(w);
    run_checkpoint_at(r, 3);
    world_kill_and_start(w);
    world_check_whole(w, true);
}

/* If a kill undoes the truncation of an unconfirmed leader epoch, the next manifest has that epoch again. */
TEST(manifest, an_interrupted_truncation_loses_no_epoch)
{
    run_variants(kill_after_cutting_manifest, 1);
}

static void begin_epochs_anew(struct run *r, struct log_world *w)
{
    struct log_scrub scrub;

    w->terms = 1;
    run_append_until(r, 2);
    w->terms = 0;
    run_checkpoint_at(r, 4);
    world_remove_manifest(w);
    world_kill_and_start(w);
    log_scrub_init(&scrub, w->log, 0, INT32_MAX);
    CHECK_OK(log_task_run(&scrub.task, WORLD_T0));
    CHECK_EQ(log_damage(w->log)->n, 0);
    CHECK_EQ(epochs_latest(log_epochs(w->log)), 0);
}

/* The leader epochs of a log that was once copied into another cluster begin anew there. That is no damage. */
TEST(manifest, epochs_that_began_anew_are_adopted)
{
    run_variants(begin_epochs_anew, 1);
}

static void append_after_deleting_all(struct run *r, struct log_world *w)
{
    run_append_until(r, 1);
    CHECK_OK(log_start_set(w->log, w->base[1], w->base[1]));
    run_checkpoint_at(r, 1);
    run_checkpoint_at(r, 2);
    world_kill_and_start(w);
    CHECK_EQ(epochs_at(log_epochs(w->log), w->base[1]), w->epoch[1]);
}

/* If all records were deleted and more follow in the same leader epoch, a restart still knows that epoch. */
TEST(manifest, an_emptied_log_saves_its_epoch_again)
{
    run_variants(append_after_deleting_all, 1);
}

static void restart_unverified(struct run *r, struct log_world *w)
{
    run_checkpoint_at(r, 2);
    world_remove_manifest(w);
    world_kill_and_start(w);
    CHECK_OK(log_restart_at(w->log, w->base[1], 0));
    CHECK(!log_is_verified(w->log));
}

/* A log that has lost its files may begin anew at the batch in which it ends. The other replicas still have to confirm that start. */
TEST(manifest, a_log_that_begins_anew_stays_unverified)
{
    run_variants(restart_unverified, 1);
}

static void copy_a_gap(struct run *r, struct log_world *w)
{
    struct log_append a = {.origin = LOG_FROM_LEADER};
    struct bytes b;

    run_checkpoint_at(r, 1);
    world_batch(io_heap(w->io), 0, 100, &b);
    a.bytes = bytes_slice(&b);
    CHECK_OK(log_append(w->log, &a));
    CHECK(a.flush_due);
    CHECK_OK(world_sync(w, LOG_SYNC_DATA));
    world_kill_and_start(w);
    CHECK(log_end(w->log) == 101 && log_is_verified(w->log) && log_was_compacted(w->log));
    bytes_drop(&b);
}

/* A follower that has copied a gap must flush, and then a kill loses nothing after the gap. */
TEST(manifest, a_copied_gap_is_flushed)
{
    run_variants(copy_a_gap, 1);
}

static void damage_without_manifest(struct run *r, struct log_world *w)
{
    static const int bytes[] = {LAST_OFFSET_BYTE, 9, BATCH_MAGIC_AT, BATCH_HEAD + 1};

    w->config.segment_bytes = r->variant / 4 ? 1 << 20 : w->config.segment_bytes;
    run_checkpoint_at(r, BATCHES);
    world_remove_manifest(w);
    CHECK_OK(sim_file_remove(r->sim, 1, WORLD_DIR "/" CHECKPOINT_RECOVERY));
    run_flip(r, 3, bytes[r->variant % 4], 0x40);
    world_kill_and_start(w);
    CHECK(!log_is_verified(w->log) && log_end(w->log) == w->base[BATCHES]);
    CHECK(!ranges_contain(log_damage(w->log), w->base[8]));
}

/* A log that has lost its manifest and its recovery point keeps what follows a damaged batch. */
TEST(manifest, an_unverified_log_goes_on_after_damage)
{
    run_variants(damage_without_manifest, 8);
}

static void replace_by_later_offsets(struct run *r, struct log_world *w)
{
    struct bytes file, next;

    w->replicated = true;
    run_checkpoint_at(r, 1);
    if (r->variant)
        CHECK_OK(world_stop(w));
    else
        world_drop(w);
    world_remove_manifest(w);
    world_batch(io_heap(w->io), 0, 100, &file);
    world_batch(io_heap(w->io), 0, 101, &next);
    bytes_add(&file, next.p, next.len);
    CHECK_OK(sim_file_put(r->sim, 1, run_path_of(r, 0, ".log"), file.p, file.len));
    CHECK_OK(world_start(w, w->io));
    CHECK_EQ(log_end(w->log), 1);
    bytes_drop(&file);
    bytes_drop(&next);
}

/* Without its manifest, a replica doesn't claim the far later offsets of another log's file. It would win the election with them. */
TEST(manifest, no_gap_leads_beyond_the_recovery_point)
{
    run_variants(replace_by_later_offsets, 2);
}

static void shift_indexed_offset(struct run *r, struct log_world *w)
{
    w->replicated = true;
    w->config.index_interval_bytes = 1;
    run_checkpoint_at(r, 3);
    world_drop(w);
    world_remove_manifest(w);
    run_flip(r, 2, LAST_OFFSET_BYTE, (uint8_t)(w->base[2] ^ (w->base[2] + (r->variant ? -1 : 1))));
    CHECK_OK(world_start(w, w->io));
    CHECK_EQ(log_end(w->log), w->base[3]);
}

/* A damaged offset in the last indexed batch neither raises nor lowers the log's end. */
TEST(manifest, an_index_row_confirms_no_damaged_offset)
{
    run_variants(shift_indexed_offset, 2);
}

static void zero_a_count(struct run *r, struct log_world *w)
{
    w->replicated = true;
    w->config.index_interval_bytes = 1 << 20;
    run_checkpoint_at(r, 1);
    run_append_until(r, 3);
    world_drop(w);
    world_remove_manifest(w);
    run_flip(r, 1, BATCH_HEAD - 1, (uint8_t)(w->base[2] - w->base[1]));
    CHECK_OK(world_start(w, w->io));
    CHECK_EQ(log_end(w->log), w->base[3]);
    CHECK_EQ(ranges_next(log_damage(w->log), 0).end, w->base[2]);
}

/* Zeros at the end of a header leave its length intact, so the next batch stays readable. That may be the last copy of its records. */
TEST(manifest, a_zeroed_count_hides_no_later_batch)
{
    run_variants(zero_a_count, 1);
}

static void extend_closed_segment(struct run *r, struct log_world *w)
{
    uint8_t bytes[2 * FILE_MAX];
    size_t len, more;
    int next = 1;

    run_checkpoint_at(r, 1);
    run_append_until(r, BATCHES);
    while (r->segment[next] == 0)
        next++;
    CHECK_OK(sim_file_read(r->sim, 1, run_path_of(r, 0, ".log"), 0, bytes, FILE_MAX, &len));
    CHECK_OK(sim_file_read(r->sim, 1, run_path_of(r, r->segment[next], ".log"), 0, bytes + len,
                           (size_t)r->at[next + 1], &more));
    CHECK_OK(sim_file_put(r->sim, 1, run_path_of(r, 0, ".log"), bytes, len + more));
    world_kill_and_start(w);
    world_check_whole(w, true);
}

/* A batch that the disk has added to a closed segment doesn't displace the later segments. */
TEST(manifest, a_segment_ends_where_the_next_begins)
{
    run_variants(extend_closed_segment, 1);
}

enum { TIP_IS_AS_OLD, TIP_IS_OLDER, TIP_IS_LOST, TIP_VARIANTS };

static void put_back_manifest(struct run *r, struct log_world *w)
{
    static uint8_t tip[FILE_MAX], manifest[FILE_MAX];
    const char *tip_path = WORLD_DIR "/" MANIFEST_CHECKPOINT;
    char path[sizeof(r->path)];
    size_t tip_len, len;

    run_checkpoint_at(r, 1);
    CHECK_OK(sim_file_read(r->sim, 1, tip_path, 0, tip, FILE_MAX, &tip_len));
    if (r->variant == TIP_IS_OLDER)
        run_checkpoint_at(r, 10);
    (void)snprintf(path, sizeof(path), "%s", run_manifest_path(r));
    CHECK_OK(sim_file_read(r->sim, 1, path, 0, manifest, FILE_MAX, &len));
    run_checkpoint_at(r, BATCHES);
    CHECK_OK(sim_file_remove(r->sim, 1, run_manifest_path(r)));
    CHECK_OK(sim_file_put(r->sim, 1, path, manifest, len));
    if (r->variant == TIP_IS_LOST)
        CHECK_OK(sim_file_remove(r->sim, 1, tip_path));
    else
        CHECK_OK(sim_file_put(r->sim, 1, tip_path, tip, tip_len));
    run_flip(r, 12, BATCH_HEAD + 1, 1);
    world_kill_and_start(w);
    CHECK(log_end(w->log) == w->base[BATCHES] && !log_is_verified(w->log));
}

/* The disk brings back an old manifest, and weir-manifest-checkpoint is old or missing. Recovery still keeps all segments up to the
 * recovery point, even those after a damaged batch. */
TEST(manifest, an_old_manifest_does_not_shorten_the_log)
{
    run_variants(put_back_manifest, TIP_VARIANTS);
}

static void raise_epoch_of_empty_batch(struct run *r, struct log_world *w)
{
    struct bytes batches = {.heap = io_heap(w->io)};
    struct batch_spec spec;

    batch_spec_init(&spec);
    spec.sparse = true;
    spec.last_offset_delta = 0;
    for (spec.base_offset = 0; spec.base_offset < 2; spec.base_offset++) {
        spec.leader_epoch = 2 * (int32_t)spec.base_offset;
        batch_build(NULL, &spec, &batches);
    }
    CHECK_OK(
        log_append(w->log, &(struct log_append){.bytes = bytes_slice(&batches), .origin = LOG_FROM_LEADER}));
    bytes_drop(&batches);
    run_checkpoint_at(r, 0);
    CHECK_OK(sim_file_remove(r->sim, 1, run_manifest_path(r)));
    CHECK_OK(sim_file_flip(r->sim, 1, run_path_of(r, 0, ".log"), EPOCH_AT + 3, 1));
    w->replicated = true;
    world_kill_and_start(w);
    CHECK_EQ(epochs_at(log_epochs(w->log), 0), 0);
}

/* A replica without a manifest takes no wrong epoch from an empty batch, which no other replica would contradict. */
TEST(manifest, an_empty_batch_refutes_no_saved_epoch)
{
    run_variants(raise_epoch_of_empty_batch, 1);
}

static void raise_epoch_of_first_batch(struct run *r, struct log_world *w)
{
    struct log_scrub scrub;

    run_checkpoint_at(r, 3);
    world_remove_manifest(w);
    run_flip(r, 0, EPOCH_AT + 3, 0x40);
    w->replicated = r->variant;
    world_kill_and_start(w);
    log_scrub_init(&scrub, w->log, 0, INT32_MAX);
    CHECK_OK(log_task_run(&scrub.task, WORLD_T0));
    vector_drop(io_heap(w->io), &scrub.damage);
    CHECK_EQ(ranges_contain(log_damage(w->log), 0), w->replicated);
    CHECK(!ranges_contain(log_damage(w->log), w->base[1]));
}

/* A replica without a manifest finds a wrong epoch in its first batch, so that the intact replicas don't copy that batch. A single
 * replica has no other copy, and keeps serving the batch's records. */
TEST(manifest, a_wrong_first_epoch_is_found_without_it)
{
    run_variants(raise_epoch_of_first_batch, 2);
}

static void hide_last_batch(struct run *r, struct log_world *w)
{
    run_checkpoint_at(r, 2);
    run_append_until(r, 3);
    CHECK_EQ(r->segment[2], 0);
    CHECK_OK(sim_file_remove(r->sim, 1, run_manifest_path(r)));
    CHECK_OK(sim_file_remove(r->sim, 1, WORLD_DIR "/" MANIFEST_CHECKPOINT));
    CHECK_OK(sim_file_put(r->sim, 1, run_path_of(r, 0, ".index"), "", 0));
    run_flip(r, 1, BATCH_PREFIX - 4, 0x80);
    w->replicated = true;
    world_kill_and_start(w);
    CHECK_EQ(log_end(w->log), w->base[2]);
    CHECK(world_has_set_aside(w, SET_ASIDE_UNCONFIRMED));
}

/* Without a manifest and its tip, damage before the recovery point can hide the batches after it. They are set aside. */
TEST(manifest, a_hidden_end_is_set_aside)
{
    run_variants(hide_last_batch, 1);
}

static void ask_for_made_up_epochs(struct run *r, struct log_world *w)
{
    w->replicated = true;
    w->config.segment_bytes = 1 << 20;
    run_append_until(r, 2);
    w->terms++;
    run_checkpoint_at(r, 4);
    w->terms++;
    run_append_until(r, 6);
    world_kill_and_start(w);
    CHECK_EQ(log_made_up_from(w->log, w->epoch[3]), w->base[4]);
    CHECK_EQ(log_made_up_from(w->log, w->epoch[0]), log_end(w->log));
}

/* A new leader drops batches of an epoch that the metadata doesn't know, but none that the manifest covers. Then the metadata may be what
 * is wrong. */
TEST(manifest, an_epoch_that_it_covers_is_not_made_up)
{
    run_variants(ask_for_made_up_epochs, 1);
}

static void lose_segment_of_compacted_log(struct run *r, struct log_world *w)
{
    run_checkpoint_at(r, BATCHES);

    const int64_t lost = w->log->segments[1]->base;

    w->config.cleanup_compact = true;
    world_remove_manifest(w);
    CHECK_OK(sim_file_remove(r->sim, 1, run_path_of(r, lost, ".log")));
    world_kill_and_start(w);
    CHECK(log_may_have_lost(w->log, lost, true));
    CHECK(!log_may_have_lost(w->log, lost, false));
}

/* Without a manifest, a gap in a compacted log passes for the work of compaction. But while a better log is about to be copied, no reader
 * skips the gap. */
TEST(manifest, a_gap_is_not_skipped_while_a_copy_is_awaited)
{
    run_variants(lose_segment_of_compacted_log, 1);
}

static void find_cut_in_damaged_stray(struct run *r, struct log_world *w)
{
    struct stray_cut cut;

    w->config.segment_bytes = 1 << 20;
    run_checkpoint_at(r, BATCHES);
    run_flip(r, BATCHES - 1, BATCH_HEAD + 1, 1);
    CHECK_OK(stray_find_cut(w->io, WORLD_DIR, WORLD_LOG, INT64_MAX, &cut));
    CHECK_EQ(cut.batch.last_offset + 1, w->base[BATCHES - 1]);
    CHECK(cut.bytes_after > 0);
}

/* A damaged batch in a stray directory is no failure of the disk. The examination sees the batches before it, and that more bytes follow. */
TEST(manifest, a_damaged_stray_can_be_examined)
{
    run_variants(find_cut_in_damaged_stray, 1);
}

static void plant_misnamed_segment(struct run *r, struct log_world *w)
{
    struct bytes foreign;

    run_checkpoint_at(r, 1);
    run_append_until(r, 4);
    CHECK_EQ(r->segment[3], 0);
    world_batch(io_heap(w->io), 0, 100, &foreign);
    CHECK_OK(sim_file_put(r->sim, 1, run_path_of(r, w->base[2], ".log"), foreign.p, foreign.len));
    bytes_drop(&foreign);
    world_kill_and_start(w);
    world_check_whole(w, true);
}

/* The disk has given a file with other offsets the name of a segment. That file displaces none of the log's newest records. */
TEST(manifest, a_misnamed_segment_displaces_no_records)
{
    run_variants(plant_misnamed_segment, 1);
}

static void tear_append_after_gap(struct run *r, struct log_world *w)
{
    enum { AFTER_GAP = 100 };
    struct bytes file, kept, torn;

    w->config.cleanup_compact = true;
    run_checkpoint_at(r, 1);
    world_drop(w);
    world_remove_manifest(w);
    world_batch(io_heap(w->io), 0, 0, &file);
    world_batch(io_heap(w->io), 0, AFTER_GAP, &kept);
    world_batch(io_heap(w->io), 0, AFTER_GAP + 1, &torn);
    bytes_add(&file, kept.p, kept.len);
    bytes_add(&file, torn.p, torn.len - 1);
    CHECK_OK(sim_file_put(r->sim, 1, run_path_of(r, 0, ".log"), file.p, file.len));
    CHECK_OK(world_start(w, w->io));
    CHECK_EQ(log_end(w->log), AFTER_GAP + 1);
    bytes_drop(&file);
    bytes_drop(&kept);
    bytes_drop(&torn);
}

/* The only replica of a compacted log has no manifest, and ends with a gap, a batch and a torn append. It loses only the torn append. */
TEST(manifest, a_torn_append_spares_the_batch_after_a_gap)
{
    run_variants(tear_append_after_gap, 1);
}
