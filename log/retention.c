/* The log's start moves past all segments that are due, and then they are deleted one at a time. Steps in
 * brackets may be skipped:
 *
 *     loop   choose_segments ─────────────────► move_start ─────────────────────► take_out_segment ─────────► on_segment_renamed
 *     work                   [load timestamps]             [save the manifest]                      rename it
 *
 * A power cut may undo any rename that isn't synced, and Kafka must find no gap. Therefore:
 * 1. Each rename is synced before the next one. If that fails, the segment returns to the log, and the next
 *    task begins with it.
 * 2. A segment is on disk before it leaves the log. Later syncs of the log skip it, and a power cut may still
 *    bring it back.
 * 3. The next segment's name is on disk before that. It preserves the end offset.
 * 4. A manifest with the new start is on disk before the segment leaves the log (manifest.h, 6).
 *
 * A log with a past syncs the snapshot at its new start before that start moves. The active segment is chosen
 * only when the others are gone, because a full disk may refuse even the empty file that its roll needs. A
 * segment's age and size are those of its row. Only an unscanned one is dated by its batches. */
#include "log/retention.h"
#include "log/log_internal.h"
#include "log/producers/snapshot_files.h"

/* The settings may be from an older image than the past. */
static bool offloads(const struct log *log)
{
    return log->config->tiered || log_past_state(log) != PAST_NONE;
}

/* INT64_MIN if the timestamps aren't loaded, and -1 if no batch has a timestamp. */
static int64_t largest_timestamp(const struct segment *s)
{
    return s->unscanned ? s->max_timestamp : s->row.max_timestamp;
}

/* True if nothing tells the age of some of the segment's records. Producers choose timestamps, so any damaged
 * batch may be the newest. In an unverified log, a gap may be records that were lost. */
static bool is_undated(const struct log *log, uint32_t i)
{
    const int64_t end = log_segment_end(log, i);

    return !log_is_verified(log) && (log_batches_end(log, i) < end ||
                                     ranges_next(log_damage(log), log->segments[i]->base).first < end);
}

/* Returns the segment whose largest timestamp decides whether number i has expired. An undated segment
 * expires only if its readable records have expired, and the next segment has too. */
static uint32_t find_dating_segment(const struct log *log, uint32_t i, int64_t expired_ms)
{
    while (is_undated(log, i) && i + 1 < log->segments_n &&
           largest_timestamp(log->segments[i]) != INT64_MIN &&
           largest_timestamp(log->segments[i]) < expired_ms)
        i++;
    return i;
}

/* Returns the timestamp below which records have expired. It is negative if none has. */
static int64_t find_expired_ms(const struct log_retention *r, const struct log_config *c)
{
    const int64_t ms = c->tiered ? c->local_retention_ms : c->retention_ms;

    return ms < 0 ? -1 : r->now_ms - ms;
}

static bool may_roll_for_upload(const struct log *log)
{
    return log->segments_n == 1 && log->config->tiered;
}

/* Whether an active segment goes when all its records are deleted. A small one stays, or each DeleteRecords
 * could cause a roll. */
static bool is_worth_a_roll(const struct log *log, const struct segment *active)
{
    enum { BYTES_MIN = 1 << 20 };

    if (active->base == log->end)
        return false;
    return log_end_is_damaged(log) || (!log->is_metadata && (active->size >= BYTES_MIN || log->dir->full));
}

/* Sets *why if segment i should be deleted once it is the first, and the log has `size` bytes. E_COLD: that
 * depends on timestamps that aren't loaded. */
static enum err find_deletion_reason(const struct log_retention *r, const struct log *log, uint32_t i,
                                     int64_t size, const char **why)
{
    const struct log_config *c = log->config;
    const int64_t expired_ms = find_expired_ms(r, c);
    const int64_t bytes = c->tiered ? c->local_retention_bytes : c->retention_bytes;
    const bool is_closed = i + 1 < log->segments_n;
    uint32_t dating;
    int64_t largest_ms;

    *why = NULL;
    if (i >= log->segments_n || (log_segment_end(log, i) > r->up_to && !may_roll_for_upload(log)))
        return E_OK;
    dating = find_dating_segment(log, i, expired_ms);
    largest_ms = largest_timestamp(log->segments[dating]);
    if (log_segment_end(log, i) <= log->start && (is_closed || is_worth_a_roll(log, log->segments[i])))
        *why = "it lies before the log's start";
    else if (!(c->cleanup_delete || c->tiered) || c->restoring)
        return E_OK;
    else if (log->segments[i]->size == 0 && !(is_closed && is_undated(log, i)))
        *why = is_closed ? "it is empty" : NULL; /* compaction has removed its records */
    else if (expired_ms > 0 && largest_ms == INT64_MIN)
        return E_COLD;
    else if (largest_ms >= 0 && largest_ms < expired_ms && !is_undated(log, dating))
        *why = c->tiered ? "local.retention.ms" : "retention.ms";
    else if (bytes >= 0 && size - log->segments[i]->size >= bytes)
        *why = c->tiered ? "local.retention.bytes" : "retention.bytes";
    return E_OK;
}

