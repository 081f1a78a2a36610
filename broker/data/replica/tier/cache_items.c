#include "broker/data/replica/tier/cache_items.h"
#include "broker/data/replica/partitions_internal.h"
#include "broker/data/replica/tier/cache_file.h"
#include "broker/node/bucket_health.h"

enum {
    /* Rule 1 of cache.h: a loop's memory is this minimum plus 1/128 of its bytes on disk. */
    MEMORY_BYTES_MIN = 2 << 20,
    MEMORY_PART = 128
};

/* Closing a block's file frees its pages and its space, which may wait for the disk. So the pool does it. */
struct closing {
    struct pool_job job;
    struct tier_cache *cache;
    struct file *file;
};

/* ---- limits ---- */

int64_t cache_part_of(const struct tier_cache *c, int64_t limit)
{
    const int loops = c->owner->node->tier_downloads->loops_with_items;

    return limit / max(loops, 1);
}

int64_t cache_cost_max(const struct tier_cache *c)
{
    return cache_part_of(c, config_int(c->owner->node->config, C_bucket_cache_bytes));
}

/* Other loops may have more than their parts until their timers run next. So the node's limit is checked
 * too. */
bool cache_has_room(const struct tier_cache *c, int64_t cost)
{
    const struct node *node = c->owner->node;
    const int64_t of_others = node->tier_downloads->cost - c->pinned - c->evictable;

    return c->pinned + cost <=
           min(cache_cost_max(c), config_int(node->config, C_bucket_cache_bytes) - of_others);
}

int64_t block_cost(const struct tier_cache *c, int64_t bytes)
{
    return max(bytes, c->file_cost);
}

int64_t item_cost(const struct tier_cache *c, const struct item *it)
{
    return it->content.span.kind == SPAN_BLOCK ? block_cost(c, it->content.span.bytes) : 0;
}

size_t cache_memory_max(const struct tier_cache *c)
{
    return MEMORY_BYTES_MIN + (size_t)cache_cost_max(c) / MEMORY_PART;
}

/* ---- items ---- */

void item_count(struct tier_cache *c, const struct item *it, int sign)
{
    const struct node *node = c->owner->node;
    const bool is_pinned = it->state == LOADING || it->state == HELD;
    const int64_t cost = sign * item_cost(c, it);
    const bool is_block = cost != 0;

    if (is_pinned) {
        c->n_pinned += is_block ? sign : 0;
        c->pinned += cost;
        node->tier_downloads->cost += cost;
    } else if (it->state == CACHED) {
        c->evictable += cost;
        node->tier_downloads->cost += cost;
    }
    if (it->is_unused && it->state != GONE)
        c->unused += cost;
    if (is_block && item_is_loaded(it)) {
        it->dir->bytes += sign * it->content.span.bytes;
        node->bucket_health->cache_bytes += sign * it->content.span.bytes;
    }
    if (!it->user)
        return;
    it->user->n_items += sign;
    if (it->state != HELD)
        it->user->n_pending += sign;
    if (is_pinned)
        it->user->pinned += cost;
}

/* Notes that nobody waits for the item any more, and frees its user's struct if the user has no other
 * item. */
static void detach_user(struct tier_cache *c, struct item *it)
{
    if (it->user && it->user->n_items == 0)
        heap_free(c->heap, map_remove(&c->users, slice_of(&it->user->id, sizeof(it->user->id))));
    it->user = NULL;
    it->used_ms = cache_now_ms(c);
}

void item_set_state(struct tier_cache *c, struct item *it, enum item_state state)
{
    item_count(c, it, -1);
    list_remove(&it->link);
    it->state = state;
    switch (state) {
    case WANTED:
        turns_add(&c->wanted, it->user->id, &it->link);
        break;
    case AHEAD:
        list_add(&c->ahead, &it->link);
        break;
    case LOADING:
        break;
    case HELD:
        list_add(&c->held, &it->link);
        break;
    case CACHED:
        detach_user(c, it);
        list_add(it->content.file ? &c->cached_blocks : &c->cached_lists, &it->link);
        break;
    case FAILED:
        detach_user(c, it);
        list_add(&c->failed, &it->link);
        break;
    case GONE:
        detach_user(c, it);
        break;
    }
    item_count(c, it, 1);
}

