/* Maps each key to its last offset, in memory of a fixed size. The first pass of compaction fills the map,
 * the second looks keys up in it.
 *
 * The map stores a hash of 128 bits in place of the key, so an entry takes 24 bytes whatever the key's
 * length. If two keys had the same hash, compaction would delete the record of the older one. So nobody must
 * be able to make such keys: the hash is SipHash-2-4-128 with a random key for each cleaning. (Kafka uses
 * MD5, for which anyone can make them.)
 *
 * Loop:   any, but a map is used by one loop at a time.
 * Memory: what clean_map_open() allocates, at most `bytes`. */
#pragma once
#include "base/mem.h"

struct clean_slot {
    uint64_t hash[2];
    int64_t next; /* offset + 1; 0: the slot is free */
};

struct clean_map {
    struct heap *heap;
    struct clean_slot *slots;
    uint64_t key[2];
    uint64_t n_slots;
    uint64_t n;
    uint64_t n_max; /* the map is full at 90% of its slots */
};

/* Allocates a map for `keys` keys, or for as many as fit into `bytes` (at least one). `key` is the random key of the hash. */
void clean_map_open(struct clean_map *m, struct heap *h, uint64_t keys, uint64_t bytes,
                    const uint64_t key[2]);
void clean_map_drop(struct clean_map *m);
/* Stores the offset unless the key has a higher one. Returns false if the key is new and the map is full. */
bool clean_map_put(struct clean_map *m, struct slice key, int64_t offset);
int64_t clean_map_get(const struct clean_map *m, struct slice key); /* -1: not found */
void siphash_128(const uint64_t key[2], struct slice in, uint64_t out[2]);
