/* Syncs all logs and writes the checkpoint files (recovery points, high watermarks and others) at regular intervals: the shorter
 * of log.flush.offset.checkpoint.interval.ms and log.flush.start.offset.checkpoint.interval.ms.
 *
 * A checkpoint is one call that goes to the serving loops in turn:
 *  1. The flusher, a loop of its own, writes the loop's large files to disk. So the sync is short, and appends hardly wait for it.
 *  2. The serving loop syncs its logs in steps, which moves their recovery points. Then it adds a row for each partition.
 *  3. After the last loop, the first serving loop writes the files, if any row may have changed.
 *
 * Loop:   the first serving loop begins and ends a checkpoint.
 * Memory: the rows of all partitions during a checkpoint, nothing in between. */
#pragma once
#include "broker/storage/log_dirs.h"

struct checkpointer;
struct checkpointer *checkpointer_new(struct node *node, struct log_dirs *dirs);
void checkpointer_schedule_next(struct checkpointer *c);
void checkpointer_stop(struct checkpointer *c, struct msg *call); /* lets a running checkpoint end */
/* Writes the files of one directory after all serving loops have ended. On the control loop. */
enum err checkpointer_write_last(struct checkpointer *c, int dir);
void checkpointer_drop(struct checkpointer *c);
