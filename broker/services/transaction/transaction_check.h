/* Before a transactional producer first writes to a partition, the partition's leader checks with the
 * transaction coordinator that the partition is in the transaction (KIP-890). Clients of transaction.version
 * 1 add partitions to the transaction themselves, so the coordinator only verifies the partitions. For
 * clients of version 2, the coordinator adds the partitions.
 *
 *       transaction_gate_enter() ─► transaction_check_start() ─► AddPartitionsToTxn ─► coordinator
 *       done() ◄─ transaction_gate_on_checked() ◄─────────────── response ◄────────────────┘
 *
 * The coordinator is the leader of the transactional id's partition of __transaction_state. If the producer's
 * previous transaction is still ending, weir's coordinator waits, and returns CONCURRENT_TRANSACTIONS only if
 * that takes too long. Kafka's coordinator returns that error at once, so the check is retried, for up to
 * add.partitions.to.txn.retry.backoff.max.ms.
 *
 * On each channel (peer/sender.h), a Kafka broker gets one request at a time, and a weir broker gets a
 * limited number. The checks that come meanwhile share the next request, and their users take turns.
 *
 * Loop:   the serving loop of the partitions. Checks for several loops can be chained by `next`. The loop of
 *         the first check then sends the request, on its own connection.
 * Memory: a check, with all that it points to, must stay valid until `done`.
 * Order:  `done` runs once for each check, after transaction_gate_on_checked() has got the result for each of
 *         the check's partitions. `done` never runs inside transaction_check_start().
 * Errors: transaction_gate_on_checked() gets the coordinator's error for the partition. All partitions get
 *         the same error if the whole request failed: E_COORDINATOR_NOT_AVAILABLE (there is no coordinator),
 *         E_NETWORK_EXCEPTION (no response), E_NOT_COORDINATOR, E_COORDINATOR_LOAD_IN_PROGRESS. For a fenced
 *         producer the error is E_INVALID_PRODUCER_EPOCH. Clients don't expect all of these errors, so the
 *         caller translates them as Kafka does for the client's API. */
#pragma once
#include "broker/data/replica/transaction_gate.h"
#include "broker/peer/sender.h"
#include "proto/schema/AddPartitionsToTxn.h"

struct AddPartitionsToTxnResponse;

struct transaction_check_partition {
    struct slice topic;
    struct partition_id id;
    /* Identifies this check at the partition; transaction_gate_enter() has chosen the id. */
    uint64_t check_id;
    enum err err; /* the coordinator's result for this partition */
};

struct transaction_check {
    /* Identifies the producer's user for fair queueing: request_user_hash() of the producer's request. */
    uint64_t user;
    struct slice transactional_id;
    int64_t producer_id;
    int16_t producer_epoch;
    bool add; /* true to add the partitions to the transaction, false to only verify that they are in it */
    /* True if the client's version doesn't know TRANSACTION_ABORTABLE (Produce below 11, TxnOffsetCommit
     * below 4). Such a client gets INVALID_TXN_STATE instead. */
    bool old_client;
    struct transaction_check_partition *partitions; /* grouped by topic */
    int32_t partitions_n;
    struct serving_loop *owner; /* the loop that owns the partitions */
    void (*done)(struct transaction_check *c);
    /* The next check in a chain: it has the same transaction's partitions on another serving loop. One
     * request to the coordinator covers the whole chain. */
    struct transaction_check *next;
    /* private */
    struct send_item item;
    int64_t retry_until_ns;
    struct msg msg;
};

void transaction_check_start(struct transaction_check *first);
/* Sets `err` of each partition from the coordinator's AddPartitionsToTxn response, in the check `first` and
 * in all checks that are chained to it by `next`. `a` is for temporary memory. */
void transaction_check_read(struct transaction_check *first, const struct AddPartitionsToTxnResponse *out,
                            struct arena *a);

/* Creates the sender through which an event loop asks transaction coordinators whether partitions are in a
 * transaction. Each loop has one sender. After sender_stop(), all such checks fail with
 * E_NETWORK_EXCEPTION. */
struct sender *transaction_checks_new(struct net_loop *net);
void transaction_checks_drop(struct sender *checks);
