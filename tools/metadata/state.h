/* Builds an *image* (the whole metadata at one moment) from metadata records that may be corrupt or
 * inconsistent. This module does no I/O.
 *
 * Loop:   one thread.
 * Memory: the image's nodes are freed through the state's own `free_list` (metadata/pmap.h). An item needs to
 *         be valid only during the call.
 * Always: an inconsistent record changes nothing and is reported (metadata/image_check.h). */
#pragma once
#include "metadata/image_check.h"
#include "tools/metadata/reader.h"

struct meta_state {
    struct free_list free_list;
    struct image *draft;
    bool header, footer; /* a snapshot file's header record, or its footer record, was read */
    /* The time of the last metadata record that the snapshot file includes, from its header. */
    int64_t header_ms;
};
void meta_state_init(struct meta_state *s, struct heap *h);
void meta_state_drop(struct meta_state *s);
/* Applies one metadata record to the metadata in `s`. Returns NULL, or a message that says why the record is
 * invalid. */
const char *meta_state_apply(struct meta_state *s, const struct meta_item *i, struct arena *a);
/* Returns the current image, without the records of a metadata transaction that hasn't ended. The caller
 * releases the image by image_unref(…, &s->free_list) before meta_state_drop(). More items may be applied
 * afterwards. */
struct image *meta_state_image(struct meta_state *s);
