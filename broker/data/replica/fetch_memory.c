#include "broker/data/replica/fetch_memory.h"
#include "base/check.h"
#include "broker/data/storage/throttle.h"

enum {
    MEMORY_PARTS = 64,        /* all pools of one kind together get 1/64 of the node's memory */
    RESERVE_PARTS = 2,        /* the reserve gets 2/64 */
    RESPONSES_PER_POOL = 3,   /* a response above 1/3 of its pool is oversized */
    POOL_BYTES_MIN = 4 << 20, /* so that no batch within the default of max.message.bytes is oversized */
    /* A request asks for at most 1/4 of its pool, which leaves room for the headers of the response. */
    PORTIONS = RESPONSES_PER_POOL + 1,
    RESERVE_POLL_MS = 10,
    KEPT_MS = 1000 /* a buffer is freed if no response has needed half of it for this long */
};

void fetch_pool_init(struct fetch_pool *pool, const struct serving_loop *owner)
{
    const size_t share = (size_t)(io_memory_max(owner->node->io) / MEMORY_PARTS / owner->node->serving->n);

    *pool = (struct fetch_pool){.owner = owner, .max = max(share, (size_t)POOL_BYTES_MIN)};
    list_init(&pool->waiting);
    list_init(&pool->kept);
}

int32_t fetch_pool_limit(const struct fetch_pool *pool, int64_t bytes)
{
    const int64_t portion = (int64_t)pool->max / (PORTIONS + pool->n_waiting);

    return (int32_t)min(bytes, portion);
}

static bool is_oversized(const struct fetch_buffer *b)
{
    return b->size > b->pool->max / RESPONSES_PER_POOL;
}

static struct fetch_reserve *reserve_of(const struct fetch_buffer *b)
{
    return &b->pool->owner->node->throttles->fetch_reserve;
}

/* Frees the buffer's memory, or ends its wait for memory. Doesn't serve the other buffers that wait. */
static void empty_buffer(struct fetch_buffer *b)
{
    if (is_oversized(b) && b->state == BUFFER_WAITING)
        reserve_of(b)->n_waiting--;
    else if (is_oversized(b))
        reserve_of(b)->used -= b->size;
    else if (b->state == BUFFER_WAITING)
        b->pool->n_waiting--;
    else
        b->pool->used -= b->size;
    ASSERT(b->pool->used <= b->pool->max && b->pool->n_waiting >= 0);
    list_remove(&b->link);
    timer_stop(&b->retry);
    bytes_drop(&b->response.bytes);
    b->size = 0;
    b->state = BUFFER_EMPTY;
}

/* ---- taking memory ---- */

/* Takes b->size bytes from the pool, and frees kept buffers to make room. Returns false if the pool is full
 * all the same. */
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

/* Takes b->size bytes from the reserve, which all loops share. Any free byte there suffices, so that a
 * response of any size can pass (invariant 3). */
static bool take_from_reserve(struct fetch_buffer *b)
{
    const size_t limit = (size_t)io_memory_max(b->pool->owner->node->io) / MEMORY_PARTS * RESERVE_PARTS;
    struct fetch_reserve *reserve = reserve_of(b);
    size_t used = reserve->used;

    while (used < limit)
        if (atomic_compare_exchange_weak(&reserve->used, &used, used + b->size)) {
            b->state = BUFFER_FILLED;
            return true;
        }
    return false;
}

static void retry_later(struct fetch_buffer *b)
{
    struct loop *loop = b->pool->owner->loop;

    timer_set(loop, &b->retry, loop_now(loop) + RESERVE_POLL_MS * NS_PER_MS);
}

static void on_retry_due(struct timer *t)
{
    struct fetch_buffer *b = container_of(t, struct fetch_buffer, retry);

    ASSERT(b->state == BUFFER_WAITING && is_oversized(b));
    if (!take_from_reserve(b)) {
        retry_later(b);
        return;
    }
    reserve_of(b)->n_waiting--;
    response_buffer_resume(&b->response);
}

/* Returns true if the buffer has got its memory. Otherwise the buffer waits, behind those that wait
 * already. */
static bool take_or_wait(struct fetch_buffer *b)
{
    if (is_oversized(b)) {
        if (reserve_of(b)->n_waiting == 0 && take_from_reserve(b))
            return true;
        retry_later(b);
        reserve_of(b)->n_waiting++;
    } else {
        if (b->pool->n_waiting == 0 && take_from_pool(b))
            return true;
        list_add(&b->pool->waiting, &b->link);
        b->pool->n_waiting++;
    }
    b->state = BUFFER_WAITING;
    return false;
}

/* Called when the size of a response has arrived. Returns true if the response may be received now. Otherwise
 * it waits in the network until response_buffer_resume(). */
static bool admit_response(struct response_buffer *response, size_t size)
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
    return take_or_wait(b);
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
    /* The buffer must block others at two checks in a row, because it may have got its memory only just
     * now. */
    const bool has_blocked = b->blocks_others;
    const int n_waiting = is_oversized(b) ? reserve_of(b)->n_waiting : b->pool->n_waiting;

    b->blocks_others = b->state == BUFFER_FILLED && n_waiting > 0;
    return is_stalled && has_blocked && b->blocks_others;
}

void fetch_buffer_init(struct fetch_buffer *b, struct fetch_pool *pool)
{
    *b = (struct fetch_buffer){.pool = pool, .response.reserve = admit_response, .retry.fire = on_retry_due};
    bytes_init(&b->response.bytes, pool->owner->node->heap);
    list_init(&b->link);
    list_init(&b->retry.link);
}
