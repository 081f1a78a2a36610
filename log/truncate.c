/* Removes records: at the end of a log (truncation), at its start (DeleteRecords), or all of them.
 *
 * The manifest is cut first (manifest.h, rule 6). If a crash then leaves some of the old records, they lie
 * beyond the manifest, and recovery keeps them as far as they are unbroken. Segments are renamed newest
 * first, so that Kafka finds no gap either. */
#include "base/check.h"
#include "base/cover.h"
#include "base/whole_file.h"
#include "log/dir/removals.h"
#include "log/log_internal.h"
#include "log/recovery/reader.h"
#include "log/segment/aborted.h"
#include <stdio.h>

static enum err restart_log(struct log *log, int64_t offset, enum past_state past, int64_t now_ms);

enum err segment_mark_deleted(struct segment *s)
{
    if (*s->suffix) /* an earlier attempt has already renamed the files */
        return E_OK;

    const enum err err = segment_rename(s, ".deleted");
    if (err != E_FULL)
        return err;
    s->suffix = ".deleted";
    return segment_remove_files(s);
}

enum err log_segment_drop(struct log *log, struct segment *s, int64_t now_ms)
{
    enum err err = segment_mark_deleted(s);

    if (err)
        return err;
    log_remove_segment_later(log, s, now_ms);
    segment_free(s);
    return E_OK;
}

/* Deletes the segments from the index `first` on, newest first. */
static enum err drop_segments_from(struct log *log, uint32_t first, int64_t now_ms)
{
    while (log->segments_n > first) {
        const enum err err = log_segment_drop(log, log_active(log), now_ms);

        if (err)
            return err;
        log->segments_n--;
    }
    return E_OK;
}

/* Takes the log offline after an error in the middle of a truncation. Once records are gone the log can't go
 * back, so that applies even to a lack of space. */
static enum err fail_halfway(struct log *log, enum err err)
{
    log_fail(log, err, "truncating");
    return E_KAFKA_STORAGE_ERROR;
}

/* After a truncation, adjusts the synced offsets, the leader epochs and the producer state to the new end. */
static enum err adjust_state_to_new_end(struct log *log)
{
    log->synced = min(log->synced, log->end);
    log->recovered = min(log->recovered, log->end);
    log->epochs_dirty |= epochs_truncate_end(&log->epochs, log->end);
    log_damage_trim(log);
    return log_producers_rebuild(log, log->end);
}

/* Syncs a truncation immediately. Otherwise a power cut could bring the old bytes back behind newly appended
 * ones. */
static enum err sync_truncation(struct log *log)
{
    log->dirty |= DIRTY_NAMES;
    log->manifest.dirty = true;
    log->manifest.recovered_tail = log_recovered_tail(log); /* leaves out the truncated offsets */
    log->manifest.required_end = min(log->manifest.required_end, log->end);
    return log_sync(&log, 1, LOG_SYNC_ALL);
}

/* ---- finding the "cut": the manifest's description of what a truncation leaves of a segment ---- */

/* Returns the row that the segment had at the last checkpoint, so that only the later batch headers need to
 * be read. Returns an empty row if that row isn't known, or reaches past `offset`. */
static struct manifest_row find_checkpointed_row(const struct segment *s, int64_t offset)
{
    const struct log_manifest *m = &s->log->manifest;
    const struct manifest_segment *saved = &m->tip.active;
    const bool is_tip_current = log_has_manifest(s->log) && m->tip.generation == m->generation;
    const bool describes_segment = !saved->unscanned && saved->row.base == s->base;

    if (is_tip_current && describes_segment && saved->row.end <= offset)
        return saved->row;
    return manifest_row_empty(s->base);
}

/* Moves the end of `row` to the last indexed batch before `offset`, without reading the batches in between.
 * The row's checksums are then wrong, so this is only for a segment that has none. A wrong index leaves the
 * row as it is. */
static enum err skip_by_index(struct segment *s, int64_t offset, struct manifest_row *row)
{
    struct segment_walk w;
    enum err err = segment_walk_row(&w, s, offset - 1, 0);

    if (err)
        return err == E_MALFORMED ? E_OK : err;
    row->size = w.at;
    row->end = w.next;
    segment_walk_close(&w);
    return E_OK;
}

/* Computes the row of the segment's batches before `offset` from their headers on the disk. The disk may be
 * wrong, so the result counts only if adding the later headers gives the segment's known row (manifest.h,
 * rule 3). Otherwise cut->unscanned is set. */
static enum err read_row_before(struct segment *s, int64_t offset, struct manifest_segment *cut)
{
    struct batch_reader reader;
    enum err err = E_OK;

