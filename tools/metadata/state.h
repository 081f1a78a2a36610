/* Builds an image from metadata records that may be damaged or make no sense. Pure.
 *
 * Loop:   one thread.
 * Memory: the image; its nodes are freed through the state's own `free_list` (metadata/pmap.h). Items are lent for
 *         the call.
 * Always: a record that makes no sense changes nothing and is reported (metadata/image_check.h). */
#pragma once
#include "metadata/image_check.h"
#include "tools/metadata/reader.h"

struct meta_state {
    struct free_list free_list;
    struct image *draft;
    int64_t elsewhere;   /* how many records don't belong to the image */
    bool header, footer; /* of a checkpoint */
    int64_t header_ms;   /* time of the last record in it */
};
void meta_state_init(struct meta_state *s, struct heap *h);
void meta_state_drop(struct meta_state *s);
/* Applies the item. Returns NULL, or why it makes no sense. */
const char *meta_state_apply(struct meta_state *s, const struct meta_item *i, struct arena *a);
/* Returns the current image, without a transaction that hasn't ended. The caller drops it by image_unref(…, &s->free_list) before
 * meta_state_drop(). More items may follow. */
struct image *meta_state_image(struct meta_state *s);
