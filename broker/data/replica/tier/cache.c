/* A reader only adds items to the cache, and says that it waits for them. Evictions and downloads begin in a
 * callback of their own, on_timer(). So what a reader has found stays valid until the reader's callback
 * returns. cache_items.h has the items, and the limits on them. */
#include "broker/data/replica/tier/cache.h"
#include "broker/data/replica/partitions_internal.h"
#include "broker/data/replica/tier/cache_file.h"
#include "broker/data/replica/tier/cache_items.h"
#include "broker/data/replica/tier/uploader.h"

enum {
    FILES_PART = 32,          /* rule 1: the cache takes at most 1/32 of the file descriptors */
    FREE_SPACE_PART = 4,      /* rule 5 */
    ITEMS_BEYOND_LIMITS = 8,  /* rule 2 */
    DOWNLOAD_BYTES = 4 << 20, /* the most for one request, which its thread has in memory */
    /* Rule 4: the cache reads ahead four times what was read in sequence, within these two limits. */
    AHEAD_FACTOR = 4,
    AHEAD_BYTES = 64 << 20,
    AHEAD_SPANS = 128,
    BEHIND_BYTES = 16 << 20 /* rule 6 */
};
enum {
    TICK_MS = 100,   /* how often on_timer() runs while a reader waits */
    RETRY_MS = 1000, /* how long a failure is remembered, and how long tier_cache_await() waits at most */
    HOLD_MS = 2000,  /* how long an item is held for its reader, after that reader has last asked */
    /* An item is evicted after this time without use; the second time applies while the cache is crowded. */
    UNUSED_MS = 300000,
    CROWDED_UNUSED_MS = 30000
};

/* One request to the bucket: for one span, or for several adjacent blocks. */
struct download {
    struct pool_job job;
    struct tier_cache *cache;
    struct bucket_call call;
    const char *dir;
    struct span_content *contents[SPANS_PER_LOAD];
    int n;
    int64_t bytes; /* of the blocks */
    enum err err;
};

/* A call of tier_cache_await(). */
struct waiter {
    struct list link;
    struct partition_id id;
    int64_t since_ms;
    struct msg *call;
};

/* Has on_timer() run after `ms`. */
static void run_after(struct tier_cache *c, int64_t ms)
{
    if (!c->is_stopping)
        timer_set(c->owner->loop, &c->timer, loop_now(c->owner->loop) + ms * NS_PER_MS);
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

/* Wakes the fetches and the calls that wait for a download of the partition. */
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

    *w = (struct waiter){.id = p->id, .since_ms = cache_now_ms(c), .call = call};
    list_add(&c->waiters, &w->link);
    run_after(c, 0);
}

/* ---- finding the span of an offset ---- */

/* The smallest span that is known to have an offset, as found by locate(). */
struct place {
    struct tier_cache *cache;
    const struct partition *partition;
    struct partition_key key;
    struct span span;
    struct item *item;   /* the span's item; NULL if it has none yet */
    struct item *parent; /* without `item`, the item that lists the span; NULL if the span is the catalog */
};

/* Sets at->span to the partition's current catalog. Returns false if that doesn't have the offset. */
static bool locate_catalog(const struct partition *p, int64_t offset, struct place *at)
{
    const struct image_tier *tier = partition_tier(p);

    if (!tier || offset < tier->start || offset >= tier->end)
        return false;
    at->span = (struct span){SPAN_CATALOG, tier->start, tier->end,
                             tier->oldest_end ? tier->max_timestamp : INT64_MAX, .bytes = tier->bytes};
    return object_ref_decode(tier->catalog, &at->span.catalog);
}

/* Finds the smallest span that is known to have the offset: the smallest cached item, or that item's child,
 * or else the catalog. Returns false if the metadata has no catalog for the offset. */
static bool locate(const struct partition *p, int64_t offset, struct place *at)
{
    struct tier_cache *c = p->all->owner->tier_cache;

    *at = (struct place){.cache = c, .partition = p, .key = {p->id, p->rep.leader_epoch}};

    const struct cached_partition *cp = map_get(&c->partitions, slice_of(&at->key, sizeof(at->key)));
    struct item *it = NULL;

    for (enum span_kind kind = 0; cp && !it && kind < SPAN_KINDS; kind++)
        it = item_find(cp, kind, offset);
    if (!it)
        return locate_catalog(p, offset, at);
    if (it->state == CACHED)
        item_set_state(c, it, CACHED); /* makes the item the most recently used */

    const struct span *child = item_is_loaded(it) ? span_child_at(&it->content, offset) : NULL;

    if (child) {
        at->span = *child;
        at->parent = it;
    } else {
        at->span = it->content.span;
        at->item = it;
    }
    return true;
}

