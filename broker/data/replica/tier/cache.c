/* Readers only add and mark items. Evictions and downloads begin in a callback of their own, on_timer(). */
#include "broker/data/replica/tier/cache.h"
#include "broker/data/replica/partitions_internal.h"
#include "broker/data/replica/tier/cache_file.h"
#include "broker/data/replica/tier/read_problem.h"
#include "broker/data/replica/tier/tier.h"
#include "broker/data/storage/throttle.h"
#include "broker/node/bucket_health.h"

enum {
    MEMORY_BYTES_MIN = 2 << 20,
    MEMORY_PART = 128,
    FILES_PART = 32,
    FREE_SPACE_PART = 4,
    ITEMS_BEYOND_LIMITS = 8,  /* rule 2 */
    DOWNLOAD_BYTES = 4 << 20, /* each thread has this much in memory */
    AHEAD_FACTOR = 4,
    AHEAD_BYTES = 64 << 20,
    AHEAD_SPANS = 128,
    BEHIND_BYTES = 16 << 20
};
enum {
    TICK_MS = 100,
    RETRY_MS = 1000,
    HOLD_MS = 2000, /* after a reader has last asked */
    UNUSED_MS = 300000,
    CROWDED_UNUSED_MS = 30000
};

struct tier_downloads {
    struct heap *heap;
    struct pool_queue queue;
    struct throttle quota;
    atomic_int loops_with_items, loops_with_problem;
    _Atomic int64_t cost; /* pinned or evictable, in all loops */
};

/* A block is in its partition's log directory, so a slow disk delays no other. */
struct cache_dir {
    struct range_origin origin;
    struct pool_queue closings;
    struct heap *heap;
    const struct log_dir *log_dir;
    int64_t bytes;
    atomic_bool is_damaged;
};

/* An offset keeps its record for as long as the partition keeps its leader epoch. */
struct partition_key {
    struct partition_id id;
    int32_t leader_epoch;
};

struct cached_partition {
    struct partition_key key;
    VECTOR(struct item *) items[SPAN_KINDS]; /* by their ends */
    int n_items;
};

struct cache_user {
    uint64_t id;
    int n_items, n_pending; /* the latter are WANTED or LOADING */
    int64_t pinned;
};

enum item_state { WANTED, AHEAD, LOADING, HELD, CACHED, FAILED, GONE };

struct item {
    struct span_content content; /* while it is LOADING, the loop only reads its span */
    enum item_state state;
    struct list link; /* in the list for its state */
    struct cached_partition *partition;
    struct cache_dir *dir;
    uint64_t catalog;        /* the checksum of the one that has led to it */
    int64_t first;           /* the span's, or the beginning of a gap before it */
    struct cache_user *user; /* who waits for it; NULL: nobody */
    int64_t next_offset;     /* the span with this offset is wanted next; -1: none */
    int64_t asked_offset;    /* where a gap before that begins */
    int64_t used_ms;
    bool is_unused; /* it was read ahead, and nobody has asked for it */
    int64_t streak; /* the bytes that were read in sequence up to its end; 0: it wasn't read */
};

struct download {
    struct pool_job job;
    struct tier_cache *cache;
    struct bucket_call call;
    const char *dir;
    struct span_content *contents[SPANS_PER_LOAD];
    int n;
    int64_t bytes;
    enum err err;
};

/* Closing a block's file frees its pages and its space, which may wait for the disk. */
struct closing {
    struct pool_job job;
    struct tier_cache *cache;
    struct file *file;
};

struct waiter {
    struct list link;
    struct partition_id id;
    int64_t since_ms;
    struct msg *call;
};

struct tier_cache {
    struct serving_loop *owner;
    struct heap *heap; /* counts its memory */
    struct map partitions, users;
    VECTOR(struct cache_dir *) dirs;
    struct turns wanted;
    struct list ahead, held, failed;
    struct list cached_blocks, cached_lists; /* the least recently used first */
    struct list passed;                      /* cached blocks that their reader has left behind */
    struct list waiters;
    /* Sums of item_cost(). Items that are LOADING or HELD are pinned. */
    int64_t pinned, evictable, unused;
    int64_t file_cost; /* the least for a block */
    int n_pinned, n_downloads, n_closings;
    int64_t download_bytes;
    struct read_problem problem;
    struct timer timer;
    atomic_bool is_stopping;
    struct msg *stop;
};