    *cut = (struct manifest_segment){.row = find_checkpointed_row(s, offset),
                                     .unscanned = !segment_has_row(s),
                                     .snapshot_crc = s->snapshot_crc};
    if (cut->unscanned)
        err = skip_by_index(s, offset, &cut->row);
    if (err || cut->row.end == offset)
        return err;
    err = segment_open_reader(s, &reader);
    if (err)
        return err;
    err = batch_reader_extend_row(&reader, &cut->row, offset);
    if (!err && !cut->unscanned) {
        struct manifest_row all = cut->row;

        err = batch_reader_extend_row(&reader, &all, s->row.end);
        cut->unscanned = !manifest_rows_match(&all, &s->row);
    }
    batch_reader_close(&reader);
    return err;
}

/* Corrects the size and the end offset in `row`, for a cut that no checksum confirms. read_row_before() has
 * stopped at the first bad header, which may lie long before `offset`. Damaged offsets may have been
 * committed, so the log keeps claiming them, and still ends at `offset`. */
static enum err find_unchecked_cut(struct segment *s, int64_t offset, struct manifest_row *row)
{
    struct batch_view head = {.base_offset = offset};
    int64_t at = s->size;
    const enum err err = segment_find(s, offset, &at, &head);
    const bool is_in_damage = err == E_CORRUPT_MESSAGE;

    if (err && err != E_EOF && !is_in_damage)
        return err;
    /* The metadata log can't claim damaged offsets, so it can be cut only where the damaged part begins. */
    if (is_in_damage && s->log->is_metadata && head.base_offset != offset)
        return err;
    /* A damaged part may begin with good batches, which `row` has counted. Those batches stay. */
    if (is_in_damage && !s->log->is_metadata)
        at = max(at, row->size);

    const bool is_row_right = !err && at == row->size && !ranges_contain(log_damage(s->log), offset - 1);
    if (!is_row_right) /* if `offset` lies inside a batch, that whole batch goes */
        row->end = err ? offset : min(head.base_offset, offset);
    row->size = at;
    return E_OK;
}

/* Adds to `row` the count and the CRC of the .txnindex entries that stay. A wrong .txnindex is rebuilt
 * first. */
static enum err describe_kept_aborts(struct segment *s, struct manifest_row *row)
{
    enum err err = aborted_describe_before(s, row->end, row);

    if (err != E_MALFORMED)
        return err;
    err = log_rebuild_aborted(s);
    return err ? err : aborted_describe_before(s, row->end, row);
}

/* Finds what is left of the segment without the batches from `offset` on. The cut may end before `offset`,
 * because the last batch that stays may lie before a gap. */
static enum err find_cut(struct segment *s, int64_t offset, struct manifest_segment *cut)
{
    enum err err = E_OK;

    *cut = (struct manifest_segment){.row = manifest_row_empty(s->base), .snapshot_crc = s->snapshot_crc};
    if (offset >= s->row.end) { /* all batches stay */
        cut->row = s->row;
        cut->unscanned = s->unscanned;
    } else if (offset > s->base) {
        err = read_row_before(s, offset, cut);
        if (!err && cut->unscanned)
            err = find_unchecked_cut(s, offset, &cut->row);
    }
    return err ? err : describe_kept_aborts(s, &cut->row);
}

/* ---- truncation ---- */

/* Writes a manifest that ends at the cut, if the manifest on disk describes records that are about to go. A
 * manifest may describe only what is on disk, so the log may need a sync first. */
static enum err cut_manifest(struct log *log, const struct manifest_segment *cut)
{
    enum err err = E_OK;

    if (cut->row.end >= log->manifest.described_end)
        return E_OK;
    if (cut->row.end > log->recovered)
        err = log_sync(&log, 1, LOG_SYNC_ALL);
    return err ? err : log_manifest_save_cut(log, log->start, *cut);
}

/* Truncates the files of the segment `s` to the cut, deletes the later segments, and lowers the log's end
 * offset. The indexes go first, because an error there still leaves all records in place. */
static enum err cut_files(struct log *log, struct segment *s, const struct manifest_segment *cut)
{
    enum err err = index_truncate(s, cut->row.end);

    if (err ==
        E_MALFORMED) /* an index has lost rows, so empty both; a search rebuilds them if it needs them */
        err = index_keep_rows(s, 0, 0);
    if (err)
        return err;
    log->truncations++;
    err = drop_segments_from(log, log_segment_number(log, s) + 1, log->env->now_ms);
    if (!err)
        err = segment_truncate(s, &cut->row);
    if (err)
        return fail_halfway(log, err);
    if (cut->unscanned && !s->unscanned) {
        COVER(truncation_in_damage_leaves_the_log_unverified);
        log_raise_doubt(log, DOUBT_NO_MANIFEST);
    }
    s->unscanned = cut->unscanned;
    log->manifest.dirty = true;
    log->end = cut->row.end;
    return E_OK;
}