/* Creates at->item for the span, to be downloaded as read-ahead unless a reader then wants it. */
static void add_item(struct place *at)
{
    struct tier_cache *c = at->cache;
    struct cached_partition *cp = map_get(&c->partitions, slice_of(&at->key, sizeof(at->key)));
    struct item *it = heap_alloc(c->heap, sizeof(*it));
    const enum span_kind kind = at->span.kind;

    at->item = it;
    if (c->partitions.count == 0)
        c->owner->node->tier_downloads->loops_with_items++;
    if (!cp) {
        cp = heap_alloc(c->heap, sizeof(*cp));
        cp->key = at->key;
        map_put(&c->partitions, slice_of(&cp->key, sizeof(cp->key)), cp);
    }
    *it = (struct item){.state = GONE,
                        .partition = cp,
                        .dir = cache_dir_of(c, at->partition),
                        .catalog = at->parent ? at->parent->catalog : at->span.catalog.checksum,
                        .first = at->span.first,
                        .next_offset = -1,
                        .is_unused = true};
    span_content_init(&it->content, c->heap, &at->span, at->parent ? &at->parent->content : NULL);
    list_init(&it->link);
    *vector_insert(c->heap, &cp->items[kind], items_ending_by(cp, kind, at->span.end)) = it;
    cp->n_items++;
    item_set_state(c, it, AHEAD);
    run_after(c, 0);
}

/* ---- readers ---- */

/* Notes that a reader has asked for the item. `waiting` is that reader's user if the reader has to wait, and
 * otherwise NULL. */
static void mark_used(struct tier_cache *c, struct item *it, struct cache_user *waiting)
{
    item_count(c, it, -1);
    it->is_unused = false;
    it->user = waiting;
    item_count(c, it, 1);
}

/* Returns true if the user may add no further item now. While memory is short, one pending item is the
 * limit. */
static bool has_too_many_pending(const struct tier_cache *c, const struct cache_user *user)
{
    if (user->n_pending >= config_int(c->owner->config, C_remote_log_reader_max_pending_tasks))
        return true;
    return user->n_pending > 0 && heap_used(c->heap) > cache_memory_max(c);
}

/* Has the span downloaded for the user, unless another user waits for it already. A user who has too many
 * downloads pending gets no item, and has to ask again. */
static void want(struct place *at, uint64_t user_id)
{
    struct tier_cache *c = at->cache;
    struct cache_user *user = map_get(&c->users, slice_of(&user_id, sizeof(user_id)));

    if (!at->item && user && has_too_many_pending(c, user))
        return;
    if (!at->item)
        add_item(at);
    at->item->used_ms = cache_now_ms(c);
    if (at->item->user)
        return;
    if (!user) {
        user = heap_alloc(c->heap, sizeof(*user));
        user->id = user_id;
        map_put(&c->users, slice_of(&user->id, sizeof(user->id)), user);
    }
    mark_used(c, at->item, user);
    if (at->item->state == AHEAD)
        item_set_state(c, at->item, WANTED);
    run_after(c, 0);
}

/* Returns the error for a reader whose download has failed. Most readers just keep asking. */
static enum err failure_for(const struct tier_cache *c, const struct read_terms *terms)
{
    return terms->gives_up || c->is_stopping ? E_KAFKA_STORAGE_ERROR : E_REMOTE;
}

/* Reports that the records from `offset` up to the local log are nowhere, and returns the reader's error. */
static enum err report_hole(const struct place *at, const struct read_terms *terms, int64_t offset)
{
    const struct span hole = {.first = offset, .end = partition_local_start(at->partition)};

    read_problem_note_failure(&at->cache->problem, &at->key.id, &hole,
                              "neither this broker nor the bucket's catalog has them");
    run_after(at->cache, 0);
    return failure_for(at->cache, terms);
}