bool log_retention_is_due(const struct log *log, int64_t now_ms, int64_t up_to)
{
    const struct log_retention r = {.now_ms = now_ms, .up_to = up_to};
    const char *why;

    return !log_unavailable(log) && (find_deletion_reason(&r, log, 0, log_size(log), &why) == E_COLD || why ||
                                     log_awaits_reindex(log));
}

/* A segment whose timestamps aren't loaded may be due. */
int64_t log_retention_due_end(const struct log *log, int64_t now_ms, int64_t up_to, uint32_t segments_max)
{
    const struct log_retention r = {.now_ms = now_ms, .up_to = up_to};
    int64_t end = log->start, size;
    const char *why;

    if (log_unavailable(log))
        return end;
    size = log_size(log);
    for (uint32_t i = 0; i < segments_max && i < log->segments_n && log_segment_end(log, i) <= up_to; i++) {
        if (find_deletion_reason(&r, log, i, size, &why) != E_COLD && !why)
            break;
        size -= log->segments[i]->size;
        end = log_segment_end(log, i) > end ? log_segment_end(log, i) : end;
    }
    return end;
}

int retention_thousandths(int64_t used, int64_t limit)
{
    return limit < 0 || used <= 0 ? 0 : used >= limit ? 1000 : (int)(1000 * (double)used / (double)limit);
}

int log_retention_used(const struct log *log, int64_t offset, int64_t now_ms)
{
    const struct log_config *c = log->config;
    const struct segment *s = log_segment_at(log, max(offset, log->start));
    int64_t later_bytes = 0;

    if (!c->cleanup_delete || !s)
        return 0;
    for (uint32_t i = log_segment_number(log, s) + 1; c->retention_bytes >= 0 && i < log->segments_n; i++)
        later_bytes += log->segments[i]->size;

    const int64_t largest_ms = largest_timestamp(s);
    const int by_time = largest_ms < 0 ? 0 : retention_thousandths(now_ms - largest_ms, c->retention_ms);
    const int by_size = retention_thousandths(later_bytes, c->retention_bytes);
    return max(by_time, by_size);
}

/* ---- work ---- */

/* Without that snapshot, a later one serves, or else the log finds its past missing. */
static enum err sync_snapshot(struct log_task *task)
{
    struct log *view = task->view;
    char *path = log_path(view);
    enum err err =
        snapshot_sync(view->env->io, path, container_of(task, struct log_retention, task)->new_start);

    heap_free(view->env->heap, path);
    return err && err != E_NOENT ? err : log_names_sync(view);
}

static enum err rename_segment(struct log_task *task)
{
    struct log *view = task->view;
    enum err err = log_names_sync(view);

    if (!err)
        err = segment_mark_deleted(view->segments[0]);
    return err ? err : log_names_sync(view);
}

static enum err remove_old_snapshots(struct log_task *task)
{
    struct log *view = task->view;
    char *path = log_path(view);
    enum err err = snapshot_remove_before(view->env->io, path, view->segments[0]->base);

    heap_free(view->env->heap, path);
    return err;
}

/* ---- on the log's loop ---- */

static enum err choose_segments(struct log_task *task, enum err err);

static enum err on_snapshots_removed(struct log_task *task, enum err err)
{
    return err;
}

static enum err on_segment_renamed(struct log_task *task, enum err err)
{
    struct segment *s = task->view->segments[0];

    if (err && !log_task_is_stale(task)) {
        s = segment_copy(task->log, s);
        log_segments_splice(task->log, 0, 0, &s, 1);
    } else if (!err) {
        log_remove_segment_later(task->log, s, task->log->env->now_ms);
        container_of(task, struct log_retention, task)->removed++;
    }
    return choose_segments(task, err);
}

