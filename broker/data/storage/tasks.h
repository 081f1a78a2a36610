/* Runs a task of an open log. A task (log/task.h) is long work, such as retention or compaction, during which
 * appends go on. Each piece of the task that needs the disk runs in the thread pool as a write job (jobs.h),
 * and the steps between the pieces run on the log's loop.
 * Loop:   the store's serving loop.
 * Order:  a log has one task at a time. The task counts as a job on the log, and a reservation of the log
 *         cancels the task (jobs.h). The callback `done` is called once, and never inside store_task_start()
 *         or store_task_cancel().
 * Memory: a struct store_task is embedded in a struct of its owner, who keeps it until `done` is called. */
#pragma once
#include "broker/data/storage/store.h"
#include "log/task.h"

struct store_task {
    struct log_task *task;
    /* Returns how long to wait before the task's next piece of work. May be NULL. */
    int64_t (*pause_ns)(struct store_task *t);
    void (*done)(struct store_task *t, enum err err);
    /* If true, retention of the log waits for this task. If false, or if the disk is full, retention cancels
     * the task. */
    bool delays_retention;
    /* ---- tasks.c's own ---- */
    struct store *store;
    struct open_log *open;
    struct write_job job;
    struct timer pause;
    bool pausing;
};

bool store_task_may_start(const struct open_log *o);
/* Starts a task on the log. First set the fields `task`, `pause_ns`, `done` and `delays_retention` of `t`. */
void store_task_start(struct store *st, struct open_log *o, struct store_task *t);
void store_task_cancel(struct open_log *o); /* does nothing if the log has no task */
bool store_task_is_canceled(const struct store_task *t);
/* Cuts the task's pause short: calls t->pause_ns() again at once, instead of when the timer fires. Does
 * nothing if the task isn't pausing. */
void store_task_resume(struct store_task *t);
