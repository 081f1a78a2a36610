/* The transactions of one partition of __transaction_state: which producer has a transactional id, and what its transaction has
 * written to. A pure core: no clock, socket, file or log. Requests, loaded records and ticks come in with the time; records to append,
 * answers, and transactions whose markers are to be written come out. broker/coordinator/ does the rest, and makes every step in this
 * order:
 *
 *     transaction_effects_reset(fx)
 *     transactions_request() or transactions_marked() or transactions_tick()     decides
 *     if fx->records_n > 0:
 *         append fx->records: all of them, or none                               the log
 *         transactions_appended(ts, fx, E_OK or what a client is told)           applies
 *     send fx->answers at once
 *     when the high watermark has passed all that the partition has appended so far: send fx->answers_committed, and write the
 *         markers of fx->ended. Another partition must not see the end of a transaction that a new coordinator may not know of
 *     call transactions_request() again for each of fx->again, as steps of their own
 *     set the timer to transactions_due()
 *
 *                      a partition is added              EndTxn, timeout, or a new producer       all markers are written
 *     Empty, Complete… ────────────────────► Ongoing ───────────────────────────► PrepareCommit/Abort ────────► CompleteCommit/Abort
 *
 * Loop:   all of it on the DISK loop that owns the partition.
 * Memory: a struct transaction_request is lent, with `in`, `out` and `arena`, from transactions_request() until its answer is sent.
 *         The records and lists of the effects last until their next reset.
 * Always: 1. Every lent request is answered once. One that finds the last transaction still ending waits
 *            for that, at most wait_ms, and is then answered CONCURRENT_TRANSACTIONS.
 *         2. What is stored changes only by records: transactions_appended() and transactions_replay()
 *            apply them by the same code.
 *         3. A transaction that has been prepared ends as it was prepared, also if the coordinator
 *            changes: transactions_loaded() puts it into fx->ended again.
 *         4. A transaction is aborted when it is older than its timeout.
 *         5. A producer gets a transactional id only after the previous producer with that id has been
 *            fenced and its open transaction has ended. */
#pragma once
#include "base/err.h"
#include "base/list.h"
#include "base/mem.h"
#include "proto/batch.h"

struct ListTransactionsRequest;
struct ListTransactionsResponse;
struct transactions;

/* Deadlines go by `ms`, which is monotonic; timestamps in records by `wall_ms`. */
struct transaction_time {
    int64_t ms;
    int64_t wall_ms;
};

struct transaction_config {
    int32_t max_timeout_ms; /* transaction.max.timeout.ms */
    int64_t expiration_ms;  /* transactional.id.expiration.ms */
    int32_t wait_ms;        /* add.partitions.to.txn.retry.backoff.max.ms */
    int16_t version;        /* transaction.version, as finalized */
    bool two_phase_commit;  /* transaction.two.phase.commit.enable */
    size_t memory_max;      /* for the heap of transactions_new(), as base/growth.h says; 0: no limit */
};

/* A request, or the part of one that concerns one transactional id. `in` and `out` are the generated structs of `api`:
 *
 *   InitProducerId EndTxn                       as the client sent it
 *   AddPartitionsToTxn                          AddPartitionsToTxnRequest_AddPartitionsToTxnTransaction, AddPartitionsToTxnResponse_…Result,
 *                                               whatever `version` says; AddOffsetsToTxn comes in this form, too
 *   DescribeTransactions                        …Request with the ids of this partition; the answer has them in the same order
 *   ListTransactions                            the answer has the transactions of this partition; the handler joins the answers */
struct transaction_request {
    struct list link; /* private to the core while the request waits; then in a list of the effects */
    int16_t api;      /* API_InitProducerId … */
    int16_t version;
    int64_t new_producer_id; /* an unused producer id; -1: none */
    /* True if the request is in fx->answers without an answer, because it needs new_producer_id: get one, and
     * call transactions_request() again. That happens to InitProducerId with a new transactional id, and to
     * any InitProducerId or EndTxn when the producer's epochs are used up. */
    bool wants_producer_id;
    const void *in;
    void *out; /* with defaults; filled in when the request is answered */
    struct arena *arena;
    int64_t deadline_ms; /* private to the core */
};

