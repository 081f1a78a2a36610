/* Logs the hash of each image at level TRACE, for comparing nodes. Each hash is computed from the last one and
 * from what has changed since.
 * Loop:   the control loop.
 * Memory: holds the last image.
 * Always: every CHECK_EVERY-th hash is also computed from scratch, to find values that were changed in place. */
#pragma once
#include "broker/node/node.h"

struct image_trace {
    struct node *node;
    struct free_list *free_list;
    struct image *last; /* NULL: none was logged */
    uint64_t hash;      /* its hash */
    int n;
};

void image_trace(struct image_trace *s, struct image *image);
void image_trace_end(struct image_trace *s);
