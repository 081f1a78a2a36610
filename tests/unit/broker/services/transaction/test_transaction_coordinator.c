/* Tests of the transaction coordinator in a complete node. It serves transactional ids from __transaction_state, and writes markers even
 * if topics are deleted or brokers fail. */
#include "proto/schema/AddPartitionsToTxn.h"
#include "proto/schema/CreateTopics.h"
#include "proto/schema/DescribeTransactions.h"
#include "proto/schema/EndTxn.h"
#include "proto/schema/FindCoordinator.h"
#include "proto/schema/InitProducerId.h"
#include "proto/schema/ListTransactions.h"
#include "tests/sim/clients/produce_request.h"
#include "tests/unit/broker/support/node_world.h"
#include "tests/unit/broker/support/three_nodes_world.h"
#include "tests/unit/broker/support/transaction_requests.h"

enum { END = 4 /* EndTxn version for transaction.version 1 */ };

/* ---- requests ---- */

static const void *end_of(struct wire_request *a, struct txn_producer p, bool commit)
{
    struct EndTxnRequest *in = wire_in(a, API_EndTxn);

    in->transactional_id = SLICE("x");
    in->producer_id = p.id;
    in->producer_epoch = p.epoch;
    in->committed = commit;
    return in;
}

static const void *describe_of(struct wire_request *a)
{
    struct DescribeTransactionsRequest *in = wire_in(a, API_DescribeTransactions);

    in->transactional_ids.v = arena_alloc(&a->arena, sizeof(*in->transactional_ids.v));
    in->transactional_ids.v[0] = SLICE("x");
    in->transactional_ids.n = 1;
    return in;
}

static bool is_in_state(const void *response, const char *state)
{
    const struct DescribeTransactionsResponse *out = response;

    CHECK_EQ(out->transaction_states.n, 1);
    return slice_eq(out->transaction_states.v[0].transaction_state, SLICE(state));
}

/* ---- one node ---- */

static struct node_world *single_node_with(uint64_t seed, const char *setting)
{
    struct node_world *w = node_world_new(seed, 1, &setting, 1);

    CHECK_EQ(node_topic(w, "t", 1, NULL, 0), 0);
    (void)node_request(w, 0, COORDINATOR_VERSION, txn_coordinator_request(&w->requests[0]));
    node_run(w, 500);
    return w;
}

static struct node_world *single_node(uint64_t seed)
{
    return single_node_with(seed, "transaction.state.log.num.partitions=1");
}

static struct txn_producer init(struct node_world *w, int32_t timeout_ms)
{
    const struct InitProducerIdResponse *out =
        node_request(w, 0, INIT_VERSION, txn_init_request(&w->requests[0], timeout_ms));

    CHECK_EQ(out->error_code, 0);
    return (struct txn_producer){out->producer_id, out->producer_epoch};
}

static int16_t add(struct node_world *w, struct txn_producer p, const char *topic)
{
    return txn_add_error(node_request(w, 0, ADD_VERSION, txn_add_request(&w->requests[0], p, topic)));
}

static int16_t end(struct node_world *w, struct txn_producer p, bool commit)
{
    const struct EndTxnResponse *out = node_request(w, 0, END, end_of(&w->requests[0], p, commit));

    return out->error_code;
}

/* Waits until the transaction is in `state`. Returns the milliseconds that this took. */
static int64_t wait_for_state(struct node_world *w, const char *state, int64_t within_ms)
{
    int64_t began = sim_now(w->sim);

    while (!is_in_state(node_request(w, 0, 0, describe_of(&w->requests[0])), state)) {
        CHECK(sim_now(w->sim) - began < within_ms * NS_PER_MS);
        node_run(w, 1);
    }
    return (sim_now(w->sim) - began) / NS_PER_MS;
}

/* After EndTxn the markers are written at once, and the producer can begin its next transaction. */
TEST(transaction_coordinator, end_txn_completes_the_transaction)
{
    struct node_world *w = single_node(1);
    struct txn_producer p = init(w, 60000);

    CHECK_EQ(add(w, p, "t"), 0);
    CHECK(is_in_state(node_request(w, 0, 0, describe_of(&w->requests[0])), "Ongoing"));
    CHECK_EQ(end(w, p, true), 0);
    (void)wait_for_state(w, "CompleteCommit", 20);
    CHECK_EQ(add(w, p, "t"), 0);
    CHECK_EQ(end(w, p, false), 0);
    (void)wait_for_state(w, "CompleteAbort", 20);
    node_world_drop(w);
}

