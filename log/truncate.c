/* Removes records: at the end of a log (truncation), at its start (DeleteRecords), or all of them.
 *
 * The manifest is cut first (manifest.h, 6). What a crash then leaves of the old records lies beyond it, and
 * counts as far as it is unbroken. Segments are renamed newest first, which leaves Kafka no gap either. */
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
    enum err err = *s->suffix ? E_OK : segment_rename(s, ".deleted");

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

/* Drops the segments from number `first` on. */
static enum err segments_drop(struct log *log, uint32_t first, int64_t now_ms)
{
    enum err err = E_OK;

    while (log->segments_n > first && !(err = log_segment_drop(log, log_active(log), now_ms)))
        log->segments_n--;
    return err;
}

/* Once records are gone the log can't go back, so even a lack of space takes it offline. */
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

/* Syncs a truncation immediately. Otherwise a power cut could bring the old bytes back after newly appended
 * ones. */
static enum err truncation_sync(struct log *log)
{
    log->dirty |= DIRTY_NAMES;
    log->manifest.dirty = true;
    log->manifest.recovered_tail = log_recovered_tail(log);
    if (log->manifest.required_end > log->end)
        log->manifest.required_end = log->end;
    return log_sync(&log, 1, LOG_SYNC_ALL);
}

/* Returns the row that the segment had at the last checkpoint, or an empty one if that isn't known or reaches
 * past `offset`. */
static struct manifest_row find_checkpointed_row(const struct segment *s, int64_t offset)
{
    const struct log_manifest *m = &s->log->manifest;
    const struct manifest_segment *saved = &m->tip.active;

    if (log_has_manifest(s->log) && m->tip.generation == m->generation && !saved->unscanned &&
        saved->row.base == s->base && saved->row.end <= offset)
        return saved->row;
    return manifest_row_empty(s->base);
}

/* Moves the end of an incomplete row to the last index row before `offset`. */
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

/* Makes the row of the batches before `offset`. Headers from the disk count only if the later ones complete
 * the segment's row. */
static enum err read_row_before(struct segment *s, int64_t offset, struct manifest_segment *cut)
{
    struct batch_reader reader;
    enum err err;

    *cut = (struct manifest_segment){find_checkpointed_row(s, offset), !segment_has_row(s), s->snapshot_crc};
    err = cut->unscanned ? skip_by_index(s, offset, &cut->row) : E_OK;
    if (err || cut->row.end == offset || (err = segment_open_reader(s, &reader)))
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

/* Damaged offsets may have been committed, so the log still ends at `offset`. A damaged part may have good
 * batches, which stay. */
static enum err find_unchecked_cut(struct segment *s, int64_t offset, struct manifest_row *row)
{
    struct batch_view head = {.base_offset = offset};
    int64_t at = s->size;
    enum err err = segment_find(s, offset, &at, &head);

    if (err && err != E_EOF &&
        (err != E_CORRUPT_MESSAGE || (s->log->is_metadata && head.base_offset != offset)))
        return err;
    if (err == E_CORRUPT_MESSAGE && at < row->size && !s->log->is_metadata)
        at = row->size;
    if (err || at != row->size || ranges_contain(log_damage(s->log), offset - 1))
        row->end = !err && head.base_offset < offset ? head.base_offset : offset;
    row->size = at;
    return E_OK;
}

/* Finds what is left of the segment without the batches from `offset` on. Its last batch may lie before a
 * gap. */
static enum err find_cut(struct segment *s, int64_t offset, struct manifest_segment *cut)
{
    enum err err = E_OK;

    *cut = (struct manifest_segment){manifest_row_empty(s->base), false, s->snapshot_crc};
    if (offset >= s->row.end)
        *cut = (struct manifest_segment){s->row, s->unscanned, s->snapshot_crc};
    else if (offset > s->base && !(err = read_row_before(s, offset, cut)) && cut->unscanned)
        err = find_unchecked_cut(s, offset, &cut->row);
    if (!err && (err = aborted_describe_before(s, cut->row.end, &cut->row)) == E_MALFORMED &&
        !(err = log_rebuild_aborted(s)))
        err = aborted_describe_before(s, cut->row.end, &cut->row);
    return err;
}

static enum err cut_manifest(struct log *log, const struct manifest_segment *cut)
{
    enum err err = E_OK;

