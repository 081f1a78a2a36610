#include "proto/schema/InitProducerId.h"
#include "transaction_world.h"

/* ---- Normal operation ---- */

static const struct {
    int16_t version;     /* transaction.version */
    int16_t end_version; /* of EndTxn */
    int16_t epoch;       /* after the first transaction */
} versions[] = {{1, 3, 0}, {2, 5, 1}};

/* A producer commits one transaction and aborts the next. The partition gets a marker. */
TEST_EACH(transaction, producer_has_one_transaction_after_another, versions)
{
    struct transaction_world w;
    struct producer p;

    transaction_world_init(&w, row->version);
    p = init_producer(&w, "a", NEW_PRODUCER);
    CHECK_EQ(p.error, 0);
    CHECK_EQ(p.epoch, 0);
    CHECK_EQ(add_partition(&w, "a", p, 3), 0);
    CHECK_STR(transaction_state(&w, "a"), "Ongoing");
    p = end_transaction(&w, "a", p, true, row->end_version);
    CHECK_EQ(p.error, 0);
    CHECK_EQ(p.epoch, row->epoch);
    CHECK_EQ(w.marked, 1);
    CHECK_STR(transaction_state(&w, "a"), "CompleteCommit");
    CHECK_EQ(add_partition(&w, "a", p, 4), 0);
    CHECK_EQ(end_transaction(&w, "a", p, false, row->end_version).error, 0);
    CHECK_STR(transaction_state(&w, "a"), "CompleteAbort");
    transaction_world_drop(&w);
}

/* ---- EndTxn ---- */

enum at { EMPTY, ONGOING, COMMITTED, ABORTED };
static const struct {
    int16_t version;
    enum at at;
    bool before; /* the request has the previous epoch */
    bool commit;
    enum err err;
    int16_t more; /* increase of the epoch in the response */
} ends[] = {
    {5, EMPTY, false, true, E_INVALID_TXN_STATE, 0},
    {5, EMPTY, false, false, E_OK, 1},
    {5, EMPTY, true, true, E_PRODUCER_FENCED, 0},
    {5, EMPTY, true, false, E_PRODUCER_FENCED, 0},
    {5, ONGOING, false, true, E_OK, 1},
    {5, ONGOING, false, false, E_OK, 1},
    {5, ONGOING, true, true, E_PRODUCER_FENCED, 0},
    {5, ONGOING, true, false, E_PRODUCER_FENCED, 0},
    {5, COMMITTED, false, true, E_INVALID_TXN_STATE, 0},
    {5, COMMITTED, false, false, E_OK, 1},
    {5, COMMITTED, true, true, E_OK, 0},
    {5, COMMITTED, true, false, E_INVALID_TXN_STATE, 0},
    {5, ABORTED, false, true, E_INVALID_TXN_STATE, 0},
    {5, ABORTED, false, false, E_OK, 1},
    {5, ABORTED, true, true, E_INVALID_TXN_STATE, 0},
    {5, ABORTED, true, false, E_OK, 0},
    {4, EMPTY, false, true, E_INVALID_TXN_STATE, 0},
    {4, EMPTY, false, false, E_INVALID_TXN_STATE, 0},
    {4, ONGOING, false, true, E_OK, 0},
    {4, ONGOING, false, false, E_OK, 0},
    {4, ONGOING, true, true, E_PRODUCER_FENCED, 0},
    {1, ONGOING, true, true, E_INVALID_PRODUCER_EPOCH, 0},
    {4, COMMITTED, false, true, E_OK, 0},
    {4, COMMITTED, false, false, E_INVALID_TXN_STATE, 0},
    {4, COMMITTED, true, true, E_PRODUCER_FENCED, 0},
    {4, ABORTED, false, true, E_INVALID_TXN_STATE, 0},
    {4, ABORTED, false, false, E_OK, 0},
};
/* In each state, EndTxn with the current or the previous epoch gets the same response as in Kafka 4.3.1. */
TEST_EACH(transaction, end_txn_response_matches_kafka, ends)
{
    struct transaction_world w;
    struct producer p, got;

    transaction_world_init(&w, row->version >= 5 ? 2 : 1);
    p = init_producer(&w, "a", init_producer(&w, "a", NEW_PRODUCER)); /* epoch 1 */
    if (row->at != EMPTY)
        CHECK_EQ(add_partition(&w, "a", p, 0), 0);
    if (row->at == COMMITTED || row->at == ABORTED)
        p = end_transaction(&w, "a", p, row->at == COMMITTED, row->version);
    got = p;
    got.epoch = (int16_t)(got.epoch - row->before);
    got = producer_of(send_end(&w, "a", got, row->commit, row->version));
    CHECK_EQ(got.error, err_wire(row->err));
    CHECK_EQ(got.id, row->err || row->version < 5 ? -1 : p.id);
    CHECK_EQ(got.epoch, row->err || row->version < 5 ? -1 : p.epoch + row->more);
    transaction_world_drop(&w);
}