/* AddPartitionsToTxn refuses unknown and internal topics, and starts no transaction then. */
TEST(transaction_coordinator, unknown_partitions_are_not_added)
{
    struct node_world *w = single_node(2);
    struct txn_producer p = init(w, 60000);

    CHECK_EQ(add(w, p, "nowhere"), err_wire(E_UNKNOWN_TOPIC_OR_PARTITION));
    CHECK_EQ(add(w, p, "__consumer_offsets"), err_wire(E_TOPIC_AUTHORIZATION_FAILED));
    CHECK(is_in_state(node_request(w, 0, 0, describe_of(&w->requests[0])), "Empty"));
    node_world_drop(w);
}

/* A transaction completes even if one of its topics has been deleted. */
TEST(transaction_coordinator, deleted_topic_does_not_block_completion)
{
    struct node_world *w = single_node(3);
    struct txn_producer p = init(w, 60000);

    CHECK_EQ(add(w, p, "t"), 0);
    CHECK_EQ(node_delete_topic(w, "t"), 0);
    CHECK_EQ(end(w, p, true), 0);
    (void)wait_for_state(w, "CompleteCommit", 20);
    node_world_drop(w);
}

/* If a producer disappears, its transaction is aborted when its timeout expires, and not earlier. */
TEST(transaction_coordinator, a_transaction_times_out)
{
    struct node_world *w = single_node(4);
    struct txn_producer p = init(w, 3000);
    int64_t took;

    CHECK_EQ(add(w, p, "t"), 0);
    took = wait_for_state(w, "CompleteAbort", 4000);
    CHECK(took > 2900 && took < 3100);
    CHECK_EQ(end(w, p, true), err_wire(E_PRODUCER_FENCED));
    node_world_drop(w);
}

/* A second producer with the same transactional id fences the first one and aborts its transaction. */
TEST(transaction_coordinator, a_second_producer_fences_the_first)
{
    struct node_world *w = single_node(5);
    struct txn_producer first = init(w, 60000), second;

    CHECK_EQ(add(w, first, "t"), 0);
    second = init(w, 60000);
    CHECK(second.id == first.id && second.epoch > first.epoch);
    CHECK_EQ(end(w, first, true), err_wire(E_PRODUCER_FENCED));
    CHECK_EQ(add(w, second, "t"), 0);
    CHECK_EQ(end(w, second, true), 0);
    (void)wait_for_state(w, "CompleteCommit", 20);
    node_world_drop(w);
}

/* If the node crashes after it has acknowledged EndTxn, it completes the transaction after the restart. */
TEST(transaction_coordinator, acknowledged_commit_completes_after_a_crash)
{
    for (uint64_t seed = 6; seed < 14; seed++) {
        struct node_world *w = single_node(seed);
        struct txn_producer p = init(w, 60000);

        CHECK_EQ(add(w, p, "t"), 0);
        CHECK_EQ(end(w, p, true), 0);
        node_world_crash(w, SIM_PROCESS);
        node_world_start(w);
        node_run(w, 1000);
        (void)wait_for_state(w, "CompleteCommit", 1000);
        node_world_drop(w);
    }
}

/* ListTransactions skips a damaged partition of __transaction_state and returns the transactions of the other partitions. */
TEST(transaction_coordinator, list_transactions_skips_a_damaged_partition)
{
    static const char segment[] = "/data/0/__transaction_state-0/00000000000000000000.log";
    struct node_world *w = single_node_with(14, "transaction.state.log.num.partitions=2");
    const struct ListTransactionsResponse *out;
    struct InitProducerIdRequest *other;

    (void)init(w, 60000); /* "x" belongs to partition 0, and "y" to partition 1 */
    other = node_in(w, 0, API_InitProducerId);
    other->transactional_id = SLICE("y");
    other->transaction_timeout_ms = 60000;
    CHECK_EQ(((struct InitProducerIdResponse *)node_request(w, 0, INIT_VERSION, other))->error_code, 0);
    node_world_stop(w);
    CHECK_OK(sim_file_flip(w->sim, 1, segment, sim_file_size(w->sim, 1, segment) - 1, 1));
    node_world_start(w);
    node_run(w, 1000);
    CHECK_EQ(((struct DescribeTransactionsResponse *)node_request(w, 0, 0, describe_of(&w->requests[0])))
                 ->transaction_states.v[0]
                 .error_code,
             err_wire(E_NOT_COORDINATOR));
    out = node_request(w, 0, 0, node_in(w, 0, API_ListTransactions));
    CHECK_EQ(out->error_code, 0);
    CHECK_EQ(out->transaction_states.n, 1);
    CHECK(slice_eq(out->transaction_states.v[0].transactional_id, SLICE("y")));
    node_world_drop(w);
}

