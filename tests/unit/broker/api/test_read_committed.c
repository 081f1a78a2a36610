/* Tests which records a consumer with isolation.level=read_committed gets, and when. */
#include "broker/data/storage/store_internal.h"
#include "proto/schema/DescribeProducers.h"
#include "proto/schema/EndTxn.h"
#include "proto/schema/Fetch.h"
#include "proto/schema/FindCoordinator.h"
#include "proto/schema/InitProducerId.h"
#include "proto/schema/ListOffsets.h"
#include "proto/schema/Produce.h"
#include "tests/unit/broker/support/node_world.h"

struct fixture {
    struct node_world *w;
    int64_t producer;
    int16_t epoch;
    int32_t sequence;
};

static void fixture_init(struct fixture *b, uint64_t seed)
{
    static const char *const sets[] = {"transaction.state.log.num.partitions=1", "num.serving.threads=1"};
    struct FindCoordinatorRequest *find;
    struct InitProducerIdRequest *init;
    const struct InitProducerIdResponse *out;

    *b = (struct fixture){.w = node_world_new(seed, 1, sets, 2)};
    CHECK_EQ(node_topic(b->w, "t", 1, NULL, 0), 0);
    find = node_in(b->w, 0, API_FindCoordinator);
    find->key = SLICE("x");
    find->key_type = 1;
    (void)node_request(b->w, 0, 3, find);
    node_run(b->w, 500);
    init = node_in(b->w, 0, API_InitProducerId);
    init->transactional_id = SLICE("x");
    init->transaction_timeout_ms = 60000;
    out = node_request(b->w, 0, 4, init);
    CHECK_EQ(out->error_code, 0);
    b->producer = out->producer_id;
    b->epoch = out->producer_epoch;
}

/* Produces one record, inside the producer's transaction or outside of any. */
static void produce_one(struct fixture *b, bool transactional, int value)
{
    struct node_batch batch = {.producer_id = -1, .epoch = -1, .sequence = -1, .n = 1, .first = value};
    const struct ProduceResponse *out;
    const void *in;

    if (transactional)
        batch = (struct node_batch){.producer_id = b->producer,
                                    .epoch = b->epoch,
                                    .sequence = b->sequence++,
                                    .n = 1,
                                    .first = value,
                                    .transactional_id = "x"};
    node_produce_make(b->w, 0, "t", 0, -1, &batch, &in);
    out = node_request(b->w, 0, 12, in);
    CHECK_EQ(out->responses.v[0].partition_responses.v[0].error_code, 0);
}

/* The EndTxn response arrives before the markers are written. */
static void end_txn(struct fixture *b, bool commit)
{
    struct EndTxnRequest *in = node_in(b->w, 0, API_EndTxn);
    const struct EndTxnResponse *out;

    in->transactional_id = SLICE("x");
    in->producer_id = b->producer;
    in->producer_epoch = b->epoch;
    in->committed = commit;
    out = node_request(b->w, 0, 5, in);
    CHECK_EQ(out->error_code, 0);
    b->producer = out->producer_id;
    b->epoch = out->producer_epoch;
    b->sequence = 0;
}

static const void *fetch_in(struct fixture *b, int wire, int64_t offset, bool committed, int wait_ms)
{
    return WIRE_BUILD(&b->w->requests[wire], Fetch, .topic = "t", .offset = offset, .max_wait_ms = wait_ms,
                      .min_bytes = 1, .read_committed = committed);
}

static const struct FetchResponse_PartitionData *fetched(struct fixture *b, int64_t offset, bool committed)
{
    return node_fetched(node_request(b->w, 0, 12, fetch_in(b, 0, offset, committed, 0)));
}

static int batch_count(const struct FetchResponse_PartitionData *p)
{
    struct slice rest = p->records;
    struct batch_view v;
    int n = 0;

    while (rest.len > 0 && batch_next(&rest, &v) == E_OK)
        n++;
    return n;
}

static int64_t list_offset(struct fixture *b, int64_t timestamp, bool committed)
{
    const void *in = WIRE_BUILD(&b->w->requests[0], ListOffsets, .topic = "t", .timestamp = timestamp,
                                .read_committed = committed);
    const struct ListOffsetsResponse *out = node_request(b->w, 0, 7, in);

    CHECK_EQ(out->topics.v[0].partitions.v[0].error_code, 0);
    return out->topics.v[0].partitions.v[0].offset;
}