/* Answers with an error as Kafka does for that API: at the top, or for each partition or id. */
void transaction_refuse(struct transaction_request *r, enum err err);
/* Returns the ListTransactions request for the partitions: it names each state once, and its producer ids are sorted. Adds unknown
 * state filters to `out`. Any loop. */
const struct ListTransactionsRequest *transactions_list_prepare(const struct ListTransactionsRequest *in,
                                                                struct ListTransactionsResponse *out,
                                                                struct arena *a);

/* Each partition of a transaction reserves so many bytes for the caller, who needs them while it writes the marker. Otherwise transactions
 * that time out together would take many times config.memory_max. */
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
    int64_t producer_id;
    int16_t epoch;   /* of the markers */
    int16_t version; /* of WriteTxnMarkers' field TransactionVersion */
    bool commit;
    const struct transaction_topic *topics;
    int32_t topics_n;
};

/* What the caller has to do for a step. */
struct transaction_effects {
    struct batch_record *records; /* for batch_build(); a value that is null deletes the key */
    int32_t records_n;
    int32_t records_room;
    struct transaction_end *ended;
    int32_t ended_n;
    int32_t ended_room;
    struct list answers;           /* struct transaction_request.link: answers that depend on no record */
    struct list answers_committed; /* answers that wait for the high watermark */
    struct list again;             /* requests whose wait for the end of a transaction is over */
    /* The transactional id whose request was refused for lack of memory; null: none. Lent by the request. */
    struct slice no_memory_for;
    struct arena arena;   /* the bytes of records and ends */
    struct bytes scratch; /* private to the core */
};
void transaction_effects_init(struct transaction_effects *fx, struct heap *heap);
void transaction_effects_reset(struct transaction_effects *fx); /* the lists must be empty */
void transaction_effects_drop(struct transaction_effects *fx);

/* `seed` is for hash maps. Settings may change later. */
struct transactions *transactions_new(struct heap *heap, uint64_t seed,
                                      const struct transaction_config *config);
void transactions_configure(struct transactions *ts, const struct transaction_config *config);
/* Frees all state, when another broker leads the partition or this one stops. Requests that still wait are
 * answered `err`, in fx->answers. */
void transactions_close(struct transactions *ts, enum err err, struct transaction_effects *fx);

/* Loading: each record of the partition in its order, then transactions_loaded(), after which fx->ended has the transactions that the
 * former coordinator had prepared. A null value is a tombstone. Any error means that the record can't be read; nothing of it was
 * applied and loading may go on. */
enum err transactions_replay(struct transactions *ts, struct slice key, struct slice value);
void transactions_loaded(struct transactions *ts, struct transaction_time now,
                         struct transaction_effects *fx);

void transactions_request(struct transactions *ts, struct transaction_request *r, struct transaction_time now,
                          struct transaction_effects *fx);
/* All in-sync replicas have the markers of that producer's transaction. */
void transactions_marked(struct transactions *ts, struct slice transactional_id, int64_t producer_id,
                         int16_t epoch, struct transaction_time now, struct transaction_effects *fx);
/* Does what is due: aborts transactions that took too long, refuses requests that waited too long, and
 * removes ids that weren't used for expiration_ms. One call does only a part, so that a step stays short.
 * Call it while transactions_due() <= now.ms. */
void transactions_tick(struct transactions *ts, struct transaction_time now, struct transaction_effects *fx);
int64_t transactions_due(const struct transactions *ts); /* INT64_MAX: nothing is due */

/* Must follow the step in the same turn of the loop. E_OK: the step's records are in the log, and are now
 * applied. Otherwise nothing changes, and the requests that made them are answered `err`, in fx->answers. */
void transactions_appended(struct transactions *ts, struct transaction_effects *fx, enum err err,
                           struct transaction_time now);
