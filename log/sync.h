/* Syncs partition logs to the disk (Kafka's flush), and tells when a sync is due. The head of log.h has the
 * rules for threads and errors. */
#pragma once
#include "log/log.h"

enum log_sync_how {
    LOG_SYNC_DATA, /* sync only the records */
    /* Sync the records, the indexes, the leader epochs and the manifest, and advance the recovery point to
     * the log's end. */
    LOG_SYNC_ALL
};
/* Syncs `n` logs together. If a sync fails, that log's log directory goes offline, and the logs in other
 * directories are still synced. Returns the first error. E_FULL means that disk space or file descriptors ran
 * out; try again later. */
enum err log_sync(struct log *const *v, int n, enum log_sync_how how);

/* log_sync() in steps, for a loop that must not wait for the disk: log_sync_begin() and log_sync_add() on the
 * loop, log_sync_run() on another thread, and log_sync_end() on the loop again. The sync covers what each log
 * had when it was added. Until log_sync_end(), the logs may be appended to, read, and synced again, and they
 * may lose segments. They must not be freed, renamed, or handed to another thread (lend.h). */
struct log_sync;
struct log_sync *log_sync_begin(struct io *io, enum log_sync_how how);
/* Adds a log to the logs that `sync` will sync together. All logs of one sync must be in the same log
 * directory. */
void log_sync_add(struct log_sync *sync, struct log *log);
/* log_sync_run() syncs the files of the logs that were added to `sync`. Calling log_sync_write_back() before
 * it is optional: that writes the records to the disk in small pieces, so that appends to the same files
 * hardly have to wait during log_sync_run(). Both functions wait for the disk. They touch no struct log, so
 * they can run on any thread that may block. */
void log_sync_write_back(struct log_sync *sync);
void log_sync_run(struct log_sync *sync);
/* Completes the sync after log_sync_run(), on the logs' loop. It advances each log's synced offset and, with
 * LOG_SYNC_ALL, its recovery point. Frees `sync`. */
enum err log_sync_end(struct log_sync *sync);

bool log_needs_sync(const struct log *log, enum log_sync_how how);
bool log_has_much_to_sync(const struct log *log); /* true if a sync of this log may take long */
/* True if the log must be synced before its last records are acknowledged. The reason is log.durable,
 * flush.messages, or an append that needs a new manifest (manifest.h, rule 7). */
bool log_flush_due(const struct log *log);
/* Returns how many of the log's files wait for a sync. With log.durable, such files stay open even if that
 * exceeds log_env_config.files_max. */
int log_files_awaiting_sync(const struct log *log);
/* Returns the wall-clock time at which the log must be synced, or INT64_MAX if no sync is due. The reason is
 * flush.ms, or that a new log will soon roll its first segment, which needs a sync first. */
int64_t log_sync_due(const struct log *log);