/* A coordinator that can't write may have a successor, which knows a newer epoch. So it sends no error that would end the producer. */
TEST(transaction, a_deposed_coordinator_fences_nobody)
{
    struct transaction_world w;

    transaction_world_init(&w, 2);
    const struct producer known = init_producer(&w, "a", NEW_PRODUCER);
    struct producer newer = known;

    newer.epoch++;
    w.append = E_NOT_COORDINATOR;
    CHECK_EQ(verify_partition(&w, "a", newer, 0), err_wire(E_NOT_COORDINATOR));
    CHECK_EQ(add_partition(&w, "unknown", newer, 0), err_wire(E_NOT_COORDINATOR));
    CHECK_EQ(end_transaction(&w, "a", known, true, 5).error, err_wire(E_NOT_COORDINATOR));
    w.append = E_OK;
    CHECK_EQ(verify_partition(&w, "a", newer, 0), err_wire(E_PRODUCER_FENCED));
    transaction_world_drop(&w);
}

/* An EndTxn that is retried while markers are being written waits for them and succeeds, instead of getting CONCURRENT_TRANSACTIONS. */
TEST_EACH(transaction, repeated_end_waits_for_the_markers, versions)
{
    struct transaction_world w;
    struct transaction_request *again;
    struct producer p, next;

    transaction_world_init(&w, row->version);
    p = init_producer(&w, "a", NEW_PRODUCER);
    CHECK_EQ(add_partition(&w, "a", p, 0), 0);
    w.hold_markers = true;
    next = end_transaction(&w, "a", p, true, row->end_version);
    CHECK_EQ(next.error, 0);
    again = send_end(&w, "a", p, true, row->end_version);
    CHECK(!again->responded);
    transaction_world_write_markers(&w);
    CHECK_EQ(producer_of(again).error, 0);
    if (row->version >= 2)
        CHECK_EQ(producer_of(again).epoch, next.epoch);
    transaction_world_drop(&w);
}

/* While the previous transaction's markers are being written, a producer's next request waits only for a limited time. Its retries get
 * CONCURRENT_TRANSACTIONS at once, so that they don't block the connection. */
TEST(transaction, wait_for_markers_times_out)
{
    struct transaction_world w;
    struct transaction_request *a;
    struct producer p;

    transaction_world_init(&w, 2);
    p = init_producer(&w, "a", NEW_PRODUCER);
    CHECK_EQ(add_partition(&w, "a", p, 0), 0);
    w.hold_markers = true;
    p = end_transaction(&w, "a", p, true, 5);
    a = send_add(&w, "a", p, 1);
    transaction_world_run(&w, w.config.wait_ms - 1);
    CHECK(!a->responded);
    transaction_world_run(&w, 1);
    CHECK(a->responded);
    CHECK_EQ(add_partition(&w, "a", p, 1), err_wire(E_CONCURRENT_TRANSACTIONS));
    transaction_world_write_markers(&w);
    CHECK_EQ(add_partition(&w, "a", p, 1), 0);
    transaction_world_drop(&w);
}

/* If the coordinator is notified a second time that an earlier transaction's markers are written, the producer's current transaction stays
 * open. */