static int64_t now_ms(const struct tier_cache *c)
{
    return loop_now(c->owner->loop) / NS_PER_MS;
}

static void run_after(struct tier_cache *c, int64_t ms)
{
    if (!c->is_stopping)
        timer_set(c->owner->loop, &c->timer, loop_now(c->owner->loop) + ms * NS_PER_MS);
}

/* ---- limits ---- */

/* The loops that have any item divide each limit. */
static int64_t part_of(const struct tier_cache *c, int64_t limit)
{
    const int loops = c->owner->node->tier_downloads->loops_with_items;

    return limit / max(loops, 1);
}

static int64_t cost_max(const struct tier_cache *c)
{
    return part_of(c, config_int(c->owner->node->config, C_bucket_cache_bytes));
}

/* Beside the pinned items. Other loops may have more than their parts until their next timers. */
static bool has_room(const struct tier_cache *c, int64_t cost)
{
    const struct node *node = c->owner->node;
    const int64_t of_others = node->tier_downloads->cost - c->pinned - c->evictable;

    return c->pinned + cost <= min(cost_max(c), config_int(node->config, C_bucket_cache_bytes) - of_others);
}

/* A small block costs more than its bytes, so that one limit covers the descriptors too. */
static int64_t block_cost(const struct tier_cache *c, int64_t bytes)
{
    return max(bytes, c->file_cost);
}

static int64_t item_cost(const struct tier_cache *c, const struct item *it)
{
    return it->content.span.kind == SPAN_BLOCK ? block_cost(c, it->content.span.bytes) : 0;
}

/* Evictions keep the memory below half of the limit. The rest is for items that can't be evicted. */
static size_t memory_max(const struct tier_cache *c)
{
    return MEMORY_BYTES_MIN + (size_t)cost_max(c) / MEMORY_PART;
}

/* ---- items ---- */

/* sign: 1 adds the item to all sums, -1 takes it out. */
static void count_item(struct tier_cache *c, const struct item *it, int sign)
{
    const bool is_pinned = it->state == LOADING || it->state == HELD;
    const int64_t cost = sign * item_cost(c, it);

    c->n_pinned += is_pinned && cost ? sign : 0;
    c->pinned += is_pinned ? cost : 0;
    c->evictable += it->state == CACHED ? cost : 0;
    c->owner->node->tier_downloads->cost += is_pinned || it->state == CACHED ? cost : 0;
    c->unused += it->is_unused && it->state != GONE ? cost : 0;
    if (cost && (it->state == HELD || it->state == CACHED)) {
        it->dir->bytes += sign * it->content.span.bytes;
        c->owner->node->bucket_health->cache_bytes += sign * it->content.span.bytes;
    }
    if (it->user) {
        it->user->n_items += sign;
        it->user->n_pending += it->state == HELD ? 0 : sign;
        it->user->pinned += is_pinned ? cost : 0;
    }
}

static void set_state(struct tier_cache *c, struct item *it, enum item_state state)
{
    count_item(c, it, -1);
    list_remove(&it->link);
    it->state = state;
    if (state == CACHED || state == FAILED || state == GONE) {
        if (it->user && it->user->n_items == 0)
            heap_free(c->heap, map_remove(&c->users, slice_of(&it->user->id, sizeof(it->user->id))));
        it->user = NULL;
        it->used_ms = now_ms(c);
    }
    if (state == WANTED)
        turns_add(&c->wanted, it->user->id, &it->link);
    else if (state == CACHED)
        list_add(it->content.file ? &c->cached_blocks : &c->cached_lists, &it->link);
    else if (state == AHEAD || state == HELD || state == FAILED)
        list_add(state == AHEAD ? &c->ahead : state == HELD ? &c->held : &c->failed, &it->link);
    count_item(c, it, 1);
}

static bool is_loaded(const struct item *it)
{
    return it->state == HELD || it->state == CACHED;
}

static int count_ending_by(const struct cached_partition *cp, enum span_kind kind, int64_t offset)
{
    int low = 0, high = cp->items[kind].n;

    while (low < high) {
        const int middle = (low + high) / 2;

        if (cp->items[kind].v[middle]->content.span.end <= offset)
            low = middle + 1;
        else
            high = middle;
    }
    return low;
}