/* Makes an item evictable whose reader has come for it. `it` may be NULL. */
static void release(struct tier_cache *c, struct item *it)
{
    if (it && it->state == HELD) {
        item_set_state(c, it, CACHED);
        run_after(c, 0);
    }
}

/* Returns E_OK if at->item is loaded. Otherwise asks for its download. The parent then needn't be held any
 * more, because the new item has all that it needs. */
static enum err obtain(struct place *at, const struct read_terms *terms)
{
    struct tier_cache *c = at->cache;
    struct item *it = at->item;
    const bool has_failed = it && it->state == FAILED;

    if (c->is_stopping || has_failed)
        return failure_for(c, terms);
    if (!it || !item_is_loaded(it)) {
        want(at, terms->user);
        if (at->item)
            release(c, at->parent);
        return E_REMOTE;
    }
    if (it->dir->is_damaged) { /* the timer evicts the item, and the reader then asks for it anew */
        run_after(c, 0);
        return E_REMOTE;
    }
    release(c, it);
    mark_used(c, it, NULL);
    return E_OK;
}

/* Has the blocks evicted that lie more than BEHIND_BYTES before `block` in its reader's sequence (rule 6). A
 * long sequence would otherwise fill the cache, push recent records out of the page cache, and be written to
 * the disk, mostly for nobody. */
static void leave_behind(struct tier_cache *c, const struct item *block)
{
    struct item *const *blocks = block->partition->items[SPAN_BLOCK].v;
    const int n_before = items_ending_by(block->partition, SPAN_BLOCK, block->content.span.first);
    int64_t streak = block->streak - block->content.span.bytes; /* what the block before must have */

    for (int i = n_before - 1; i >= 0 && streak > 0 && blocks[i]->streak == streak; i--) {
        const bool is_far_behind = block->streak - streak >= BEHIND_BYTES;

        if (is_far_behind && blocks[i]->state == CACHED) {
            list_remove(&blocks[i]->link);
            list_add(&c->passed, &blocks[i]->link);
            run_after(c, 0);
        }
        streak -= blocks[i]->content.span.bytes;
    }
}

/* Notes the first read of a block. If the block before it was read too, the reader is reading in sequence. */
static void extend_sequence(struct tier_cache *c, struct item *block)
{
    const struct item *before = item_find(block->partition, SPAN_BLOCK, block->content.span.first - 1);

    block->streak = block->content.span.bytes + (before ? before->streak : 0);
    leave_behind(c, block);
}

/* Returns how many bytes to read ahead after the block (rule 4). The more is read ahead and unused, the less
 * each reader gets. So the readers share half of the cache. */
static int64_t window_after(const struct tier_cache *c, const struct item *block)
{
    const int64_t room = min(cache_cost_max(c) / 2 - c->unused, AHEAD_BYTES);

    return min(AHEAD_FACTOR * (block->streak - block->content.span.bytes), room);
}

/* Adds items for the spans that follow the block. The window is filled in steps of a whole download, because
 * each request has its price: a new step begins only if all of it fits into the window. */
static void read_ahead(const struct partition *p, struct item *block)
{
    struct tier_cache *c = p->all->owner->tier_cache;
    int64_t offset = block->content.span.end;
    int64_t left = window_after(c, block);
    const int64_t step = min(left / 2, DOWNLOAD_BYTES);
    int64_t left_in_step = 0;

    for (int i = 0; i < AHEAD_SPANS && left > 0; i++) {
        struct place at;

        if (offset >= partition_local_start(p) || !locate(p, offset, &at))
            return;
        if (!at.item && at.span.kind == SPAN_BLOCK) {
            if (at.span.bytes > left_in_step)
                left_in_step = step;
            if (left_in_step > left || c->unused + block_cost(c, at.span.bytes) > cache_cost_max(c) / 2)
                return;
            left_in_step -= at.span.bytes;
        }
        if (!at.item && heap_used(c->heap) < cache_memory_max(c))
            add_item(&at);
        left -= at.span.bytes;
        offset = at.span.end;
    }
}

