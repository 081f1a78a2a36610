/* Reads every byte that a restore point needs, and tells what is lost.
 * Loop: it waits (bucket/store/bucket.h). Memory: the point's runs, and one pack. */
#pragma once
#include "bucket/format/point.h"

struct verification {
    struct bucket_call *call;
    /* The records of `p` from `first` up to `end` can't be restored. `p` is NULL for a page; the gaps that it leaves follow. */
    void (*on_loss)(struct verification *v, const struct point_partition *p, int64_t first, int64_t end,
                    const char *why);
    void (*on_progress)(struct verification *v);
    int64_t bytes; /* of the intact batches so far */
};
/* Leaves out the snapshot. An error means that the bucket can't be asked. */
enum err verify_point(struct verification *v, const struct restore_point *point);
