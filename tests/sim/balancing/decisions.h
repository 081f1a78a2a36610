/* Follows the committed metadata record by record, and knows when the active controller has decided each.
 *
 * It copies the batches that a controller proposes, because the metadata on the disks may be damaged. The nodes 1 to 3 must be the voters.
 * Always: a new active controller begins with the image that these records lead to. */
#pragma once
#include "metadata/batches.h"
#include "metadata/image.h"
#include "tests/sim/node/weir_node.h"

struct decision {
    struct batch_content batch;
    int64_t ns;
};

struct decisions {
    /* The owner sets these three. */
    struct sim *s;
    struct weir_node *const *nodes;
    void (*on_record)(struct decisions *d, const struct decision *of, const struct meta_record *r);

    struct image *image; /* in on_record(): just before that record */
    int controller;      /* the last active one; 0: none yet */
    int32_t epoch;       /* its epoch */
    int64_t proposed;    /* the last offset that it has proposed */
    VECTOR(struct decision) uncommitted;
    struct sim_watcher watcher;
    struct arena arena;
    struct free_list free_list;
};

void decisions_follow(struct decisions *d, struct heap *heap); /* its memory goes with the heap */
void decisions_end(struct decisions *d);