/* Notes that a reader has found no batch from `asked` up to `next`, which lies in the item. If the item is a
 * block, it takes over that gap, because a small cache may not have room for the blocks on both sides of the
 * gap. Any other item remembers the offsets, to pass them on to its child once it is loaded. */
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

    /* Compaction may have left spans without a batch from `offset` on. These are skipped. */
    for (int64_t next = offset; next < partition_local_start(p); next = at.span.end) {
        if (!locate(p, next, &at))
            return report_hole(&at, terms, next);
        const enum err err = obtain(&at, terms);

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

    for (; *offset < end; *offset = at.span.end) {
        if (!locate(p, *offset, &at))
            return report_hole(&at, terms, *offset);
        if (passes(arg, &at.span))
            continue;
        const enum err err = obtain(&at, terms);

        if (err)
            return err;
        *out = &at.item->content;
        if ((*out)->file) /* otherwise the span is a run without batches */
            return E_OK;
    }
    return E_EOF;
}

static void end_expired(struct tier_cache *c);
static void evict(struct tier_cache *c);
static void begin_downloads(struct tier_cache *c);
static void begin_download(struct tier_cache *c, struct item *it);
static void run_download(struct pool_job *job);
static void on_downloaded(struct msg *call);
static void finish_item(struct tier_cache *c, struct item *it);
static void want_next_span(struct tier_cache *c, struct item *it);
static void note_lost_item(const struct tier_cache *c, const struct item *it);
static void fail_item(struct tier_cache *c, struct item *it, const char *why);
static void forget_older_catalogs(struct tier_cache *c, const struct cached_partition *cp);

/* ---- the timer ---- */

/* Does all the cache's work that readers only ask for. Runs again as long as the cache has anything. */
static void on_timer(struct timer *timer)
{
    struct tier_cache *c = container_of(timer, struct tier_cache, timer);

    end_expired(c);
    evict(c);
    begin_downloads(c);
    if (c->partitions.count > 0 || !list_empty(&c->waiters) || c->problem.exists)
        run_after(c, c->users.count > 0 ? TICK_MS : RETRY_MS);
}

/* Ends what has lasted long enough: holds for readers who haven't come back, remembered failures, and
 * waits. */
static void end_expired(struct tier_cache *c)
{
    struct waiter *w;
    struct item *it;

    list_each_safe (link, &c->held) {
        it = container_of(link, struct item, link);
        if (cache_now_ms(c) - it->used_ms >= HOLD_MS)
            item_set_state(c, it, CACHED);
    }
    while ((it = list_first(&c->failed, struct item, link)) && cache_now_ms(c) - it->used_ms >= RETRY_MS) {
        wake_readers(c, &it->partition->key.id);
        item_remove(c, it);
    }
    while ((w = list_first(&c->waiters, struct waiter, link)) && cache_now_ms(c) - w->since_ms >= RETRY_MS)
        return_waiter(c, w);
    read_problem_expire(&c->problem);
}

/* ---- evictions ---- */

/* Evicts the directory's blocks among `items`, the oldest first, until the directory has at most
 * `bytes_max`. */
static void evict_from_dir(struct tier_cache *c, struct list *items, struct cache_dir *dir, int64_t bytes_max)
{
    list_each_safe (link, items) {
        struct item *it = container_of(link, struct item, link);

        if (dir->bytes <= bytes_max)
            return;
        if (it->dir == dir && it->content.file) {
            wake_readers(c, &it->partition->key.id);
            item_remove(c, it);
        }
    }
}

/* Evicts all blocks of a directory that has failed or has damaged a block. Otherwise keeps rule 5. */
static void check_dir(struct tier_cache *c, struct cache_dir *dir)
{
    const struct node *node = c->owner->node;
    int64_t bytes_free;
    int64_t bytes;

    if (atomic_exchange(&dir->is_damaged, false) || dir->log_dir->offline) {
        evict_from_dir(c, &c->held, dir, 0);
        evict_from_dir(c, &c->cached_blocks, dir, 0);
    } else if (dir->bytes > 0 && !path_space(node->io, dir->log_dir->path, &bytes_free, &bytes)) {
        evict_from_dir(c, &c->cached_blocks, dir, cache_part_of(c, bytes_free / FREE_SPACE_PART));
    }
}

static struct item *least_recently_used(const struct tier_cache *c)
{
    struct item *block = list_first(&c->cached_blocks, struct item, link);
    struct item *list = list_first(&c->cached_lists, struct item, link);

    if (!block || !list)
        return block ? block : list;
    return list->used_ms <= block->used_ms ? list : block;
}

