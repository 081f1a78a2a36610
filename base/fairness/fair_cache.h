/* Chooses what leaves a cache that users share, so that one user can't push out the entries of the others.
 *
 * A user holds each entry that it has used, and counts with the whole size of that entry. When the cache is too large, the user who holds
 * the most bytes gives up the entry that it has used least recently. An entry leaves when its last holder has given it up.
 *
 * Loop:   one at a time.
 * Memory: the caller owns the entries and finds them; each embeds a struct cache_entry. `bytes` includes the bookkeeping.
 * Always: a user loses an entry only while no other user holds more. So each of n users keeps 1/n of the cache, whatever the others do */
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
void fair_cache_drop(struct fair_cache *c); /* it must be empty */

void cache_entry_init(struct cache_entry *e); /* it has no size, and is in no cache */
static inline bool cache_entry_is_held(const struct cache_entry *e)
{
    return !list_empty(&e->holds);
}

/* Adds the entry if nobody holds it. `user` is a hash of the name. */
void fair_cache_use(struct fair_cache *c, struct cache_entry *e, uint64_t user);
void fair_cache_resize(struct fair_cache *c, struct cache_entry *e, size_t bytes); /* held or not */
void fair_cache_remove(struct fair_cache *c, struct cache_entry *e);               /* held or not */
/* Removes an entry, and returns it. NULL: the cache has at most `bytes_max` now. */
struct cache_entry *fair_cache_evict(struct fair_cache *c, size_t bytes_max);