TEST(transaction, late_marker_report_is_ignored)
{
    struct transaction_world w;
    struct pending_end old;
    struct producer p;

    transaction_world_init(&w, 1);
    p = init_producer(&w, "a", NEW_PRODUCER);
    CHECK_EQ(add_partition(&w, "a", p, 0), 0);
    w.hold_markers = true;
    CHECK_EQ(end_transaction(&w, "a", p, true, 4).error, 0);
    old = w.ends[0];
    transaction_world_write_markers(&w);
    CHECK_EQ(add_partition(&w, "a", p, 0), 0);
    w.ends[w.ends_n++] = old;
    transaction_world_write_markers(&w);
    CHECK_STR(transaction_state(&w, "a"), "Ongoing");
    transaction_world_drop(&w);
}

/* ---- Partitions ---- */

/* A verify-only AddPartitionsToTxn succeeds only if the partition is in the producer's open transaction. */
TEST(transaction, only_added_partitions_are_verified)
{
    struct transaction_world w;
    struct producer p, old;

    transaction_world_init(&w, 1);
    old = init_producer(&w, "a", NEW_PRODUCER);
    p = init_producer(&w, "a", NEW_PRODUCER);
    CHECK_EQ(add_partition(&w, "a", p, 5), 0);
    CHECK_EQ(add_partition(&w, "a", p, 2), 0);
    CHECK_EQ(verify_partition(&w, "a", p, 2), 0);
    CHECK_EQ(verify_partition(&w, "a", p, 5), 0);
    CHECK_EQ(verify_partition(&w, "a", p, 3), err_wire(E_TRANSACTION_ABORTABLE));
    CHECK_EQ(verify_partition(&w, "a", old, 2), err_wire(E_PRODUCER_FENCED));
    CHECK_EQ(verify_partition(&w, "b", p, 2), err_wire(E_INVALID_PRODUCER_ID_MAPPING));
    CHECK_EQ(verify_partition(&w, "", p, 2), err_wire(E_INVALID_REQUEST));
    (void)end_transaction(&w, "a", p, true, 4);
    CHECK_EQ(verify_partition(&w, "a", p, 2), err_wire(E_TRANSACTION_ABORTABLE));
    transaction_world_drop(&w);
}

/* Adding a partition that is already in the transaction writes no record. */
TEST(transaction, known_partition_is_not_stored_again)
{
    struct transaction_world w;
    struct producer p;
    int n;

    transaction_world_init(&w, 2);
    p = init_producer(&w, "a", NEW_PRODUCER);
    CHECK_EQ(add_partition(&w, "a", p, 5), 0);
    n = w.log_n;
    CHECK_EQ(add_partition(&w, "a", p, 5), 0);
    CHECK_EQ(w.log_n, n);
    transaction_world_drop(&w);
}

/* At its memory limit, the transaction coordinator refuses new partitions and new transactional ids, but an open transaction can still
 * end. */
TEST(transaction, can_end_at_the_memory_limit)
{
    struct transaction_world w;
    struct producer p;

    transaction_world_init(&w, 2);
    p = init_producer(&w, "a", NEW_PRODUCER);
    CHECK_EQ(add_partition(&w, "a", p, 3), 0);
    w.config.memory_max = 1;
    transactions_configure(w.ts, &w.config);
    CHECK_EQ(add_partition(&w, "a", p, 3), 0);
    CHECK_EQ(add_partition(&w, "a", p, 4), err_wire(E_COORDINATOR_NOT_AVAILABLE));
    CHECK_EQ(init_producer(&w, "b", NEW_PRODUCER).error, err_wire(E_COORDINATOR_NOT_AVAILABLE));
    CHECK_EQ(end_transaction(&w, "a", p, true, 5).error, 0);
    CHECK_EQ(init_producer(&w, "a", NEW_PRODUCER).error, 0);
    transaction_world_drop(&w);
}

/* ---- Fencing ---- */

