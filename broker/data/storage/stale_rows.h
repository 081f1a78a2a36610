/* Knows for which partitions the checkpoint files of a directory may have offsets that are too high: those of a deleted topic or replica, or
 * from before a truncation. Kafka believes them. It would delete the records before such a log start offset, and wouldn't recover the segments
 * before such a recovery point. So a log isn't created, and a follower doesn't append, until a checkpoint has replaced these rows.
 * weir also relies on the recovery point after a crash. So a truncation first waits for a checkpoint that lowers it.
 * All these waits also end if the checkpoint fails.
 * Loop:   the store's; the control loop while the broker starts.
 * Memory: the name of each such partition, until a checkpoint has replaced them all. */
#pragma once
#include "base/containers/vector.h"
#include "log/dir/checkpoint.h"

struct store;
struct stored_partition;

/* Of one directory and one loop. Checkpoints are numbered from 1. */
struct stale_rows {
    struct checkpoint replaced_by; /* for each partition, the first checkpoint that replaces its rows */
    int64_t needed;                /* the highest of these */
    int64_t begun, saved;          /* the last checkpoint that has begun, and that was saved */
    VECTOR(struct msg *) calls;
    int n_served; /* calls that the running checkpoint returns */
};

void stale_rows_add(struct store *st, struct slice topic, int32_t index); /* in all directories */
/* The same, if a checkpoint has got a higher log start offset or recovery point of `s`. */
void stale_rows_add_above(struct store *st, const struct stored_partition *s, int64_t start,
                          int64_t recovery_point);
bool stale_rows_have(const struct store *st, int dir, const struct stored_partition *s);
/* Returns `call` when the directory has no stale rows of `s`, or its checkpoint has failed, or the broker stops. */
void stale_rows_replace(struct store *st, int dir, const struct stored_partition *s, struct msg *call);

void stale_rows_begin_checkpoint(struct stale_rows *r); /* before it gets its first row from this loop */
void stale_rows_end_checkpoint(struct stale_rows *r, bool saved);
void stale_rows_stop(struct stale_rows *r);
