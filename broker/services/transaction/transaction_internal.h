/* Internal declarations of broker/services/transaction/.
 *   transactions.c  all transactional ids of a partition: requests, loading, records, deadlines
 *   decide.c        the next state of a transaction after a request, a marker or a timeout
 *   partitions.c    the partitions of a transaction
 *   owned.c         ListOwned and RemoveOwned
 *   describe.c      ListTransactions, DescribeTransactions, and the place of an error in each API's response */
#pragma once
#include "base/containers/deadlines.h"
#include "base/containers/map.h"
#include "broker/services/step/owner.h"
#include "broker/services/transaction/transaction.h"
#include "proto/records/TransactionLog.h"
#include "proto/schema/AddPartitionsToTxn.h"
#include "proto/transaction_status.h"

/* Returns true if a transaction with this status is prepared to commit or abort, so that its markers are
 * being written. */
static inline bool is_ending(int8_t status)
{
    return status == TRANSACTION_PREPARE_COMMIT || status == TRANSACTION_PREPARE_ABORT;
}

/* Returns true if a transactional id with this status has no transaction that is open or ending. */
static inline bool is_idle(int8_t status)
{
    return status != TRANSACTION_ONGOING && !is_ending(status);
}

enum {
    /* The TransactionTimeoutMs of a transaction with two-phase commit (KIP-939). Such a transaction never
     * times out, because another system decides how it ends. */
    NO_TIMEOUT = INT32_MAX
};

/* A transactional id, with its last record in `state`. These fields of the record need explaining:
 *     producer_epoch          while the transaction ends, this is the epoch of its markers
 *     last_producer_epoch     the epoch that the same producer had before; the producer may repeat a request with that epoch
 *                             if the response was lost. -1 if another producer had the previous epoch. weir stores this in a
 *                             tagged field of its own; Kafka keeps it only in memory
 *     previous_producer_id    the producer_id before this record
 *     next_producer_id        if the epochs of producer_id are used up, the id that replaces it when the transaction has ended;
 *                             otherwise -1
 *     transaction_partitions  the topics are sorted, and so are each topic's partitions */
struct transaction {
    struct slice id;
    struct account *owner; /* the account in which this id's memory counts (step/owner.h) */
    struct TransactionLogValue state;
    /* Requests that wait for the transaction to end, in the order of their deadlines (struct
     * step_request.link). */
    struct list waiting;
    bool marked; /* all markers are written, but the Complete record isn't yet */
    struct deadline due;
    uint8_t text[];
};

struct transactions {
    struct heap *heap;
    struct transaction_config config;
    struct map by_id; /* transactional id → struct transaction */
    struct deadlines deadlines;
    struct arena scratch; /* memory for the record that is being read */
};

/* The context of one "step", which is one call into the transaction coordinator, for a request or a timeout.
 * It has the current time, and collects the records and responses that result. */
struct step {
    struct transactions *ts;
    struct step_time now;
    struct step_effects *fx;
    /* The user of an InitProducerId or EndTxn request, who becomes the owner of the transactional id;
     * otherwise NULL. Adding partitions changes no owner, because it is mostly brokers that add them. */
    struct account *user;
};

/* ---- transactions.c ---- */

struct transaction *transaction_find(const struct transactions *ts, struct slice id);
/* Returns the bytes that the transactional id counts for in its owner's account. */
size_t transaction_size(const struct transaction *t);
/* Adds a record with the transactional id's new state to the records that the coordinator is about to append.
 * With v == NULL, the record is a tombstone that deletes the id. */
void transaction_add_record(struct step *s, struct slice id, const struct TransactionLogValue *v);
/* Responds to `r` when all in-sync replicas have every record that the response depends on. With E_OK, the
 * caller must have filled in r->out. */
void transaction_respond(struct step *s, struct step_request *r, enum err err);
/* Responds at once, for responses that don't depend on stored state. */
void transaction_respond_now(struct step *s, struct step_request *r, enum err err);

/* ---- decide.c ---- */

void transaction_init_producer(struct step *s, struct step_request *r);
void transaction_add_partitions(struct step *s, struct step_request *r);
void transaction_end(struct step *s, struct step_request *r);
/* Adds the CompleteCommit or CompleteAbort record that ends the transaction. Call it once all the
 * transaction's markers are written. */
void transaction_complete(struct step *s, struct transaction *t);
void transaction_time_out(struct step *s, struct transaction *t);

/* ---- partitions.c ---- */

typedef struct AddPartitionsToTxnRequest_AddPartitionsToTxnTopic added_topic;

bool transaction_has_partition(const struct TransactionLogValue *v, struct slice topic, int32_t partition);
/* Adds partitions to the transaction's record `v`, with memory from `a`. Returns false if `v` had all those
 * partitions already. */
bool transaction_add(struct arena *a, struct TransactionLogValue *v, const added_topic *topics, int32_t n);
/* Returns the size of the block that transaction_copy_partitions() makes for `v`. The size includes
 * TRANSACTION_MARKER_BYTES for each partition. */
size_t transaction_partitions_size(const struct TransactionLogValue *v);
/* Copies the partition lists of `v` into one block from `heap`, and makes `v` point to the copy. Returns the
 * block. */
void *transaction_copy_partitions(struct heap *heap, struct TransactionLogValue *v);

/* ---- describe.c ---- */

void transactions_list(struct step *s, struct step_request *r);
void transactions_describe(struct step *s, struct step_request *r);

/* ---- owned.c ---- */

void transactions_list_owned(struct step *s, struct step_request *r);
void transactions_remove_owned(struct step *s, struct step_request *r);
