/* Runs a task of an open log (log/task.h), such as retention or compaction: each piece of work as a write job, the rest on the log's loop.
 * Loop:   the store's.
 * Order:  a log has one task at a time. It counts as a job, and a reservation cancels it (jobs.h).
 *         `done` is called once, and never inside store_task_start() or store_task_cancel().
 * Memory: embedded in its owner, who keeps it until `done`. */
#pragma once
#include "broker/data/storage/store.h"
#include "log/task.h"

struct store_task {
    struct log_task *task;
    int64_t (*pause_ns)(struct store_task *t); /* how long the next work has to wait; may be NULL */
    void (*done)(struct store_task *t, enum err err);
    bool delays_retention; /* otherwise retention cancels the task, as it always does on a full disk */
    /* ---- tasks.c's own ---- */
    struct store *store;
    struct open_log *open;
    struct write_job job;
    struct timer pause;
    bool pausing;
};

bool store_task_may_start(const struct open_log *o);
/* Set the task's first four fields before this call. */
void store_task_start(struct store *st, struct open_log *o, struct store_task *t);
void store_task_cancel(struct open_log *o); /* does nothing if the log has no task */
bool store_task_is_canceled(const struct store_task *t);
/* Cuts a pause short: calls pause_ns() again at once, instead of when the timer fires. Does nothing if the task isn't pausing. */
void store_task_resume(struct store_task *t);
