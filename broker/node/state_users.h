/* Who uses a node's memory for stored state (state_memory.h). The accounts know it for the coordinators, and the image for the metadata.
 * Loop:   any. Both functions look at every user.
 * Memory: from the arena, names included. */
#pragma once
#include "base/containers/vector.h"
#include "base/fairness/account.h"
#include "broker/node/node.h"

struct state_entry {
    struct slice user; /* null: the common account */
    enum account_kind kind;
    size_t bytes;
};
struct state_entries {
    VECTOR(struct state_entry);
};
/* One entry for each user and each kind that it has anything of. image NULL: the node has none yet. */
struct state_entries state_entries(const struct node *node, const struct image *image, struct arena *a);

struct state_use {
    size_t used;
    size_t max;                 /* 0: unknown */
    struct state_entry largest; /* never the common account; zero: nobody else has anything */
};
void state_use_read(const struct node *node, const struct image *image, struct arena *a,
                    struct state_use out[STORED_KINDS]);