/* Pages overlap if they were written anew, and catalogs always do. */
static struct item *find_item(const struct cached_partition *cp, enum span_kind kind, int64_t offset)
{
    for (int i = count_ending_by(cp, kind, offset); i < cp->items[kind].n; i++)
        if (cp->items[kind].v[i]->first <= offset)
            return cp->items[kind].v[i];
    return NULL;
}

static void continue_stop(struct tier_cache *c);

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
    continue_stop(c);
}

static void drop_content(struct tier_cache *c, struct item *it)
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

static void remove_item(struct tier_cache *c, struct item *it)
{
    struct cached_partition *cp = it->partition;
    const enum span_kind kind = it->content.span.kind;
    int i = count_ending_by(cp, kind, it->content.span.end - 1);

    while (cp->items[kind].v[i] != it)
        i++;
    vector_remove(&cp->items[kind], i, 1);
    if (cp->items[kind].n == 0)
        vector_drop(c->heap, &cp->items[kind]);
    if (--cp->n_items == 0)
        heap_free(c->heap, map_remove(&c->partitions, slice_of(&cp->key, sizeof(cp->key))));
    c->owner->node->tier_downloads->loops_with_items -= c->partitions.count == 0;
    set_state(c, it, GONE);
    drop_content(c, it);
    heap_free(c->heap, it);
}

/* ---- directories ---- */

static enum err check_range(struct range_origin *origin, const struct log_range *range)
{
    return cache_file_check(container_of(origin, struct cache_dir, origin)->heap, range);
}

static void note_damage(struct range_origin *origin, enum err err)
{
    container_of(origin, struct cache_dir, origin)->is_damaged = true;
}

static struct cache_dir *dir_of(struct tier_cache *c, const struct partition *p)
{
    struct cache_dir *dir;

    for (int i = 0; i < c->dirs.n; i++)
        if (c->dirs.v[i]->log_dir == log_directory(p->log))
            return c->dirs.v[i];
    dir = heap_alloc(c->heap, sizeof(*dir));
    dir->origin = (struct range_origin){open_log_origin(p->open)->queue, check_range, note_damage};
    pool_queue_init(&dir->closings, c->owner->node->pool, 1);
    dir->heap = c->owner->node->heap;
    dir->log_dir = log_directory(p->log);
    return *vector_add(c->heap, &c->dirs) = dir;
}

struct range_origin *tier_cache_origin(const struct span_content *block)
{
    return &container_of(block, struct item, content)->dir->origin;
}

/* ---- telling readers ---- */

static void return_waiter(struct tier_cache *c, struct waiter *w)
{
    list_remove(&w->link);
    loop_return(w->call);
    heap_free(c->owner->node->heap, w);
}

static void wake_readers(struct tier_cache *c, const struct partition_id *id)
{
    struct partition *p = partition_find_loaded(c->owner->partitions, id);

    if (p)
        watchers_wake_consumers(p);
    list_each_safe (link, &c->waiters) {
        struct waiter *w = container_of(link, struct waiter, link);

        if (slice_eq(partition_id_key(&w->id), partition_id_key(id)))
            return_waiter(c, w);
    }
}

void tier_cache_await(const struct partition *p, struct msg *call)
{
    struct tier_cache *c = p->all->owner->tier_cache;
    struct waiter *w = heap_alloc(c->owner->node->heap, sizeof(*w));

    *w = (struct waiter){.id = p->id, .since_ms = now_ms(c), .call = call};
    list_add(&c->waiters, &w->link);
    run_after(c, 0);
}

/* ---- finding the span of an offset ---- */

/* The smallest span that is known to have an offset. */
struct place {
    struct tier_cache *cache;
    const struct partition *partition;
    struct partition_key key;
    struct span span;
    struct item *item;   /* NULL: it has none yet */
    struct item *parent; /* which lists it then, unless it is the catalog */
};

/* Returns false if the metadata has no catalog for the offset. */
static bool locate(const struct partition *p, int64_t offset, struct place *at)
{
    struct tier_cache *c = p->all->owner->tier_cache;
    const struct cached_partition *cp;
    const struct image_tier *tier;
    const struct span *child;
    struct item *it = NULL;

    *at = (struct place){.cache = c, .partition = p, .key = {p->id, p->rep.leader_epoch}};
    cp = map_get(&c->partitions, slice_of(&at->key, sizeof(at->key)));
    for (enum span_kind kind = 0; cp && !it && kind < SPAN_KINDS; kind++)
        it = find_item(cp, kind, offset);
    if (!it) {
        if (!(tier = partition_tier(p)) || offset < tier->start || offset >= tier->end)
            return false;
        at->span = (struct span){SPAN_CATALOG, tier->start, tier->end,
                                 tier->oldest_end ? tier->max_timestamp : INT64_MAX, .bytes = tier->bytes};
        return object_ref_decode(tier->catalog, &at->span.catalog);
    }
    if (it->state == CACHED)
        set_state(c, it, CACHED);
    child = is_loaded(it) ? span_child_at(&it->content, offset) : NULL;
    at->span = child ? *child : it->content.span;
    at->item = child ? NULL : it;
    at->parent = child ? it : NULL;
    return true;
}