/* ---- three nodes ---- */

struct send_args {
    struct three_nodes *w;
    int i, version;
    const void *in;
};

static void send_on_loop(struct loop *loop, void *arg)
{
    struct send_args *a = arg;

    (void)loop;
    a->w->responded[a->i] = false;
    CHECK(wire_send(&a->w->wires[a->i], &a->w->requests[a->i], a->version, a->in));
}

static const void *send_and_wait(struct three_nodes *w, int i, int version, const void *in)
{
    struct send_args a = {w, i, version, in};

    CHECK(sim_call(w->sim, w->client, LOOP_NET, send_on_loop, &a));
    CHECK(sim_run(w->sim, three_nodes_has_response, &w->responded[i], 20000 * NS_PER_MS));
    CHECK_OK(w->requests[i].err);
    return w->requests[i].out;
}

/* Polls node i until it reports a coordinator of "x" other than `not`, and returns that node's index. */
static int coordinator(struct three_nodes *w, int i, int excluded)
{
    for (int tries = 0; tries < 300; tries++) {
        const struct FindCoordinatorResponse *out =
            send_and_wait(w, i, COORDINATOR_VERSION, txn_coordinator_request(&w->requests[i]));

        if (out->error_code == 0 && out->node_id - 1 != excluded)
            return out->node_id - 1;
        three_nodes_run(w, 100);
    }
    test_fail(__FILE__, __LINE__, "no coordinator");
    return -1;
}

static struct txn_producer three_nodes_producer(struct three_nodes *w, int at)
{
    for (int tries = 0; tries < 100; tries++) {
        const struct InitProducerIdResponse *out =
            send_and_wait(w, at, INIT_VERSION, txn_init_request(&w->requests[at], 60000));

        if (out->error_code == 0)
            return (struct txn_producer){out->producer_id, out->producer_epoch};
        three_nodes_run(w, 50);
    }
    test_fail(__FILE__, __LINE__, "no producer id");
    return (struct txn_producer){0};
}

static void three_nodes_wait_for_state(struct three_nodes *w, int at, const char *state, int64_t within_ms)
{
    int64_t began = sim_now(w->sim);

    while (!is_in_state(send_and_wait(w, at, 0, describe_of(&w->requests[at])), state)) {
        CHECK(sim_now(w->sim) - began < within_ms * NS_PER_MS);
        three_nodes_run(w, 50);
    }
}

/* Creates topic "r", with node `leader` as its leader and the other nodes as followers. */
static void replicated_topic(struct three_nodes *w, int leader)
{
    int32_t brokers[N];

    for (int i = 0; i < N; i++)
        brokers[i] = (leader + i) % N + 1;
    const void *in = WIRE_BUILD(&w->requests[leader], CreateTopics, .topic = "r", .brokers = {brokers, N});
    CHECK_EQ(((const struct CreateTopicsResponse *)send_and_wait(w, leader, 5, in))->topics.v[0].error_code,
             0);
    three_nodes_run(w, 500);
}

/* If a partition's leader hangs, the coordinator sends the marker to the new leader once one is elected. */
TEST(transaction_coordinator, markers_follow_the_leader)
{
    static const char *const sets[] = {"transaction.state.log.replication.factor=1",
                                       "transaction.state.log.num.partitions=1"};
    const struct EndTxnResponse *ended;
    struct txn_producer p;
    struct three_nodes w;
    int at, leader;

    three_nodes_init_with(&w, 1, sets, 2);
    at = coordinator(&w, 0, -1);
    leader = (at + 1) % N;
    replicated_topic(&w, leader);
    p = three_nodes_producer(&w, at);
    CHECK_EQ(txn_add_error(send_and_wait(&w, at, ADD_VERSION, txn_add_request(&w.requests[at], p, "r"))), 0);
    sim_pause(w.sim, leader + 1, true);
    ended = send_and_wait(&w, at, END, end_of(&w.requests[at], p, true));
    CHECK_EQ(ended->error_code, 0);
    CHECK(is_in_state(send_and_wait(&w, at, 0, describe_of(&w.requests[at])), "PrepareCommit"));
    three_nodes_wait_for_state(&w, at, "CompleteCommit", 10000); /* broker.session.timeout.ms is 6000 */
    sim_pause(w.sim, leader + 1, false);
    three_nodes_run(&w, 1000);
    three_nodes_drop(&w);
}

