/* Removes records: at the end of a log (truncation), at its start (DeleteRecords), or all of them.
 *
 * Segments are renamed before they are deleted, newest first, so a crash leaves no gap. But a power cut may undo an earlier rename and keep
 * a later one, which leaves a gap. Recovery drops everything after a gap, which is correct after a truncation. */
#include "base/check.h"
#include "log/log_internal.h"
#include "log/whole_file.h"
#include <stdio.h>

/* Removes the files of an old segment that a full disk didn't let us rename. */
static enum err files_remove(struct segment *s)
{
    enum err err = E_OK;

    for (int kind = 0; kind < SEGMENT_FILES && !err; kind++) {
        char *path = segment_path(s, (enum segment_file)kind, "");

        err = path_remove(s->log->env->io, path);
        if (err == E_NOENT)
            err = E_OK;
        heap_free(s->log->env->heap, path);
    }
    s->suffix = ".deleted";
    return err;
}

enum err segment_mark_deleted(struct segment *s)
{
    enum err err = *s->suffix ? E_OK : segment_rename(s, ".deleted");

    return err == E_FULL ? files_remove(s) : err;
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

/* After a truncation, adjusts the synced offsets, the leader epochs and the producer state to the new end. */
static enum err adjust_state_to_new_end(struct log *log)
{
    log->synced = log->synced < log->end ? log->synced : log->end;
    log->recovered = log->recovered < log->end ? log->recovered : log->end;
    log->epochs_dirty |= epochs_truncate_end(&log->epochs, log->end);
    log_forget_gaps_from(log, log->end);
    log_damage_trim(log);
    return log_producers_rebuild(log, log->end);
}

/* Syncs a truncation immediately. Otherwise a power cut could bring the old bytes back after newly appended ones. */
static enum err truncation_sync(struct log *log)
{
    enum err err;

    log->names_dirty = true;
    err = log_sync(&log, 1, LOG_SYNC_ALL);
    if (!err)
        err = log_limit_recovery_point(log);
    if (!err && (err = log_damage_save(log)))
        err = log_handle_error(log, err, "truncating");
    return err;
}

/* Removes the batches from `offset` on, and sets the log's end to that of the last batch that stays. It may lie before a gap. */
static enum err cut_segments(struct log *log, struct segment *s, int64_t offset)
{
    uint32_t i = log_segment_number(log, s);
    int64_t end = log_batches_end(log, i);
    enum err err = segments_drop(log, i + 1, log->env->now_ms);

    if (!err && offset < end)
        err = segment_truncate(s, offset);
    if (err)
        return err;
    end = offset < end ? offset : end;
    log->end = s->last_end >= s->base && s->last_end < end ? s->last_end : end;
    err = segment_find_end(s, &end);
    s->last_end = s->size > 0 ? end : s->base;
    log->end = s->last_end > log->start ? s->last_end : log->start;
    return err;
}

enum err log_truncate(struct log *log, int64_t offset)
{
    struct segment *s;
    bool ends_in_damage;
    enum err err;

    if (log->dir->offline)
        return E_KAFKA_STORAGE_ERROR;
    ASSERT(offset >= log->start);
    if (offset >= log->end)
        return E_OK;
    if (offset < log->checkpointed && (err = log_limit_before_removal(log, offset)))
        return err;
    ends_in_damage = ranges_contain(log_damage(log), offset - 1);
    log->truncations++;
    s = log_segment_at(log, offset);
    err = cut_segments(log, s, offset);
    if (err)
        return log_handle_error(log, err, "truncating");
    /* Damaged offsets may have been committed. A log that ended before them could become leader, and the others would truncate. */
    if (ends_in_damage)
        log->end = offset;
    err = segment_load_for_appends(s); /* may find a damaged part that extends to the log's end */
    if (!err || err == E_FULL)         /* no space to rebuild an index: the next append tries again */
        err = adjust_state_to_new_end(log);
    if (!err)
        err = segment_read_row(s);
    if (err)
        return log_handle_error(log, err, "truncating");
    s->unsynced |= 1 << SEGMENT_LOG;
    log->env->counters.truncations++;
    TRACE(log->env->io, log_truncated, log->name, (long long)log->end);
    err = truncation_sync(log);
    if (!err && ends_in_damage)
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

enum err log_restart_at(struct log *log, int64_t offset, int64_t now_ms)
{
    enum err err;

