/* Finds out which records of a restore point can no longer be restored, because objects in the bucket are
 * missing or damaged.
 *
 * Loop:   these functions block (bucket/store/bucket.h). The callbacks run on the caller's thread.
 * Memory: as much as a restore's downloads need (bucket/restore/run_reader.h), plus the lists of where a few
 *         partitions' records are stored. */
#pragma once
#include "bucket/format/point.h"

/* The ways in which records of a restore point can be lost. Each has a different remedy. */
enum loss_kind {
    LOSS_MISSING,        /* an object is missing; the cluster's own audit finds that too (bucket/audit) */
    LOSS_DAMAGED,        /* bytes inside an object of the backup are damaged */
    LOSS_DAMAGED_TIERED, /* bytes inside an object with tiered records are damaged */
    LOSS_KINDS
};

struct loss {
    const struct point_partition *partition; /* NULL if the loss is in the metadata */
    int64_t first, end;                      /* the offsets that can't be restored */
    enum loss_kind kind;
    const char *why;
};

struct verification {
    struct bucket_call *call;
    void (*on_loss)(struct verification *v, struct loss loss);
    void (*on_progress)(struct verification *v);
    int64_t bytes; /* the size of the intact batches that have been read so far */
};
/* Neither verify_records() nor verify_objects_exist() checks the restore point's metadata snapshot. Both call
 * v->on_loss for records that are missing or damaged. A returned error means that the bucket can't be
 * asked. */
/* Downloads all records of the restore point, and checks every byte. Calls v->on_loss for records that are
 * missing or damaged. */
enum err verify_records(struct verification *v, const struct restore_point *point);
/* Checks only that the restore point's objects exist in the bucket, and downloads no records. For a partition
 * with missing objects, v->on_loss gets one range, from the first to the last missing offset. */
enum err verify_objects_exist(struct verification *v, const struct restore_point *point);
