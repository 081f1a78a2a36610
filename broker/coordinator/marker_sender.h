/* Writes the markers that end a transaction: it sends WriteTxnMarkers to the leader of each partition of the
 * transaction.
 *
 *     ending_begin() ─► a queue for each leader ─► WriteTxnMarkers ─► leader
 *     written(), when all partitions have their marker ◄─ response ◄─────┘
 *
 * Transactions that end in the same turn of the loop share one request to each leader. A partition without a
 * leader waits until it has one. If a marker can't be written, it is tried again later, or as soon as another
 * broker leads the partition. A partition that doesn't exist any more counts as written.
 *
 * Loop:   the serving loop of the transactions, which also has the connections. Partitions that this broker
 *         leads get their markers by the same request, but without a socket.
 * Memory: some bytes for each partition of an ending transaction. For each leader, at most REQUESTS_MAX
 *         requests with MARKERS_MAX partitions each.
 * Always: a partition that still needs its marker is in one queue, in one request, or waits to be tried
 *         again. */
#pragma once
#include "broker/node/node.h"
#include "broker/transaction/transaction.h"

struct marker_sender;
struct ending_partition;

/* A transaction that is being committed or aborted. It exists until all its markers are written. */
struct ending {
    struct arena arena;
    struct slice transactional_id;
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
/* Stops sending. Returns `call` when the connections have closed. */
void marker_sender_stop(struct marker_sender *s, struct msg *call);
void marker_sender_drop(struct marker_sender *s);
