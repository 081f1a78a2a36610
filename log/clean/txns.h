/* Determines for compaction which batches belong to aborted transactions, and which markers aren't needed any
 * more. Compaction passes it each batch, from the log's start on.
 *
 *  - Records of aborted transactions are removed, wherever they are. All of them lie below the last stable
 *    offset, where each transaction has ended. So no reader needs the .txnindex of a compacted segment.
 *  - A marker is obsolete when the log no longer has any batch of its transaction. The marker
 *    then gets a delete horizon, as a tombstone does, and is removed after that time. So a consumer that has
 *    read the records still has time to read the marker.
 *
 * Loop:   one at a time; does no I/O.
 * Memory: the aborted transactions of one segment, and the producer id of each transaction that is open at
 *         the current batch. */
#pragma once
#include "log/log.h"
#include "log/read.h"

struct clean_txns {
    struct aborted_list aborted; /* the aborted transactions with records in the segment that is being read */
    VECTOR(int64_t) open;        /* ids of the producers with a batch since their last marker */
};

void clean_txns_init(struct clean_txns *t, struct heap *h);
void clean_txns_drop(struct clean_txns *t);
/* Sorts t->aborted by producer and offset, for lookups. Call it after filling t->aborted for the next
 * segment. */
void clean_txns_sort(struct clean_txns *t);
/* Returns the aborted transaction of this producer that has begun at or before `offset`, and whose marker
 * follows `offset`. Returns NULL if there is none. */
const struct aborted *clean_txns_find_aborted(const struct clean_txns *t, int64_t producer_id,
                                              int64_t offset);
/* True for a batch of data whose transaction was aborted. */
bool clean_txns_is_aborted(const struct clean_txns *t, const struct batch_view *v);
/* Tracks which transactions are open, so call it for each batch of the log, in order. Returns true if the
 * batch belongs to an aborted transaction, or is an obsolete marker: one whose transaction has no batch left
 * in the log. */
bool clean_txns_visit(struct clean_txns *t, const struct batch_view *v);
