/* A retention task moves the log's start offset past all segments that are due, and then deletes those
 * segments one at a time. Steps in brackets may be skipped:
 *
 *     loop   choose_segments ─────────────────► move_start ─────────────────────► take_out_segment ─────────► on_segment_renamed
 *     work                   [load timestamps]             [save the manifest]                      rename it
 *
 * A power cut may undo any rename that isn't synced, and Kafka must find no gap. Therefore:
 * 1. Each rename is synced before the next one. If that fails, the segment returns to the log, and the next
 *    task begins with that segment.
 * 2. A segment is on disk before it leaves the log. Later syncs of the log skip the segment, and a power cut
 *    may still bring it back.
 * 3. The next segment's name is on disk before that, because the name preserves the log's end offset.
 * 4. A manifest with the new start offset is on disk before the segment leaves the log (manifest.h, rule 6).
 *
 * A tiered log syncs the producer snapshot at its new start offset before that offset moves (past.h). The
 * active segment is chosen only when the others are gone, because a full disk may refuse even the empty file
 * that a roll needs. A segment's age and size come from its row in the manifest. Only an unscanned segment is
 * dated by reading its batches. */
#include "log/retention.h"
#include "base/check.h"
#include "log/log_internal.h"
#include "log/producers/snapshot_files.h"

/* ---- which segments are due ---- */

/* True if the records that retention removes from this log stay in the bucket. The log may already have
 * records there while its settings, which come from an older image, don't show tiering yet. */
static bool offloads(const struct log *log)
{
    return log->config->tiered || log_past_state(log) != PAST_NONE;
}

/* Returns the segment's largest timestamp: INT64_MIN if the timestamps aren't loaded, and -1 if no batch has
 * one. */
static int64_t largest_timestamp(const struct segment *s)
{
    return s->unscanned ? s->max_timestamp : s->row.max_timestamp;
}

/* True if nothing tells the age of some records of segment i. That can happen only in an unverified log,
 * whose manifest doesn't know the timestamps. There a gap may be records that were lost. And producers choose
 * timestamps, so any damaged batch may be the newest. */
static bool is_undated(const struct log *log, uint32_t i)
{
    if (log_is_verified(log))
        return false;

    const int64_t end = log_segment_end(log, i);
    const bool ends_with_gap = log_batches_end(log, i) < end;
    const bool has_damage = ranges_next(log_damage(log), log->segments[i]->base).first < end;
    return ends_with_gap || has_damage;
}

/* Returns the index of the segment whose largest timestamp decides whether segment i has expired. Usually
 * that is i. But an undated segment expires only if its readable records have expired, and the next segment
 * has too. */
static uint32_t find_dating_segment(const struct log *log, uint32_t i, int64_t expired_ms)
{
    for (; is_undated(log, i) && i + 1 < log->segments_n; i++) {
        const int64_t largest_ms = largest_timestamp(log->segments[i]);

        if (largest_ms == INT64_MIN || largest_ms >= expired_ms)
            break;
    }
    return i;
}

/* Returns the timestamp below which records have expired. The result is negative if no record has. */
static int64_t find_expired_ms(const struct log_retention *r, const struct log_config *c)
{
    const int64_t ms = c->tiered ? c->local_retention_ms : c->retention_ms;

    return ms < 0 ? -1 : r->now_ms - ms;
}

/* True if the log is tiered, and has only its active segment. If that segment is due, it is rolled, so that
 * it can be uploaded. */
static bool may_roll_for_upload(const struct log *log)
{
    return log->segments_n == 1 && log->config->tiered;
}

/* True if the active segment, all of whose records are deleted, should be rolled so that its files can go. A
 * small segment stays, or each DeleteRecords could cause a roll. */
static bool is_worth_a_roll(const struct log *log, const struct segment *active)
{
    enum { BYTES_MIN = 1 << 20 };

    if (active->base == log->end)
        return false;
    if (log_end_is_damaged(log))
        return true;
    if (log->is_metadata)
        return false;
    return active->size >= BYTES_MIN || log->dir->full;
}

