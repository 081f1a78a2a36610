/* Counts how often a request names each key, to find duplicates.
 * Loop:   any.
 * Memory: the table is in the decision's arena and lasts for all of its steps. Keys belong to the caller. */
#pragma once
#include "base/mem.h"

struct mention {
    struct slice key;
    bool used;
    int count;
};
struct mentions {
    uint64_t seed; /* random, so that no client can choose keys with equal hashes */
    uint32_t mask;
    struct mention *rows;
};

/* Makes an empty table with room for `max` keys. */
void mentions_init(struct mentions *t, struct arena *a, uint64_t seed, int max);
void mentions_add(struct mentions *t, struct slice key);
/* Returns a pointer to the number of times that the key was added, or NULL if the key was never added. */
int *mentions_find_count(const struct mentions *t, struct slice key);
