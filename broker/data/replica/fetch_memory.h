/* Limits the memory for the Fetch responses that this broker receives from leaders. A "stream" is one
 * connection on which this broker fetches from a leader (fetcher.h).
 *
 * These responses get 1/32 of the node's memory, in equal parts for each serving loop. A loop's part is split
 * into two pools: one for replicas that are catching up, and one for the other replicas. A response takes its
 * memory only when its size has arrived, so a request that waits at the leader needs no memory. If the pool
 * is full, the rest of the response waits in the network. A stream keeps its buffer for the next response,
 * because new memory costs page faults.
 *
 * A response above a third of a pool is "oversized", which happens only with a very large batch. An oversized
 * response takes its memory from the node's reserve instead, which is another 1/32. Each leader has two
 * streams in a pool. So however slowly one leader sends, the pool has room for the next response of another
 * leader.
 *
 * A buffer's states:  EMPTY ──► WAITING for memory ──► FILLED ◄──► KEPT for reuse ──► EMPTY
 *
 * Loop:   the pool's serving loop.
 * Order:  a pool serves responses in the order of their arrival. Responses of up to RESPONSE_SMALL_MAX bytes
 *         never wait, and aren't counted. Oversized responses poll for the reserve, and a new oversized
 *         response tries only after those that wait already.
 * Always: 1. A pool's buffers take at most the pool's `max`.
 *         2. No buffer is KEPT while another buffer waits for the pool.
 *         3. The reserve is exceeded by at most one response. So a response of any size can pass. */
#pragma once
#include "broker/node/node.h"
#include "net/client/client.h"

struct fetch_pool {
    const struct serving_loop *owner;
    size_t max, used;
    /* The buffers that wait for memory, and those that are kept for reuse; the oldest first. */
    struct list waiting, kept;
    int n_waiting;
};

struct fetch_buffer {
    /* The memory for a leader's Fetch response. The fetcher passes this field to each Fetch that it sends. */
    struct response_buffer response;
    struct fetch_pool *pool;
    /* private */
    enum { BUFFER_EMPTY, BUFFER_WAITING, BUFFER_FILLED, BUFFER_KEPT } state;
    size_t size; /* the bytes that the buffer has, or waits for */
    struct list link;
    struct timer retry; /* runs while a very large response waits for memory from the node's reserve */
    int64_t needed_at;  /* when a response has last filled at least half of the buffer */
    /* True if other responses waited for this buffer's memory at the last fetch_buffer_must_give_way(). */
    bool blocks_others;
};

void fetch_pool_init(struct fetch_pool *pool, const struct serving_loop *owner);
/* Returns how many bytes a Fetch request to a leader may ask or wait for, at most `bytes`. The limit is lower
 * while other responses wait for memory from `pool`, so that the kernel has to buffer little data for the
 * waiting responses. */
int32_t fetch_pool_limit(const struct fetch_pool *pool, int64_t bytes);

void fetch_buffer_init(struct fetch_buffer *b, struct fetch_pool *pool);
/* fetch_buffer_release() gives up the buffer's content when a Fetch has ended and its response is no longer
 * needed. The buffer may keep its memory for the next response. fetch_buffer_drop() always frees the memory;
 * call that function instead if no further response follows. */
void fetch_buffer_release(struct fetch_buffer *b);
void fetch_buffer_drop(struct fetch_buffer *b);
bool fetch_buffer_is_waiting(const struct fetch_buffer *b);
/* Returns true if the caller must cancel the buffer's Fetch, because its response has stalled while other
 * responses wait for its memory. Call it regularly. `is_stalled` says that no bytes have arrived since the
 * last call. */
bool fetch_buffer_must_give_way(struct fetch_buffer *b, bool is_stalled);