/* Returns true if the least recently used item must go, because memory is short or the item is old. */
static bool must_evict(const struct tier_cache *c, const struct item *oldest)
{
    /* What was read ahead for readers who have left must not keep the others from reading ahead. */
    const int64_t keep_ms = c->unused > cache_cost_max(c) / 4 ? CROWDED_UNUSED_MS : UNUSED_MS;

    return heap_used(c->heap) > cache_memory_max(c) / 2 || cache_now_ms(c) - oldest->used_ms >= keep_ms;
}

static void evict(struct tier_cache *c)
{
    struct item *it;

    while ((it = list_first(&c->passed, struct item, link)))
        item_remove(c, it);
    each_value (dir, c->dirs)
        check_dir(c, dir);
    while ((it = least_recently_used(c)) && must_evict(c, it))
        item_remove(c, it);
    /* The loop's part of the cache may have shrunk. The newest block stays, because its reader may need it
     * again. */
    while ((it = list_first(&c->cached_blocks, struct item, link)) && c->evictable > item_cost(c, it) &&
           c->pinned + c->evictable > cache_cost_max(c))
        item_remove(c, it);
}

/* ---- the beginning of a download ---- */

static struct throttle_rate quota_rate(const struct config *config)
{
    return (struct throttle_rate){
        .bytes = config_int(config, C_remote_log_manager_fetch_max_bytes_per_second),
        .window_ns = NS_PER_S * config_int(config, C_remote_log_manager_fetch_quota_window_size_seconds),
        .windows = (int)config_int(config, C_remote_log_manager_fetch_quota_window_num)};
}

/* Returns true if the user may begin a download. The user's pinned items count twice, so that the user takes
 * at most half of the room that the others leave (rule 3). */
static bool user_may_download(uint64_t id, void *arg)
{
    const struct tier_cache *c = arg;
    const struct cache_user *user = map_get(&c->users, slice_of(&id, sizeof(id)));
    const bool may_exceed_limits = user->pinned == 0 && c->n_pinned < ITEMS_BEYOND_LIMITS; /* rule 2 */

    return cache_has_room(c, user->pinned + block_cost(c, BLOCK_BYTES)) || may_exceed_limits;
}

/* Returns the item to download next, or NULL. Items that readers wait for go before those to read ahead. */
static struct item *take_next_item(struct tier_cache *c, bool may_read_ahead)
{
    struct list *wanted = turns_take_if(&c->wanted, user_may_download, c);
    struct item *ahead = list_first(&c->ahead, struct item, link);

    if (wanted)
        return container_of(wanted, struct item, link);
    return ahead && may_read_ahead && cache_has_room(c, item_cost(c, ahead)) ? ahead : NULL;
}

/* Begins as many downloads as the threads and the quota allow. */
static void begin_downloads(struct tier_cache *c)
{
    const int64_t threads = config_int(c->owner->config, C_remote_log_reader_threads);
    const struct throttle_rate rate = quota_rate(c->owner->config);
    struct tier_downloads *shared = c->owner->node->tier_downloads;

    pool_queue_resize(&shared->queue, (int)threads);
    while (c->n_downloads < threads && c->download_bytes < threads * DOWNLOAD_BYTES &&
           !throttle_exceeded(&shared->quota, &rate, loop_now(c->owner->loop))) {
        /* Reading ahead leaves one thread free for a reader, unless there is only one thread. */
        const bool may_read_ahead = c->n_downloads == 0 || c->n_downloads < threads - 1;
        struct item *it = take_next_item(c, may_read_ahead);

        if (!it)
            return;
        begin_download(c, it);
    }
}

/* Returns true if the download can bring the item along, which may be NULL. That must be a block that is to
 * be read ahead, and follows in the same object. */
static bool may_join(const struct download *d, const struct item *it)
{
    if (!it || it->state != AHEAD || d->n >= SPANS_PER_LOAD)
        return false;
    if (!spans_are_adjacent_blocks(&d->contents[d->n - 1]->span, &it->content.span))
        return false;
    return d->bytes + it->content.span.bytes <= DOWNLOAD_BYTES &&
           cache_has_room(d->cache, item_cost(d->cache, it));
}

