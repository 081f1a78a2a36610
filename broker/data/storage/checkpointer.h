/* Syncs all logs and writes the checkpoint files (recovery points, high watermarks and others) at regular intervals: the shorter
 * of log.flush.offset.checkpoint.interval.ms and log.flush.start.offset.checkpoint.interval.ms.
 *
 * Each log directory has its own checkpoints, so a slow one delays no other. A checkpoint is one call:
 *  1. It goes to the serving loops in turn. On a loop where something has changed, it has the pool sync the logs, some at a time. That
 *     moves their recovery points.
 *  2. If anything has changed, it goes to the loops again, which add a row for each partition, in short steps.
 *  3. The pool updates the directory's reserve (log/dir/reserve.h) and writes the files. A directory that has lost its meta.properties fails.
 *  4. If they had changed, it tells the loops (stale_rows.h).
 *
 * Loop:   the first serving loop begins and ends a checkpoint.
 * Memory: the rows of a directory's partitions during its checkpoint, nothing in between. */
#pragma once
#include "broker/data/storage/log_dirs.h"

struct checkpointer;
struct checkpointer *checkpointer_new(struct node *node, struct log_dirs *dirs);
/* Call it when no log needs a scan any more. Does log_dirs_mark_recovered(), then returns `call`. */
void checkpointer_start(struct checkpointer *c, struct msg *call);
/* Has the files of a directory written as soon as possible, without step 1. On any loop, also before checkpointer_start(). */
void checkpointer_request(struct checkpointer *c, int dir);
void checkpointer_stop(struct checkpointer *c, struct msg *call); /* waits for the jobs in the pool */
/* Writes the files of one directory after all serving loops have ended. On the control loop. */
enum err checkpointer_write_last(struct checkpointer *c, int dir);
void checkpointer_drop(struct checkpointer *c);