    if (log->dir->offline)
        return E_KAFKA_STORAGE_ERROR;
    if (offset > OFFSET_MAX)
        return E_OFFSET_OUT_OF_RANGE;
    log->env->now_ms = now_ms;
    if ((log->segments_n > 0 || log->checkpointed > 0) && (err = log_limit_before_removal(log, 0)))
        return err;
    log->truncations++;
    log_forget_gaps_from(log, 0);
    err = segments_drop(log, 0, now_ms);
    if (err)
        return log_handle_error(log, err, "resetting a log");
    log->start = log->end = log->synced = log->recovered = offset;
    log->epochs_dirty |= epochs_truncate_end(&log->epochs, 0);
    log_damage_trim(log);
    if (log->dir_exists)
        err = log_producers_rebuild(log, offset);
    producers_clear(&log->producers, offset);
    if (!err)
        err = log_roll(log, offset, now_ms);
    if (!err && log->limit < INT64_MAX) /* the next sync removes the .recovery file */
        err = log_names_sync(log);
    if (err)
        return log_handle_error(log, err, "resetting a log");
    err = truncation_sync(log);
    log_assert_valid(log);
    return err;
}

bool log_starts_inside_batch(const struct log *log, struct slice batches, int64_t *base)
{
    struct batch_view v;

    if (log->start < log->end || batch_next(&batches, &v) || v.base_offset >= log->end ||
        v.last_offset < log->end)
        return false;
    *base = v.base_offset;
    return true;
}

enum err log_align_start_to_batch(struct log *log, struct slice batches, int64_t now_ms)
{
    int64_t base;

    return log_starts_inside_batch(log, batches, &base) ? log_restart_at(log, base, now_ms) : E_OK;
}

enum err log_skip_to(struct log *log, int64_t offset, int64_t now_ms)
{
    const struct offset_range gap = {log->segments_n > 0 ? log->end : offset, offset};
    enum err err;

    if (log->dir->offline)
        return E_KAFKA_STORAGE_ERROR;
    ASSERT(offset >= log->end);
    log->env->now_ms = now_ms;
    err = log_prepare_roll(log);
    if (!err && gap.first < gap.end && (err = log_write_gap_file(log, gap)))
        return log_handle_error(log, err, "rolling a segment");
    if (!err)
        err = log_roll(log, offset, now_ms);
    if (err)
        return err;
    log_add_gap(log, gap);
    log->end = offset;
    producers_advance(&log->producers, offset);
    log_assert_valid(log);
    return E_OK;
}

enum err log_start_set(struct log *log, int64_t offset, int64_t up_to)
{
    if (offset > up_to || offset > log->end)
        return E_OFFSET_OUT_OF_RANGE;
    if (log->dir->offline)
        return E_KAFKA_STORAGE_ERROR;
    if (offset <= log->start)
        return E_OK;
    log->start = offset;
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
    enum err err = log->dir->offline ? E_KAFKA_STORAGE_ERROR : log->loaded ? E_OK : find_own_directory(log);

    if (err || !log->dir_exists) {
        log_abandon(log);
        return err;
    }
    for (uint32_t i = 0; i < log->segments_n; i++)
        segment_files_close(log->segments[i]);
    name = log_dir_unique_name(env->io, log->name, "-delete");
    from = log_path(log);
    to = path_join(env->heap, log->dir->path, name);
    err = path_move(env->io, from, to);
    if (!err && sync)
        err = dir_sync(env->io, log->dir->path);
    log->dir->deletions_unsynced |= !err && !sync;
    heap_free(env->heap, name);
    heap_free(env->heap, from);
    if (err) {
        heap_free(env->heap, to);
        err = err == E_NOENT && !log->loaded ? E_OK : log_handle_error(log, err, "deleting a log");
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
    for (int i = 0; i < env->dirs.n; i++) {
        struct log_dir *dir = env->dirs.v[i];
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
    enum err err = log->dir->offline ? E_KAFKA_STORAGE_ERROR : E_OK;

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
    enum err err = log->dir->offline ? E_KAFKA_STORAGE_ERROR : dir_sync(log->env->io, log->dir->path);

    return err ? log_handle_error(log, err, "renaming a log") : E_OK;
}

void log_discard(struct log *log, int64_t now_ms)
{
    if (log->dir_exists)
        log_remove_directory_later(log, log_path(log), now_ms);
    log_abandon(log);
}
