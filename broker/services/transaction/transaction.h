/* The transactions of one partition of __transaction_state: which producer has a transactional id, and what its transaction has
 * written to. A pure core: step/step.h says how it is driven. transaction/transaction_coordinator.c has its row in the table of
 * coordinators; the functions in that row take their struct transactions as `void *core`.
 *
 *                      a partition is added              EndTxn, timeout, or a new producer       all markers are written
 *     Empty, Complete… ────────────────────► Ongoing ───────────────────────────► PrepareCommit/Abort ────────► CompleteCommit/Abort
 *
 * Tasks:  struct transaction_end. Write its markers when the high watermark has passed the step's records, and then call
 *         transactions_on_markers_written(). Another partition must not see the end of a transaction that a new coordinator
 *         may not know of.
 * Always: 1. A request that finds the last transaction still ending waits for that, at most wait_ms, and then gets
 *            CONCURRENT_TRANSACTIONS.
 *         2. What is stored changes only by records: transactions_appended() and transactions_replay()
 *            apply them by the same code.
 *         3. A transaction that has been prepared ends as it was prepared, also if the coordinator
 *            changes: transactions_loaded() makes it a task again.
 *         4. A transaction is aborted when it is older than its timeout.
 *         5. A producer gets a transactional id only after the previous producer with that id has been
 *            fenced and its open transaction has ended. */
#pragma once
#include "broker/services/step/step.h"
#include "proto/schema/ListTransactions.h"

struct ListTransactionsRequest;
struct ListTransactionsResponse;
struct transactions;

struct transaction_config {
    int32_t max_timeout_ms;    /* transaction.max.timeout.ms */
    int64_t expiration_ms;     /* transactional.id.expiration.ms */
    int32_t wait_ms;           /* add.partitions.to.txn.retry.backoff.max.ms */
    int16_t version;           /* transaction.version, as finalized */
    bool two_phase_commit;     /* transaction.two.phase.commit.enable */
    size_t new_id_max_bytes;   /* max.new.id.bytes */
    size_t request_max;        /* the memory of one request; 0: no limit */
    struct accounts *accounts; /* of the owners (step/owner.h) */
    size_t memory_max; /* for the heap of transactions_new(), as base/fairness/growth.h says; 0: no limit */
};

/* `in` and `out` of a struct step_request are the generated structs of its `api`:
 *
 *   InitProducerId EndTxn                       as the client sent it
 *   AddPartitionsToTxn                          AddPartitionsToTxnRequest_AddPartitionsToTxnTransaction, AddPartitionsToTxnResponse_…Result,
 *                                               whatever `version` says; AddOffsetsToTxn comes in this form, too
 *   DescribeTransactions                        …Request with the ids of this partition; the response has them in the same order
 *   ListTransactions                            the response has the transactions of this partition; the handler joins the responses
 *
 * The core sets wants_producer_id for an InitProducerId with a new transactional id, and for any InitProducerId or EndTxn when the
 * producer's epochs are used up. */

/* Responds with an error as Kafka does for that API: at the top, or for each partition or id. */
void transaction_refuse(struct step_request *r, enum err err);
/* Returns the ListTransactions request for the partitions: it names each state once, and its producer ids are sorted. Adds unknown
 * state filters to `out`. Any loop. */
const struct ListTransactionsRequest *transactions_list_prepare(const struct ListTransactionsRequest *in,
                                                                struct ListTransactionsResponse *out,
                                                                struct arena *a);

/* Each partition of a transaction reserves this many bytes for writing its marker. Otherwise transactions that time out together could
 * use many times config.memory_max. */
enum { TRANSACTION_MARKER_BYTES = 72 };

/* A transaction that ends, and the partitions that need a marker. Partitions are known only by name. One that
 * no longer exists, or whose topic was deleted and created again, counts as written. */
struct transaction_topic {
    struct slice name;
    const int32_t *partitions;
    int32_t n;
};
struct transaction_end {
    struct slice transactional_id;
    struct slice owner; /* the user who pays for the id; null: unknown */
    int64_t producer_id;
    int16_t epoch;   /* of the markers */
    int16_t version; /* of WriteTxnMarkers' field TransactionVersion */
    bool commit;
    const struct transaction_topic *topics;
    int32_t topics_n;
};

/* `seed` is for hash maps. Settings may change later. */
struct transactions *transactions_new(struct heap *heap, uint64_t seed,
                                      const struct transaction_config *config);
void transactions_configure(struct transactions *ts, const struct transaction_config *config);
/* Frees all state, when another broker leads the partition or this one stops. Requests that still wait are
 * refused with `err`, in fx->responses. */
void transactions_close(void *core, enum err err, struct step_effects *fx);

/* To load the partition, replay each record in order, then call transactions_loaded(). It puts the transactions that the previous
 * coordinator had prepared into fx->tasks. A null value is a tombstone. A record that can't be read returns an error and changes
 * nothing; loading may continue. */
enum err transactions_replay(void *core, struct slice key, struct slice value, struct slice owner);
void transactions_loaded(void *core, struct step_time now, struct step_effects *fx);

void transactions_request(void *core, struct step_request *r, struct step_time now, struct step_effects *fx);
/* Completes the producer's transaction. Call it when all in-sync replicas have its markers. */
void transactions_on_markers_written(struct transactions *ts, struct slice transactional_id,
                                     int64_t producer_id, int16_t epoch, struct step_time now,
                                     struct step_effects *fx);
/* Does what is due: aborts transactions that took too long, refuses requests that waited too long, and
 * removes ids that weren't used for expiration_ms. One call does only a part, so that a step stays short.
 * Call it while transactions_due() <= now.ms. */
void transactions_tick(void *core, struct step_time now, struct step_effects *fx);
int64_t transactions_due(const void *core); /* INT64_MAX: nothing is due */

/* Must follow the step in the same turn of the loop. E_OK: the step's records are in the log, and are now
 * applied. Otherwise nothing changes, and the requests that made them are refused with `err`, in fx->responses. */
void transactions_appended(void *core, struct step_effects *fx, enum err err, struct step_time now);
