/* Removes records: at the end of a log (truncation), at its start (DeleteRecords, retention), or all of them.
 * 
 * Segments are renamed before they are deleted, in an order in which a crash leaves no gap: newest first for a truncation, oldest first for
 * retention. But a power cut may undo an earlier rename and keep a later one, which leaves a gap. Recovery drops everything after a gap.
 * That is correct after a truncation, but after retention it would lose records that are still needed. Therefore retention syncs each
 * rename before the next. */
#include "base/check.h"
#include "log/log_internal.h"
#include "log/snapshot_files.h"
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

enum err log_segment_drop(struct log *log, struct segment *s, int64_t now_ms)
{
    struct log_env *env = log->env;
    int64_t due_ms = log_removal_ms(log, now_ms);
    enum err err;

    if (!*s->suffix) {
        err = segment_rename(s, ".deleted");
        if (err == E_FULL)
            err = files_remove(s);
        if (err)
            return err;
    }
    for (int kind = 0; kind < SEGMENT_FILES; kind++)
        log_remove_later(env, segment_path(s, (enum segment_file)kind, s->suffix), false, due_ms);
    segment_free(s);
    return E_OK;
}

/* Drops the segments [first, first + n). */
static enum err segments_drop(struct log *log, uint32_t first, uint32_t n, bool newest_first, int64_t now_ms)
{
    char *path = log_path(log);
    enum err err = E_OK;

    for (uint32_t left = n; left > 0 && !err; left--) {
        uint32_t i = newest_first ? first + left - 1 : first;
        struct segment *s = log->segments[i];

        err = log_segment_drop(log, s, now_ms);
        if (!err)
            log_segments_splice(log, i, 1, NULL, 0);
        if (!err && !newest_first)
            err = dir_sync(log->env->io, path);
    }
    heap_free(log->env->heap, path);
    return err;
}

/* After a truncation, adjusts the synced offsets, the leader epochs and the producer state to the new end. */
static enum err adjust_state_to_new_end(struct log *log)
{
    log->synced = log->synced < log->end ? log->synced : log->end;
    log->recovered = log->recovered < log->end ? log->recovered : log->end;
    log->epochs_dirty |= epochs_truncate_end(&log->epochs, log->end);
    return log_producers_rebuild(log, log->end);
}

/* Syncs a truncation immediately. Otherwise a power cut could bring the old bytes back after newly appended ones. */
static enum err truncation_sync(struct log *log)
{
    enum err err;

    log->names_dirty = true;
    err = log_sync(&log, 1, LOG_SYNC_ALL);
    return err ? err : log_limit_recovery_point(log);
}

enum err log_truncate(struct log *log, int64_t offset)
{
    struct segment *s;
    uint32_t keep;
    enum err err;

    if (log->dir->offline)
        return E_KAFKA_STORAGE_ERROR;
    ASSERT(offset >= log->start);
    if (offset >= log->end)
        return E_OK;
    log->truncations++;
    s = log_segment_at(log, offset);
    keep = log_segment_number(log, s) + 1;
    err = segments_drop(log, keep, log->segments_n - keep, true, log->env->now_ms);
    if (!err)
        err = segment_truncate(s, offset);
    if (err)
        return log_handle_error(log, err, "truncating");
    if (s->size == 0) /* also if a broken disk has shortened the file */
        s->last_end = s->base;
    log->end = s->last_end >= log->start && s->last_end <= offset ? s->last_end : offset;
    err = segment_load_for_appends(s); /* may find a damaged part that extends to the log's end */
    if (!err)
        err = adjust_state_to_new_end(log);
    if (err)
        return log_handle_error(log, err, "truncating");
    s->unsynced |= 1 << SEGMENT_LOG;
    log->env->counters.truncations++;
    TRACE(log->env->io, log_truncated, log->name, (long long)log->end);
    err = truncation_sync(log);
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
    log->truncations++;
    err = segments_drop(log, 0, log->segments_n, true, now_ms);
    if (err)
        return log_handle_error(log, err, "resetting a log");
    log->start = log->end = log->synced = log->recovered = offset;
    log->epochs_dirty |= epochs_truncate_end(&log->epochs, 0);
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
    enum err err;

    if (log->dir->offline)
        return E_KAFKA_STORAGE_ERROR;
    ASSERT(offset >= log->end);
    log->env->now_ms = now_ms;
    err = log_prepare_roll(log);
    if (!err)
        err = log_roll(log, offset, now_ms);
    if (err)
        return err;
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
    log->epochs_dirty |= epochs_truncate_start(&log->epochs, offset);
    log_assert_valid(log);
    return E_OK;
}