    if (cut->row.end >= log->manifest.described_end)
        return E_OK;
    if (cut->row.end > log->recovered)
        err = log_sync(&log, 1, LOG_SYNC_ALL);
    return err ? err : log_manifest_save_cut(log, log->start, *cut);
}

static enum err cut_files(struct log *log, struct segment *s, const struct manifest_segment *cut)
{
    enum err err = index_truncate(s, cut->row.end);

    if (err == E_MALFORMED) /* an index has lost rows; a search rebuilds it if it needs them */
        err = index_keep_rows(s, 0, 0);
    if (err)
        return err;
    log->truncations++;
    if ((err = segments_drop(log, log_segment_number(log, s) + 1, log->env->now_ms)) ||
        (err = segment_truncate(s, &cut->row)))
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
    struct segment *s;
    struct manifest_segment cut;
    enum err err;

    if (log_unavailable(log))
        return log_unavailable(log);
    ASSERT(offset >= log->start);
    if (offset >= log->end)
        return E_OK;
    s = log_segment_at(log, offset);
    err = find_cut(s, offset, &cut);
    if (!err && cut.row.end < log->start)
        return restart_log(log, log->start, log_past_state(log) == PAST_NONE ? PAST_NONE : PAST_MISSING,
                           log->env->now_ms);
    if (err || (err = cut_manifest(log, &cut)) || (err = cut_files(log, s, &cut)))
        return log_handle_error(log, err, "truncating");
    err = segment_load_for_appends(s); /* may find a damaged part that extends to the log's end */
    if (!err || err == E_FULL)         /* no space to rebuild an index: the next append tries again */
        err = adjust_state_to_new_end(log);
    if (err)
        return fail_halfway(log, err);
    log->env->counters.truncations++;
    TRACE(log->env->io, log_truncated, log->name, (long long)log->end);
    err = truncation_sync(log);
    if (!err && log_end_is_damaged(log))
        err = log_roll_durably(log);
    log_assert_valid(log);
    return err;
}

void log_truncate_unsynced(struct log *log)
{
    log->dir->offline = false;
    for (uint32_t i = 0; i < log->segments_n; i++)
        segment_files_close(log->segments[i]); /* a descriptor whose sync has failed can't be written to */
    if (log_unsynced(log))
        (void)!log_truncate(log, log->synced);
    log->dir->offline = true;
}

/* The metadata log has no manifest, and a power cut may undo any rename that isn't synced. So its segments
 * are dropped in synced steps:
 * 1. Those that begin at `offset` or later. If only they came back, recovery would take them for the new log.
 * 2. The last of the others, if it reaches `offset`. Recovery discards a log that ends earlier, also in
 *    Kafka, so a gap in it does no harm.
 * 3. The rest. If one of them came back beside the new segment, the two could overlap. */
static enum err drop_all_segments(struct log *log, int64_t offset, int64_t now_ms)
{
    const uint32_t earlier = log_count_segments_up_to(log, offset - 1) ?: 1;
    const uint32_t kept_after_step[] = {earlier, log->end < offset ? 0 : earlier - 1, 0};
    enum err err = E_OK;

    if (!log->is_metadata || !log->dir_exists)
        return segments_drop(log, 0, now_ms);
    for (int step = 0; step < 3 && !err && log->segments_n > 0; step++)
        if (!(err = segments_drop(log, kept_after_step[step], now_ms)))
            err = log_names_sync(log);
    return err;
}

static enum err restart_log(struct log *log, int64_t offset, enum past_state past, int64_t now_ms)
{
    const enum past_state old_past = log_past_state(log);
    enum err err;

    if (log_unavailable(log))
        return log_unavailable(log);
    if (offset > OFFSET_MAX)
        return E_OFFSET_OUT_OF_RANGE;
    log->env->now_ms = now_ms;
    log_set_past_state(log, past);
    if ((err = log_manifest_save_cut(log, offset,
                                     (struct manifest_segment){.row = manifest_row_empty(offset)}))) {
        log_set_past_state(log, old_past);
        return log_handle_error(log, err, "resetting a log");
    }
    log->truncations++;
    if ((err = drop_all_segments(log, offset, now_ms)))
        return fail_halfway(log, err);
    log->manifest.compacted = false;
    log->manifest.purged_below = 0;
    if (log->damage)
        log->damage->missed_purges_below = 0;
    log->start = log->end = log->synced = log->recovered = offset;
    log->epochs_dirty |= epochs_truncate_end(&log->epochs, 0);
    log_damage_trim(log);
    if (log->dir_exists)
        err = log_producers_rebuild(log, offset);
    producers_clear(&log->producers, offset);
    if (!err)
        err = log_roll(log, offset, now_ms);
    if (err)
        return log_handle_error(log, err, "resetting a log");
    err = truncation_sync(log);
    log_assert_valid(log);
    return err;
}

enum err log_restart_at(struct log *log, int64_t offset, int64_t now_ms)
{
    return restart_log(log, offset, PAST_NONE, now_ms);
}

/* Later records go first. A crash could bring them back, and nothing would show any more that they continue
 * another history. */
enum err log_restart_offloaded(struct log *log, int64_t offset, int64_t now_ms)
{
    const enum err err = log->end > offset ? log_restart_at(log, 0, now_ms) : E_OK;

