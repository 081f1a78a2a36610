/* Syncs all logs and writes the checkpoint files (recovery points, high watermarks and others) at regular
 * intervals: the shorter of log.flush.offset.checkpoint.interval.ms and
 * log.flush.start.offset.checkpoint.interval.ms.
 *
 * In each round, one message visits the DISK loops in turn:
 *  1. The flusher, a loop of its own, writes the loop's large files to disk. So the sync is short, and
 *     appends hardly wait for it.
 *  2. The DISK loop syncs its logs, ROUND_STEP at a time, which moves their recovery points. Then it
 *     adds a row for each partition.
 *  3. After the last loop, the first DISK loop writes the files, if any row may have changed.
 *
 * Loop:   the first DISK loop starts and ends a round.
 * Memory: the rows of all partitions while a round runs, nothing between rounds. */
#pragma once
#include "broker/storage/log_dirs.h"

enum { ROUND_STEP = 64 };

struct checkpointer;
struct checkpointer *checkpointer_new(struct node *node, struct log_dirs *log_dirs);
void checkpointer_run(struct checkpointer *r); /* on the first DISK loop */
/* Begins no more rounds. Posts `stopped` to `tell` when the current one has ended. */
void checkpointer_stop(struct checkpointer *r, struct msg *call);
void checkpointer_drop(struct checkpointer *r);
