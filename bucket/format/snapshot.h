/* Stores the cluster's whole metadata (an image) in the bucket, for a restore point. The content is that of a
 * KRaft snapshot file (.checkpoint) without the list of voters (metadata/snapshot.h), so it includes the
 * cluster's secrets. A large snapshot is split between its batches into several objects, so it may have any
 * size. */
#pragma once
#include "base/containers/vector.h"
#include "bucket/format/object.h"

struct snapshot_parts {
    VECTOR(struct object_ref);
};
/* The size of one object of a snapshot. The object's last batch may exceed it. */
enum { SNAPSHOT_PART_BYTES = 64 << 20 };

/* Uploads the metadata `image`, which the caller must keep alive during the call. *out lists the objects, and
 * is allocated from the arena. */
enum err bucket_snapshot_write(struct bucket_call *c, struct object_stamp stamp, const struct image *image,
                               struct arena *a, struct snapshot_parts *out);
/* Downloads a snapshot, validates each record, and builds a metadata image from it. The image gets the
 * metadata offset and epoch from the stamp in the objects' names. Free it with image_unref() and
 * free_list_drain().
 * Returns E_NOMEM if the image needs more than half of this machine's memory. (A controller lets the metadata
 * take at most a quarter of its own memory.) */
enum err bucket_snapshot_read(struct bucket_call *c, const struct snapshot_parts *parts, struct free_list *fl,
                              struct image **out);