/* InitProducerId from a new producer fences the old one. The response waits until the old producer's open transaction is aborted. */
TEST_EACH(transaction, new_producer_takes_over, versions)
{
    struct transaction_world w;
    struct transaction_request *new_init;
    struct producer old, p;

    transaction_world_init(&w, row->version);
    old = init_producer(&w, "a", NEW_PRODUCER);
    CHECK_EQ(add_partition(&w, "a", old, 0), 0);
    w.hold_markers = true;
    new_init = send_init(&w, "a", NEW_PRODUCER);
    CHECK(!new_init->responded);
    CHECK_EQ(w.ends_n, 1);
    CHECK(!w.ends[0].commit);
    CHECK_EQ(w.ends[0].epoch, old.epoch + 1);
    CHECK_EQ(w.ends[0].version, row->version == 2 ? 2 : 0);
    transaction_world_write_markers(&w);
    p = producer_of(new_init);
    CHECK_EQ(p.error, 0);
    CHECK_EQ(p.id, old.id);
    CHECK_EQ(p.epoch, old.epoch + 2);
    CHECK_EQ(add_partition(&w, "a", old, 0), err_wire(E_PRODUCER_FENCED));
    CHECK_EQ(producer_of(send_end(&w, "a", old, true, row->end_version)).error, err_wire(E_PRODUCER_FENCED));
    CHECK_EQ(init_producer(&w, "a", old).error, err_wire(E_PRODUCER_FENCED));
    CHECK_EQ(add_partition(&w, "a", p, 0), 0);
    transaction_world_drop(&w);
}

/* A producer that bumps its epoch gets the same new epoch if it retries InitProducerId, even after a coordinator failover. */
TEST(transaction, retried_init_producer_id_gets_the_same_epoch)
{
    struct transaction_world w;
    struct producer first, next;

    transaction_world_init(&w, 1);
    first = init_producer(&w, "a", NEW_PRODUCER);
    next = init_producer(&w, "a", first);
    CHECK_EQ(next.epoch, 1);
    CHECK_EQ(init_producer(&w, "a", first).epoch, 1);
    transaction_world_failover(&w);
    CHECK_EQ(init_producer(&w, "a", first).epoch, 1);
    CHECK_EQ(init_producer(&w, "a", next).epoch, 2);
    CHECK_EQ(init_producer(&w, "a", first).error, err_wire(E_PRODUCER_FENCED));
    transaction_world_drop(&w);
}

/* A delayed InitProducerId with an old epoch doesn't abort the producer's current transaction. */
TEST(transaction, late_init_does_not_abort)
{
    struct transaction_world w;
    struct producer first, p;

    transaction_world_init(&w, 2);
    first = init_producer(&w, "a", NEW_PRODUCER);
    p = init_producer(&w, "a", first);
    CHECK_EQ(add_partition(&w, "a", p, 0), 0);
    CHECK_EQ(init_producer(&w, "a", first).error, err_wire(E_PRODUCER_FENCED));
    CHECK_EQ(end_transaction(&w, "a", p, true, 5).error, 0);
    transaction_world_drop(&w);
}

static const struct {
    const char *what, *id;
    struct producer p;
    int32_t timeout_ms;
    bool two_phase, keep;
    enum err err;
} inits[] = {
    {"no id", "", {-1, -1, 0}, 1000, false, false, E_INVALID_REQUEST},
    {"producer id without an epoch", "a", {5, -1, 0}, 1000, false, false, E_INVALID_REQUEST},
    {"epoch without a producer id", "a", {-1, 5, 0}, 1000, false, false, E_INVALID_REQUEST},
    {"no timeout", "a", {-1, -1, 0}, 0, false, false, E_INVALID_TRANSACTION_TIMEOUT},
    {"timeout too long", "a", {-1, -1, 0}, 900001, false, false, E_INVALID_TRANSACTION_TIMEOUT},
    {"longest timeout", "a", {-1, -1, 0}, 900000, false, false, E_OK},
    {"two-phase commit is off", "a", {-1, -1, 0}, 1000, true, false, E_TRANSACTIONAL_ID_AUTHORIZATION_FAILED},
    {"prepared transaction", "a", {-1, -1, 0}, 1000, false, true, E_UNSUPPORTED_VERSION},
    {"producer of an id that has expired", "a", {5, 7, 0}, 1000, false, false, E_OK},
};
/* InitProducerId validates its fields and returns the same errors as Kafka. */
TEST_EACH(transaction, init_is_checked_as_by_kafka, inits)
{
    struct InitProducerIdRequest in = {SLICE(row->id), row->timeout_ms, row->p.id,
                                       row->p.epoch,   row->two_phase,  row->keep};
    struct transaction_world w;
    struct producer p;

    transaction_world_init(&w, 2);
    p = producer_of(transaction_world_send(&w, API_InitProducerId, 6, &in));
    CHECK_EQ(p.error, err_wire(row->err));
    CHECK_EQ(p.epoch, row->err ? -1 : 0);
    CHECK_EQ(p.id, row->err ? -1 : 1000);
    transaction_world_drop(&w);
}