static void add_item(struct place *at)
{
    struct tier_cache *c = at->cache;
    struct cached_partition *cp = map_get(&c->partitions, slice_of(&at->key, sizeof(at->key)));
    struct item *it = at->item = heap_alloc(c->heap, sizeof(*it));
    const enum span_kind kind = at->span.kind;

    c->owner->node->tier_downloads->loops_with_items += c->partitions.count == 0;
    if (!cp) {
        cp = heap_alloc(c->heap, sizeof(*cp));
        cp->key = at->key;
        map_put(&c->partitions, slice_of(&cp->key, sizeof(cp->key)), cp);
    }
    *it = (struct item){.state = GONE,
                        .partition = cp,
                        .dir = dir_of(c, at->partition),
                        .catalog = at->parent ? at->parent->catalog : at->span.catalog.checksum,
                        .first = at->span.first,
                        .next_offset = -1,
                        .is_unused = true};
    span_content_init(&it->content, c->heap, &at->span, at->parent ? &at->parent->content : NULL);
    list_init(&it->link);
    *vector_insert(c->heap, &cp->items[kind], count_ending_by(cp, kind, at->span.end)) = it;
    cp->n_items++;
    set_state(c, it, AHEAD);
    run_after(c, 0);
}

/* ---- readers ---- */

static void mark_used(struct tier_cache *c, struct item *it, struct cache_user *waiting)
{
    count_item(c, it, -1);
    it->is_unused = false;
    it->user = waiting;
    count_item(c, it, 1);
}

/* A user who has too many downloads pending gets no more, and has to ask again. */
static void want(struct place *at, uint64_t user_id)
{
    struct tier_cache *c = at->cache;
    struct cache_user *user = map_get(&c->users, slice_of(&user_id, sizeof(user_id)));

    if (!at->item && user &&
        (user->n_pending >= config_int(c->owner->config, C_remote_log_reader_max_pending_tasks) ||
         (user->n_pending > 0 && heap_used(c->heap) > memory_max(c))))
        return;
    if (!at->item)
        add_item(at);
    at->item->used_ms = now_ms(c);
    if (at->item->user)
        return;
    if (!user) {
        user = heap_alloc(c->heap, sizeof(*user));
        user->id = user_id;
        map_put(&c->users, slice_of(&user->id, sizeof(user->id)), user);
    }
    mark_used(c, at->item, user);
    if (at->item->state == AHEAD)
        set_state(c, at->item, WANTED);
    run_after(c, 0);
}

static enum err failure_for(const struct tier_cache *c, const struct read_terms *terms)
{
    return terms->gives_up || c->is_stopping ? E_KAFKA_STORAGE_ERROR : E_REMOTE;
}

static enum err report_hole(const struct place *at, const struct read_terms *terms, int64_t offset)
{
    const struct span hole = {.first = offset, .end = partition_local_start(at->partition)};

    read_problem_note_failure(&at->cache->problem, &at->key.id, &hole,
                              "neither this broker nor the bucket's catalog has them");
    run_after(at->cache, 0);
    return failure_for(at->cache, terms);
}

static void release(struct tier_cache *c, struct item *it)
{
    if (it && it->state == HELD) {
        set_state(c, it, CACHED);
        run_after(c, 0);
    }
}

/* E_OK: at->item is loaded. */
static enum err obtain(struct place *at, const struct read_terms *terms)
{
    struct tier_cache *c = at->cache;
    struct item *it = at->item;

    if (c->is_stopping || (it && it->state == FAILED))
        return failure_for(c, terms);
    if (!it || !is_loaded(it)) {
        want(at, terms->user);
        if (at->item)
            release(c, at->parent);
        return E_REMOTE;
    }
    if (it->dir->is_damaged) {
        run_after(c, 0);
        return E_REMOTE;
    }
    release(c, it);
    mark_used(c, it, NULL);
    return E_OK;
}

