/* Holds back a transaction's first batches in a partition until the transaction's coordinator has confirmed
 * that the partition belongs to the transaction. Without that, the coordinator might never write a marker
 * here, and consumers with read_committed could not read past these batches.
 *
 *     partition_verify() ─┬► the transaction is open here: `done` at once
 *                         ├► no request is pending: returns true, and the caller sends one to the coordinator
 *                         │      ─► partition_verified() ─► `done` of all batches that wait for this response
 *                         └► a request is pending: `done` with the same response
 *
 * Loop:   the partition's serving loop.
 * Memory: a struct verification_wait is lent until `done`. A producer whose first batch failed is remembered
 *         for ten seconds. Clients can invent producers, so beyond VERIFICATIONS_MAX on a loop, a partition that has
 *         more than a few forgets its oldest.
 * Always: 1. A confirmation counts only for the batches that wait for it. The transaction's marker and a newer
 *            leader epoch end their wait with an error. A response that comes later is ignored.
 *         2. A producer's batches are appended in the order in which they came. If the first one fails, the
 *            others are refused with an error that clients retry, until the first one has come again.
 *         3. A client is authorized for its transactional id, but only claims its producer id and epoch. So batches
 *            affect each other here only if all three are equal. */
#pragma once
#include "broker/data/replica/partitions.h"

enum { VERIFICATIONS_MAX = 10000 };

struct verification_wait {
    struct list link;
    struct slice transactional_id;
    int64_t producer_id;
    int16_t producer_epoch;
    int32_t sequence;   /* the batch's first; -1: it has none, as in a commit of offsets */
    bool add;           /* the coordinator is asked to add the partition, not only whether it was added */
    uint64_t verify_id; /* identifies the request to the coordinator */
    /* E_OK: append it now. Or the coordinator's error; E_INVALID_TXN_STATE (the transaction has ended), E_INVALID_PRODUCER_EPOCH,
     * E_NOT_ENOUGH_REPLICAS (an earlier batch must come first), or an error of partition_wait_for_hw(). */
    void (*done)(struct verification_wait *w, enum err err);
};

/* Calls w->done when a batch of a transaction may be appended, or with an error. Returns true if the caller has to ask the
 * coordinator, and then to pass w->verify_id and its verdict to partition_verified(). */
bool partition_verify(struct partitions *ps, struct partition *p, struct verification_wait *w);
/* The coordinator has responded. It doesn't matter if the partition is gone. */
void partition_verified(struct partitions *ps, const struct partition_id *id, uint64_t verify_id,
                        enum err err);