int items_ending_by(const struct cached_partition *cp, enum span_kind kind, int64_t offset)
{
    int low = 0;
    int high = cp->items[kind].n;

    while (low < high) {
        const int middle = (low + high) / 2;

        if (cp->items[kind].v[middle]->content.span.end <= offset)
            low = middle + 1;
        else
            high = middle;
    }
    return low;
}

/* The next item by its end needn't be the right one: pages overlap if they were written anew, and catalogs
 * always do. */
struct item *item_find(const struct cached_partition *cp, enum span_kind kind, int64_t offset)
{
    for (int i = items_ending_by(cp, kind, offset); i < cp->items[kind].n; i++)
        if (cp->items[kind].v[i]->first <= offset)
            return cp->items[kind].v[i];
    return NULL;
}

static void run_closing(struct pool_job *job)
{
    file_unref(container_of(job, struct closing, job)->file);
}

static void on_closed(struct msg *call)
{
    struct closing *closing = container_of(call, struct closing, job.call);
    struct tier_cache *c = closing->cache;

    heap_free(c->owner->node->heap, closing);
    c->n_closings--;
    cache_continue_stop(c);
}

void item_drop_content(struct tier_cache *c, struct item *it)
{
    if (it->content.file && !c->is_stopping) {
        struct closing *closing = heap_alloc(c->owner->node->heap, sizeof(*closing));

        *closing = (struct closing){.cache = c, .file = it->content.file};
        it->content.file = NULL;
        c->n_closings++;
        pool_call(c->owner->loop, &it->dir->closings, &closing->job, run_closing, on_closed);
    }
    span_content_drop(&it->content);
}

void item_remove(struct tier_cache *c, struct item *it)
{
    struct cached_partition *cp = it->partition;
    const enum span_kind kind = it->content.span.kind;
    int i = items_ending_by(cp, kind, it->content.span.end - 1);

    while (cp->items[kind].v[i] != it)
        i++;
    vector_remove(&cp->items[kind], i, 1);
    if (cp->items[kind].n == 0)
        vector_drop(c->heap, &cp->items[kind]);
    if (--cp->n_items == 0)
        heap_free(c->heap, map_remove(&c->partitions, slice_of(&cp->key, sizeof(cp->key))));
    if (c->partitions.count == 0)
        c->owner->node->tier_downloads->loops_with_items--;
    item_set_state(c, it, GONE);
    item_drop_content(c, it);
    heap_free(c->heap, it);
}

void cache_continue_stop(struct tier_cache *c)
{
    if (!c->stop || c->n_downloads > 0 || c->n_closings > 0)
        return;
    /* Removing a partition's last item frees `cp`, so the items are counted beforehand. */
    map_each (struct cached_partition, cp, &c->partitions)
        for (int n = cp->n_items, kind = 0; n > 0; n--) {
            while (cp->items[kind].n == 0)
                kind++;
            item_remove(c, cp->items[kind].v[cp->items[kind].n - 1]);
        }
    loop_return(c->stop);
}

/* ---- directories ---- */

static enum err check_range(struct range_origin *origin, const struct log_range *range)
{
    return cache_file_check(container_of(origin, struct cache_dir, origin)->heap, range);
}

/* May run on any thread. The loop's timer then evicts all blocks of the directory. */
static void note_damage(struct range_origin *origin, const struct log_range *range, enum err err)
{
    container_of(origin, struct cache_dir, origin)->is_damaged = true;
}

struct cache_dir *cache_dir_of(struct tier_cache *c, const struct partition *p)
{
    each_value (known, c->dirs)
        if (known->log_dir == log_directory(p->log))
            return known;

    struct cache_dir *dir = heap_alloc(c->heap, sizeof(*dir));

    dir->origin = (struct range_origin){open_log_origin(p->open)->queue, check_range, note_damage};
    pool_queue_init(&dir->closings, c->owner->node->pool, 1);
    dir->heap = c->owner->node->heap;
    dir->log_dir = log_directory(p->log);
    *vector_add(c->heap, &c->dirs) = dir;
    return dir;
}