/* ---- Epoch exhaustion ---- */

enum { LAST_EPOCH = INT16_MAX - 1 };

/* Returns a producer that has the highest epoch and an open transaction. */
static struct producer with_last_epoch(struct transaction_world *w)
{
    struct producer p = init_producer(w, "a", NEW_PRODUCER);

    while (p.epoch < LAST_EPOCH)
        p = init_producer(w, "a", p);
    CHECK_EQ(p.id, 1000);
    CHECK_EQ(add_partition(w, "a", p, 0), 0);
    return p;
}

/* A producer whose epochs are exhausted gets a new producer id from EndTxn. A retry gets the same id. */
TEST(transaction, exhausted_producer_id_is_replaced_by_end_txn)
{
    struct transaction_world w;
    struct producer old, p;

    transaction_world_init(&w, 2);
    old = with_last_epoch(&w);
    p = end_transaction(&w, "a", old, true, 5);
    CHECK_EQ(p.error, 0);
    CHECK_EQ(p.id, old.id + 1);
    CHECK_EQ(p.epoch, 0);
    CHECK_EQ(end_transaction(&w, "a", old, true, 5).id, p.id);
    transaction_world_failover(&w);
    CHECK_EQ(end_transaction(&w, "a", old, true, 5).id, p.id);
    CHECK_EQ(init_producer(&w, "a", old).id, p.id);
    CHECK_EQ(add_partition(&w, "a", p, 0), 0);
    CHECK_EQ(end_transaction(&w, "a", p, true, 5).epoch, 1);
    transaction_world_drop(&w);
}

static const bool yes_no[] = {false, true};
/* If a transaction times out in the highest epoch, its producer can abort or send InitProducerId, and continues with a new producer id. */
TEST_EACH(transaction, timeout_at_the_highest_epoch_yields_a_new_producer_id, yes_no)
{
    struct transaction_world w;
    struct producer old, p;

    transaction_world_init(&w, 2);
    old = with_last_epoch(&w);
    transaction_world_run(&w, 60001);
    CHECK_STR(transaction_state(&w, "a"), "CompleteAbort");
    p = *row ? end_transaction(&w, "a", old, false, 5) : init_producer(&w, "a", old);
    CHECK_EQ(p.error, 0);
    CHECK_EQ(p.id, old.id + 1);
    CHECK_EQ(p.epoch, 0);
    CHECK_EQ(add_partition(&w, "a", p, 0), 0);
    transaction_world_drop(&w);
}

/* If a transactional id has reached the highest possible epoch, a new producer that takes it over gets a new producer id, and the old
 * producer is fenced. */
TEST_EACH(transaction, fencing_at_the_highest_epoch_yields_a_new_producer_id, versions)
{
    struct transaction_world w;
    struct producer old, p;

    transaction_world_init(&w, row->version);
    old = with_last_epoch(&w);
    p = init_producer(&w, "a", NEW_PRODUCER);
    CHECK_EQ(p.error, 0);
    CHECK_EQ(p.id, old.id + 1);
    CHECK_EQ(p.epoch, row->version >= 2 ? 1 : 0);
    CHECK_EQ(init_producer(&w, "a", old).error, err_wire(E_PRODUCER_FENCED));
    CHECK_EQ(end_transaction(&w, "a", old, true, 5).error,
             err_wire(row->version >= 2 ? E_INVALID_PRODUCER_ID_MAPPING : E_PRODUCER_FENCED));
    CHECK_EQ(add_partition(&w, "a", p, 0), 0);
    CHECK_EQ(init_producer(&w, "a", old).error, err_wire(E_PRODUCER_FENCED));
    CHECK_EQ(end_transaction(&w, "a", p, true, row->end_version).error, 0);
    transaction_world_drop(&w);
}

