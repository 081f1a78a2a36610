/* Handles InitProducerId, and assigns producer ids. Each serving loop has a block of 1,000 ids. When the
 * block is used up, the loop requests the next block from the controller. A request with a transactional id
 * is passed to the transaction coordinator. */
#pragma once
#include "broker/node/node.h"

struct producer_ids *producer_ids_new(struct net_loop *net);
void producer_ids_drop(struct producer_ids *ids);
/* Requests the first block of producer ids now, so that the first producer needn't wait for it. */
void producer_ids_prefetch(struct producer_ids *ids);

/* A pending request for a new producer id, to pass to producer_id_take(). `done` gets the id on the caller's
 * event loop: at once, or when the controller has allocated a new block of ids. `err` is
 * E_COORDINATOR_NOT_AVAILABLE if the controller has allocated no new block. */
struct producer_id_wait {
    struct list link;
    void (*done)(struct producer_id_wait *w, enum err err, int64_t id);
};
void producer_id_take(struct producer_ids *ids, struct producer_id_wait *w);
