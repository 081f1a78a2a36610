/* A transaction ends when its coordinator writes a marker into each of the transaction's partitions. If a
 * producer wrote to a partition that the coordinator doesn't know of, that partition would never get a
 * marker, and consumers with read_committed could not read past the producer's batches. So the "gate" holds
 * back a transaction's first batches in a partition, until the coordinator has confirmed that the partition
 * belongs to the transaction (KIP-890). The "check" is the request that asks the coordinator;
 * transaction_check.h sends it.
 *
 *   transaction_gate_enter() ─┬► the transaction is open in this partition: `done` at once
 *                             ├► no check is pending: returns true, and the caller starts a check
 *                             │    ─► transaction_gate_on_checked() ─► `done` of all batches that wait
 *                             └► a check is pending: `done` with the result of that check
 *
 * Loop:   the partition's serving loop.
 * Memory: the gate borrows a struct transaction_gate_wait until `done`. The gate keeps an "entry" for each
 *         producer that waits, and for ten more seconds if the producer's first batch has failed. Clients can
 *         invent producer ids. So once a loop has GATE_ENTRIES_MAX entries, a partition with more than a few
 *         entries forgets its oldest.
 * Always:
 * 1. A confirmation counts only for the batches that wait for that confirmation. The transaction's marker, or
 *    a newer leader epoch, ends their wait with an error. A response that comes later is ignored.
 * 2. A producer's batches are appended in the order in which they came. If the first batch fails, the later
 *    batches are refused with an error that clients retry, until the first batch has come again.
 * 3. ACLs protect a transactional id, but a client can claim any producer id and epoch. So two batches share
 *    an entry only if their transactional ids, producer ids and epochs are all equal. */
#pragma once
#include "broker/data/replica/partitions.h"

enum { GATE_ENTRIES_MAX = 10000 };

struct transaction_gate_wait {
    struct list link;
    struct slice transactional_id;
    int64_t producer_id;
    int16_t producer_epoch;
    /* The sequence of the batch's first record; -1 for a commit of offsets, which has no sequence. */
    int32_t sequence;
    /* If true, the coordinator is asked to add the partition to the transaction. If false, the coordinator is
     * only asked whether the partition was added. */
    bool add;
    /* Identifies the request to the coordinator; transaction_gate_enter() sets this field. */
    uint64_t check_id;
    /* Gets E_OK if the caller may append the batch now. Otherwise gets the coordinator's error, or
     * E_INVALID_TXN_STATE (the transaction has ended), E_INVALID_PRODUCER_EPOCH, E_NOT_ENOUGH_REPLICAS (an
     * earlier batch must come first), or an error of partition_wait_for_hw(). */
    void (*done)(struct transaction_gate_wait *w, enum err err);
};

/* Holds a transactional batch back until its partition is known to belong to the transaction, and then calls
 * w->done, with E_OK or an error. Returns true if the caller has to ask the transaction coordinator about
 * that. The caller then passes w->check_id and the coordinator's result to transaction_gate_on_checked(). */
bool transaction_gate_enter(struct partitions *ps, struct partition *p, struct transaction_gate_wait *w);
/* Passes `err`, the transaction coordinator's result of the request `check_id`, to the batches that wait for
 * that result. Does nothing if the partition is gone. */
void transaction_gate_on_checked(struct partitions *ps, const struct partition_id *id, uint64_t check_id,
                                 enum err err);
