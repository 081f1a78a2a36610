/* An image of the metadata in a bucket. The content is that of a .checkpoint file without voters (metadata/snapshot.h), so it has
 * the cluster's secrets. A large snapshot is cut between its batches into several objects, so it may have any size. */
#pragma once
#include "base/containers/vector.h"
#include "bucket/format/object.h"

struct snapshot_parts {
    VECTOR(struct object_ref);
};
enum { SNAPSHOT_PART_BYTES = 64 << 20 }; /* a part's last batch may exceed it */

/* The caller holds the image meanwhile. *out is in the arena. */
enum err bucket_snapshot_write(struct bucket_call *c, struct object_stamp stamp, const struct image *image,
                               struct arena *a, struct snapshot_parts *out);
/* Checks each record. The image has the offset and the epoch of the stamp. Free it by image_unref() and free_list_drain().
 * E_NOMEM: it needs more than half of this machine's memory. A controller gives the metadata at most a quarter of its own. */
enum err bucket_snapshot_read(struct bucket_call *c, const struct snapshot_parts *parts, struct free_list *fl,
                              struct image **out);
