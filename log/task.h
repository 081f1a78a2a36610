/* Runs work that waits for the disk, such as retention or compaction, while the log's event loop goes on
 * appending and reading. Such a piece of work is a "task". A task alternates between the log's loop and a
 * thread that may block:
 *
 *     while ((err = log_task_advance(task, now_ms)) == E_PENDING)  // on the log's loop: changes the log in memory
 *         log_task_work(task);                                     // on any thread: reads, writes, syncs and renames files
 *
 * log_task_work() never touches the log itself. It uses a "view": a private `struct log` with copies of the
 * descriptions of some segments, and with a log_env of its own (a fork, see lend.h).
 *
 * Order:  a log has one task at a time. The caller must not truncate, rename, delete or close the log before
 *         that task has ended.
 * Memory: the caller embeds the task in a struct of its own. The task frees its view when it ends. */
#pragma once
#include "log/log.h"
#include "log/sync.h"

struct log_task;
typedef enum err (*log_work_fn)(struct log_task *task);
/* A step of a task that runs on the log's loop. `err` is the result of the preceding work on the other
 * thread. The step's result is returned by log_task_advance(). */
typedef enum err (*log_advance_fn)(struct log_task *task, enum err err);

struct log_task { /* only log/ uses the fields */
    struct log *log;
    const char *doing; /* names the work in the error message, if the task fails */
    bool canceled;
    bool needs_reindex;   /* the task has found a wrong index, which only log_reindex() can rebuild */
    uint32_t truncations; /* log_truncations() when the task began */
    log_advance_fn advance;
    struct log_swap *swap;         /* the replacement of segments that is under way (clean/swap.h) */
    log_advance_fn after_manifest; /* the step that follows log_task_save_manifest() */
    /* For log_task_save_manifest(): the lowest number (generation) of a manifest file that may remain on
     * disk. */
    int64_t manifest_generation;
    /* log_task_work() runs on another thread, and may use only the fields from here on. */
    log_work_fn work;
    enum err err;
    struct log_sync *sync;
    struct log *view;
    struct log_config config; /* a copy of the log's settings, for `view` */
};

/* Runs the task's next step on the log's loop. After E_PENDING, call log_task_work() on a thread that may
 * block, and then this function again. Any other result ends the task: E_OK, E_CANCELED, E_FULL (the disk is
 * full; try again later), E_CORRUPT_MESSAGE, or E_KAFKA_STORAGE_ERROR (the log is offline). */
enum err log_task_advance(struct log_task *task, int64_t now_ms);
void log_task_work(struct log_task *task);
/* Asks the task to end early. Call it on the log's loop, and keep advancing the task: it still takes the
 * steps that leave the files consistent. */
void log_task_cancel(struct log_task *task);
bool log_task_is_canceled(const struct log_task *task);
/* Runs the whole task on the calling thread, which must be allowed to block. */
enum err log_task_run(struct log_task *task, int64_t now_ms);

/* ---- for the kinds of tasks in log/; on the log's loop ---- */

void log_task_init(struct log_task *task, struct log *log, const char *doing, log_advance_fn first);
/* Sets the task's next two steps: `work` on a thread that may block, and after that `then` on the log's loop.
 * Returns E_PENDING. */
enum err log_task_continue(struct log_task *task, log_work_fn work, log_advance_fn then);
/* Sets the task's next two steps: a sync of the log on a thread that may block, and after that `then` on the
 * log's loop. */
enum err log_task_sync(struct log_task *task, enum log_sync_how how, log_advance_fn then);
/* Sets the task's next two steps: writing the log's manifest on a thread that may block, and after that
 * `then` on the log's loop. If `then` gets E_OK, no manifest that is older than this call remains on disk
 * (manifest.h, rule 6). The task must already have its private copy of the log (log_task_view()). */
enum err log_task_save_manifest(struct log_task *task, log_advance_fn then);
/* Sets task->view, the private copy of the log for the working thread, to `n` segments from the index `first`
 * on. An earlier view is dropped. */
void log_task_view(struct log_task *task, uint32_t first, uint32_t n);
/* Frees task->view, the working thread's private copy of some segments. The log first takes over the
 * timestamps and the damage that were found in the view, and the files that the view has scheduled for
 * removal. */
void log_task_drop_view(struct log_task *task);
/* True if the log was truncated since the task began, which can happen because an append may restart an empty
 * log at another offset. The task then counts as canceled, and must leave the log's segments alone. */
bool log_task_is_stale(const struct log_task *task);

/* Loads the first and the largest timestamp of each segment in task->view, the task's private copy of the
 * log. It waits for the disk, so pass it to log_task_continue() as the `work`. */
enum err log_task_load_timestamps(struct log_task *task);
