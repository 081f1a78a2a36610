/* Keeps a crash from pairing a log with outdated lines of the checkpoint files. A row is a partition's line
 * in such a file. A row is stale if its offset may be too high for the log: the row belongs to a deleted
 * topic or replica, or dates from before a truncation.
 *
 * Kafka believes these rows, if the operator goes back to Kafka. It would delete the records before a stale
 * log start offset, and wouldn't recover the segments before a stale recovery point. So weir doesn't create a
 * log, and a follower doesn't append, until a checkpoint has replaced the partition's stale rows. weir itself
 * relies on the recovery point after a crash. So a truncation first waits for a checkpoint that lowers the
 * recovery point. All these waits also end if the checkpoint fails.
 *
 * Loop:   the store's serving loop, or the control loop while the broker starts.
 * Memory: the name of each partition with stale rows, until a checkpoint has replaced all stale rows. */
#pragma once
#include "base/containers/vector.h"
#include "log/dir/checkpoint.h"

struct store;
struct stored_partition;

/* The partitions of one serving loop whose lines in one directory's checkpoint files are out of date, and the
 * calls that wait for a new checkpoint. Checkpoints are numbered from 1. */
struct stale_rows {
    /* For each partition with outdated lines in the checkpoint files, the number of the first checkpoint that
     * replaces these lines. */
    struct checkpoint replaced_by;
    int64_t needed; /* the highest number in `replaced_by` */
    /* The numbers of the last checkpoint that has begun, and of the last checkpoint that was saved. */
    int64_t begun, saved;
    VECTOR(struct msg *) calls;
    int n_served; /* how many of `calls` are completed when the running checkpoint ends */
};

/* Marks the partition's lines in the checkpoint files of all directories as out of date. */
void stale_rows_add(struct store *st, struct slice topic, int32_t index);
/* Marks the lines of the partition `s` in the checkpoint files as out of date, if these lines may have a log
 * start offset above `start`, or a recovery point above `recovery_point`. */
void stale_rows_add_above(struct store *st, const struct stored_partition *s, int64_t start,
                          int64_t recovery_point);
bool stale_rows_have(const struct store *st, int dir, const struct stored_partition *s);
/* Asks for a checkpoint if the directory's checkpoint files have outdated lines of the partition `s`.
 * Completes `call` when the files have no such lines, or when the checkpoint has failed, or when the broker
 * stops. */
void stale_rows_replace(struct store *st, int dir, const struct stored_partition *s, struct msg *call);

/* Notes that a new checkpoint of the directory begins. That checkpoint replaces all lines of the checkpoint
 * files that are marked as out of date so far. So the calls that are waiting now are completed when it ends
 * (stale_rows_end_checkpoint()), and later calls wait for the next checkpoint. Call it before this event loop
 * adds its first partition's offsets to the new checkpoint. */
void stale_rows_begin_checkpoint(struct stale_rows *r);
void stale_rows_end_checkpoint(struct stale_rows *r, bool saved);
void stale_rows_stop(struct stale_rows *r);
