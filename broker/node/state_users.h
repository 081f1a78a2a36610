/* Finds out how much of a node's memory for stored state (state_memory.h) each user holds. For the
 * coordinators' state, such as groups, the figures come from the users' accounts (base/fairness/account.h).
 * For the metadata they come from the image.
 * Loop:   any. Both functions look at every user.
 * Memory: the results, with the users' names, come from the arena. */
#pragma once
#include "base/containers/vector.h"
#include "base/fairness/account.h"
#include "broker/node/node.h"

struct state_entry {
    struct slice user; /* a null slice for the common account, which has the state without a known owner */
    enum account_kind kind;
    size_t bytes;
};
struct state_entries {
    VECTOR(struct state_entry);
};
/* Returns one entry for each user and each kind of state of which that user has any. `image` is NULL if the
 * node has no metadata yet. */
struct state_entries state_entries(const struct node *node, const struct image *image, struct arena *a);

struct state_use {
    size_t used;
    size_t max; /* the limit; 0 if unknown */
    /* The user who holds the most, never the common account; zeroed if no user holds anything. */
    struct state_entry largest;
};
void state_use_read(const struct node *node, const struct image *image, struct arena *a,
                    struct state_use out[STORED_KINDS]);
