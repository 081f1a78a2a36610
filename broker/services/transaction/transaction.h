/* The logic of the transaction coordinator, for one partition of __transaction_state: which producer has each
 * transactional id, and to which partitions the producer's transaction has written. This "core" does no I/O,
 * and step/step.h says how it is driven. transaction_coordinator.c lists its functions in a struct
 * coordinator_kind; those functions take their struct transactions as `void *core`.
 *
 *                        a partition is added              EndTxn, timeout, or a new producer       all markers are written
 *       Empty, Complete… ────────────────────► Ongoing ───────────────────────────► PrepareCommit/Abort ────────► CompleteCommit/Abort
 *
 * Tasks:  each entry of step_effects.tasks is a struct transaction_end. The caller writes that transaction's
 *         markers when the high watermark has passed the step's records, and then calls
 *         transactions_on_markers_written(). The wait is needed because no other partition may see the end of
 *         a transaction that a new coordinator might not know of.
 * Always: 1. A request that finds the previous transaction still ending waits until it has ended. After
 *            wait_ms, the request gets CONCURRENT_TRANSACTIONS.
 *         2. The stored state changes only by records: transactions_appended() and transactions_replay()
 *            apply records by the same code.
 *         3. A transaction that has been prepared ends as it was prepared, also if the coordinator changes:
 *            transactions_loaded() makes it a task again.
 *         4. A transaction is aborted when it is older than its timeout.
 *         5. A producer gets a transactional id only after the previous producer with that id has been fenced
 *            and its open transaction has ended. */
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
    int16_t version;           /* the finalized level of the feature transaction.version */
    bool two_phase_commit;     /* transaction.two.phase.commit.enable */
    size_t new_id_max_bytes;   /* max.new.id.bytes */
    size_t request_max;        /* the memory limit of one request; 0 for no limit */
    struct accounts *accounts; /* the accounts of the users who own transactional ids (step/owner.h) */
    /* The limit on the heap of transactions_new(), applied by the rules of base/fairness/growth.h. 0 for no
     * limit. */
    size_t memory_max;
};

/* The types of `in` and `out` in a struct step_request for the transaction coordinator. They are the
 * generated structs of the request's `api`:
 *
 *     InitProducerId EndTxn     as the client sent it
 *     AddPartitionsToTxn        AddPartitionsToTxnRequest_AddPartitionsToTxnTransaction, AddPartitionsToTxnResponse_…Result,
 *                               whatever `version` says; AddOffsetsToTxn comes in this form, too
 *     DescribeTransactions      the request has only the ids of this partition; the response has them in the same order
 *     ListTransactions          the response has the transactions of this partition; the handler joins the responses
 *
 * The coordinator sets wants_producer_id when it needs an unused producer id: for an InitProducerId with a
 * new transactional id, and for any InitProducerId or EndTxn when the producer's epochs are used up. */

/* Puts the error into the response where Kafka puts it for that API: at the top level, or for each partition
 * or transactional id. */
void transaction_refuse(struct step_request *r, enum err err);
/* Returns a cleaned copy of a ListTransactions request, to pass to the coordinator of each partition. The
 * copy names each state only once, and its producer ids are sorted. Unknown state filters are added to `out`.
 * Any loop may call it. */
const struct ListTransactionsRequest *transactions_list_prepare(const struct ListTransactionsRequest *in,
                                                                struct ListTransactionsResponse *out,
                                                                struct arena *a);

/* For each partition of a transaction, the coordinator reserves this many bytes for writing the marker later.
 * Otherwise transactions that time out together could use many times config.memory_max. */
enum { TRANSACTION_MARKER_BYTES = 72 };

/* struct transaction_end describes a transaction that is ending, and this struct lists one topic's partitions
 * that need a marker. Topics are known only by name. A partition that no longer exists, or whose topic was
 * deleted and created again, counts as having its marker. */
struct transaction_topic {
    struct slice name;
    const int32_t *partitions;
    int32_t n;
};
struct transaction_end {
    struct slice transactional_id;
    struct slice owner; /* the user who owns the transactional id; null if unknown */
    int64_t producer_id;
    int16_t epoch;   /* the producer epoch to put into the markers */
    int16_t version; /* the value for WriteTxnMarkers' field TransactionVersion */
    bool commit;
    const struct transaction_topic *topics;
    int32_t topics_n;
};

/* Creates the empty state of one partition's transactions. `seed` is for hash maps. transactions_configure()
 * can change the settings later. */
struct transactions *transactions_new(struct heap *heap, uint64_t seed,
                                      const struct transaction_config *config);
void transactions_configure(struct transactions *ts, const struct transaction_config *config);
/* Frees all state, when another broker leads the partition or this one stops. Requests that still wait are
 * refused with `err`, in fx->responses. */
void transactions_close(void *core, enum err err, struct step_effects *fx);

/* Applies one record of __transaction_state to the coordinator's state. To load the partition, call this for
 * each record in order, and then call transactions_loaded(). That function puts the transactions that the
 * previous coordinator had prepared into fx->tasks. A null value is a tombstone. For a record that can't be
 * read, transactions_replay() returns an error and changes nothing; loading may continue. */
enum err transactions_replay(void *core, struct slice key, struct slice value, struct slice owner);
void transactions_loaded(void *core, struct step_time now, struct step_effects *fx);

void transactions_request(void *core, struct step_request *r, struct step_time now, struct step_effects *fx);
/* Completes the producer's transaction. Call it when all in-sync replicas have the transaction's markers. */
void transactions_on_markers_written(struct transactions *ts, struct slice transactional_id,
                                     int64_t producer_id, int16_t epoch, struct step_time now,
                                     struct step_effects *fx);
/* Does the work that is due: aborts transactions that took too long, refuses requests that waited too long,
 * and removes transactional ids that weren't used for expiration_ms. One call does only a part of the work,
 * so that it stays short. Call it again while transactions_due() <= now.ms. */
void transactions_tick(void *core, struct step_time now, struct step_effects *fx);
/* Returns when transactions_tick() next has work, or INT64_MAX for never. */
int64_t transactions_due(const void *core);

/* Tells the coordinator the result of appending the records of its last step (the handling of one request or
 * tick). It must be called right after that step, in the same callback of the event loop. With E_OK the
 * records are in the log, and are now applied. Otherwise nothing changes, and the requests that made the
 * records are refused with `err`, in fx->responses. */
void transactions_appended(void *core, struct step_effects *fx, enum err err, struct step_time now);
