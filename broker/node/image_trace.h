/* Logs a hash of each metadata image at level TRACE, so that the metadata of different nodes can be compared.
 * Each hash is computed from the previous hash and from what has changed since.
 * Loop:   the control loop.
 * Memory: holds a reference to the last image.
 * Always: every CHECK_EVERY-th hash is also computed from scratch, to detect code that has changed an image
 *         in place. */
#pragma once
#include "broker/node/node.h"

struct image_trace {
    struct node *node;
    struct free_list *free_list;
    struct image *last; /* the image that was logged last; NULL before the first */
    uint64_t hash;      /* the hash of `last` */
    int n;
};

void image_trace(struct image_trace *s, struct image *image);
void image_trace_end(struct image_trace *s);