/* A long sequence would fill the cache, push recent records out of the page cache, and be written to the
 * disk, mostly for nobody. */
static void leave_behind(struct tier_cache *c, const struct item *block)
{
    struct item *const *v = block->partition->items[SPAN_BLOCK].v;
    int i = count_ending_by(block->partition, SPAN_BLOCK, block->content.span.first) - 1;

    for (int64_t streak = block->streak - block->content.span.bytes;
         i >= 0 && streak > 0 && v[i]->streak == streak; streak -= v[i--]->content.span.bytes) {
        if (block->streak - streak < BEHIND_BYTES || v[i]->state != CACHED)
            continue;
        list_remove(&v[i]->link);
        list_add(&c->passed, &v[i]->link);
        run_after(c, 0);
    }
}

static void extend_sequence(struct tier_cache *c, struct item *block)
{
    const struct item *before = find_item(block->partition, SPAN_BLOCK, block->content.span.first - 1);

    block->streak = block->content.span.bytes + (before ? before->streak : 0);
    leave_behind(c, block);
}

/* The more is read ahead and unused, the less each reader gets. So they share half of the cache. */
static int64_t window_after(const struct tier_cache *c, const struct item *block)
{
    const int64_t room = min(cost_max(c) / 2 - c->unused, AHEAD_BYTES);

    return min(AHEAD_FACTOR * (block->streak - block->content.span.bytes), room);
}

/* The window is filled in steps of a whole download, because each request has its price. */
static void read_ahead(const struct partition *p, struct item *block)
{
    struct tier_cache *c = p->all->owner->tier_cache;
    int64_t offset = block->content.span.end, left = window_after(c, block), left_in_step = 0;
    const int64_t step = min(left / 2, DOWNLOAD_BYTES);
    struct place at;

    for (int i = 0;
         i < AHEAD_SPANS && left > 0 && offset < partition_local_start(p) && locate(p, offset, &at); i++) {
        if (!at.item && at.span.kind == SPAN_BLOCK) {
            if (at.span.bytes > left_in_step)
                left_in_step = step;
            if (left_in_step > left || c->unused + block_cost(c, at.span.bytes) > cost_max(c) / 2)
                return;
            left_in_step -= at.span.bytes;
        }
        if (!at.item && heap_used(c->heap) < memory_max(c))
            add_item(&at);
        left -= at.span.bytes;
        offset = at.span.end;
    }
}

/* A reader has found no batch from `asked` up to `next`, which is in the item. The next block takes over that
 * gap, because a small cache may not have room for the blocks on both sides of it. */
static void note_reader(struct item *it, int64_t asked, int64_t next)
{
    if (it->content.span.kind == SPAN_BLOCK) {
        it->first = min(it->first, asked);
    } else if (it->next_offset < 0) {
        it->asked_offset = asked;
        it->next_offset = next;
    }
}

enum err tier_cache_find_block(const struct partition *p, const struct read_terms *terms, int64_t offset,
                               const struct span_content **out)
{
    struct place at;

    for (int64_t next = offset; next < partition_local_start(p); next = at.span.end) {
        const enum err err = locate(p, next, &at) ? obtain(&at, terms) : report_hole(&at, terms, next);

        if (at.item)
            note_reader(at.item, offset, next);
        if (err)
            return err;
        if (next < at.item->content.batches_end) {
            if (at.item->streak == 0)
                extend_sequence(at.cache, at.item);
            read_ahead(p, at.item);
            *out = &at.item->content;
            return E_OK;
        }
    }
    return E_EOF;
}

enum err tier_cache_search_block(const struct partition *p, const struct read_terms *terms, int64_t *offset,
                                 int64_t end, span_filter_fn passes, void *arg,
                                 const struct span_content **out)
{
    struct place at;
    enum err err;

    for (; *offset < end; *offset = at.span.end) {
        if (!locate(p, *offset, &at))
            return report_hole(&at, terms, *offset);
        if (passes(arg, &at.span))
            continue;
        if ((err = obtain(&at, terms)))
            return err;
        *out = &at.item->content;
        if ((*out)->file)
            return E_OK;
    }
    return E_EOF;
}

/* ---- the end of a download ---- */