/* Downloads the item, together with the blocks that may join it. Evicts old blocks to make room. */
static void begin_download(struct tier_cache *c, struct item *it)
{
    const struct throttle_rate rate = quota_rate(c->owner->config);
    const struct node *node = c->owner->node;
    struct download *d = heap_alloc(node->heap, sizeof(*d));

    d->cache = c;
    d->call = (struct bucket_call){.bucket = node->bucket, .heap = node->heap, .canceled = &c->is_stopping};
    d->dir = it->dir->log_dir->path;
    do {
        item_set_state(c, it, LOADING);
        d->contents[d->n++] = &it->content;
        d->bytes += it->content.span.kind == SPAN_BLOCK ? it->content.span.bytes : 0;
        it = item_find(it->partition, SPAN_BLOCK, it->content.span.end);
    } while (may_join(d, it));
    while (d->bytes > 0 && c->evictable > 0 && !cache_has_room(c, c->evictable))
        item_remove(c, list_first(&c->cached_blocks, struct item, link));
    c->n_downloads++;
    c->download_bytes += d->bytes;
    throttle_add(&node->tier_downloads->quota, &rate, d->bytes, loop_now(c->owner->loop));
    pool_call(c->owner->loop, &node->tier_downloads->queue, &d->job, run_download, on_downloaded);
}

static void run_download(struct pool_job *job)
{
    struct download *d = container_of(job, struct download, job);

    d->err = spans_load(&d->call, d->dir, d->contents, d->n);
}

/* ---- the end of a download ---- */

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
    cache_continue_stop(c);
}

/* Makes a downloaded item available. If a reader waits, the item is held for at least TICK_MS, however long
 * ago the reader has asked. */
static void finish_item(struct tier_cache *c, struct item *it)
{
    const int64_t briefly_held = cache_now_ms(c) - HOLD_MS + TICK_MS;

    read_problem_note_success(&c->problem, &it->partition->key.id, &it->content.span);
    item_set_state(c, it, it->user ? HELD : CACHED);
    it->used_ms = max(it->used_ms, briefly_held);
    if (it->user)
        want_next_span(c, it);
}

/* Asks for the child of a loaded item that the item's reader needs next. The reader may come back only much
 * later, so the way down to its block doesn't wait for the reader. */
static void want_next_span(struct tier_cache *c, struct item *it)
{
    const struct partition *p = partition_find_loaded(c->owner->partitions, &it->partition->key.id);
    const int64_t asked_ms = it->used_ms;
    struct place at;

    if (!p || it->next_offset < 0)
        return;
    if (!locate(p, it->next_offset, &at) || at.parent != it)
        return;
    if (obtain(&at, &(struct read_terms){.user = it->user->id}) == E_REMOTE && at.item) {
        note_reader(at.item, it->asked_offset, it->next_offset);
        at.item->used_ms = asked_ms;
    }
}

/* Tells the uploader that the bucket has lost an object that a reader needs. This replica has offloaded the
 * records, but another replica may still have them. */
static void note_lost_item(const struct tier_cache *c, const struct item *it)
{
    if (!it->user || c->is_stopping)
        return;
    const struct partition *p = partition_find_loaded(c->owner->partitions, &it->partition->key.id);

    if (p && p->rep.n > 0)
        tier_suspect_loss(p, it->content.span.first);
}

static void fail_item(struct tier_cache *c, struct item *it, const char *why)
{
    if (it->user && !c->is_stopping)
        read_problem_note_failure(&c->problem, &it->partition->key.id, &it->content.span, why);
    item_drop_content(c, it);
    item_set_state(c, it, FAILED);
    forget_older_catalogs(c, it->partition);
}

/* After a failed download, evicts the lists that have come from older catalogs, because the current catalog
 * may name other objects for the same offsets. The failed item keeps `cp` alive. */
static void forget_older_catalogs(struct tier_cache *c, const struct cached_partition *cp)
{
    const struct image_tier *tier = image_tier(c->owner->image, cp->key.id.topic_id, cp->key.id.index);
    struct object_ref current;

    if (!tier || !object_ref_decode(tier->catalog, &current))
        return;
    for (enum span_kind kind = SPAN_RUN; kind < SPAN_KINDS; kind++)
        for (int i = cp->items[kind].n - 1; i >= 0; i--)
            if (item_is_loaded(cp->items[kind].v[i]) && cp->items[kind].v[i]->catalog != current.checksum)
                item_remove(c, cp->items[kind].v[i]);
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
    cache_continue_stop(c);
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