/* If the coordinator crashes right after EndTxn, the next coordinator completes the transaction. */
TEST(transaction_coordinator, next_coordinator_completes_the_commit)
{
    static const char *const sets[] = {"transaction.state.log.replication.factor=3",
                                       "transaction.state.log.num.partitions=1",
                                       "transaction.state.log.min.isr=1"};

    for (uint64_t seed = 1; seed <= 6; seed++) {
        const struct EndTxnResponse *ended;
        struct txn_producer p;
        struct three_nodes w;
        int at, next;

        three_nodes_init_with(&w, seed, sets, 3);
        three_nodes_create_begin(&w, 0);
        three_nodes_wait_created(&w, 0, 5000);
        at = coordinator(&w, 0, -1);
        p = three_nodes_producer(&w, at);
        CHECK_EQ(txn_add_error(send_and_wait(&w, at, ADD_VERSION, txn_add_request(&w.requests[at], p, "t0"))),
                 0);
        ended = send_and_wait(&w, at, END, end_of(&w.requests[at], p, true));
        CHECK_EQ(ended->error_code, 0);
        weir_node_crash(w.v[at], SIM_PROCESS);
        next = coordinator(&w, (at + 1) % N, at);
        weir_node_start(w.v[at]); /* it may have the only replica of t0-0 */
        CHECK(sim_run(w.sim, weir_node_up, w.v[at], 20000 * NS_PER_MS));
        three_nodes_wait_for_state(&w, next, "CompleteCommit", 5000);
        three_nodes_drop(&w);
    }
}

/* ---- a topic that is created again while one broker's metadata is behind ---- */

struct recreation {
    struct three_nodes nodes;
    int controller, coordinator, leader; /* three different nodes; `leader` has the only replica of "r" */
    struct txn_producer producer;
};

static void create_on(struct recreation *r, const char *topic, int node)
{
    const void *in = WIRE_BUILD(&r->nodes.requests[r->controller], CreateTopics, .topic = topic,
                                .brokers = {&(int32_t){node + 1}, 1});
    const struct CreateTopicsResponse *out = send_and_wait(&r->nodes, r->controller, 5, in);

    CHECK_EQ(out->topics.v[0].error_code, 0);
    three_nodes_run(&r->nodes, 200);
}

/* Opens a transaction that has the partition r-0. */
static void recreation_init(struct recreation *r)
{
    struct three_nodes *w = &r->nodes;

    three_nodes_init(w, 1);
    r->controller = three_nodes_leader(w);
    r->coordinator = (r->controller + 1) % N;
    r->leader = (r->controller + 2) % N;
    create_on(r, "__transaction_state", r->coordinator);
    create_on(r, "r", r->leader);
    r->producer = three_nodes_producer(w, r->coordinator);
    const void *add_r = txn_add_request(&w->requests[r->coordinator], r->producer, "r");

    CHECK_EQ(txn_add_error(send_and_wait(w, r->coordinator, ADD_VERSION, add_r)), 0);
}

/* Deletes "r" and creates it again. The node `behind` learns of neither until catch_up(). */
static void recreate_unseen_by(struct recreation *r, int behind)
{
    struct three_nodes *w = &r->nodes;
    const void *in = WIRE_BUILD(&w->requests[r->controller], DeleteTopics, .topic = "r", .version = 5);

    sim_disk_hang(w->sim, behind + 1, "/meta", true);
    const struct DeleteTopicsResponse *out = send_and_wait(w, r->controller, 5, in);

    CHECK_EQ(out->responses.v[0].error_code, 0);
    create_on(r, "r", r->leader);
    CHECK(three_nodes_offset(w, behind) < three_nodes_offset(w, r->controller));
}

static void catch_up(struct recreation *r, int behind)
{
    sim_disk_hang(r->nodes.sim, behind + 1, NULL, true);
    three_nodes_run(&r->nodes, 500);
}

/* Writes the transaction's first record, and returns the error code. */
static int16_t produce_to_r(struct recreation *r)
{
    struct wire_request *a = &r->nodes.requests[r->leader];
    struct ProduceRequest *in = wire_produce_in(a, -1, 5000);
    const struct batch_sender from = {r->producer.id, r->producer.epoch, .transactional = true};

    in->transactional_id = SLICE("x");
    wire_produce_add(a, in, SLICE("r"), 0,
                     wire_batch(&a->arena, &from, &(struct batch_record){.value = SLICE("v")}, 1));
    return wire_produce_result(send_and_wait(&r->nodes, r->leader, 11, in))->error_code;
}

static void abort_transaction(struct recreation *r)
{
    const void *in = end_of(&r->nodes.requests[r->coordinator], r->producer, false);
    const struct EndTxnResponse *out = send_and_wait(&r->nodes, r->coordinator, END, in);

    CHECK_EQ(out->error_code, 0);
}

