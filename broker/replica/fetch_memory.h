/* The memory for the responses that a broker's fetch streams receive: 1/32 of the node's memory for all of them.
 *
 * Each serving loop has an equal part, in two pools: one for replicas that catch up, and one for the others. A response takes its
 * memory when its size has arrived, so a request that waits at the leader needs none. If the pool is full, the rest of the response
 * waits in the network. A buffer stays for the stream's next response, because new memory costs a page fault for each page.
 *
 *     EMPTY ──► WAITING ──► FILLED ◄──► KEPT ──► EMPTY
 *
 * Loop:   the pool's serving loop.
 * Order:  responses get memory in the order of their arrival. Those of up to RESPONSE_SMALL_MAX bytes neither wait nor count.
 * Always: 1. A pool's buffers take at most its `max`.
 *         2. No buffer is KEPT while another one waits for the pool.
 *         3. A response that is larger than a pool counts in none. The node holds one of these at a time. */
#pragma once
#include "broker/node/node.h"
#include "broker/peer/client.h"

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
    struct timer retry; /* while it waits because of invariant 3 */
    int64_t needed_at;  /* when a response has last filled half of it */
    bool blocks_others; /* as of the last fetch_buffer_must_give_way() */
};

void fetch_pool_init(struct fetch_pool *pool, const struct serving_loop *owner);
/* How many bytes a request should ask for at most. That is less while responses wait, so that the kernel needn't hold much for them. */
int64_t fetch_pool_portion(const struct fetch_pool *pool);

void fetch_buffer_init(struct fetch_buffer *b, struct fetch_pool *pool);
/* The call has ended, and its response is no longer needed. _drop() also says that no other one follows. */
void fetch_buffer_release(struct fetch_buffer *b);
void fetch_buffer_drop(struct fetch_buffer *b);
bool fetch_buffer_is_waiting(const struct fetch_buffer *b);
/* Call it regularly. is_stalled: no bytes have come since the last time. True: others wait for its memory, so cancel its call. */
bool fetch_buffer_must_give_way(struct fetch_buffer *b, bool is_stalled);
