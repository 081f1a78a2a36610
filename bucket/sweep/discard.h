/* Frees space in a full bucket by giving up the backup of one topic (`weir bucket free`). A sweep can't make
 * room in a full bucket: the newest restore point still needs the records of a topic that was deleted since,
 * and there is no room to write a newer point. So the operator names the topic, and its packs (the objects
 * with its records) are removed at once.
 *
 * A pack is removed only if the topic's runs add up to the pack's whole size, so that no other topic can have
 * a byte in it. A pack stays if a tiered partition of the cluster uses it, as a topic made by `weir restore
 * --as` does. Pages, catalogs and points stay, so each point can still be restored, except for that topic.
 *
 * Loop:   these functions block (store/bucket.h). They upload nothing, so they need no room in the bucket.
 * Memory: about 150 bytes for each pack of the topic, from the arena. */
#pragma once
#include "bucket/format/point.h"

struct discard {
    VECTOR(struct object_id) packs;
    int64_t bytes;
    /* Bytes of the topic that can't be freed, because they are in objects that have to stay. */
    int64_t shared_bytes;
};

/* Finds the objects (packs) that hold only records of the topic `name`, for discard_run() to remove. `image`
 * is the cluster's current metadata, in which the topic must be deleted or have backup.enable=false. The
 * function looks at the newest draft (unfinished restore point), and at a few restore points that are spread
 * over time. Objects that only other points refer to are left to the bucket's garbage collection. */
enum err discard_plan(struct bucket_call *c, const struct image *image, struct slice name, struct arena *a,
                      struct discard *out);
enum err discard_run(struct bucket_call *c, const struct discard *d);
