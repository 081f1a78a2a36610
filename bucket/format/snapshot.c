/* Writes and reads snapshots of the metadata in a bucket. */
#include "bucket/format/snapshot.h"
#include "bucket/format/encoding.h"
#include "metadata/snapshot.h"

enum { IMAGE_LIMIT_MIN = 1 << 30 }; /* an image may take this much memory even on a small machine */

enum err bucket_snapshot_write(struct bucket_call *c, struct object_stamp stamp, const struct image *image,
                               struct arena *a, struct snapshot_parts *out)
{
    struct bytes b = {.heap = c->heap};
    struct snapshot_writer w;
    enum err err = E_OK;

    *out = (struct snapshot_parts){0};
    snapshot_start(&w, c->heap, image, NULL);
    bool has_more = true;
    while (has_more && !err) {
        b.len = 0;
        while (has_more && b.len < SNAPSHOT_PART_BYTES)
            has_more = snapshot_write_batch(&w, SNAPSHOT_BATCH_MAX, &b);
        err = object_write(c, OBJECT_SNAPSHOT, stamp, bytes_slice(&b), vector_add(a, out));
    }
    snapshot_end(&w);
    bytes_drop(&b);
    return err;
}

/* Replays one object of a snapshot into the image that `r` builds. A small snapshot may decompress to any
 * size, so the replay stops when the heap has grown beyond `limit` bytes. */
static enum err replay_part(struct bucket_call *c, const struct object_id *id, struct slice part,
                            size_t limit, struct snapshot_reader *r)
{
    enum err err = E_OK;

    for (size_t at = 0, used = 0; at < part.len && !err; at += used) {
        if (heap_used(r->free_list->heap) > limit)
            return bucket_fail(c, E_NOMEM,
                               "the metadata of this restore point needs more than half of this machine's "
                               "memory; run the command on a machine as large as the old controllers");
        err = snapshot_read_batch(r, slice_of(part.p + at, part.len - at), &used);
    }
    if (err == E_UNSUPPORTED_VERSION)
        return bucket_fail(c, err, "a newer version of weir has written the metadata of this restore point");
    if (err)
        return object_fail_damaged(c, id, r->why[0] ? r->why : "it is no valid snapshot");
    return E_OK;
}

enum err bucket_snapshot_read(struct bucket_call *c, const struct snapshot_parts *parts, struct free_list *fl,
                              struct image **out)
{
    const size_t limit =
        heap_used(fl->heap) + (size_t)max(io_memory_max(bucket_io(c->bucket)) / 2, IMAGE_LIMIT_MIN);
    const struct object_id *first = parts->n > 0 ? &parts->v[0].id : &(struct object_id){0};
    struct bytes b = {.heap = c->heap};
    struct snapshot_reader r;
    enum err err = E_OK;

    snapshot_read_start(&r, fl);
    each (part, *parts) {
        err = object_read(c, part, &b);
        if (!err)
            err = replay_part(c, &part->id, bytes_slice(&b), limit, &r);
        if (err)
            break;
    }
    bytes_drop(&b);

    /* snapshot_read_end() also frees the reader, so it runs after an error too. */
    struct image *image;
    const bool is_complete = snapshot_read_end(&r, 0, first->stamp.metadata_epoch, &image) == E_OK;
    if (is_complete && !err) {
        image->offset = first->stamp.metadata_offset;
        *out = image;
        return E_OK;
    }
    if (is_complete)
        image_unref(image, fl);
    free_list_drain(fl);
    if (err)
        return err;
    return object_fail_damaged(c, first, "it is no valid snapshot");
}
