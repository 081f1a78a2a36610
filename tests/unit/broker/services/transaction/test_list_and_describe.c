#include "proto/schema/DescribeTransactions.h"
#include "proto/schema/ListTransactions.h"
#include "transaction_world.h"

/* ---- ListTransactions ---- */

/* Creates three transactional ids: a has been Ongoing for 10 s, b is CompleteCommit and c is Empty. */
static void three_ids(struct transaction_world *w)
{
    struct producer a, b;

    transaction_world_init(w, 2);
    a = init_producer(w, "a", NEW_PRODUCER); /* 1000 */
    b = init_producer(w, "b", NEW_PRODUCER);
    (void)init_producer(w, "c", NEW_PRODUCER);
    CHECK_EQ(add_partition(w, "a", a, 0), 0);
    transaction_world_run(w, 8000);
    CHECK_EQ(add_partition(w, "b", b, 0), 0);
    CHECK_EQ(end_transaction(w, "b", b, true, 5).error, 0);
    transaction_world_run(w, 2000);
}

static const struct {
    const char *state;
    int64_t producer_id; /* 0: any */
    int64_t duration_ms;
    const char *found;
    int unknown;
} filters[] = {
    {NULL, 0, -1, "abc", 0},      {"Ongoing", 0, -1, "a", 0},   {"CompleteCommit", 0, -1, "b", 0},
    {"Dead", 0, -1, "", 0},       {"ongoing", 0, -1, "", 1},    {NULL, 1001, -1, "b", 0},
    {NULL, 0, 5000, "ac", 0}, /* c has no start, and counts as old, as in Kafka */
    {"Ongoing", 0, 9999, "a", 0}, {"Ongoing", 0, 10000, "", 0},
};
/* ListTransactions filters by state, producer id and duration. The response lists unknown states of the filter. */
TEST_EACH(transaction, list_transactions_applies_its_filters, filters)
{
    struct slice state = SLICE(row->state ? row->state : "");
    int64_t producer_id = row->producer_id;
    struct ListTransactionsRequest in = {.state_filters = {&state, row->state != NULL},
                                         .producer_id_filters = {&producer_id, producer_id != 0},
                                         .duration_filter = row->duration_ms};
    const struct ListTransactionsResponse *out;
    struct transaction_world w;
    struct ListTransactionsResponse prepared = {0};
    char found[4] = "";

    three_ids(&w);
    out = transaction_world_send(&w, API_ListTransactions, 2,
                                 transactions_list_prepare(&in, &prepared, &w.arena))
              ->r.out;
    for (int32_t i = 0; i < out->transaction_states.n; i++)
        found[i] = (char)out->transaction_states.v[i].transactional_id.p[0];
    CHECK_STR(found, row->found);
    CHECK_EQ(out->error_code, 0);
    CHECK_EQ(prepared.unknown_state_filters.n, row->unknown);
    transaction_world_drop(&w);
}

/* ---- DescribeTransactions ---- */

/* DescribeTransactions reports the producer, timeout and partitions of an open transaction, and an error for an unknown or empty id. */
TEST(transaction, describe_shows_the_open_transaction)
{
    struct slice ids[] = {SLICE("nobody"), SLICE("a"), SLICE("")};
    struct DescribeTransactionsRequest in = {.transactional_ids = {ids, 3}};
    const struct DescribeTransactionsResponse_TransactionState *got;
    struct transaction_world w;

    three_ids(&w);
    got = ((const struct DescribeTransactionsResponse *)transaction_world_send(&w, API_DescribeTransactions,
                                                                               0, &in)
               ->r.out)
              ->transaction_states.v;
    CHECK_EQ(got[0].error_code, err_wire(E_TRANSACTIONAL_ID_NOT_FOUND));
    CHECK_EQ(got[1].error_code, 0);
    CHECK_EQ(got[1].producer_id, 1000);
    CHECK_EQ(got[1].producer_epoch, 0);
    CHECK_EQ(got[1].transaction_timeout_ms, 60000);
    CHECK_EQ(got[1].transaction_start_time_ms, w.now.wall_ms - 10000);
    CHECK_EQ(got[1].topics.n, 1);
    CHECK(slice_eq(got[1].topics.v[0].topic, SLICE("t")));
    CHECK_EQ(got[1].topics.v[0].partitions.v[0], 0);
    CHECK_EQ(got[2].error_code, err_wire(E_INVALID_REQUEST));
    transaction_world_drop(&w);
}

/* ---- Stored records ---- */

/* Records that Kafka 4.3.1 wrote for a transaction of producer 7 in PrepareCommit, with the partitions s-0, t-5 and t-1. */
static const struct {
    int16_t version; /* of the value */
    const char *value;
} stored[] = {
    {0, "0000000000000000000700030000ea6002000000020001730000000100000000000174000000020000000500000001000001"
        "8bcfe5680100"
        "00018bcfe56800"},
    {1, "0001000000000000000700030000ea60020302730200000000000274030000000500000001000000018bcfe568010000018b"
        "cfe56800020008"
        "000000000000000702020002"},
};

static struct slice from_hex(struct transaction_world *w, const char *hex)
{
    struct slice s = {arena_alloc(&w->arena, strlen(hex) / 2), strlen(hex) / 2};
    unsigned byte;

    for (size_t i = 0; i < s.len; i++) {
        CHECK_EQ(sscanf(hex + 2 * i, "%2x", &byte), 1);
        s.p[i] = (uint8_t)byte;
    }
    return s;
}

/* The coordinator loads a record that Kafka wrote, and completes the transaction that Kafka had prepared. */
TEST_EACH(transaction, log_of_kafka_is_loaded, stored)
{
    struct transaction_world w;
    struct producer p = {7, 3, 0};

    transaction_world_init(&w, 2);
    w.log = heap_resize(w.heap, NULL, 64 * sizeof(w.log[0]));
    w.log_capacity = 64;
    w.log[w.log_n++] =
        (struct batch_record){.key = from_hex(&w, "0000000161"), .value = from_hex(&w, row->value)};
    w.hold_markers = true;
    transaction_world_failover(&w);
    CHECK_EQ(w.ends_n, 1);
    CHECK(w.ends[0].commit);
    CHECK_EQ(w.ends[0].producer_id, 7);
    CHECK_EQ(w.ends[0].epoch, 3);
    CHECK_EQ(w.ends[0].partitions, 3);
    CHECK_EQ(w.ends[0].version, row->version == 0 ? 0 : 2);
    transaction_world_write_markers(&w);
    CHECK_EQ(add_partition(&w, "a", p, 1), 0);
    transaction_world_drop(&w);
}

/* A record in __transaction_state that can't be parsed creates no transaction, and the coordinator still loads later records. */
TEST(transaction, unreadable_record_changes_nothing)
{
    struct transaction_world w;
    struct slice key;

    transaction_world_init(&w, 2);
    key = from_hex(&w, "0000000161");
    CHECK(transactions_replay(w.ts, key, from_hex(&w, "00010000"), SLICE_NULL) != E_OK);
    CHECK(transactions_replay(w.ts, from_hex(&w, "00"), key, SLICE_NULL) != E_OK);
    CHECK_STR(transaction_state(&w, "a"), "");
    CHECK_OK(transactions_replay(w.ts, key, from_hex(&w, stored[1].value), SLICE_NULL));
    CHECK_STR(transaction_state(&w, "a"), "PrepareCommit");
    transaction_world_drop(&w);
}