/* ---- Time ---- */

/* A transaction is aborted after its timeout. Its producer can continue with transaction.version 2, and is fenced with version 1. */
TEST_EACH(transaction, old_transaction_is_aborted, versions)
{
    struct transaction_world w;
    struct producer p;

    transaction_world_init(&w, row->version);
    p = init_producer(&w, "a", NEW_PRODUCER);
    CHECK_EQ(add_partition(&w, "a", p, 0), 0);
    transaction_world_run(&w, 59999);
    CHECK_STR(transaction_state(&w, "a"), "Ongoing");
    transaction_world_run(&w, 1);
    CHECK_STR(transaction_state(&w, "a"), "CompleteAbort");
    CHECK_EQ(w.marked, 1);
    CHECK_EQ(producer_of(send_end(&w, "a", p, true, row->end_version)).error,
             err_wire(row->version >= 2 ? E_INVALID_TXN_STATE : E_PRODUCER_FENCED));
    CHECK_EQ(producer_of(send_end(&w, "a", p, false, row->end_version)).error,
             err_wire(row->version >= 2 ? E_OK : E_PRODUCER_FENCED));
    transaction_world_drop(&w);
}

/* With transaction.version 1, after a transaction has timed out, EndTxn version 5 fails for a commit, but succeeds for an abort and returns
 * the next epoch. */
TEST(transaction, end_txn_5_confirms_a_timeout_abort_with_transaction_version_1)
{
    struct transaction_world w;
    struct producer p;

    transaction_world_init(&w, 1);
    p = init_producer(&w, "a", NEW_PRODUCER);
    CHECK_EQ(add_partition(&w, "a", p, 0), 0);
    transaction_world_run(&w, 60000);
    CHECK_EQ(end_transaction(&w, "a", p, true, 5).error, err_wire(E_INVALID_TXN_STATE));
    CHECK_EQ(end_transaction(&w, "a", p, false, 5).epoch, p.epoch + 1);
    transaction_world_drop(&w);
}

/* A transaction with two-phase commit never times out, because an external coordinator decides its outcome. */
TEST(transaction, two_phase_commit_has_no_timeout)
{
    struct InitProducerIdRequest in = {SLICE("a"), 1000, -1, -1, true, false};
    struct transaction_world w;
    struct producer p;

    transaction_world_init(&w, 2);
    w.config.two_phase_commit = true;
    transactions_configure(w.ts, &w.config);
    p = producer_of(transaction_world_send(&w, API_InitProducerId, 6, &in));
    CHECK_EQ(add_partition(&w, "a", p, 0), 0);
    transaction_world_run(&w, 30 * 86400000ll);
    CHECK_EQ(end_transaction(&w, "a", p, true, 5).error, 0);
    transaction_world_drop(&w);
}

/* Unused transactional ids expire, even thousands at the same time. An id with an open transaction doesn't expire. */
TEST(transaction, unused_ids_expire)
{
    struct transaction_world w;
    struct producer p;
    char id[16];

    transaction_world_init(&w, 2);
    w.config.expiration_ms = 50000;
    transactions_configure(w.ts, &w.config);
    for (int i = 0; i < 2500; i++) {
        (void)snprintf(id, sizeof(id), "id%d", i);
        CHECK_EQ(init_producer(&w, arena_str(&w.arena, SLICE(id)), NEW_PRODUCER).error, 0);
    }
    transaction_world_run(&w, 10000);
    p = init_producer(&w, "a", NEW_PRODUCER);
    CHECK_EQ(add_partition(&w, "a", p, 0), 0);
    transaction_world_run(&w, 39999);
    CHECK_STR(transaction_state(&w, "id7"), "Empty");
    transaction_world_run(&w, 1);
    CHECK_STR(transaction_state(&w, "id7"), "");
    CHECK_STR(transaction_state(&w, "id2499"), "");
    transaction_world_run(&w, 15000);
    CHECK_STR(transaction_state(&w, "a"), "Ongoing");
    transaction_world_run(&w, 60000);
    CHECK_STR(transaction_state(&w, "a"), "");
    transaction_world_failover(&w);
    CHECK_STR(transaction_state(&w, "id7"), "");
    transaction_world_drop(&w);
}

