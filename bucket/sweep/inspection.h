/* The sweeper's check that the bucket still has all objects that the cluster relies on. Those are the objects
 * of:
 * - the newest draft and the newest restore point, because the next point continues them;
 * - the last complete point, because a restore would take it;
 * - the tiered records that the metadata names.
 *
 * Loop: the function blocks (store/bucket.h). */
#pragma once
#include "bucket/sweep/damage.h"

struct inspection {
    struct bucket_call *call;
    /* A listing of the bucket, made after the points below were chosen. */
    const struct object_filter *listed;
    /* The draft and the points to check; each may be "no object". */
    struct object_id draft, newest, last_complete;
    /* A restore point that has lost its receipt. It is checked too, because its writer continues that point
     * all the same. */
    struct object_id without_receipt;
    const struct image *image;
};
/* Audits the points, the draft and the tiered records in `x`, and adds the lost objects to `out`, which grows
 * in the arena. */
enum err inspect_roots(const struct inspection *x, struct arena *a, struct backup_damage *out);
