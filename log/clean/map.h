/* Knows which records are outdated by a later one with the same key, in memory of a limited size. The first pass of compaction fills the
 * map, the second asks it.
 *
 * A hash table has the last offset of each key. It stores a hash of 128 bits in place of the key, so a slot takes 24 bytes whatever the
 * key's length. If two keys had the same hash, compaction would delete the record of the older one. So nobody must be able to make such
 * keys: the hash is SipHash-2-4-128 with a random key for each cleaning. (Kafka uses MD5, for which anyone can make them.)
 *
 * A bitmap has the offsets that a later one has replaced in the table. So the second pass needs no key of a dirty record, and doesn't
 * unpack a batch that is outdated as a whole. The bitmap covers as many of the dirty offsets as its share of the memory allows.
 *
 * Loop:   any, but a map is used by one loop at a time.
 * Memory: at most `bytes`. The table grows with the keys. */
#pragma once
#include "base/mem.h"

enum { CLEAN_MAP_QUEUE = 64 };

struct clean_slot {
    uint64_t hash[2];
    /* The key's last offset + 1; 0: the slot is free. While the table grows, it is negative until the key has moved. */
    int64_t next;
};

struct clean_map {
    struct heap *heap;
    uint64_t key[2];
    struct clean_slot *slots;
    uint64_t n_slots;
    uint64_t n_slots_max;
    uint64_t n;
    uint64_t n_max; /* the map is full at 90% of n_slots_max */
    /* The latest puts. They are stored together, so that the processor waits for all their slots at once. */
    struct clean_slot queue[CLEAN_MAP_QUEUE];
    uint32_t queued;
    uint8_t *bitmap;
    int64_t bitmap_from;
    int64_t bitmap_upto; /* exclusive */
};

/* Opens a map for the dirty offsets [from, upto). It takes at least one key. `key` is the random key of the hash. */
void clean_map_open(struct clean_map *m, struct heap *h, int64_t from, int64_t upto, uint64_t bytes,
                    const uint64_t key[2]);
void clean_map_drop(struct clean_map *m);
/* Stores the offset unless the key has a higher one. Returns false if the key is new and the map is full. */
bool clean_map_put(struct clean_map *m, struct slice key, int64_t offset);
int64_t clean_map_get(struct clean_map *m, struct slice key); /* -1: not found */

/* How many offsets in [first, last] are outdated. -1: the bitmap doesn't cover them all. */
int64_t clean_map_count_outdated(struct clean_map *m, int64_t first, int64_t last);
/* The bitmap is right only if each record has a higher offset than the one before. Call this for a record that hasn't. */
void clean_map_drop_bitmap(struct clean_map *m);
