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

/* True while markers are being written. */
static inline bool is_ending(int8_t status)
{
    return status == TRANSACTION_PREPARE_COMMIT || status == TRANSACTION_PREPARE_ABORT;
}

/* True if no transaction is open or ending. */
static inline bool is_idle(int8_t status)
{
    return status != TRANSACTION_ONGOING && !is_ending(status);
}

enum {
    /* TransactionTimeoutMs of two-phase commit: another system decides how the transaction ends */
    NO_TIMEOUT = INT32_MAX
};

/* A transactional id with its last record. The record's fields mean:
 *   producer_epoch          of the markers, while the transaction ends
 *   last_producer_epoch     the epoch that the same producer had before; it may repeat a request with it if
 *                           the response was lost. -1: another producer had it. Stored in a tagged field of
 *                           weir's; Kafka keeps it only in memory
 *   previous_producer_id    producer_id before this record
 *   next_producer_id        replaces producer_id, whose epochs are used up, when the transaction has ended;
 *                           or -1
 *   transaction_partitions  topics are sorted, and so are their partitions */
struct transaction {
    struct slice id;
    struct account *owner; /* pays for it: step/owner.h */
    struct TransactionLogValue state;
    /* Requests that wait for the transaction to end, in the order of their deadlines (struct step_request.link). */
    struct list waiting;
    bool marked; /* all markers are written, but the Complete record isn't yet */
    struct deadline due;
    uint8_t text[];
};

struct transactions {
    struct heap *heap;
    struct transaction_config config;
    struct map by_id; /* struct transaction */
    struct deadlines deadlines;
    struct arena scratch; /* for the record that is being read */
};

/* One call of the core: its time, and the records and responses that result from it. */
struct step {
    struct transactions *ts;
    struct step_time now;
    struct step_effects *fx;
    /* Of an InitProducerId or EndTxn; else NULL. Partitions are mostly added by brokers, so that changes no owner. */
    struct account *user;
};

/* ---- transactions.c ---- */

struct transaction *transaction_find(const struct transactions *ts, struct slice id);
size_t transaction_size(const struct transaction *t); /* what its owner is charged */
/* Adds a record with the id's new state to the step. v == NULL: deletes the id. */
void transaction_add_record(struct step *s, struct slice id, const struct TransactionLogValue *v);
/* Responds when all in-sync replicas have everything that the response depends on. E_OK: `out` is
 * filled in. */
void transaction_respond(struct step *s, struct step_request *r, enum err err);
/* Responds at once, for responses that don't depend on stored state. */
void transaction_respond_now(struct step *s, struct step_request *r, enum err err);

/* ---- decide.c ---- */

void transaction_init_producer(struct step *s, struct step_request *r);
void transaction_add_partitions(struct step *s, struct step_request *r);
void transaction_end(struct step *s, struct step_request *r);
void transaction_complete(struct step *s, struct transaction *t); /* all markers are written */
void transaction_time_out(struct step *s, struct transaction *t);

/* ---- partitions.c ---- */

typedef struct AddPartitionsToTxnRequest_AddPartitionsToTxnTopic added_topic;

bool transaction_has_partition(const struct TransactionLogValue *v, struct slice topic, int32_t partition);
/* Adds partitions to those of v, with memory from `a`. false: v had them all. */
bool transaction_add(struct arena *a, struct TransactionLogValue *v, const added_topic *topics, int32_t n);
/* The size of a copy, which includes TRANSACTION_MARKER_BYTES for each partition. */
size_t transaction_partitions_size(const struct TransactionLogValue *v);
/* Gives v a copy of its partitions in one block, which is returned. */
void *transaction_copy_partitions(struct heap *heap, struct TransactionLogValue *v);

/* ---- describe.c ---- */

void transactions_list(struct step *s, struct step_request *r);
void transactions_describe(struct step *s, struct step_request *r);

/* ---- owned.c ---- */

void transactions_list_owned(struct step *s, struct step_request *r);
void transactions_remove_owned(struct step *s, struct step_request *r);
