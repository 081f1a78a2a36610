/* The memory for the responses that a broker's fetch streams receive.
 *
 * The serving loops have equal parts of 1/32 of the node's memory, each in two pools: one for replicas that catch up, and one for the
 * others. A response takes its memory when its size has arrived, so a request that waits at the leader needs none. If the pool is full, the
 * rest of the response waits in the network. A buffer stays for the stream's next response, because new memory costs page faults.
 *
 * A response above a third of a pool is oversized: it has a very large batch. It takes from the node's reserve instead, another 1/32.
 * A leader has two streams in a pool. So however slowly it sends, the pool has room for the next response of another leader.
 *
 *     EMPTY ──► WAITING ──► FILLED ◄──► KEPT ──► EMPTY
 *
 * Loop:   the pool's serving loop.
 * Order:  a pool serves responses in the order of their arrival. Those of up to RESPONSE_SMALL_MAX bytes neither wait nor count.
 *         Oversized responses poll for the reserve, and a new one tries only after those that wait.
 * Always: 1. A pool's buffers take at most its `max`.
 *         2. No buffer is KEPT while another one waits for the pool.
 *         3. The reserve is exceeded by at most one response. So a response of any size can pass. */
#pragma once
#include "broker/node/node.h"
#include "net/client/client.h"

struct fetch_pool {
    const struct serving_loop *owner;
    size_t max, used;
    struct list waiting, kept; /* buffers, the oldest first */
    int n_waiting;
};

struct fetch_buffer {
    struct response_buffer response; /* for the stream's calls */
    struct fetch_pool *pool;
    /* private */
    enum { BUFFER_EMPTY, BUFFER_WAITING, BUFFER_FILLED, BUFFER_KEPT } state;
    size_t size; /* what it has, or waits for */
    struct list link;
    struct timer retry; /* while it waits for the reserve */
    int64_t needed_at;  /* when a response has last filled half of it */
    bool blocks_others; /* as of the last fetch_buffer_must_give_way() */
};

void fetch_pool_init(struct fetch_pool *pool, const struct serving_loop *owner);
/* How many of `bytes` a request may ask or wait for. These are fewer while responses wait, so that the kernel holds little for them. */
int32_t fetch_pool_limit(const struct fetch_pool *pool, int64_t bytes);

void fetch_buffer_init(struct fetch_buffer *b, struct fetch_pool *pool);
/* The call has ended, and its response is no longer needed. _drop() also says that no other one follows. */
void fetch_buffer_release(struct fetch_buffer *b);
void fetch_buffer_drop(struct fetch_buffer *b);
bool fetch_buffer_is_waiting(const struct fetch_buffer *b);
/* Call it regularly. is_stalled: no bytes have come since the last time. True: others wait for its memory, so cancel its call. */
bool fetch_buffer_must_give_way(struct fetch_buffer *b, bool is_stalled);
