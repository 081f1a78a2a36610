/* Makes the periodic checkpoints: syncs all logs, and writes the checkpoint files (recovery points, high
 * watermarks and others). The interval is the shorter of log.flush.offset.checkpoint.interval.ms and
 * log.flush.start.offset.checkpoint.interval.ms.
 *
 * Each log directory has its own checkpoints, so a slow directory delays no other. A checkpoint is one
 * message that travels between the loops:
 * 1. The message visits the serving loops in turn. On a loop where something has changed, the thread pool
 *    syncs the logs, some at a time. The syncs move the logs' recovery points.
 * 2. If anything has changed, the message visits the loops again. Each loop adds a line of the checkpoint
 *    files for each of its partitions, in short steps.
 * 3. The pool updates the directory's reserved disk space (log/dir/reserve.h), and writes the files. A
 *    directory that has lost its meta.properties goes offline.
 * 4. If the files have changed, the message tells the loops that their outdated lines are replaced
 *    (stale_rows.h).
 *
 * Loop:   the first serving loop begins and ends a checkpoint.
 * Memory: during a checkpoint, the lines for the directory's partitions; nothing between checkpoints. */
#pragma once
#include "broker/data/storage/log_dirs.h"

struct checkpointer;
struct checkpointer *checkpointer_new(struct node *node, struct log_dirs *dirs);
/* Starts the periodic checkpoints. Call it when no log needs a recovery scan any more. After a power cut,
 * first marks the scanned directories as in use again (log_dirs_mark_recovered()). Then completes `call`. */
void checkpointer_start(struct checkpointer *c, struct msg *call);
/* Has the checkpoint files of one directory written as soon as possible, without syncing the logs first. May
 * be called on any loop, also before checkpointer_start(). */
void checkpointer_request(struct checkpointer *c, int dir);
/* Stops the periodic checkpoints, and completes `call` when the checkpointer's jobs in the thread pool have
 * ended. */
void checkpointer_stop(struct checkpointer *c, struct msg *call);
/* Writes the checkpoint files of one directory for the last time, at the shutdown. Call it on the control
 * loop, after all serving loops have ended. */
enum err checkpointer_write_last(struct checkpointer *c, int dir);
void checkpointer_drop(struct checkpointer *c);