/* ---- retention ---- */

/* Returns the largest timestamp of segment i, or of the next segment if this one is completely unreadable. */
static enum err find_largest_timestamp(struct log *log, uint32_t i, int64_t *ms)
{
    const struct segment *s;
    enum err err;

    do {
        s = log->segments[i];
        err = segment_load_timestamps(log->segments[i]);
        *ms = s->max_timestamp;
    } while (!err && *ms < 0 && s->damage && ++i < log->segments_n);
    return err;
}

/* If retention should delete segment i, sets *why and subtracts the segment from *size. Otherwise *why is NULL. */
static enum err find_deletion_reason(struct log *log, uint32_t i, int64_t now_ms, int64_t *size,
                                     const char **why)
{
    const struct log_config *c = log->config;
    struct segment *s = log->segments[i];
    int64_t largest_ms;
    enum err err = find_largest_timestamp(log, i, &largest_ms);

    *why = NULL;
    if (err)
        return err;
    if (i + 1 < log->segments_n && log->segments[i + 1]->base <= log->start)
        *why = "it lies before the log's start";
    else if (!c->cleanup_delete)
        return E_OK;
    else if (s->size == 0 && i + 1 < log->segments_n)
        *why = "it is empty"; /* compaction has removed its records */
    else if (c->retention_ms >= 0 && s->size > 0 && largest_ms >= 0 && now_ms - largest_ms > c->retention_ms)
        *why = "retention.ms";
    else if (c->retention_bytes >= 0 && s->size > 0 && *size - s->size >= c->retention_bytes)
        *why = "retention.bytes";
    if (*why)
        *size -= s->size;
    return E_OK;
}

/* Deletes the snapshots before the first segment. Finding all of them needs a listing, so only the last step does that. */
static enum err snapshots_delete(struct log *log, const int64_t *bases, bool last_step)
{
    char *path = log_path(log);
    enum err err = last_step ? snapshot_remove_before(log->env->io, path, log->segments[0]->base) : E_OK;

    for (int i = 0; i < RETAIN_STEP && !last_step && !err; i++)
        err = snapshot_remove(log->env->io, path, bases[i]);
    heap_free(log->env->heap, path);
    return err;
}

enum err log_apply_retention(struct log *log, int64_t now_ms, int64_t up_to, int *removed)
{
    int64_t size = log_size(log), bases[RETAIN_STEP];
    uint32_t n = 0, max_n = log->env->config.in_steps ? RETAIN_STEP : UINT32_MAX;
    const char *why;
    enum err err = E_OK;

    *removed = 0;
    if (log->dir->offline)
        return E_KAFKA_STORAGE_ERROR;
    log->env->now_ms = now_ms;
    while (n < log->segments_n && n < max_n && log_segment_end(log, n) <= up_to) {
        err = find_deletion_reason(log, n, now_ms, &size, &why);
        if (err)
            return log_handle_error(log, err, "retention");
        if (!why)
            break;
        TRACE(log->env->io, log_segment_retired, log->name, (long long)log->segments[n]->base, why);
        bases[n % RETAIN_STEP] = log->segments[n]->base;
        n++;
    }
    if (n == 0)
        return E_OK;
    if (n == log->segments_n) /* all segments have expired: a new empty one preserves the end offset */
        err = log_roll(log, log->end, now_ms);
    if (!err && log->segments[n]->base > log->start)
        err = log_start_set(log, log->segments[n]->base, log->end);
    if (!err && n == log->segments_n - 1)
        err = log_sync(&log, 1,
                       LOG_SYNC_ALL); /* the new segment must be on disk before the old ones are deleted */
    if (!err)
        err = segments_drop(log, 0, n, false, now_ms);
    if (!err)
        err = snapshots_delete(log, bases, n < max_n);
    if (err)
        return log_handle_error(log, err, "retention");
    *removed = (int)n;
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
        log_remove_later(env, to, true, log_removal_ms(log, now_ms));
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
        if (log->dir_exists)
            err = dir_sync(env->io, log->dir->path);
    }
    heap_free(env->heap, from);
    heap_free(env->heap, to);
    return err && err != E_EXISTS ? log_handle_error(log, err, "renaming a log") : err;
}
