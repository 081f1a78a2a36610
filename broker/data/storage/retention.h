/* Frees the disk space of one serving loop's logs, in the pool: deletes the segments that have expired or lie before the log start offset,
 * and removes renamed files after file.delete.delay.ms.
 * Loop:   the store's.
 * Order:  in each log directory, one log at a time has its segments deleted, and one job at a time removes files. So a slow directory
 *         delays no other, and thousands of logs don't fill its queue. */
#pragma once
#include "broker/data/storage/store.h"

struct retention;
struct retention *retention_new(struct store *st);
/* The next startup removes the files that are left. */
void retention_stop(struct retention *r, struct msg *call);
void retention_drop(struct retention *r);

/* Deletes the log's segments soon, if some are due. That cancels a compaction of the log. */
void retention_check(struct retention *r, struct open_log *o);
void retention_resume(struct open_log *o); /* it is no longer reserved */
void retention_forget(struct open_log *o);
void retention_continue(struct retention *r, int dir); /* starts whatever is due in log.dirs[dir] */
void retention_files_renamed(struct retention *r);     /* the same for all directories */