/* Fetch and ListOffsets with read_committed stop at the first record of an open transaction. After an abort, Fetch returns all records
 * and lists the aborted transaction. */
TEST(read_committed, stops_at_an_open_transaction)
{
    const struct FetchResponse_PartitionData *p;
    struct fixture b;
    int64_t producer;

    fixture_init(&b, 1);
    producer = b.producer;
    produce_one(&b, false, 0);
    node_run(b.w, 10);
    produce_one(&b, true, 1);
    node_run(b.w, 10); /* each record gets a timestamp of its own */
    produce_one(&b, false, 2);
    p = fetched(&b, 0, false);
    CHECK(batch_count(p) == 3 && p->high_watermark == 3 && p->last_stable_offset == 1);
    CHECK_EQ(p->aborted_transactions.n, -1);
    p = fetched(&b, 0, true);
    CHECK(batch_count(p) == 1 && p->high_watermark == 3 && p->last_stable_offset == 1);
    CHECK_EQ(p->aborted_transactions.n, 0);
    CHECK_EQ(batch_count(fetched(&b, 1, true)), 0);
    CHECK(list_offset(&b, -1, false) == 3 && list_offset(&b, -1, true) == 1);
    CHECK(list_offset(&b, -3, false) == 2 && list_offset(&b, -3, true) == 0);
    end_txn(&b, false);
    node_run(b.w, 100);
    p = fetched(&b, 0, true);
    CHECK(batch_count(p) == 4 && p->last_stable_offset == 4);
    CHECK_EQ(p->aborted_transactions.n, 1);
    CHECK(p->aborted_transactions.v[0].producer_id == producer &&
          p->aborted_transactions.v[0].first_offset == 1);
    CHECK_EQ(list_offset(&b, -1, true), 4);
    CHECK_EQ(fetched(&b, 3, true)->aborted_transactions.n, 1); /* its marker */
    CHECK_EQ(batch_count(fetched(&b, 4, true)), 0);
    node_world_drop(b.w);
}

/* A waiting read_committed fetch ignores appends while a transaction is open, and gets its response when the transaction ends. */
TEST(read_committed, a_fetch_is_woken_by_the_end_of_a_transaction)
{
    struct fixture b;
    int64_t before;

    fixture_init(&b, 2);
    produce_one(&b, true, 0);
    node_send(b.w, 1, 12, fetch_in(&b, 1, 0, true, 30000));
    for (int i = 1; i < 20; i++)
        produce_one(&b, i % 2, i);
    node_run(b.w, 1000);
    CHECK(!node_has_response(b.w, 1));
    before = sim_now(b.w->sim);
    end_txn(&b, true);
    CHECK_EQ(batch_count(node_fetched(node_wait(b.w, 1, 100))), 21);
    CHECK(sim_now(b.w->sim) - before < 100000000);
    node_world_drop(b.w);
}

/* Without transactions, a read_committed fetch waits for fetch.min.bytes like any other fetch. */
TEST(read_committed, a_fetch_waits_until_min_bytes_are_there)
{
    struct fixture b;
    int n = 0;

    fixture_init(&b, 3);
    node_send(b.w, 1, 12,
              WIRE_BUILD(&b.w->requests[1], Fetch, .topic = "t", .max_wait_ms = 30000, .min_bytes = 1000,
                         .read_committed = true));
    for (; !node_has_response(b.w, 1) && n < 100; n++)
        produce_one(&b, false, n);
    CHECK(n >= 12 && n <= 18);
    node_world_drop(b.w);
}

static struct DescribeProducersResponse_ProducerState describe_producer(struct fixture *b)
{
    struct DescribeProducersRequest *in = node_in(b->w, 0, API_DescribeProducers);
    struct arena *a = &b->w->requests[0].arena;
    const struct DescribeProducersResponse *out;
    static int32_t zero;