    return err ? err : restart_log(log, offset, PAST_MISSING, now_ms);
}

enum err log_skip_to(struct log *log, int64_t offset, int64_t now_ms)
{
    enum err err;

    if (log_unavailable(log))
        return log_unavailable(log);
    ASSERT(offset >= log->end);
    log->env->now_ms = now_ms;
    err = log->segments_n == 0 ? log_roll(log, log->end, now_ms) : log_prepare_roll(log);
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
    if (log_past_state(log) != PAST_NONE && epochs_truncate_start(&log->epochs, offset))
        log->epochs_dirty = log->manifest.dirty = true;
    if (offset >= log->start)
        log_set_past_state(log, PAST_NONE);
    if (offset <= log->start)
        return E_OK;
    /* Damage may have hidden the marker of a transaction that seems open, and no repair will bring it
     * back. */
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

/* Finds out whether a log that wasn't loaded has a directory. E_MALFORMED: it is another topic's. */
static enum err find_own_directory(struct log *log)
{
    struct uuid id;
    enum err err = log_dir_topic_id(log->env->io, log->dir->path, log->name, &id);

    log->dir_exists = true; /* or else the rename finds nothing */
    return !err && !uuid_eq(id, log->topic_id) ? E_MALFORMED : E_OK;
}

static enum err delete_log_directory(struct log *log, int64_t now_ms, bool sync)
{
    struct log_env *env = log->env;
    char *name, *from, *to;
    enum err err = log->dir->offline || log_is_lent(log) ? log_unavailable(log)
                   : log_is_loaded(log)                  ? E_OK
                                                         : find_own_directory(log);

    if (err || !log->dir_exists) {
        log_abandon(log);
        return err;
    }
    for (uint32_t i = 0; i < log->segments_n; i++)
        segment_files_close(log->segments[i]);
    name = log_dir_unique_name(env->io, log->name, "-delete");
    from = log_path(log);
    to = path_join(env->heap, log->dir->path, name);
    err = log_removals_rename_directory(env->io, from, to);
    if (!err && sync)
        err = dir_sync(env->io, log->dir->path);
    log->dir->deletions_unsynced |= !err && !sync;
    heap_free(env->heap, name);
    heap_free(env->heap, from);
    if (err) {
        heap_free(env->heap, to);
        err = err == E_NOENT && !log_is_loaded(log) ? E_OK : log_handle_error(log, err, "deleting a log");
    } else {
        TRACE(env->io, log_deleted, log->name, to);
        log_remove_directory_later(log, to, now_ms);
    }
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

void log_deletions_sync(struct log_env *env)
{
    each_value (dir, env->dirs) {
        enum err err = dir->deletions_unsynced && !dir->offline ? dir_sync(env->io, dir->path) : E_OK;

        /* Without space or a descriptor, the next call tries again. */
        dir->deletions_unsynced = err == E_FULL || err == E_FILES;
        if (err && !dir->deletions_unsynced)
            log_dir_fail(env, dir, err, "deleting a log");
    }
}

enum err log_rename(struct log *log, const char *name)
{
    struct log_env *env = log->env;
    char *from = log_path(log), *to = path_join(env->heap, log->dir->path, name);
    enum err err = log_unavailable(log);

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
    return err && err != E_EXISTS ? log_handle_error(log, err, "renaming a log") : err;
}

enum err log_sync_name(struct log *log)
{
    enum err err = log_unavailable(log) ? log_unavailable(log) : dir_sync(log->env->io, log->dir->path);

    return err ? log_handle_error(log, err, "renaming a log") : E_OK;
}

void log_discard(struct log *log, int64_t now_ms)
{
    if (log->dir_exists)
        log_remove_directory_later(log, log_path(log), now_ms);
    log_abandon(log);
}
