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
/* Stops retention, and completes `call` when its jobs have ended. The files of deleted segments may still be
 * waiting for their removal; the broker's next start removes them. */
void retention_stop(struct retention *r, struct msg *call);
void retention_drop(struct retention *r);

/* If some of the log's segments are due for deletion, deletes them soon. That cancels a running compaction of
 * the log. */
void retention_check(struct retention *r, struct open_log *o);
/* Checks the log for expired segments again, if their deletion was postponed because other work had reserved
 * the log (jobs.h). Call it when that reservation has ended. */
void retention_resume(struct open_log *o);
void retention_forget(struct open_log *o);
/* Starts the deletions of segments and the removals of files that are due in log.dirs[dir]. */
void retention_continue(struct retention *r, int dir);
/* Starts the deletions of segments and the removals of files that are due in all log directories. Call it
 * when segment files may have been renamed for removal. */
void retention_files_renamed(struct retention *r);
