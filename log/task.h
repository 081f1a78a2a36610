/* Runs work on a log that waits for the disk, such as retention or compaction, while the log's loop goes on appending and reading.
 * A task alternates between the log's loop and a thread that may block:
 *
 *     while ((err = log_task_advance(task, now_ms)) == E_PENDING)     // on the log's loop: changes the log in memory
 *         log_task_work(task);                                     // on any thread: reads, writes, syncs and renames files
 *
 * log_task_work() never touches the log. It has a view: a copy of some of the log's segments, in a fork of its environment.
 *
 * Order:  a log has one task at a time. The log isn't truncated, renamed, deleted or closed before that task has ended.
 * Memory: the task is embedded in its owner. It frees its view when it ends. */
#pragma once
#include "log/log.h"
#include "log/sync.h"

struct log_task;
typedef enum err (*log_work_fn)(struct log_task *task);
/* Runs on the log's loop. `err` is the result of the work before it. Returns what log_task_advance() returns. */
typedef enum err (*log_advance_fn)(struct log_task *task, enum err err);

struct log_task { /* only log/ uses the fields */
    struct log *log;
    const char *doing; /* for the log line if the directory fails */
    bool canceled;
    bool needs_reindex;   /* a view has found an index that only log_reindex() can rebuild */
    uint32_t truncations; /* of the log, when the task began */
    log_advance_fn advance;
    struct log_swap *swap;         /* the one that is under way (clean/swap.h) */
    log_advance_fn after_manifest; /* log_task_save_manifest() */
    int64_t manifest_generation;   /* the first one that will do for it */
    /* What log_task_work() may use. */
    log_work_fn work;
    enum err err;
    struct log_sync *sync;
    struct log *view;
    struct log_config config; /* of the view */
};

/* E_PENDING: call log_task_work(), and then this again. With any other result the task has ended:
 * E_OK, E_CANCELED, E_FULL (try again later), E_CORRUPT_MESSAGE, or E_KAFKA_STORAGE_ERROR (the log is offline). */
enum err log_task_advance(struct log_task *task, int64_t now_ms);
void log_task_work(struct log_task *task);
/* On the log's loop. The task takes only the steps that leave the files in order, and ends. */
void log_task_cancel(struct log_task *task);
bool log_task_is_canceled(const struct log_task *task);
enum err log_task_run(struct log_task *task, int64_t now_ms); /* all steps, for a loop that may block */

/* ---- for the kinds of tasks in log/; on the log's loop ---- */

void log_task_init(struct log_task *task, struct log *log, const char *doing, log_advance_fn first);
/* Sets the next work, and what follows it on the log's loop. Returns E_PENDING. */
enum err log_task_continue(struct log_task *task, log_work_fn work, log_advance_fn then);
/* Like log_task_continue(), with a sync as the work. */
enum err log_task_sync(struct log_task *task, enum log_sync_how how, log_advance_fn then);
/* After E_OK, no manifest on disk is older than this call (manifest.h, 6). The task must have a view. */
enum err log_task_save_manifest(struct log_task *task, log_advance_fn then);
/* Replaces the view by one of n segments from `first` on. */
void log_task_view(struct log_task *task, uint32_t first, uint32_t n);
/* Frees the view. The log keeps the timestamps and the damage that the view has found, and its removals. */
void log_task_drop_view(struct log_task *task);
/* True if the log was truncated since the task began: an append may restart an empty log. The task is canceled then, and must leave the
 * log's segments alone. */
bool log_task_is_stale(const struct log_task *task);

enum err log_task_load_timestamps(struct log_task *task); /* work: loads those of the view's segments */