enum err log_truncate(struct log *log, int64_t offset)
{
    if (log_unavailable(log))
        return log_unavailable(log);
    ASSERT(offset >= log->start);
    if (offset >= log->end)
        return E_OK;

    struct segment *s = log_segment_at(log, offset);
    struct manifest_segment cut;
    enum err err = find_cut(s, offset, &cut);

    /* The log's start offset may lie within the batch that goes, or in a gap. Then the log begins anew
     * there. */
    if (!err && cut.row.end < log->start) {
        const enum past_state past = log_past_state(log) == PAST_NONE ? PAST_NONE : PAST_MISSING;

        return restart_log(log, log->start, past, log->env->now_ms);
    }
    if (!err)
        err = cut_manifest(log, &cut);
    if (!err)
        err = cut_files(log, s, &cut);
    if (err)
        return log_handle_error(log, err, "truncating");
    err = segment_load_for_appends(s); /* may find a damaged part that extends to the log's end */
    if (!err || err == E_FULL)         /* no space to rebuild an index: the next append tries again */
        err = adjust_state_to_new_end(log);
    if (err)
        return fail_halfway(log, err);
    log->env->counters.truncations++;
    TRACE(log->env->io, log_truncated, log->name, (long long)log->end);
    err = sync_truncation(log);
    if (!err && log_end_is_damaged(log)) /* new records never go into a damaged segment */
        err = log_roll_durably(log);
    log_assert_valid(log);
    return err;
}

void log_truncate_unsynced(struct log *log)
{
    /* The failed sync has taken the log directory offline, and log_truncate() would refuse to work there. */
    log->dir->offline = false;
    for (uint32_t i = 0; i < log->segments_n; i++)
        segment_files_close(log->segments[i]); /* a descriptor whose sync has failed can't be written to */
    if (log_unsynced(log))
        (void)log_truncate(log, log->synced);
    log->dir->offline = true;
}

/* ---- restarting a log, and moving its offsets ---- */

/* Deletes all segments of a log that is about to restart at `offset`.
 *
 * The metadata log has no manifest, and a power cut may undo any rename that isn't synced. So its segments
 * are deleted in three steps, each with a sync:
 * 1. The segments that begin at `offset` or later. If only they came back, recovery would take them for the
 *    new log.
 * 2. The last of the others, if it reaches `offset`. Recovery discards a log that ends earlier, also in
 *    Kafka, so a gap in such a log does no harm.
 * 3. The rest. If one of those came back beside the new segment, the two could overlap. */
static enum err drop_all_segments(struct log *log, int64_t offset, int64_t now_ms)
{
    if (!log->is_metadata || !log->dir_exists)
        return drop_segments_from(log, 0, now_ms);

    const uint32_t n_earlier = max(log_count_segments_up_to(log, offset - 1), 1U);
    const uint32_t kept_after_step[] = {n_earlier, log->end < offset ? 0 : n_earlier - 1, 0};
    enum err err = E_OK;
    for (int step = 0; step < 3 && !err && log->segments_n > 0; step++) {
        err = drop_segments_from(log, kept_after_step[step], now_ms);
        if (!err)
            err = log_names_sync(log);
    }
    return err;
}

/* Deletes all records, and gives the log one empty segment at `offset`. `past` says whether the earlier
 * records exist in the bucket. An empty manifest is written first, so that a crash can't make the deleted
 * segments look like damage. */
static enum err restart_log(struct log *log, int64_t offset, enum past_state past, int64_t now_ms)
{
    const enum past_state old_past = log_past_state(log);

    if (log_unavailable(log))
        return log_unavailable(log);
    if (offset > OFFSET_MAX)
        return E_OFFSET_OUT_OF_RANGE;
    log->env->now_ms = now_ms;
    log_set_past_state(log, past);

