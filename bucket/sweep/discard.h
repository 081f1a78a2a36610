/* The way out of a full bucket. A sweep can't make room there: the newest point still needs the records of a topic that was deleted, and
 * there is no room to write a newer point. So the operator gives up that topic's backup, and its packs are removed at once.
 *
 * A pack goes only if the topic's runs add up to the pack's whole size, so that no other topic can have a byte in it. And it stays if a
 * tiered partition of the cluster uses it, as the copy of `weir restore --as` does. Pages, catalogs and points stay, so each point can
 * still be restored but for that topic.
 *
 * Loop:   these functions wait (store/bucket.h). They write nothing.
 * Memory: about 150 bytes for each pack of the topic, from the arena. */
#pragma once
#include "bucket/format/point.h"

struct discard {
    VECTOR(struct object_id) packs;
    int64_t bytes;
    int64_t shared_bytes; /* of the topic, in packs that have to stay */
};

/* `image` is the cluster's fresh metadata, by which the topic is deleted or has backup.enable=false. It looks at the newest draft and at a few points that are
 * spread over the time. What only other points have is left to the sweeper. */
enum err discard_plan(struct bucket_call *c, const struct image *image, struct slice name, struct arena *a,
                      struct discard *out);
enum err discard_run(struct bucket_call *c, const struct discard *d);
