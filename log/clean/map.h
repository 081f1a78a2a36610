/* The offset map of log compaction. It knows which records are outdated by a later record with the same key,
 * within a limited amount of memory. The first phase of compaction fills the map, and the second phase
 * queries it. The "dirty" offsets are those that aren't compacted yet.
 *
 * A hash table has the last offset of each key. It stores a hash of 128 bits in place of the key, so a slot
 * takes 24 bytes whatever the key's length. If two keys had the same hash, compaction would wrongly delete
 * the older key's record. So nobody must be able to construct such keys: the hash is SipHash-2-4-128, with a
 * new random key for each compaction. (Kafka uses MD5, for which anyone can construct collisions.)
 *
 * In addition, a bitmap marks each offset that a later offset has replaced in the table. So the second phase
 * needn't look up the key of a dirty record, and doesn't decompress a batch whose records are all outdated.
 * The bitmap covers as many of the dirty offsets as its share of the memory allows.
 *
 * Loop:   any, but one at a time.
 * Memory: at most the `bytes` given to clean_map_open(). The table grows with the number of keys. */
#pragma once
#include "base/mem.h"

enum { CLEAN_MAP_QUEUE = 64 };

struct clean_slot {
    uint64_t hash[2];
    /* The key's last offset + 1, or 0 if the slot is free. While the table grows, the value is negative until
     * the key has moved to its new slot. */
    int64_t next;
};

struct clean_map {
    struct heap *heap;
    uint64_t key[2];
    struct clean_slot *slots;
    uint64_t n_slots;
    uint64_t n_slots_max;
    uint64_t n;
    uint64_t n_max; /* the most keys that the map takes: 90% of n_slots_max */
    /* The latest keys from clean_map_put(), which aren't in the hash table yet. These keys are inserted
     * together, so that the CPU's cache misses for their slots overlap. */
    struct clean_slot queue[CLEAN_MAP_QUEUE];
    uint32_t queued;
    uint8_t *bitmap;
    int64_t bitmap_from;
    int64_t bitmap_upto; /* exclusive */
};

/* Initializes a map of at most `bytes` for the offsets [from, upto). However small `bytes` is, the map has
 * room for at least one record key. `key` is the random key of the hash function. */
void clean_map_open(struct clean_map *m, struct heap *h, int64_t from, int64_t upto, uint64_t bytes,
                    const uint64_t key[2]);
void clean_map_drop(struct clean_map *m);
/* Stores `offset` as the key's last offset, unless the map has a higher one. Returns false if the key is new
 * and the map is full. */
bool clean_map_put(struct clean_map *m, struct slice key, int64_t offset);
/* Returns the key's last offset, or -1 if the key isn't in the map. */
int64_t clean_map_get(struct clean_map *m, struct slice key);

/* Returns how many offsets in [first, last] have a record that a later record with the same key has outdated.
 * Returns -1 if the map's bitmap doesn't cover that whole range. */
int64_t clean_map_count_outdated(struct clean_map *m, int64_t first, int64_t last);
/* Stops using the bitmap of outdated offsets. The bitmap is right only if each record has a higher offset
 * than the record before, so call this when a record breaks that order. */
void clean_map_drop_bitmap(struct clean_map *m);