    enum err err =
        log_manifest_save_cut(log, offset, (struct manifest_segment){.row = manifest_row_empty(offset)});
    if (err) {
        log_set_past_state(log, old_past);
        return log_handle_error(log, err, "resetting a log");
    }
    log->truncations++;
    err = drop_all_segments(log, offset, now_ms);
    if (err)
        return fail_halfway(log, err);
    log->manifest.compacted = false;
    log->manifest.purged_below = 0;
    if (log->damage)
        log->damage->missed_purges_below = 0;
    log->start = log->end = log->synced = log->recovered = offset;
    log->epochs_dirty |= epochs_truncate_end(&log->epochs, 0);
    log_damage_trim(log);
    if (log->dir_exists) /* this removes the producer snapshots of the deleted records */
        err = log_producers_rebuild(log, offset);
    producers_clear(&log->producers, offset);
    if (!err)
        err = log_roll(log, offset, now_ms);
    if (err)
        return log_handle_error(log, err, "resetting a log");
    err = sync_truncation(log);
    log_assert_valid(log);
    return err;
}

enum err log_restart_at(struct log *log, int64_t offset, int64_t now_ms)
{
    return restart_log(log, offset, PAST_NONE, now_ms);
}

enum err log_restart_offloaded(struct log *log, int64_t offset, int64_t now_ms)
{
    enum err err = E_OK;

    /* Records beyond `offset` are deleted in a step of their own. Otherwise a crash could bring them back,
     * and nothing would show any more that they continue another history than the bucket's. */
    if (log->end > offset)
        err = log_restart_at(log, 0, now_ms);
    return err ? err : restart_log(log, offset, PAST_MISSING, now_ms);
}

enum err log_skip_to(struct log *log, int64_t offset, int64_t now_ms)
{
    enum err err;

    if (log_unavailable(log))
        return log_unavailable(log);
    ASSERT(offset >= log->end);
    log->env->now_ms = now_ms;
    /* The name of a new segment stores the new end offset. A log without segments needs another one before
     * that, for its start offset. */
    if (log->segments_n == 0)
        err = log_roll(log, log->end, now_ms);
    else
        err = log_prepare_roll(log);
    if (!err)
        err = log_roll(log, offset, now_ms);
    if (err)
        return err;
    if (offset > log->end) {
        log_set_compacted(log);
        log_require_manifest(log, offset);
    }
    log->end = offset;
    producers_advance(&log->producers, offset);
    log_assert_valid(log);
    return E_OK;
}

enum err log_start_set(struct log *log, int64_t offset, int64_t up_to)
{
    if (offset > up_to || offset > log->end)
        return E_OFFSET_OUT_OF_RANGE;
    if (log_unavailable(log))
        return log_unavailable(log);
    /* In a tiered log, `offset` may lie among the records that only the bucket has. Then only their leader
     * epochs go. Once `offset` reaches the local start offset, the log has no such records left. */
    if (log_past_state(log) != PAST_NONE && epochs_truncate_start(&log->epochs, offset))
        log->epochs_dirty = log->manifest.dirty = true;
    if (offset >= log->start)
        log_set_past_state(log, PAST_NONE);
    if (offset <= log->start)
        return E_OK;
    /* Damage may have hidden the marker of a transaction that seems open. No repair will bring back a marker
     * that is deleted now, so the producer state has to be rebuilt without that transaction. */
    if (log->producers_missed && log->producers.open_n > 0 && ranges_next(log_damage(log), 0).first < offset)
        log_damage_edit(log)->reindex_from = log->start;
    log->start = offset;
    log->manifest.dirty = true;
    log_damage_trim(log);
    log->epochs_dirty |= epochs_truncate_start(&log->epochs, offset);
    log_assert_valid(log);
    return E_OK;
}

/* ---- deleting and renaming a log ---- */

/* For the deletion of a log that wasn't loaded: returns E_MALFORMED if the directory with the log's name
 * belongs to another topic. */
static enum err find_own_directory(struct log *log)
{
    struct uuid id;
    enum err err = log_dir_topic_id(log->env->io, log->dir->path, log->name, &id);

    log->dir_exists = true; /* if that is wrong, the rename just finds nothing */
    return !err && !uuid_eq(id, log->topic_id) ? E_MALFORMED : E_OK;
}

/* Renames the partition's directory to a unique name that ends in -delete, and schedules its removal. With
 * `syncs`, the rename is durable when the call returns. */
static enum err rename_for_deletion(struct log *log, int64_t now_ms, bool syncs)
{
    struct log_env *env = log->env;

    for (uint32_t i = 0; i < log->segments_n; i++)
        segment_files_close(log->segments[i]);

    char *name = log_dir_unique_name(env->io, log->name, "-delete");
    char *from = log_path(log);
    char *to = path_join(env->heap, log->dir->path, name);
    enum err err = log_removals_rename_directory(env->io, from, to);
    if (!err && syncs)
        err = dir_sync(env->io, log->dir->path);
    else if (!err)
        log->dir->deletions_unsynced = true;
    heap_free(env->heap, name);
    heap_free(env->heap, from);
    if (!err) {
        TRACE(env->io, log_deleted, log->name, to);
        log_remove_directory_later(log, to, now_ms);
        return E_OK;
    }
    heap_free(env->heap, to);
    if (err == E_NOENT && !log_is_loaded(log)) /* the log had no directory */
        return E_OK;
    return log_handle_error(log, err, "deleting a log");
}

