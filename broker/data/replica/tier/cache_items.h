/* The items of the cache for tiered records, and the sums by which the cache keeps its limits. Only cache.c
 * uses this header. cache.h has the states of an item, and the rules.
 *
 * An "item" is one span (span.h) that is downloaded or waits for its download. Only blocks have a "cost",
 * which counts against bucket.cache.bytes. An item is "pinned" while it can't be evicted: during its
 * download, and until its reader has come for it.
 *
 * Loop: the cache's serving loop. */
#pragma once
#include "base/fairness/turns.h"
#include "broker/data/replica/tier/cache.h"
#include "broker/data/replica/tier/read_problem.h"
#include "broker/data/storage/throttle.h"

/* What the caches of all serving loops share. */
struct tier_downloads {
    struct heap *heap;
    struct pool_queue queue;
    struct throttle quota;
    atomic_int loops_with_items, loops_with_problem;
    _Atomic int64_t cost; /* of the pinned and the evictable items of all loops */
};

/* The cache's blocks in one log directory. A block is in its partition's directory, so that a slow disk
 * delays no other disk's readers. */
struct cache_dir {
    struct range_origin origin;
    struct pool_queue closings;
    struct heap *heap;
    const struct log_dir *log_dir;
    int64_t bytes;
    atomic_bool is_damaged; /* true if a read of a block has failed */
};

/* Items are valid for one leader epoch, because in another epoch an offset may have another record. */
struct partition_key {
    struct partition_id id;
    int32_t leader_epoch;
};

/* A partition that has at least one item. */
struct cached_partition {
    struct partition_key key;
    VECTOR(struct item *) items[SPAN_KINDS]; /* sorted by the ends of their spans */
    int n_items;
};

/* A user who waits for at least one item. */
struct cache_user {
    uint64_t id;
    int n_items;
    int n_pending;  /* the items that are WANTED or LOADING */
    int64_t pinned; /* the cost of the user's pinned items */
};

enum item_state { WANTED, AHEAD, LOADING, HELD, CACHED, FAILED, GONE };

struct item {
    struct span_content content; /* while the item is LOADING, the loop reads only content.span */
    enum item_state state;
    struct list link; /* in the cache's list for that state */
    struct cached_partition *partition;
    struct cache_dir *dir;
    uint64_t catalog;        /* the checksum of the catalog that has led to this item */
    int64_t first;           /* the span's first offset, or the start of a gap without batches before it */
    struct cache_user *user; /* the user who waits for the item, or NULL */
    int64_t next_offset;     /* the reader needs the child span with this offset next; -1 if not known */
    int64_t asked_offset;    /* the start of a gap without batches before `next_offset` */
    int64_t used_ms;
    bool is_unused; /* true if the item is read ahead, and nobody has asked for it */
    int64_t streak; /* the bytes that were read in sequence up to the block's end; 0 if it wasn't read */
};

struct tier_cache {
    struct serving_loop *owner;
    struct heap *heap; /* a child heap, which counts the cache's memory */
    struct map partitions, users;
    VECTOR(struct cache_dir *) dirs;
    struct turns wanted;
    struct list ahead, held, failed;
    /* The CACHED items, the least recently used first: blocks, and the spans that list other spans. */
    struct list cached_blocks, cached_lists;
    struct list passed; /* the CACHED blocks that their reader has left behind */
    struct list waiters;
    int64_t pinned, evictable, unused; /* the costs of such items */
    int64_t file_cost;                 /* the least cost of a block */
    int n_pinned, n_downloads, n_closings;
    int64_t download_bytes;
    struct read_problem problem;
    struct timer timer;
    atomic_bool is_stopping;
    struct msg *stop;
};

static inline int64_t cache_now_ms(const struct tier_cache *c)
{
    return loop_now(c->owner->loop) / NS_PER_MS;
}

static inline bool item_is_loaded(const struct item *it)
{
    return it->state == HELD || it->state == CACHED;
}

/* ---- limits ---- */

/* Returns this loop's part of a limit for the node. The loops that have any item divide each limit. */
int64_t cache_part_of(const struct tier_cache *c, int64_t limit);
int64_t cache_cost_max(const struct tier_cache *c);
/* Returns true if `cost` fits into the cache beside the pinned items. */
bool cache_has_room(const struct tier_cache *c, int64_t cost);
/* Returns the cost of a block. A small block costs more than its bytes, so that one limit covers the file
 * descriptors too. */
int64_t block_cost(const struct tier_cache *c, int64_t bytes);
int64_t item_cost(const struct tier_cache *c, const struct item *it);
/* Returns the limit on the cache's memory. Evictions keep the memory below half of it. The rest is for items
 * that can't be evicted. */
size_t cache_memory_max(const struct tier_cache *c);

/* ---- items ---- */

/* Adds the item to all sums if `sign` is 1, or takes it out of them if `sign` is -1. */
void item_count(struct tier_cache *c, const struct item *it, int sign);
/* Moves the item to the end of the list for `state`, and updates the sums. */
void item_set_state(struct tier_cache *c, struct item *it, enum item_state state);
/* Returns how many of the partition's items of one kind end at or before `offset`. */
int items_ending_by(const struct cached_partition *cp, enum span_kind kind, int64_t offset);
/* Returns the partition's item of one kind that has `offset`, or NULL. */
struct item *item_find(const struct cached_partition *cp, enum span_kind kind, int64_t offset);
void item_drop_content(struct tier_cache *c, struct item *it);
/* Frees the item, and its struct cached_partition if that has no other item. */
void item_remove(struct tier_cache *c, struct item *it);
/* If the cache is stopping and no job is left in the pool, frees all items and completes c->stop. */
void cache_continue_stop(struct tier_cache *c);
/* Returns the cache's state for the partition's log directory, and creates it if needed. */
struct cache_dir *cache_dir_of(struct tier_cache *c, const struct partition *p);
