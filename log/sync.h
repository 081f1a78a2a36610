/* Makes the records of logs durable, and says when that is due. log.h has the rules for loops and errors. */
#pragma once
#include "log/log.h"

enum log_sync_how {
    LOG_SYNC_DATA, /* only the records */
    LOG_SYNC_ALL /* also the indexes, leader epochs and manifest; advances the recovery point to the log's end */
};
/* Syncs many logs together. If a sync fails, its directory goes offline, and the logs in other directories are still synced. Returns the
 * first error. E_FULL: there was no space or no descriptor; try again. */
enum err log_sync(struct log *const *v, int n, enum log_sync_how how);

/* The same in steps, for a loop that must not wait. The sync covers what each log had when it was added. Until its end the logs may be
 * appended to, read, and synced again, and they may lose segments. They must not be freed, renamed or lent. */
struct log_sync;
struct log_sync *log_sync_begin(struct io *io, enum log_sync_how how);
void log_sync_add(struct log_sync *sync, struct log *log); /* all logs of a sync lie in one directory */
/* These two wait for the disk, on any thread that may block; they touch no log. The first is optional: it writes the records a piece at a time, so that
 * appends to them hardly wait during the second. */
void log_sync_write_back(struct log_sync *sync);
void log_sync_run(struct log_sync *sync);
enum err log_sync_end(struct log_sync *sync); /* advances the logs' offsets, and frees `sync` */

bool log_needs_sync(const struct log *log, enum log_sync_how how);
bool log_has_much_to_sync(const struct log *log); /* a sync may take long */
/* True if log.durable, flush.messages or the manifest requires a sync before the last records are acknowledged. */
bool log_flush_due(const struct log *log);
/* Counts the files that wait for a sync. With log.durable they stay open, even beyond files_max. */
int log_files_awaiting_sync(const struct log *log);
/* The wall time at which flush.ms, or the first roll of a new log, requires a sync; INT64_MAX: never. */
int64_t log_sync_due(const struct log *log);