/* The reader may come back only much later, so the way down to its block doesn't wait for it. */
static void want_next_span(struct tier_cache *c, struct item *it)
{
    const struct partition *p = partition_find_loaded(c->owner->partitions, &it->partition->key.id);
    const int64_t asked_ms = it->used_ms;
    struct place at;

    if (!p || it->next_offset < 0 || !locate(p, it->next_offset, &at) || at.parent != it)
        return;
    if (obtain(&at, &(struct read_terms){.user = it->user->id}) == E_REMOTE && at.item) {
        note_reader(at.item, it->asked_offset, it->next_offset);
        at.item->used_ms = asked_ms;
    }
}

static void finish_item(struct tier_cache *c, struct item *it)
{
    const int64_t briefly_held = now_ms(c) - HOLD_MS + TICK_MS;

    read_problem_note_success(&c->problem, &it->partition->key.id, &it->content.span);
    set_state(c, it, it->user ? HELD : CACHED);
    it->used_ms = max(it->used_ms, briefly_held);
    if (it->user)
        want_next_span(c, it);
}

/* The current catalog may name other objects for the same offsets. The failed item keeps `cp` alive. */
static void forget_older_catalogs(struct tier_cache *c, const struct cached_partition *cp)
{
    const struct image_tier *tier = image_tier(c->owner->image, cp->key.id.topic_id, cp->key.id.index);
    struct object_ref current;

    if (!tier || !object_ref_decode(tier->catalog, &current))
        return;
    for (enum span_kind kind = SPAN_RUN; kind < SPAN_KINDS; kind++)
        for (int i = cp->items[kind].n - 1; i >= 0; i--)
            if (is_loaded(cp->items[kind].v[i]) && cp->items[kind].v[i]->catalog != current.checksum)
                remove_item(c, cp->items[kind].v[i]);
}

static void fail_item(struct tier_cache *c, struct item *it, const char *why)
{
    if (it->user && !c->is_stopping)
        read_problem_note_failure(&c->problem, &it->partition->key.id, &it->content.span, why);
    drop_content(c, it);
    set_state(c, it, FAILED);
    forget_older_catalogs(c, it->partition);
}

static void continue_stop(struct tier_cache *c)
{
    if (!c->stop || c->n_downloads > 0 || c->n_closings > 0)
        return;
    map_each (struct cached_partition, cp, &c->partitions)
        for (int n = cp->n_items, kind = 0; n > 0; n--) {
            while (cp->items[kind].n == 0)
                kind++;
            remove_item(c, cp->items[kind].v[cp->items[kind].n - 1]);
        }
    loop_return(c->stop);
}

/* This replica has offloaded the records, but another may still have them. */
static void note_lost_item(const struct tier_cache *c, const struct item *it)
{
    const struct partition *p = partition_find_loaded(c->owner->partitions, &it->partition->key.id);

    if (p && p->rep.n > 0 && it->user && !c->is_stopping)
        tier_suspect_loss(p, it->content.span.first);
}

static void on_downloaded(struct msg *call)
{
    struct download *d = container_of(call, struct download, job.call);
    struct tier_cache *c = d->cache;

    for (int i = 0; i < d->n; i++) {
        struct item *it = container_of(d->contents[i], struct item, content);

        if (it->user)
            wake_readers(c, &it->partition->key.id);
        if (object_is_lost(d->err))
            note_lost_item(c, it);
        if (d->err)
            fail_item(c, it, d->call.why);
        else
            finish_item(c, it);
    }
    c->download_bytes -= d->bytes;
    heap_free(c->owner->node->heap, d);
    run_after(c, 0);
    c->n_downloads--;
    continue_stop(c);
}

/* ---- the beginning of a download ---- */

static struct throttle_rate quota_rate(const struct config *config)
{
    return (struct throttle_rate){
        .bytes = config_int(config, C_remote_log_manager_fetch_max_bytes_per_second),
        .window_ns = NS_PER_S * config_int(config, C_remote_log_manager_fetch_quota_window_size_seconds),
        .windows = (int)config_int(config, C_remote_log_manager_fetch_quota_window_num)};
}

static void run_download(struct pool_job *job)
{
    struct download *d = container_of(job, struct download, job);

    d->err = spans_load(&d->call, d->dir, d->contents, d->n);
}