static enum err take_out_segment(struct log_task *task, enum err err)
{
    if (err || task->canceled)
        return err ? err : E_CANCELED;
    log_task_view(task, 0, 1);
    segment_free(task->log->segments[0]);
    log_segments_splice(task->log, 0, 1, NULL, 0);
    return log_task_continue(task, rename_segment, on_segment_renamed);
}

static enum err sync_records(struct log_task *task, enum err err)
{
    if (err || task->canceled || task->log->segments[1]->base <= task->log->synced)
        return take_out_segment(task, err);
    return log_task_sync(task, LOG_SYNC_DATA, take_out_segment);
}

static enum err save_start(struct log_task *task)
{
    if (!log_manifest_is_due(task->log))
        return sync_records(task, E_OK);
    log_task_view(task, 0, 1);
    return log_task_save_manifest(task, sync_records);
}

/* A full disk may refuse the sync, and must still get its space. */
static enum err on_snapshot_synced(struct log_task *task, enum err err)
{
    const struct log_retention *r = container_of(task, struct log_retention, task);

    if ((err && err != E_FULL) || task->canceled)
        return err ? err : E_CANCELED;
    if (r->new_start > task->log->start)
        log_offload_before(task->log, r->new_start);
    return save_start(task);
}

static enum err move_start(struct log_task *task, uint32_t n)
{
    struct log_retention *r = container_of(task, struct log_retention, task);
    struct log *log = task->log;
    enum err err = E_OK;

    r->new_start = log_segment_end(log, n - 1);
    if (!offloads(log))
        err = log_start_set(log, r->new_start, log->end);
    if (!err && n == log->segments_n)
        err = log_roll(log, log->end, log->env->now_ms);
    if (err)
        return err;
    if (r->new_start <= log->start)
        return save_start(task);
    log_task_view(task, 0, 1);
    return log_task_continue(task, sync_snapshot, on_snapshot_synced);
}

/* The sync has saved the first segment's name: see log_roll(). */
static enum err roll_for_upload(struct log_task *task, enum err err)
{
    if (err || task->canceled)
        return err ? err : E_CANCELED;
    return log_roll(task->log, task->log->end, task->log->env->now_ms);
}

static enum err choose_segments(struct log_task *task, enum err err)
{
    struct log_retention *r = container_of(task, struct log_retention, task);
    struct log *log = task->log;
    const char *why;
    uint32_t n = 0;

    if (err || task->canceled)
        return err ? err : E_CANCELED;
    log_task_drop_view(task);
    task->needs_reindex |= log_awaits_reindex(log); /* log_start_set() may have deleted damage */
    if (r->removed < r->chosen)
        return sync_records(task, E_OK);
    if (log->config->tiered !=
        r->was_tiered) /* `up_to` may be the high watermark, and local retention would delete the only copy */
        return E_OK;
    for (int64_t size = log_size(log); !(err = find_deletion_reason(r, log, n, size, &why)) && why; n++) {
        if (n > 0 && n + 1 == log->segments_n)
            break;
        if (log_segment_end(log, n) > r->up_to)
            return log_task_sync(task, LOG_SYNC_DATA, roll_for_upload);
        TRACE(log->env->io, log_segment_retired, log->name, (long long)log->segments[n]->base, why);
        size -= log->segments[n]->size;
        r->chosen++;
    }
    if (n > 0)
        return move_start(task, n);
    if (err == E_COLD) {
        log_task_view(task, find_dating_segment(log, 0, find_expired_ms(r, log->config)), 1);
        return log_task_continue(task, log_task_load_timestamps, choose_segments);
    }
    if (r->removed == 0)
        return E_OK;
    log_task_view(task, 0, 1);
    return log_task_continue(task, remove_old_snapshots, on_snapshots_removed);
}

void log_retention_init(struct log_retention *r, struct log *log, int64_t now_ms, int64_t up_to)
{
    *r = (struct log_retention){.now_ms = now_ms, .up_to = up_to, .was_tiered = log->config->tiered};
    log_task_init(&r->task, log, "retention", choose_segments);
}

enum err log_apply_retention(struct log *log, int64_t now_ms, int64_t up_to, int *removed)
{
    struct log_retention r;
    enum err err;

    log_retention_init(&r, log, now_ms, up_to);
    err = log_task_run(&r.task, now_ms);
    *removed = r.removed;
    return err;
}
