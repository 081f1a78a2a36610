/* Writes the markers that commit or abort a transaction: it sends WriteTxnMarkers to the leader of each
 * partition of the transaction. An "ending" is a transaction whose markers are being written.
 *
 *       ending_begin() ─► a queue for each user and partition ─► turns at its leader ─► WriteTxnMarkers
 *       written(), when all partitions have their marker ◄─────────── response ◄───────────────┘
 *
 * Transactions that end in the same iteration of the event loop share one request to each leader, if their
 * users share a channel, which is a connection to that leader (peer/sender.h). A partition without a leader
 * waits until it has a leader. If a marker can't be written, its whole queue waits for a back-off, or until
 * the partition's leader or ISR changes. A partition that doesn't exist any more counts as written.
 *
 * Loop:   the serving loop of the transactions, which also has the connections. Partitions that this broker
 *         leads get their markers by the same request, but without a socket.
 * Memory: some bytes for each partition of an ending transaction. For each leader and channel, at most
 *         REQUESTS_MAX requests with MARKERS_MAX partitions each.
 * Always: 1. a marker that isn't written yet is in its queue, and is either unsent or in exactly one request
 *         2. after a failure, a queue sends one marker at a time. So retrying many waiting markers costs no
 *            more than retrying one */
#pragma once
#include "broker/node/node.h"
#include "broker/services/transaction/transaction.h"

struct marker_sender;
struct ending_partition;

/* A transaction that is being committed or aborted. The struct exists until all the transaction's markers are
 * written. */
struct ending {
    struct arena arena;
    struct slice transactional_id;
    uint64_t user; /* identifies the transaction's user; users take turns at sending markers */
    int64_t producer_id;
    int16_t epoch;
    int16_t version;
    bool commit;
    int32_t coordinator_epoch;
    int32_t left; /* how many markers aren't written yet */
    int32_t n;
    struct ending_partition *partitions;
};

struct marker_sender *marker_sender_new(struct serving_loop *owner, void (*written)(struct ending *e));
void ending_init(struct ending *e, struct heap *heap, const struct transaction_end *end,
                 int32_t coordinator_epoch);
/* Starts to send the commit or abort markers of the transaction `e` to the leaders of its partitions. When
 * all markers are written, the sender's `written` callback runs once, never inside this call. That callback
 * may drop `e`. */
void ending_begin(struct marker_sender *s, struct ending *e);
typedef bool (*partition_test)(const void *arg, struct slice topic, int32_t index);
/* Returns true if `e` has begun, and has written its markers to all partitions that don't pass `test`. */
bool ending_waits_only_for(const struct ending *e, partition_test test, const void *arg);
/* Frees `e`, and sends no more commit or abort markers for its transaction. May be called at any time. */
void ending_drop(struct ending *e);

/* Sends the transaction markers that wait for a partition's former leader to the partition's new leader. Call
 * it after each new metadata image. */
void marker_sender_on_new_image(struct marker_sender *s);
/* Stops the sender of transaction markers. ending_drop() must have been called for all its transactions
 * before. Completes `call` (base/call.h) when the connections have closed. */
void marker_sender_stop(struct marker_sender *s, struct msg *call);
void marker_sender_drop(struct marker_sender *s);
