/* Tells what a restore point has lost.
 *
 * Loop:   it waits (bucket/store/bucket.h). The callbacks run on the caller's thread.
 * Memory: that of a restore's downloads (bucket/restore/run_reader.h), and the lists of a few partitions' runs. */
#pragma once
#include "bucket/format/point.h"

/* Each has another remedy. */
enum loss_kind {
    LOSS_MISSING,        /* the cluster's own audit finds it (bucket/audit) */
    LOSS_DAMAGED,        /* inside an object of the backup */
    LOSS_DAMAGED_TIERED, /* inside a pack with tiered records */
    LOSS_KINDS
};

struct loss {
    const struct point_partition *partition; /* NULL: it is the metadata */
    int64_t first, end;                      /* the offsets that can't be restored */
    enum loss_kind kind;
    const char *why;
};

struct verification {
    struct bucket_call *call;
    void (*on_loss)(struct verification *v, struct loss loss);
    void (*on_progress)(struct verification *v);
    int64_t bytes; /* of the intact batches so far */
};
/* Both leave out the snapshot. An error means that the bucket can't be asked. */
enum err verify_records(struct verification *v, const struct restore_point *point); /* reads every byte */
/* Downloads no records. A partition's loss spans from its first to its last lost offset. */
enum err verify_objects_exist(struct verification *v, const struct restore_point *point);