static int64_t last_stable_offset(struct recreation *r)
{
    const void *in = WIRE_BUILD(&r->nodes.requests[r->leader], ListOffsets, .topic = "r",
                                .timestamp = TIMESTAMP_OF_LATEST, .read_committed = true);
    const struct ListOffsetsResponse *out = send_and_wait(&r->nodes, r->leader, 7, in);

    return out->topics.v[0].partitions.v[0].offset;
}

/* A topic is deleted, and created again under the same name. The new topic refuses a transaction's records until the coordinator knows
 * the new topic. Otherwise the coordinator might send the transaction's marker only to the old topic, or to none. */
TEST(transaction_coordinator, records_wait_until_the_coordinator_knows_their_topic)
{
    struct recreation r;

    recreation_init(&r);
    recreate_unseen_by(&r, r.coordinator);
    CHECK_EQ(produce_to_r(&r), err_wire(E_NOT_ENOUGH_REPLICAS));
    catch_up(&r, r.coordinator);
    CHECK_EQ(produce_to_r(&r), 0);
    abort_transaction(&r);
    three_nodes_wait_for_state(&r.nodes, r.coordinator, "CompleteAbort", 200);
    CHECK_EQ(last_stable_offset(&r), 2);
    three_nodes_drop(&r.nodes);
}

/* A broker that still leads the deleted topic doesn't acknowledge a marker that is meant for the new topic. */
TEST(transaction_coordinator, a_deleted_topic_takes_no_marker_of_its_successor)
{
    struct recreation r;

    recreation_init(&r);
    recreate_unseen_by(&r, r.leader);
    abort_transaction(&r);
    three_nodes_run(&r.nodes, 200);
    catch_up(&r, r.leader);
    three_nodes_wait_for_state(&r.nodes, r.coordinator, "CompleteAbort", 1000);
    CHECK_EQ(last_stable_offset(&r), 1);
    three_nodes_drop(&r.nodes);
}

/* A transaction ends as soon as its coordinator learns of the new topic, although the leader has refused the old topic's marker. */
TEST(transaction_coordinator, a_transaction_ends_once_its_coordinator_knows_the_new_topic)
{
    struct recreation r;

    recreation_init(&r);
    recreate_unseen_by(&r, r.coordinator);
    abort_transaction(&r);
    three_nodes_run(&r.nodes, 200);
    catch_up(&r, r.coordinator);
    three_nodes_wait_for_state(&r.nodes, r.coordinator, "CompleteAbort", 1);
    three_nodes_drop(&r.nodes);
}

struct memory_watch {
    const struct heap *heap;
    size_t used, largest_rise;
};

/* The simulator calls it after each event. */
static bool note_memory(void *arg)
{
    struct memory_watch *m = arg;
    size_t used = heap_used(m->heap);

    if (used > m->used + m->largest_rise)
        m->largest_rise = used - m->used;
    m->used = used;
    return false;
}

/* The memory of a WriteTxnMarkers request grows linearly: a few hundred bytes for each topic of the transaction. */
TEST(transaction_coordinator, markers_for_many_topics_take_little_memory)
{
    enum { TOPICS = 1500 };
    struct node_world *w = single_node(21);
    const struct CreateTopicsRequest *create =
        WIRE_BUILD(&w->requests[1], CreateTopics, .topic = "t", .topics = TOPICS);
    struct AddPartitionsToTxnRequest *in;
    struct memory_watch m = {.heap = w->whole->node->heap};
    struct txn_producer p;
    int32_t first = 0;

    (void)node_request(w, 1, 7, create);
    p = init(w, 60000);
    in = (void *)txn_add_request(&w->requests[0], p, "t");
    PROTO_ARRAY_NEW(&w->requests[0].arena, AddPartitionsToTxnRequest_AddPartitionsToTxnTopic,
                    in->v3_and_below_topics, TOPICS);
    for (int i = 0; i < TOPICS; i++)
        in->v3_and_below_topics.v[i] = (struct AddPartitionsToTxnRequest_AddPartitionsToTxnTopic){
            .name = create->topics.v[i].name, .partitions = {&first, 1}};
    (void)node_request(w, 0, ADD_VERSION, in);
    m.used = heap_used(m.heap);
    node_send(w, 0, END, end_of(&w->requests[0], p, true));
    (void)sim_run(w->sim, note_memory, &m, 5000 * NS_PER_MS);
    CHECK_EQ(node_offset(w, "t1499", 0, -1), 1);
    if (m.largest_rise > 2000 * TOPICS)
        test_fail(__FILE__, __LINE__, "one step took %zu bytes", m.largest_rise);
    node_world_drop(w);
}