/* Decides whether segment i should be deleted, once the earlier segments are gone and the log has `size`
 * bytes. Sets *why to the reason for the server's log, or to NULL if the segment stays. Returns E_COLD if the
 * answer depends on timestamps that aren't loaded. */
static enum err find_deletion_reason(const struct log_retention *r, const struct log *log, uint32_t i,
                                     int64_t size, const char **why)
{
    const struct log_config *c = log->config;

    *why = NULL;
    if (i >= log->segments_n)
        return E_OK;
    if (log_segment_end(log, i) > r->up_to && !may_roll_for_upload(log))
        return E_OK;

    const struct segment *s = log->segments[i];
    const bool is_closed = i + 1 < log->segments_n;
    const bool is_before_start = log_segment_end(log, i) <= log->start;
    if (is_before_start && (is_closed || is_worth_a_roll(log, s))) {
        *why = "it lies before the log's start";
        return E_OK;
    }

    const bool has_retention = c->cleanup_delete || c->tiered;
    if (!has_retention || c->restoring)
        return E_OK;

    /* Compaction has removed the records of an empty segment, unless that segment may have lost them. */
    const bool may_have_lost_records = is_closed && is_undated(log, i);
    if (s->size == 0 && !may_have_lost_records) {
        *why = is_closed ? "it is empty" : NULL;
        return E_OK;
    }

    const int64_t expired_ms = find_expired_ms(r, c);
    const uint32_t dating = find_dating_segment(log, i, expired_ms);
    const int64_t largest_ms = largest_timestamp(log->segments[dating]);
    const int64_t max_bytes = c->tiered ? c->local_retention_bytes : c->retention_bytes;
    if (expired_ms > 0 && largest_ms == INT64_MIN)
        return E_COLD;
    if (largest_ms >= 0 && largest_ms < expired_ms && !is_undated(log, dating))
        *why = c->tiered ? "local.retention.ms" : "retention.ms";
    else if (max_bytes >= 0 && size - s->size >= max_bytes)
        *why = c->tiered ? "local.retention.bytes" : "retention.bytes";
    return E_OK;
}

/* True if segment i is due in a log of `size` bytes, or if that can't be told without loading timestamps. */
static bool may_be_due(const struct log_retention *r, const struct log *log, uint32_t i, int64_t size)
{
    const char *why;

    return find_deletion_reason(r, log, i, size, &why) == E_COLD || why;
}

bool log_retention_is_due(const struct log *log, int64_t now_ms, int64_t up_to)
{
    const struct log_retention r = {.now_ms = now_ms, .up_to = up_to};

    if (log_unavailable(log))
        return false;
    /* The task also asks for a rebuild of .txnindex that is still to be done: see choose_segments(). */
    return may_be_due(&r, log, 0, log_size(log)) || log_awaits_reindex(log);
}

int64_t log_retention_due_end(const struct log *log, int64_t now_ms, int64_t up_to, uint32_t segments_max)
{
    const struct log_retention r = {.now_ms = now_ms, .up_to = up_to};
    int64_t end = log->start;

    if (log_unavailable(log))
        return end;

    int64_t size = log_size(log);
    for (uint32_t i = 0; i < min(segments_max, log->segments_n); i++) {
        if (log_segment_end(log, i) > up_to || !may_be_due(&r, log, i, size))
            break;
        size -= log->segments[i]->size;
        end = max(end, log_segment_end(log, i));
    }
    return end;
}

int retention_thousandths(int64_t used, int64_t limit)
{
    if (limit < 0 || used <= 0)
        return 0;
    if (used >= limit)
        return 1000;
    return (int)(1000 * (double)used / (double)limit);
}

