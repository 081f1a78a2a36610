/* InitProducerId, and the producer ids that this broker assigns. Each serving loop has a block of 1,000 ids. When
 * the block is used up, the loop requests the next one from the controller. A request with a transactional id
 * is passed to the transaction coordinator. */
#pragma once
#include "broker/node/node.h"

struct producer_ids *producer_ids_new(struct net_loop *net);
void producer_ids_drop(struct producer_ids *ids);
/* Requests the first block now, and not when the first producer needs it. */
void producer_ids_prefetch(struct producer_ids *ids);

/* `done` runs on this loop, at once or when the controller has responded. E_COORDINATOR_NOT_AVAILABLE: no new block was allocated. */
struct producer_id_wait {
    struct list link;
    void (*done)(struct producer_id_wait *w, enum err err, int64_t id);
};
void producer_id_take(struct producer_ids *ids, struct producer_id_wait *w);
