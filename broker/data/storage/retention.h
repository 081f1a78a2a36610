/* Frees the disk space of one serving loop's logs, in the thread pool. Deletes the segments that have expired
 * or lie before the log start offset. As in Kafka, a deleted segment's files are first renamed, and removed
 * after file.delete.delay.ms.
 * Loop:   the store's serving loop.
 * Order:  in each log directory, one log at a time has its segments deleted, and one job at a time removes
 *         files. So a slow directory delays no other, and thousands of logs don't fill a directory's job
 *         queue. */
#pragma once
#include "broker/data/storage/store.h"

struct retention;
struct retention *retention_new(struct store *st);
/* Stops without removing all renamed files. The next start removes the files that are left. */
void retention_stop(struct retention *r, struct msg *call);
void retention_drop(struct retention *r);

/* If some of the log's segments are due for deletion, deletes them soon. That cancels a running compaction of
 * the log. */
void retention_check(struct retention *r, struct open_log *o);
/* Call it when the log is no longer reserved (jobs.h), so that a postponed deletion can run. */
void retention_resume(struct open_log *o);
void retention_forget(struct open_log *o);
/* Starts the deletions of segments and the removals of files that are due in log.dirs[dir]. */
void retention_continue(struct retention *r, int dir);
/* Calls retention_continue() for all directories, because files may have been renamed for removal. */
void retention_files_renamed(struct retention *r);
