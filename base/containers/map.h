/* A hash map from byte strings to pointers. It iterates in the order of insertion, so that a simulated run is
 * deterministic. The hash function is keyed with `seed` (from io_random()), so that no client can choose keys
 * that collide. A value must not be NULL.
 *
 * Loop:   only one thread at a time may use a map.
 * Memory: the map doesn't copy keys. A key's bytes must be part of the value, or live longer than the
 *         value. */
#pragma once
#include "base/mem.h"

struct map {
    struct heap *heap;
    uint64_t seed;
    struct map_row *rows; /* The entries, in the order of insertion. A removed entry has a NULL value. */
    /* The hash table, with open addressing. A used slot holds 1 + an index into `rows`. */
    uint32_t *index;
    uint32_t n_rows; /* elements of `rows`, including removed entries */
    uint32_t first;  /* all rows before this index are removed entries */
    uint32_t rows_capacity;
    uint32_t index_mask;
    uint32_t count;
    uint32_t sequence; /* the sequence number that the next new row gets */
};

struct map_row {
    struct slice key;
    void *value;
    uint32_t hash;
    /* Increases with each inserted row. With this number an iteration finds its place again after the map has
     * squeezed out its removed rows. */
    uint32_t sequence;
};

void map_init(struct map *m, struct heap *h, uint64_t seed);
void map_drop(struct map *m); /* Frees the map's own memory, but not the values. */
void *map_get(const struct map *m, struct slice key);
/* Inserts or replaces the entry for `key`. Returns the replaced value, or NULL if the key is new. A replaced
 * entry keeps its place in the order of iteration, and points to the new `key` from then on. */
void *map_put(struct map *m, struct slice key, void *value);
/* Removes the entry for `key`, and returns its value, or NULL if there is no such entry. It may be called
 * inside map_each(). */
void *map_remove(struct map *m, struct slice key);
/* Returns the next value of an iteration, or NULL at the end. *at is the iteration's cursor, and must be 0
 * for the first call. Values that are inserted during the iteration may or may not be visited. */
void *map_next(const struct map *m, uint32_t *at);
#define map_each(type, it, m)                                                                                \
    for (uint32_t it##_at = 0, it##_go = 1; it##_go; it##_go = 0)                                            \
        for (type *it = map_next(m, &it##_at); it; it = map_next(m, &it##_at))
uint64_t map_hash(uint64_t seed, struct slice key);
