/* The sweeper's check that the bucket still has all objects that the cluster relies on. Those are the objects
 * of:
 * - the newest draft and the newest restore point, because the next point continues them;
 * - the last usable point (format/point.h), because a restore would take it;
 * - the tiered records that the metadata names.
 *
 * Loop: the function blocks (store/bucket.h). */
#pragma once
#include "bucket/sweep/damage.h"

struct inspection {
    struct bucket_call *call;
    /* A listing of the bucket's objects. It must be made after the draft and the restore points to check were
     * chosen. */
    const struct object_filter *listed;
    /* What to check: the newest draft (unfinished restore point), the newest restore point, and the last
     * usable point. An id whose `kind` is 0 is skipped. */
    struct object_id draft, newest, last_usable;
    /* A restore point whose receipt (the object that confirms its upload) is missing. That point is checked
     * too, because the broker that wrote it still builds the next point on it. */
    struct object_id without_receipt;
    const struct image *image;
};
/* Checks that the bucket has all objects of the restore points, the draft and the tiered partitions in `x`.
 * Adds the missing or damaged objects to `out`, which grows in the arena. */
enum err inspect_roots(const struct inspection *x, struct arena *a, struct backup_damage *out);
