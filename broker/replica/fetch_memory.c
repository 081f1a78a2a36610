#include "broker/replica/fetch_memory.h"
#include "base/check.h"
#include "broker/storage/throttle.h"

enum {
    MEMORY_PARTS = 64,        /* the pools of one kind get one of these */
    POOL_BYTES_MIN = 2 << 20, /* above the default of max.message.bytes */
    PORTIONS = 4,             /* so that one slow leader leaves room for the others */
    OVERSIZED_RETRY_MS = 20,
    KEPT_MS = 1000
};

void fetch_pool_init(struct fetch_pool *pool, const struct serving_loop *owner)
{
    size_t max = (size_t)(io_memory_max(owner->node->io) / MEMORY_PARTS / owner->node->serving->n);

    *pool = (struct fetch_pool){.owner = owner, .max = max > POOL_BYTES_MIN ? max : POOL_BYTES_MIN};
    list_init(&pool->waiting);
    list_init(&pool->kept);
}

int64_t fetch_pool_portion(const struct fetch_pool *pool)
{
    return (int64_t)pool->max / (PORTIONS + pool->n_waiting);
}

static bool is_oversized(const struct fetch_buffer *b)
{
    return b->size > b->pool->max;
}

static void empty_buffer(struct fetch_buffer *b)
{
    if (b->state == BUFFER_WAITING)
        b->pool->n_waiting -= !is_oversized(b);
    else if (is_oversized(b))
        atomic_store(&b->pool->owner->node->throttles->large_batch_taken, false);
    else
        b->pool->used -= b->size;
    list_remove(&b->link);
    timer_stop(&b->retry);
    bytes_drop(&b->response.bytes);
    b->size = 0;
    b->state = BUFFER_EMPTY;
}

/* ---- taking memory ---- */

static bool take_from_pool(struct fetch_buffer *b)
{
    struct fetch_pool *pool = b->pool;

    while (pool->used + b->size > pool->max) {
        if (list_empty(&pool->kept))
            return false;
        empty_buffer(container_of(pool->kept.next, struct fetch_buffer, link));
    }
    pool->used += b->size;
    b->state = BUFFER_FILLED;
    return true;
}

static bool take_oversized_or_retry(struct fetch_buffer *b)
{
    const struct serving_loop *owner = b->pool->owner;

    if (atomic_exchange(&owner->node->throttles->large_batch_taken, true)) {
        timer_set(owner->loop, &b->retry, loop_now(owner->loop) + OVERSIZED_RETRY_MS * NS_PER_MS);
        return false;
    }
    b->state = BUFFER_FILLED;
    return true;
}

static void on_retry_due(struct timer *t)
{
    struct fetch_buffer *b = container_of(t, struct fetch_buffer, retry);

    if (take_oversized_or_retry(b))
        response_buffer_resume(&b->response);
}

static bool reserve(struct response_buffer *response, size_t size)
{
    struct fetch_buffer *b = container_of(response, struct fetch_buffer, response);
    struct fetch_pool *pool = b->pool;

    ASSERT(b->state == BUFFER_EMPTY || (b->state == BUFFER_KEPT && pool->n_waiting == 0)); /* invariant 2 */
    if (size > b->size / 2)
        b->needed_at = loop_now(pool->owner->loop);
    if (b->state == BUFFER_KEPT && size <= b->size) {
        list_remove(&b->link);
        b->state = BUFFER_FILLED;
        return true;
    }
    if (size <= RESPONSE_SMALL_MAX)
        return true;
    empty_buffer(b);
    b->size = size;
    b->state = BUFFER_WAITING;
    if (is_oversized(b))
        return take_oversized_or_retry(b);
    if (pool->n_waiting == 0 && take_from_pool(b))
        return true;
    list_add(&pool->waiting, &b->link);
    pool->n_waiting++;
    return false;
}

/* ---- giving it back ---- */

void fetch_buffer_drop(struct fetch_buffer *b)
{
    struct fetch_pool *pool = b->pool;
    struct fetch_buffer *next;

    empty_buffer(b);
    while ((next = list_first(&pool->waiting, struct fetch_buffer, link)) && take_from_pool(next)) {
        list_remove(&next->link);
        pool->n_waiting--;
        response_buffer_resume(&next->response);
    }
}

void fetch_buffer_release(struct fetch_buffer *b)
{
    bool is_unused = loop_now(b->pool->owner->loop) - b->needed_at > KEPT_MS * NS_PER_MS;

    if (is_unused || is_oversized(b) || b->pool->n_waiting > 0) {
        fetch_buffer_drop(b);
    } else if (b->state == BUFFER_FILLED) {
        list_add(&b->pool->kept, &b->link);
        b->state = BUFFER_KEPT;
    }
}

bool fetch_buffer_is_waiting(const struct fetch_buffer *b)
{
    return b->state == BUFFER_WAITING;
}

bool fetch_buffer_must_give_way(struct fetch_buffer *b, bool is_stalled)
{
    bool has_blocked = b->blocks_others; /* otherwise it may have got its memory only now */

    b->blocks_others = b->state == BUFFER_FILLED && !is_oversized(b) && b->pool->n_waiting > 0;
    return is_stalled && has_blocked && b->blocks_others;
}

void fetch_buffer_init(struct fetch_buffer *b, struct fetch_pool *pool)
{
    *b = (struct fetch_buffer){.pool = pool, .response.reserve = reserve, .retry.fire = on_retry_due};
    bytes_init(&b->response.bytes, pool->owner->node->heap);
    list_init(&b->link);
    list_init(&b->retry.link);
}