int log_retention_used(const struct log *log, int64_t offset, int64_t now_ms)
{
    const struct log_config *c = log->config;
    const struct segment *s = log_segment_at(log, max(offset, log->start));
    int64_t later_bytes = 0;

    ASSERT(!c->tiered); /* the local segments say nothing about the retention of a tiered log */
    if (!c->cleanup_delete || !s)
        return 0;
    /* retention.bytes deletes a segment when the later segments alone reach the limit. */
    for (uint32_t i = log_segment_number(log, s) + 1; c->retention_bytes >= 0 && i < log->segments_n; i++)
        later_bytes += log->segments[i]->size;

    const int64_t largest_ms = largest_timestamp(s);
    const int by_time = largest_ms < 0 ? 0 : retention_thousandths(now_ms - largest_ms, c->retention_ms);
    const int by_size = retention_thousandths(later_bytes, c->retention_bytes);
    return max(by_time, by_size);
}

/* ---- the task; its steps run on the log's loop, unless their comment says otherwise ---- */

static enum err choose_segments(struct log_task *task, enum err err);
static enum err roll_for_upload(struct log_task *task, enum err err);
static enum err move_start(struct log_task *task, uint32_t n);
static enum err sync_snapshot(struct log_task *task);
static enum err on_snapshot_synced(struct log_task *task, enum err err);
static enum err save_start(struct log_task *task);
static enum err sync_records(struct log_task *task, enum err err);
static enum err take_out_segment(struct log_task *task, enum err err);
static enum err rename_segment(struct log_task *task);
static enum err on_segment_renamed(struct log_task *task, enum err err);
static enum err remove_old_snapshots(struct log_task *task);
static enum err on_snapshots_removed(struct log_task *task, enum err err);

static struct log_retention *retention_of(struct log_task *task)
{
    return container_of(task, struct log_retention, task);
}

int64_t log_disk_space(const struct log *log)
{
    /* The two indexes and the snapshot of the producers each take at least one block. */
    enum { SEGMENT_OVERHEAD_BYTES = 3 * 4096 };

    return log_size(log) + (int64_t)log->segments_n * SEGMENT_OVERHEAD_BYTES;
}

void log_retention_init(struct log_retention *r, struct log *log, int64_t now_ms, int64_t up_to)
{
    *r = (struct log_retention){.now_ms = now_ms, .up_to = up_to, .was_tiered = log->config->tiered};
    log_task_init(&r->task, log, "retention", choose_segments);
}

enum err log_apply_retention(struct log *log, int64_t now_ms, int64_t up_to, int *removed)
{
    struct log_retention r;

    log_retention_init(&r, log, now_ms, up_to);

    const enum err err = log_task_run(&r.task, now_ms);
    *removed = r.removed;
    return err;
}

/* The task's first step, to which it returns after each deletion. It goes on with a segment that was already
 * chosen, or else chooses the segments that are due now. If none is due, the task ends. */
static enum err choose_segments(struct log_task *task, enum err err)
{
    struct log_retention *r = retention_of(task);
    struct log *log = task->log;

    if (err)
        return err;
    if (task->canceled)
        return E_CANCELED;
    log_task_drop_view(task);
    /* If log_start_set() has deleted damaged records, the producer state has to be rebuilt. */
    task->needs_reindex |= log_awaits_reindex(log);
    if (r->removed < r->chosen)
        return sync_records(task, E_OK);
    /* If tiering was turned on meanwhile, `up_to` may be the high watermark, and local retention would delete
     * the only copy of records. */
    if (log->config->tiered != r->was_tiered)
        return E_OK;