static bool may_join(const struct download *d, const struct item *it)
{
    return it && it->state == AHEAD && d->n < SPANS_PER_LOAD &&
           spans_are_adjacent_blocks(&d->contents[d->n - 1]->span, &it->content.span) &&
           d->bytes + it->content.span.bytes <= DOWNLOAD_BYTES && has_room(d->cache, item_cost(d->cache, it));
}

static void begin_download(struct tier_cache *c, struct item *it)
{
    const struct throttle_rate rate = quota_rate(c->owner->config);
    const struct node *node = c->owner->node;
    struct download *d = heap_alloc(node->heap, sizeof(*d));

    d->cache = c;
    d->call = (struct bucket_call){.bucket = node->bucket, .heap = node->heap, .canceled = &c->is_stopping};
    d->dir = it->dir->log_dir->path;
    do {
        set_state(c, it, LOADING);
        d->contents[d->n++] = &it->content;
        d->bytes += it->content.span.kind == SPAN_BLOCK ? it->content.span.bytes : 0;
        it = find_item(it->partition, SPAN_BLOCK, it->content.span.end);
    } while (may_join(d, it));
    while (d->bytes > 0 && c->evictable > 0 && !has_room(c, c->evictable))
        remove_item(c, list_first(&c->cached_blocks, struct item, link));
    c->n_downloads++;
    c->download_bytes += d->bytes;
    throttle_add(&node->tier_downloads->quota, &rate, d->bytes, loop_now(c->owner->loop));
    pool_call(c->owner->loop, &node->tier_downloads->queue, &d->job, run_download, on_downloaded);
}

static bool user_may_download(uint64_t id, void *arg)
{
    const struct tier_cache *c = arg;
    const struct cache_user *user = map_get(&c->users, slice_of(&id, sizeof(id)));

    return has_room(c, user->pinned + block_cost(c, BLOCK_BYTES)) ||
           (user->pinned == 0 && c->n_pinned < ITEMS_BEYOND_LIMITS);
}

static struct item *take_next_item(struct tier_cache *c, bool may_read_ahead)
{
    struct list *wanted = turns_take_if(&c->wanted, user_may_download, c);
    struct item *ahead = list_first(&c->ahead, struct item, link);

    if (wanted)
        return container_of(wanted, struct item, link);
    return ahead && may_read_ahead && has_room(c, item_cost(c, ahead)) ? ahead : NULL;
}

/* Reading ahead leaves one thread free. */
static void begin_downloads(struct tier_cache *c)
{
    const int64_t threads = config_int(c->owner->config, C_remote_log_reader_threads);
    const struct throttle_rate rate = quota_rate(c->owner->config);
    struct tier_downloads *shared = c->owner->node->tier_downloads;
    struct item *it;

    pool_queue_resize(&shared->queue, (int)threads);
    while (c->n_downloads < threads && c->download_bytes < threads * DOWNLOAD_BYTES &&
           !throttle_exceeded(&shared->quota, &rate, loop_now(c->owner->loop)) &&
           (it = take_next_item(c, c->n_downloads == 0 || c->n_downloads < threads - 1)))
        begin_download(c, it);
}

/* ---- evictions ---- */

static void evict_from_dir(struct tier_cache *c, struct list *items, struct cache_dir *dir, int64_t bytes_max)
{
    list_each_safe (link, items) {
        struct item *it = container_of(link, struct item, link);

        if (dir->bytes <= bytes_max)
            return;
        if (it->dir == dir && it->content.file) {
            wake_readers(c, &it->partition->key.id);
            remove_item(c, it);
        }
    }
}

static void check_dir(struct tier_cache *c, struct cache_dir *dir)
{
    const struct node *node = c->owner->node;
    int64_t bytes_free, bytes;

    if (atomic_exchange(&dir->is_damaged, false) || dir->log_dir->offline) {
        evict_from_dir(c, &c->held, dir, 0);
        evict_from_dir(c, &c->cached_blocks, dir, 0);
    } else if (dir->bytes > 0 && !path_space(node->io, dir->log_dir->path, &bytes_free, &bytes)) {
        evict_from_dir(c, &c->cached_blocks, dir, part_of(c, bytes_free / FREE_SPACE_PART));
    }
}

static struct item *least_recently_used(const struct tier_cache *c)
{
    struct item *block = list_first(&c->cached_blocks, struct item, link);
    struct item *list = list_first(&c->cached_lists, struct item, link);

    return !block || (list && list->used_ms <= block->used_ms) ? list : block;
}

