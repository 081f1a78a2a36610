/* A task's view opens the files of its segments by name, with descriptors of its own. The view may read the
 * active segment up to the size that the segment had when the view was made. The view never rebuilds an
 * index, because the log's loop may be using that file. */
#include "log/task.h"
#include "base/check.h"
#include "log/damage/damage.h"
#include "log/lend.h"
#include "log/log_internal.h"

/* ---- the view ---- */

bool log_task_is_stale(const struct log_task *task)
{
    return task->truncations != task->log->truncations;
}

/* Gives the task's log what was found through `copy`, a segment of the view: timestamps, damage and wrong
 * indexes. */
static void learn_from_segment(struct log_task *task, const struct segment *copy)
{
    struct segment *s = log_segment_at(task->log, copy->base);

    if (!s || s->base != copy->base) /* the log no longer has that segment */
        return;
    /* If the segment has grown meanwhile, the copy's largest timestamp may be out of date. */
    if (s->size == copy->size)
        segment_learn_from(s, copy);
    else
        damage_learn_from(s, copy);
    s->to_reindex |= copy->to_reindex;
    task->needs_reindex |= copy->to_reindex != 0;
}

void log_task_drop_view(struct log_task *task)
{
    struct log *view = task->view;

    if (!view)
        return;
    /* After a truncation, the log may have other records than the view has seen. */
    for (uint32_t i = 0; i < view->segments_n && !log_task_is_stale(task); i++)
        learn_from_segment(task, view->segments[i]);
    for (int i = 0; i < log_damage(view)->n && !log_task_is_stale(task); i++)
        log_note_damage(task->log, log_damage(view)->v[i]);
    if (view->has_failed && !log_is_offline(task->log))
        log_mark_failed(task->log);
    log_assert_state(view);

    struct log_env *env = view->env;
    log_abandon(view);
    log_env_join(env);
    task->view = NULL;
}

void log_task_view(struct log_task *task, uint32_t first, uint32_t n)
{
    struct log *log = task->log;

    log_task_drop_view(task);

    struct log_env *fork = log_env_fork(log->env);
    fork->config.files_max = 2 * SEGMENT_FILES; /* enough to read one segment and write another */
    task->config = *log->config;

    struct log *view = log_new(fork, log_fork_dir(fork, log->dir), log->name, &log->topic_id, &task->config);
    task->view = view;
    view->state = LOG_VIEW;
    view->has_failed = log->has_failed;
    view->from_kafka = log->from_kafka;
    view->manifest = log->manifest;
    view->start = log->start;
    view->end = log_segment_end(log, first + n - 1);
    epochs_merge(&view->epochs, &log->epochs);
    for (uint32_t i = first; i < first + n; i++)
        log_segment_push(view, segment_copy(view, log->segments[i]));
}

/* ---- steps ---- */

void log_task_init(struct log_task *task, struct log *log, const char *doing, log_advance_fn first)
{
    *task = (struct log_task){.log = log, .doing = doing, .truncations = log->truncations, .advance = first};
}

enum err log_task_continue(struct log_task *task, log_work_fn work, log_advance_fn then)
{
    task->work = work;
    task->advance = then;
    return E_PENDING;
}

void log_task_work(struct log_task *task)
{
    task->err = task->work(task);
}

enum err log_task_advance(struct log_task *task, int64_t now_ms)
{
    struct log *log = task->log;

    log->env->now_ms = now_ms;
    if (task->view)
        task->view->env->now_ms = now_ms;
    if (task->sync) /* the work was a sync, which has to be completed on the log's loop */
        task->err = log_sync_end(task->sync);
    task->sync = NULL;

    const bool has_view_failed = task->view && log_unavailable(task->view);
    if (log_unavailable(log) || has_view_failed)
        task->err = E_KAFKA_STORAGE_ERROR;
    task->canceled |= log_task_is_stale(task);

    enum err err = task->advance(task, task->err);
    if (err == E_PENDING)
        return err;

    /* The task has ended. The wrong indexes that it has found can be rebuilt now. */
    log_task_drop_view(task);
    if (task->needs_reindex && log->env->config.never_wait)
        (void)log->env->config.needs_reindex(log->env->config.arg, log);
    else if (task->needs_reindex)
        (void)log_reindex(log);
    if (err && err != E_CANCELED && err != E_NOMEM)
        err = log_handle_error(log, err, task->doing);
    log_assert_valid(log);
    return err;
}

void log_task_cancel(struct log_task *task)
{
    task->canceled = true;
}

bool log_task_is_canceled(const struct log_task *task)
{
    return task->canceled;
}

enum err log_task_run(struct log_task *task, int64_t now_ms)
{
    enum err err;

    while ((err = log_task_advance(task, now_ms)) == E_PENDING)
        log_task_work(task);
    return err;
}

/* ---- common work ---- */

/* Like segment_load_timestamps(), for a segment of a view. A view can't rebuild a wrong index, so it reads
 * all batch headers instead. */
static enum err load_timestamps(struct segment *s)
{
    enum err err = E_OK;

    if (s->max_timestamp == INT64_MIN)
        err = segment_load_timestamps_below(s, s->size);
    if (err == E_MALFORMED) /* an index is wrong */
        err = segment_scan_timestamps(s);
    return err ? err : segment_load_timestamps(s);
}

enum err log_task_load_timestamps(struct log_task *task)
{
    enum err err = E_OK;

    for (uint32_t i = 0; i < task->view->segments_n && !err; i++)
        err = load_timestamps(task->view->segments[i]);
    return err;
}

/* The work of log_task_sync(). log_task_advance() gets the result from log_sync_end(). */
static enum err run_sync(struct log_task *task)
{
    log_sync_write_back(task->sync);
    log_sync_run(task->sync);
    return E_OK;
}

enum err log_task_sync(struct log_task *task, enum log_sync_how how, log_advance_fn then)
{
    ASSERT(!task->sync);
    task->sync = log_sync_begin(task->log->env->io, how);
    log_sync_add(task->sync, task->log);
    return log_task_continue(task, run_sync, then);
}