/* Deletes the log, and frees it whatever the result. A log that has failed can still be deleted, as long as
 * its log directory works. */
static enum err delete_log_directory(struct log *log, int64_t now_ms, bool syncs)
{
    enum err err = E_OK;

    if (log->dir->offline || log_is_lent(log))
        err = log_unavailable(log);
    else if (!log_is_loaded(log))
        err = find_own_directory(log);
    if (!err && log->dir_exists)
        err = rename_for_deletion(log, now_ms, syncs);
    log_abandon(log);
    return err;
}

enum err log_delete(struct log *log, int64_t now_ms)
{
    return delete_log_directory(log, now_ms, true);
}

enum err log_delete_unsynced(struct log *log, int64_t now_ms)
{
    return delete_log_directory(log, now_ms, false);
}

/* Returns true if the log's directory has got the name `kept_name`. Leaves all errors to the deletion that
 * follows otherwise. */
static bool rename_for_keeping(struct log *log, const char *kept_name)
{
    const bool is_unavailable = log->dir->offline || log_is_lent(log);

    if (is_unavailable || (!log_is_loaded(log) && find_own_directory(log)) || !log->dir_exists)
        return false;
    /* A kept log gets no checkpoint any more. Without its start offset in the manifest, an undeletion would
     * bring back deleted records. And with log.durable, a power cut must not make an undeletion refuse a log
     * that falls short of the end offset in its name. */
    const bool may_lack_start = log->start > 0 && log_manifest_is_due(log);
    const bool may_lose_end = log_settings(log)->durable && log->synced < log->end;

    if ((may_lack_start || may_lose_end) && !log_is_offline(log))
        (void)log_sync(&log, 1, LOG_SYNC_ALL);
    for (uint32_t i = 0; i < log->segments_n; i++)
        segment_files_close(log->segments[i]);

    char *from = log_path(log);
    char *to = path_join(log->env->heap, log->dir->path, kept_name);
    const bool is_renamed = !path_move(log->env->io, from, to);

    if (is_renamed)
        TRACE(log->env->io, log_deleted, log->name, to);
    log->dir->deletions_unsynced |= is_renamed;
    heap_free(log->env->heap, from);
    heap_free(log->env->heap, to);
    return is_renamed;
}

enum err log_keep_unsynced(struct log *log, const char *kept_name, int64_t now_ms, bool *is_kept)
{
    *is_kept = rename_for_keeping(log, kept_name);
    if (!*is_kept)
        return log_delete_unsynced(log, now_ms);
    log_abandon(log);
    return E_OK;
}

void log_deletions_sync(struct log_env *env)
{
    each_value (dir, env->dirs) {
        enum err err = E_OK;

        if (dir->deletions_unsynced && !dir->offline)
            err = dir_sync(env->io, dir->path);
        /* Without space or a descriptor, the next call tries again. */
        dir->deletions_unsynced = err == E_FULL || err == E_FILES;
        if (err && !dir->deletions_unsynced)
            log_dir_fail(env, dir, err, "deleting a log");
    }
}

enum err log_rename(struct log *log, const char *name)
{
    struct log_env *env = log->env;
    char *from = log_path(log);
    char *to = path_join(env->heap, log->dir->path, name);
    enum err err = log_unavailable(log);

    ASSERT(log->syncs_n == 0); /* a sync would go on using the old paths */
    for (uint32_t i = 0; i < log->segments_n; i++)
        segment_files_close(log->segments[i]);
    if (!err && log->dir_exists)
        err = path_move(env->io, from, to);
    if (!err) {
        heap_free(env->heap, log->name);
        log->name = heap_str(env->heap, SLICE(name));
    }
    heap_free(env->heap, from);
    heap_free(env->heap, to);
    if (!err || err == E_EXISTS)
        return err;
    return log_handle_error(log, err, "renaming a log");
}

enum err log_sync_name(struct log *log)
{
    enum err err = log_unavailable(log);

    if (!err)
        err = dir_sync(log->env->io, log->dir->path);
    return err ? log_handle_error(log, err, "renaming a log") : E_OK;
}

void log_discard(struct log *log, int64_t now_ms)
{
    if (log->dir_exists)
        log_remove_directory_later(log, log_path(log), now_ms);
    log_abandon(log);
}