/* ---- Failures ---- */

static const struct {
    bool commit;
    const char *state;
} decisions[] = {{true, "CompleteCommit"}, {false, "CompleteAbort"}};
/* If the coordinator fails over after EndTxn but before the markers are written, the new coordinator writes them and completes the commit
 * or abort. */
TEST_EACH(transaction, next_coordinator_completes_prepared_transaction, decisions)
{
    struct transaction_world w;
    struct producer p, next;

    transaction_world_init(&w, 2);
    p = init_producer(&w, "a", NEW_PRODUCER);
    CHECK_EQ(add_partition(&w, "a", p, 0), 0);
    CHECK_EQ(add_partition(&w, "a", p, 1), 0);
    w.hold_markers = true;
    next = end_transaction(&w, "a", p, row->commit, 5);
    transaction_world_failover(&w);
    CHECK_EQ(w.ends_n, 1);
    CHECK_EQ(w.ends[0].commit, row->commit);
    CHECK_EQ(w.ends[0].partitions, 2);
    transaction_world_write_markers(&w);
    CHECK_STR(transaction_state(&w, "a"), row->state);
    CHECK_EQ(end_transaction(&w, "a", p, row->commit, 5).epoch, next.epoch);
    transaction_world_drop(&w);
}

/* If the transaction coordinator can't append a request's record to __transaction_state, the request changes nothing, and the client can
 * retry it. */
TEST(transaction, failed_append_changes_nothing)
{
    struct transaction_world w;
    int16_t unavailable = err_wire(E_COORDINATOR_NOT_AVAILABLE);
    struct producer p;

    transaction_world_init(&w, 2);
    p = init_producer(&w, "a", NEW_PRODUCER);
    CHECK_EQ(add_partition(&w, "a", p, 0), 0);
    w.append = E_COORDINATOR_NOT_AVAILABLE;
    CHECK_EQ(init_producer(&w, "b", NEW_PRODUCER).error, unavailable);
    CHECK_EQ(add_partition(&w, "a", p, 1), unavailable);
    CHECK_EQ(end_transaction(&w, "a", p, true, 5).error, unavailable);
    CHECK_EQ(init_producer(&w, "a", NEW_PRODUCER).error, unavailable);
    w.append = E_OK;
    CHECK_STR(transaction_state(&w, "b"), "");
    CHECK_EQ(verify_partition(&w, "a", p, 1), err_wire(E_TRANSACTION_ABORTABLE));
    CHECK_EQ(end_transaction(&w, "a", p, true, 5).error, 0);
    transaction_world_drop(&w);
}

/* If the CompleteCommit record can't be appended, the coordinator retries it without writing the markers again. */
TEST(transaction, complete_record_is_retried)
{
    struct transaction_world w;
    struct producer p;

    transaction_world_init(&w, 2);
    p = init_producer(&w, "a", NEW_PRODUCER);
    CHECK_EQ(add_partition(&w, "a", p, 0), 0);
    w.hold_markers = true;
    CHECK_EQ(end_transaction(&w, "a", p, true, 5).error, 0);
    w.append = E_COORDINATOR_NOT_AVAILABLE;
    transaction_world_write_markers(&w);
    transaction_world_run(&w, 5000);
    CHECK_STR(transaction_state(&w, "a"), "PrepareCommit");
    w.append = E_OK;
    transaction_world_run(&w, 1000);
    CHECK_STR(transaction_state(&w, "a"), "CompleteCommit");
    CHECK_EQ(w.marked, 1);
    transaction_world_drop(&w);
}
