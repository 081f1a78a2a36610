/* The eviction policy of a cache that several users share. It keeps one user from pushing out the entries of
 * the other users.
 *
 * A user "holds" each entry that the user has used, and is counted with the whole size of that entry. When
 * the cache is too large, the user who holds the most bytes releases its least recently used entry. An entry
 * is evicted when its last holder has released it.
 *
 * Loop:   only one event loop at a time may use a cache.
 * Memory: the caller owns the entries, and looks them up by itself. Each entry embeds a struct cache_entry.
 *         fair_cache.bytes includes the memory for this module's bookkeeping.
 * Always: a user loses an entry only while no other user holds more bytes. So each of n users can keep 1/n of
 *         the cache, whatever the other users do. */
#pragma once
#include "base/containers/list.h"
#include "base/containers/map.h"

struct cache_entry {
    struct list holds;
    size_t bytes;
};

struct fair_cache {
    struct map users, holds;
    size_t bytes;
};

void fair_cache_init(struct fair_cache *c, struct heap *heap, uint64_t seed);
void fair_cache_drop(struct fair_cache *c); /* Frees the cache's memory. The cache must be empty. */

/* Initializes an entry with the size 0. The entry isn't in any cache yet. */
void cache_entry_init(struct cache_entry *e);
static inline bool cache_entry_is_held(const struct cache_entry *e)
{
    return !list_empty(&e->holds);
}

/* Notes that `user` has just used the entry, and adds the entry to the cache if it isn't there yet. `user` is
 * a hash of the user's name. */
void fair_cache_use(struct fair_cache *c, struct cache_entry *e, uint64_t user);
/* Sets the entry's size, whether or not the entry is in the cache. */
void fair_cache_resize(struct fair_cache *c, struct cache_entry *e, size_t bytes);
/* Removes the entry from the cache. The entry needn't be in the cache. */
void fair_cache_remove(struct fair_cache *c, struct cache_entry *e);
/* If the cache is larger than `bytes_max`, evicts one entry and returns that entry. Returns NULL once the
 * cache has at most `bytes_max` bytes. */
struct cache_entry *fair_cache_evict(struct fair_cache *c, size_t bytes_max);