static bool must_evict(const struct tier_cache *c, const struct item *oldest)
{
    /* What was read ahead for readers who have left must not keep the others from reading ahead. */
    const int64_t keep_ms = c->unused > cost_max(c) / 4 ? CROWDED_UNUSED_MS : UNUSED_MS;

    return heap_used(c->heap) > memory_max(c) / 2 || now_ms(c) - oldest->used_ms >= keep_ms;
}

static void evict(struct tier_cache *c)
{
    struct item *it;

    while ((it = list_first(&c->passed, struct item, link)))
        remove_item(c, it);
    for (int i = 0; i < c->dirs.n; i++)
        check_dir(c, c->dirs.v[i]);
    while ((it = least_recently_used(c)) && must_evict(c, it))
        remove_item(c, it);
    /* Its part may have shrunk. The newest block stays, because its reader may need it again. */
    while ((it = list_first(&c->cached_blocks, struct item, link)) && c->evictable > item_cost(c, it) &&
           c->pinned + c->evictable > cost_max(c))
        remove_item(c, it);
}

static void end_expired(struct tier_cache *c)
{
    struct waiter *w;
    struct item *it;

    list_each_safe (link, &c->held) {
        it = container_of(link, struct item, link);
        if (now_ms(c) - it->used_ms >= HOLD_MS)
            set_state(c, it, CACHED);
    }
    while ((it = list_first(&c->failed, struct item, link)) && now_ms(c) - it->used_ms >= RETRY_MS) {
        wake_readers(c, &it->partition->key.id);
        remove_item(c, it);
    }
    while ((w = list_first(&c->waiters, struct waiter, link)) && now_ms(c) - w->since_ms >= RETRY_MS)
        return_waiter(c, w);
    read_problem_expire(&c->problem);
}

static void on_timer(struct timer *timer)
{
    struct tier_cache *c = container_of(timer, struct tier_cache, timer);

    end_expired(c);
    evict(c);
    begin_downloads(c);
    if (c->partitions.count > 0 || !list_empty(&c->waiters) || c->problem.exists)
        run_after(c, c->users.count > 0 ? TICK_MS : RETRY_MS);
}

/* ---- start and stop ---- */

struct tier_downloads *tier_downloads_new(struct node *node)
{
    struct tier_downloads *shared = heap_alloc(node->heap, sizeof(*shared));
    const struct config_list dirs = config_log_dirs(node->config);

    shared->heap = node->heap;
    pool_queue_init(&shared->queue, node->pool, 1);
    for (int i = 0; i < dirs.n && node->bucket; i++)
        cache_files_remove(node->io, dirs.v[i]);
    return shared;
}

void tier_downloads_drop(struct tier_downloads *shared)
{
    heap_free(shared->heap, shared);
}

struct tier_cache *tier_cache_new(struct serving_loop *owner)
{
    const struct node *node = owner->node;
    struct tier_cache *c = heap_alloc(node->heap, sizeof(*c));

    c->owner = owner;
    c->problem =
        (struct read_problem){.owner = owner, .loops_reporting = &node->tier_downloads->loops_with_problem};
    c->heap = heap_part(node->heap);
    c->file_cost = config_int(node->config, C_bucket_cache_bytes) / (io_files_max(node->io) / FILES_PART + 1);
    map_init(&c->partitions, node->heap, 0); /* no client chooses a topic's id or a user's hash */
    map_init(&c->users, node->heap, 0);
    turns_init(&c->wanted, node->heap);
    list_init(&c->ahead);
    list_init(&c->held);
    list_init(&c->failed);
    list_init(&c->cached_blocks);
    list_init(&c->cached_lists);
    list_init(&c->passed);
    list_init(&c->waiters);
    list_init(&c->timer.link);
    c->timer.fire = on_timer;
    return c;
}

void tier_cache_stop(struct tier_cache *c, struct msg *call)
{
    c->is_stopping = true;
    c->stop = call;
    timer_stop(&c->timer);
    list_each_safe (link, &c->waiters)
        return_waiter(c, container_of(link, struct waiter, link));
    continue_stop(c);
}

void tier_cache_drop(struct tier_cache *c)
{
    each_value (dir, c->dirs)
        heap_free(c->heap, dir);
    vector_drop(c->heap, &c->dirs);
    map_drop(&c->partitions);
    map_drop(&c->users);
    turns_drop(&c->wanted);
    heap_drop(c->heap);
    heap_free(c->owner->node->heap, c);
}
