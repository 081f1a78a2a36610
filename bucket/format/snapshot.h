/* An image of the metadata as an object. Its content is that of a .checkpoint file without voters (metadata/snapshot.h), so it has
 * the cluster's secrets. */
#pragma once
#include "bucket/format/object.h"

/* The caller holds the image meanwhile. */
enum err bucket_snapshot_write(struct bucket_call *c, struct object_stamp stamp, const struct image *image,
                               struct object_ref *out);
/* Checks each record. The image has the offset and the epoch of the stamp. Free it by image_unref() and free_list_drain(). */
enum err bucket_snapshot_read(struct bucket_call *c, const struct object_ref *ref, struct free_list *fl,
                              struct image **out);
