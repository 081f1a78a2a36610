/* Writes and reads snapshots of the metadata in a bucket. */
#include "bucket/format/snapshot.h"
#include "bucket/format/encoding.h"
#include "metadata/snapshot.h"

enum { IMAGE_BYTES_MAX = 1 << 30 }; /* a small snapshot may decompress to any size */

enum err bucket_snapshot_write(struct bucket_call *c, struct object_stamp stamp, const struct image *image,
                               struct object_ref *out)
{
    struct bytes b = {.heap = c->heap};
    struct snapshot_writer w;

    snapshot_start(&w, c->heap, image, NULL);
    while (snapshot_write_batch(&w, SNAPSHOT_BATCH_MAX, &b))
        continue;
    snapshot_end(&w);
    const enum err err = object_write(c, OBJECT_SNAPSHOT, stamp, bytes_slice(&b), out);
    bytes_drop(&b);
    return err;
}

static enum err replay(struct bucket_call *c, const struct object_id *id, struct slice all,
                       struct free_list *fl, struct image **out)
{
    const size_t limit = heap_used(fl->heap) + IMAGE_BYTES_MAX;
    struct snapshot_reader r;
    struct image *image;
    enum err err = E_OK;

    snapshot_read_start(&r, fl);
    for (size_t at = 0, used = 0; at < all.len && !err; at += used)
        err = heap_used(fl->heap) > limit
                  ? E_NOMEM
                  : snapshot_read_batch(&r, slice_of(all.p + at, all.len - at), &used);
    const bool complete = !snapshot_read_end(&r, 0, id->stamp.metadata_epoch, &image);
    if (complete && !err) {
        image->offset = id->stamp.metadata_offset;
        *out = image;
        return E_OK;
    }
    if (complete)
        image_unref(image, fl);
    free_list_drain(fl);
    if (err == E_UNSUPPORTED_VERSION)
        return bucket_fail(c, err, "a newer version of weir has written the metadata of this restore point");
    return object_fail_damaged(c, id, r.why[0] ? r.why : "it is no valid snapshot");
}

enum err bucket_snapshot_read(struct bucket_call *c, const struct object_ref *ref, struct free_list *fl,
                              struct image **out)
{
    struct bytes b = {.heap = c->heap};
    enum err err = object_read(c, ref, &b);

    if (!err)
        err = replay(c, &ref->id, bytes_slice(&b), fl, out);
    bytes_drop(&b);
    return err;
}
