/* Writes the markers that end a transaction: it sends WriteTxnMarkers to the leader of each partition of the
 * transaction.
 *
 *     ending_begin() ─► a queue for each user and partition ─► turns at its leader ─► WriteTxnMarkers
 *     written(), when all partitions have their marker ◄─────────── response ◄───────────────┘
 *
 * Transactions that end in the same turn of the loop share one request to each leader, if their users share a channel
 * (peer/sender.h). A partition without a leader waits until it has one.
 * If a marker can't be written, its whole queue waits for a back-off, or until the partition's leader or ISR changes.
 * A partition that doesn't exist any more counts as written.
 *
 * Loop:   the serving loop of the transactions, which also has the connections. Partitions that this broker
 *         leads get their markers by the same request, but without a socket.
 * Memory: some bytes for each partition of an ending transaction. For each leader and channel, at most REQUESTS_MAX
 *         requests with MARKERS_MAX partitions each.
 * Always: 1. a marker that isn't written is in its queue, either unsent or in one request
 *         2. after a failure, a queue sends one marker at a time. So markers that wait cost no more than one of them */
#pragma once
#include "broker/node/node.h"
#include "broker/services/transaction/transaction.h"

struct marker_sender;
struct ending_partition;

/* A transaction that is being committed or aborted. It exists until all its markers are written. */
struct ending {
    struct arena arena;
    struct slice transactional_id;
    uint64_t user; /* whose turns its markers take */
    int64_t producer_id;
    int16_t epoch;
    int16_t version;
    bool commit;
    int32_t coordinator_epoch;
    int32_t left; /* markers that aren't written */
    int32_t n;
    struct ending_partition *partitions;
};

struct marker_sender *marker_sender_new(struct serving_loop *owner, void (*written)(struct ending *e));
void ending_init(struct ending *e, struct heap *heap, const struct transaction_end *end,
                 int32_t coordinator_epoch);
/* Starts writing the markers. `written` runs once, never inside this call, and may drop the ending. */
void ending_begin(struct marker_sender *s, struct ending *e);
/* May be called at any time. No more markers are sent for this transaction. */
void ending_drop(struct ending *e);

/* Call this after a new image. Markers for a former leader are sent to the new one. */
void marker_sender_on_new_image(struct marker_sender *s);
/* All endings must be dropped. Returns `call` when the connections have closed. */
void marker_sender_stop(struct marker_sender *s, struct msg *call);
void marker_sender_drop(struct marker_sender *s);