    PROTO_ARRAY_NEW(a, DescribeProducersRequest_TopicRequest, in->topics, 1);
    in->topics.v[0].name = SLICE("t");
    in->topics.v[0].partition_indexes.v = &zero;
    in->topics.v[0].partition_indexes.n = 1;
    out = node_request(b->w, 0, 0, in);
    CHECK_EQ(out->topics.v[0].partitions.v[0].error_code, 0);
    CHECK_EQ(out->topics.v[0].partitions.v[0].active_producers.n, 1);
    return out->topics.v[0].partitions.v[0].active_producers.v[0];
}

/* DescribeProducers returns where a producer's transaction began and, after its marker, the epoch of the coordinator that ended it. */
TEST(read_committed, producers_are_described_with_their_transaction)
{
    struct DescribeProducersResponse_ProducerState p;
    struct fixture b;

    fixture_init(&b, 4);
    produce_one(&b, false, 0);
    produce_one(&b, true, 1);
    produce_one(&b, true, 2);
    p = describe_producer(&b);
    CHECK(p.producer_id == b.producer && p.producer_epoch == b.epoch && p.last_sequence == 1);
    CHECK(p.current_txn_start_offset == 1 && p.coordinator_epoch == -1 && p.last_timestamp > 0);
    end_txn(&b, true);
    node_run(b.w, 100);
    p = describe_producer(&b);
    CHECK(p.producer_id == b.producer && p.producer_epoch == b.epoch && p.last_sequence == -1);
    CHECK(p.current_txn_start_offset == -1 && p.coordinator_epoch >= 0);
    node_world_drop(b.w);
}

static void abort_transactions(struct fixture *b, int n)
{
    for (int i = 0; i < n; i++) {
        produce_one(b, true, i);
        end_txn(b, false);
        node_run(b->w, 20);
    }
}

/* The number of aborted transactions in a response is limited, even if the fetch names a partition many times. */
TEST(read_committed, a_response_limits_its_aborted_transactions)
{
    enum { ABORTS = 100, TIMES = 1500 };
    const struct FetchResponse *out;
    struct FetchRequest *in;
    struct fixture b;
    int listed_n = 0;

    fixture_init(&b, 7);
    abort_transactions(&b, ABORTS);
    in = WIRE_BUILD(&b.w->requests[0], Fetch, .topic = "t", .partitions = TIMES, .min_bytes = 1,
                    .max_bytes = 1 << 20, .read_committed = true);
    each (partition, in->topics.v[0].partitions)
        partition->partition = 0;
    out = node_request(b.w, 0, 12, in);
    for (int i = 0; i < TIMES; i++) {
        const struct FetchResponse_PartitionData *p = &out->responses.v[0].partitions.v[i];

        CHECK(p->records.len == 0 || p->aborted_transactions.n == ABORTS);
        listed_n += p->aborted_transactions.n;
    }
    CHECK(listed_n >= ABORTS && listed_n <= 50000 + ABORTS);
    node_world_drop(b.w);
}

/* A read_committed fetch whose response already lists many aborted transactions returns at once, without waiting for fetch.min.bytes. */
TEST(read_committed, many_aborted_transactions_end_a_fetch_early)
{
    struct fixture b;

    fixture_init(&b, 8);
    abort_transactions(&b, 40);
    node_send(b.w, 0, 12,
              WIRE_BUILD(&b.w->requests[0], Fetch, .topic = "t", .max_wait_ms = 60000, .min_bytes = 1 << 20,
                         .read_committed = true));
    CHECK_EQ(node_fetched(node_wait(b.w, 0, 100))->aborted_transactions.n, 40);
    node_world_drop(b.w);
}

/* A log forgets a transaction when its marker is replicated, even if nobody reads the partition, as on a follower. */
TEST(read_committed, ended_transactions_take_no_memory)
{
    struct fixture b;
    const struct store *st;

    fixture_init(&b, 1);
    for (int i = 0; i < 3; i++) {
        produce_one(&b, true, i);
        end_txn(&b, true);
        node_run(b.w, 100);
    }
    st = b.w->whole->node->serving->v[0]->store;
    CHECK_EQ(log_producers(store_find(st, SLICE("t"), 0)->open->log)->unstable_n, 0);
    node_world_drop(b.w);
}
