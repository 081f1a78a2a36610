/* The sweeper's audit of a cluster's folder: does the bucket have all that the cluster relies on? That is the newest draft and the newest
 * point, which the next point continues; the last complete point, which a restore would take; and the metadata's tiered records.
 *
 * Loop: it waits (store/bucket.h). */
#pragma once
#include "bucket/sweep/damage.h"

struct inspection {
    struct bucket_call *call;
    const struct object_filter *listed;            /* the list is newer than these roots */
    struct object_id draft, newest, last_complete; /* each may be no object */
    /* A point that has lost its receipt. Its writer continues that point all the same. */
    struct object_id without_receipt;
    const struct image *image;
};
/* Adds what is lost to `out`, in the arena. */
enum err inspect_roots(const struct inspection *x, struct arena *a, struct backup_damage *out);