    uint32_t n = 0;
    for (int64_t size = log_size(log);; n++) {
        const char *why;

        err = find_deletion_reason(r, log, n, size, &why);
        if (err || !why)
            break;
        if (n > 0 && n + 1 == log->segments_n) /* the active segment waits until the others are gone */
            break;
        if (log_segment_end(log, n) > r->up_to) /* see may_roll_for_upload() */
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

/* Rolls the only segment of a tiered log, so that it can be uploaded, and ends the task. The preceding sync
 * has saved the first segment's name, as log_roll() requires. */
static enum err roll_for_upload(struct log_task *task, enum err err)
{
    if (err)
        return err;
    if (task->canceled)
        return E_CANCELED;
    return log_roll(task->log, task->log->end, task->log->env->now_ms);
}

/* Moves the log's start offset past the first `n` segments, which were chosen for deletion. If those are all
 * segments, the log first gets a new one. The start offset of a log that offloads moves only in
 * on_snapshot_synced(). */
static enum err move_start(struct log_task *task, uint32_t n)
{
    struct log_retention *r = retention_of(task);
    struct log *log = task->log;
    enum err err = E_OK;

    ASSERT(n > 0 && n <= log->segments_n);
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

/* On the task's thread: syncs the producer snapshot at the new start offset, which will stand for the
 * offloaded records. A missing snapshot is no error. Then a later snapshot serves, or else the log finds that
 * its past is missing (past.h). */
static enum err sync_snapshot(struct log_task *task)
{
    struct log *view = task->view;
    char *path = log_path(view);
    const enum err err = snapshot_sync(view->env->io, path, retention_of(task)->new_start);

    heap_free(view->env->heap, path);
    if (err && err != E_NOENT)
        return err;
    return log_names_sync(view);
}

/* Raises the local start offset of a log that offloads. */
static enum err on_snapshot_synced(struct log_task *task, enum err err)
{
    const struct log_retention *r = retention_of(task);

    if (task->canceled)
        return err ? err : E_CANCELED;
    if (err && err != E_FULL) /* a full disk may refuse the sync, and must still get its space back */
        return err;
    if (r->new_start > task->log->start)
        log_offload_before(task->log, r->new_start);
    return save_start(task);
}

/* Writes a manifest with the new start offset, unless the manifest on disk has that offset already (rule
 * 4). */
static enum err save_start(struct log_task *task)
{
    if (!log_manifest_is_due(task->log))
        return sync_records(task, E_OK);
    log_task_view(task, 0, 1);
    return log_task_save_manifest(task, sync_records);
}

/* Syncs the log if its first segment, which is about to be deleted, has unsynced records (rule 2). */
static enum err sync_records(struct log_task *task, enum err err)
{
    if (err || task->canceled || task->log->segments[1]->base <= task->log->synced)
        return take_out_segment(task, err);
    return log_task_sync(task, LOG_SYNC_DATA, take_out_segment);
}

/* Moves the first segment from the log into the task's view, so that nobody opens its files while they are
 * renamed. */
static enum err take_out_segment(struct log_task *task, enum err err)
{
    if (err)
        return err;
    if (task->canceled)
        return E_CANCELED;
    log_task_view(task, 0, 1);
    segment_free(task->log->segments[0]);
    log_segments_splice(task->log, 0, 1, NULL, 0);
    return log_task_continue(task, rename_segment, on_segment_renamed);
}

/* On the task's thread: renames the segment's files to *.deleted. The first sync saves the next segment's
 * name (rule 3), and the second sync saves the rename (rule 1). */
static enum err rename_segment(struct log_task *task)
{
    struct log *view = task->view;
    enum err err = log_names_sync(view);

    if (!err)
        err = segment_mark_deleted(view->segments[0]);
    return err ? err : log_names_sync(view);
}

/* Schedules the removal of the renamed files. If the rename has failed, the segment returns to the log
 * instead (rule 1), unless the log was truncated meanwhile. */
static enum err on_segment_renamed(struct log_task *task, enum err err)
{
    struct segment *s = task->view->segments[0];

    if (!err) {
        log_remove_segment_later(task->log, s, task->log->env->now_ms);
        retention_of(task)->removed++;
    } else if (!log_task_is_stale(task)) {
        struct segment *returned = segment_copy(task->log, s);

        log_segments_splice(task->log, 0, 0, &returned, 1);
    }
    return choose_segments(task, err);
}

/* On the task's thread: removes the producer snapshots before the log's first segment. */
static enum err remove_old_snapshots(struct log_task *task)
{
    struct log *view = task->view;
    char *path = log_path(view);
    const enum err err = snapshot_remove_before(view->env->io, path, view->segments[0]->base);

    heap_free(view->env->heap, path);
    return err;
}

/* Ends the task. */
static enum err on_snapshots_removed(struct log_task *task, enum err err)
{
    return err;
}
