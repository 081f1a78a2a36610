/* A partition accepts transactional records only after the coordinator has confirmed that the partition is in the transaction. */
#include "broker/data/replica/partitions_internal.h"
#include "broker/data/replica/transaction_gate.h"
#include "broker/node/node.h"
#include "broker/security/authorize.h"
#include "broker/services/transaction/transaction_check.h"
#include "proto/schema/AddPartitionsToTxn.h"
#include "proto/schema/CreateAcls.h"
#include "proto/schema/EndTxn.h"
#include "proto/schema/FindCoordinator.h"
#include "proto/schema/InitProducerId.h"
#include "proto/schema/Metadata.h"
#include "proto/schema/Produce.h"
#include "proto/schema/WriteTxnMarkers.h"
#include "tests/sim/clients/produce_request.h"
#include "tests/unit/broker/support/node_world.h"
#include "tests/unit/broker/support/three_nodes_world.h"
#include "tests/unit/broker/support/transaction_requests.h"

enum {
    VERSION_1 = 11, /* of Produce: clients add partitions themselves */
    VERSION_2 = 12  /* the broker adds them */
};

/* ---- one node ---- */

static struct node_world *single_node(uint64_t seed, const char *set)
{
    const char *sets[] = {"transaction.state.log.num.partitions=1", "num.serving.threads=1", set};
    struct node_world *w = node_world_new(seed, 1, sets, set ? 3 : 2);

    CHECK_EQ(node_topic(w, "t", 1, NULL, 0), 0);
    return w;
}

static struct txn_producer producer_new(struct node_world *w)
{
    const struct InitProducerIdResponse *out;

    (void)node_request(w, 0, COORDINATOR_VERSION, txn_coordinator_request(&w->requests[0]));
    node_run(w, 500);
    out = node_request(w, 0, INIT_VERSION, txn_init_request(&w->requests[0], 60000));
    CHECK_EQ(out->error_code, 0);
    return (struct txn_producer){out->producer_id, out->producer_epoch};
}

static int16_t produce_error(struct node_world *w, int version, struct txn_producer p, int32_t sequence)
{
    const struct node_batch b = {
        .producer_id = p.id, .epoch = p.epoch, .sequence = sequence, .n = 1, .transactional_id = "x"};
    const struct ProduceResponse *out;
    const void *in;

    node_produce_make(w, 0, "t", 0, -1, &b, &in);
    out = node_request(w, 0, version, in);
    return out->responses.v[0].partition_responses.v[0].error_code;
}

static int16_t add(struct node_world *w, struct txn_producer p)
{
    return txn_add_error(node_request(w, 0, ADD_VERSION, txn_add_request(&w->requests[0], p, "t")));
}

/* With transaction version 1, a write to a partition that wasn't added to the transaction is refused, with an error code that the
 * client's Produce version knows. */
TEST(verification, a_partition_that_was_not_added_is_refused)
{
    struct node_world *w = single_node(1, NULL);
    struct txn_producer p = producer_new(w);

    CHECK_EQ(produce_error(w, VERSION_1, p, 0), err_wire(E_TRANSACTION_ABORTABLE));
    CHECK_EQ(produce_error(w, VERSION_1 - 1, p, 0), err_wire(E_INVALID_TXN_STATE));
    CHECK_EQ(node_offset(w, "t", 0, -1), 0);
    CHECK_EQ(add(w, p), 0);
    CHECK_EQ(produce_error(w, VERSION_1, p, 0), 0);
    CHECK_EQ(produce_error(w, VERSION_1, p, 1), 0);
    node_world_drop(w);
}

/* Sends a request on connection 1 that adds the partitions t-0 and new-0. */
static void add_with_new_topic(struct node_world *w, struct txn_producer p)
{
    struct AddPartitionsToTxnRequest *in = (void *)txn_add_request(&w->requests[1], p, "t");
    const struct AddPartitionsToTxnRequest_AddPartitionsToTxnTopic known = in->v3_and_below_topics.v[0];

    PROTO_ARRAY_NEW(&w->requests[1].arena, AddPartitionsToTxnRequest_AddPartitionsToTxnTopic,
                    in->v3_and_below_topics, 2);
    in->v3_and_below_topics.v[0] = in->v3_and_below_topics.v[1] = known;
    in->v3_and_below_topics.v[1].name = SLICE("new");
    node_send(w, 1, ADD_VERSION, in);
}

static int16_t add_error_of_topic(const struct AddPartitionsToTxnResponse *out, int i)
{
    return out->results_by_topic_v3_and_below.v[i].results_by_partition.v[0].partition_error_code;
}

/* A transaction doesn't fail because its coordinator learns of a new topic a moment later than the client. */
TEST(verification, the_coordinator_waits_for_a_new_topic)
{
    struct node_world *w = single_node(1, NULL);
    const struct AddPartitionsToTxnResponse *out;

    add_with_new_topic(w, producer_new(w));
    node_run(w, 500);
    CHECK_EQ(node_topic(w, "new", 1, NULL, 0), 0);
    out = node_wait(w, 1, 100);
    CHECK_EQ(add_error_of_topic(out, 0), 0);
    CHECK_EQ(add_error_of_topic(out, 1), 0);
    node_world_drop(w);
}

/* If the topic doesn't appear within a second, the client gets Kafka's errors. */
TEST(verification, a_topic_that_does_not_appear_is_refused)
{
    struct node_world *w = single_node(1, NULL);
    const struct txn_producer p = producer_new(w);
    const struct AddPartitionsToTxnResponse *out;

    add_with_new_topic(w, p);
    out = node_wait(w, 1, 1100);
    CHECK_EQ(add_error_of_topic(out, 0), err_wire(E_OPERATION_NOT_ATTEMPTED));
    CHECK_EQ(add_error_of_topic(out, 1), err_wire(E_UNKNOWN_TOPIC_OR_PARTITION));
    add_with_new_topic(w, p); /* a node that stops during the wait leaks nothing */
    node_run(w, 10);
    node_world_drop(w);
}

/* A client that may not use its transactional id is refused at once, even if a topic is unknown. */
TEST(verification, a_client_without_the_right_does_not_wait_for_a_topic)
{
    static const struct authorizer open_without_acls = {.allow_everyone = true};
    struct node_world *w = single_node(1, NULL);
    const struct txn_producer p = producer_new(w);
    struct CreateAclsRequest *in = node_in(w, 0, API_CreateAcls);
    struct CreateAclsRequest_AclCreation acl = {.resource_type = RES_TRANSACTIONAL_ID,
                                                .resource_name = SLICE("x"),
                                                .resource_pattern_type = ACL_LITERAL,
                                                .principal = SLICE("User:other"),
                                                .host = SLICE("*"),
                                                .operation = OP_WRITE,
                                                .permission_type = ACL_ALLOW};

    w->whole->node->authorizer = &open_without_acls;
    *in = (struct CreateAclsRequest){.creations = {&acl, 1}};
    (void)node_request(w, 0, 3, in);
    add_with_new_topic(w, p);
    CHECK_EQ(add_error_of_topic(node_wait(w, 1, 100), 0), err_wire(E_TRANSACTIONAL_ID_AUTHORIZATION_FAILED));
    node_world_drop(w);
}

/* With transaction version 2, the broker adds the partition to the transaction, so the partition gets the commit marker. */
TEST(verification, a_partition_is_added_for_clients_of_version_2)
{
    struct node_world *w = single_node(2, NULL);
    struct txn_producer p = producer_new(w);
    struct EndTxnRequest *end;

    CHECK_EQ(produce_error(w, VERSION_2, p, 0), 0);
    end = node_in(w, 0, API_EndTxn);
    end->transactional_id = SLICE("x");
    end->producer_id = p.id;
    end->producer_epoch = p.epoch;
    end->committed = true;
    (void)node_request(w, 0, 5, end);
    node_run(w, 500);
    CHECK_EQ(node_offset(w, "t", 0, -1), 2); /* the marker */
    node_world_drop(w);
}

/* A transaction's first Produce request may write to partitions on several serving loops. Each of them gets the coordinator's result. */
TEST(verification, one_request_covers_partitions_on_several_loops)
{
    enum { PARTITIONS = 8 };
    struct node_world *w = single_node(4, "num.serving.threads=4");
    const struct txn_producer p = producer_new(w);
    const struct node_batch b = {.producer_id = p.id, .epoch = p.epoch, .n = 1, .transactional_id = "x"};
    struct ProduceRequest_PartitionProduceData partitions[PARTITIONS];
    const struct ProduceResponse *out;
    const void *in;

    CHECK_EQ(node_topic(w, "wide", PARTITIONS, NULL, 0), 0);
    node_produce_make(w, 0, "wide", 0, -1, &b, &in);
    struct ProduceRequest_TopicProduceData *topic = ((const struct ProduceRequest *)in)->topic_data.v;

    for (int i = 0; i < PARTITIONS; i++) {
        partitions[i] = topic->partition_data.v[0];
        partitions[i].index = i;
    }
    topic->partition_data.v = partitions;
    topic->partition_data.n = PARTITIONS;
    out = node_request(w, 0, VERSION_2, in);
    CHECK_EQ(out->responses.v[0].partition_responses.n, PARTITIONS);
    for (int i = 0; i < PARTITIONS; i++)
        CHECK_EQ(out->responses.v[0].partition_responses.v[i].error_code, 0);
    node_world_drop(w);
}

/* Checks that wait because Kafka's coordinator has a request in flight are all sent afterwards. */
TEST(verification, checks_queue_up_for_kafka)
{
    enum { PARTITIONS = 4 };
    const char *sets[] = {"transaction.state.log.num.partitions=1", "num.serving.threads=1"};
    struct node_world *w = node_world_new(5, PARTITIONS, sets, 2);
    const struct txn_producer p = producer_new(w);
    const struct node_batch b = {.producer_id = p.id, .epoch = p.epoch, .n = 1, .transactional_id = "x"};
    const void *in;

    CHECK_EQ(node_topic(w, "t", PARTITIONS, NULL, 0), 0);
    node_pose_as_kafka(w);
    for (int i = 0; i < PARTITIONS; i++) {
        node_produce_make(w, i, "t", i, -1, &b, &in);
        node_send(w, i, VERSION_2, in);
    }
    for (int i = 0; i < PARTITIONS; i++) {
        const struct ProduceResponse *out = node_wait(w, i, 5000);

        CHECK(out && out->responses.v[0].partition_responses.v[0].error_code == 0);
    }
    node_world_drop(w);
}

/* Each partition gets its own result, in whatever order the coordinator responds. One without a result isn't confirmed. */
TEST(verification, results_may_come_in_any_order)
{
    struct AddPartitionsToTxnResponse_AddPartitionsToTxnPartitionResult of_a[] =
        {{1, 0}, {0, err_wire(E_TRANSACTION_ABORTABLE)}},
                                                                        of_b[] = {{0, 0}};
    struct AddPartitionsToTxnResponse_AddPartitionsToTxnTopicResult topics[] = {
        {SLICE("b"), {of_b, 1}}, {SLICE("a"), {of_a, 2}}, {SLICE("c"), {of_b, 1}}};
    struct AddPartitionsToTxnResponse_AddPartitionsToTxnResult results[] = {{SLICE("other"), {topics + 2, 1}},
                                                                            {SLICE("x"), {topics, 2}}};
    const struct AddPartitionsToTxnResponse out = {.results_by_transaction = {results, 2}};
    struct transaction_check_partition p[] = {{.topic = SLICE("a")},
                                              {.topic = SLICE("a"), .id.index = 1},
                                              {.topic = SLICE("b")},
                                              {.topic = SLICE("c")}};
    struct transaction_check check = {.transactional_id = SLICE("x"), .partitions = p, .partitions_n = 4};
    struct heap *heap = heap_new(true);
    struct arena arena;

    arena_init(&arena, heap, SIZE_MAX);
    transaction_check_read(&check, &out, &arena);
    CHECK(p[0].err == E_TRANSACTION_ABORTABLE && !p[1].err && !p[2].err &&
          p[3].err == E_UNKNOWN_SERVER_ERROR);
    heap_drop(heap);
}

/* transaction.partition.verification.enable=false turns off the check that a written partition belongs to the transaction. This holds for
 * transaction version 1, but not for version 2. */
TEST(verification, can_be_turned_off_for_version_1)
{
    struct node_world *w = single_node(3, "transaction.partition.verification.enable=false");
    const struct txn_producer p = {.id = 7};

    CHECK_EQ(produce_error(w, VERSION_1, p, 0), 0);
    CHECK_EQ(produce_error(w, VERSION_2, (struct txn_producer){.id = 8}, 0), err_wire(E_NOT_ENOUGH_REPLICAS));
    node_world_drop(w);
}

/* ---- the partition alone: the test plays the coordinator ---- */

struct at_partition {
    struct transaction_gate_wait wait;
    struct node_world *w;
    struct uuid topic;
    enum { VERIFY, RESPOND } what;
    enum err verdict;
    bool must_ask;
    int ended;
    enum err err;
    struct msg msg;
    bool done;
};

static void wait_ended(struct transaction_gate_wait *w, enum err err)
{
    struct at_partition *a = container_of(w, struct at_partition, wait);

    a->ended++;
    a->err = err;
}

static void disk_run(struct msg *msg)
{
    struct at_partition *a = container_of(msg, struct at_partition, msg);
    struct serving_loop *owner = a->w->whole->node->serving->v[0];
    const struct image_topic *topic = image_topic_by_name(owner->image, SLICE("t"));
    struct partition *p;

    a->topic = topic->id;
    CHECK_OK(partition_find(owner->partitions, &(struct partition_id){topic->id, 0}, &p));
    if (a->what == VERIFY)
        a->must_ask = transaction_gate_enter(owner->partitions, p, &a->wait);
    else
        transaction_gate_on_checked(owner->partitions, &(struct partition_id){topic->id, 0}, a->wait.check_id,
                                    a->verdict);
    a->done = true;
}

static void disk_post(struct loop *loop, void *arg)
{
    struct at_partition *a = arg;

    (void)loop;
    loop_post(a->w->whole->node->serving->v[0]->loop, &a->msg, disk_run);
}

static bool disk_done(void *arg)
{
    return ((struct at_partition *)arg)->done;
}

static void run_on_serving_loop(struct at_partition *a)
{
    a->done = false;
    CHECK(sim_call(a->w->sim, a->w->whole->io, LOOP_NET, disk_post, a));
    CHECK(sim_run(a->w->sim, disk_done, a, NS_PER_MS * 1000));
}

static void verify(struct at_partition *a, struct node_world *w, int16_t epoch, int32_t sequence)
{
    *a = (struct at_partition){
        .w = w,
        .wait = {.producer_id = 1, .producer_epoch = epoch, .sequence = sequence, .done = wait_ended}};
    run_on_serving_loop(a);
}

static void verdict(struct at_partition *a, enum err err)
{
    a->what = RESPOND;
    a->verdict = err;
    run_on_serving_loop(a);
}

static void write_marker(struct node_world *w, int16_t epoch, int8_t transaction_version)
{
    struct WriteTxnMarkersRequest *in = node_in(w, 1, API_WriteTxnMarkers);
    struct arena *a = &w->requests[1].arena;
    struct WriteTxnMarkersRequest_WritableTxnMarker *m;
    const struct WriteTxnMarkersResponse *out;

    PROTO_ARRAY_NEW(a, WriteTxnMarkersRequest_WritableTxnMarker, in->markers, 1);
    m = in->markers.v;
    m->producer_id = 1;
    m->producer_epoch = epoch;
    m->transaction_version = transaction_version;
    PROTO_ARRAY_NEW(a, WriteTxnMarkersRequest_WritableTxnMarkerTopic, m->topics, 1);
    m->topics.v[0].name = SLICE("t");
    m->topics.v[0].partition_indexes.v = arena_alloc(a, sizeof(*m->topics.v[0].partition_indexes.v));
    m->topics.v[0].partition_indexes.n = 1;
    out = node_request(w, 1, 2, in);
    CHECK_EQ(out->markers.v[0].topics.v[0].partitions.v[0].error_code, 0);
}

/* Batches wait for the coordinator to confirm that their partition is in the transaction. If the transaction ends before the confirmation
 * arrives, they are refused, because no marker would follow them. */
TEST(verification, a_confirmation_after_the_marker_is_ignored)
{
    struct node_world *w = single_node(4, NULL);
    struct at_partition first, next;

    verify(&first, w, 5, 0);
    CHECK(first.must_ask && !first.ended);
    write_marker(w, 5, 0);
    CHECK(first.ended == 1 && first.err == E_INVALID_TXN_STATE);
    verify(&next, w, 5, 0); /* of the producer's next transaction */
    CHECK(next.must_ask);
    verdict(&first, E_OK);
    CHECK(first.ended == 1 && !next.ended);
    verdict(&next, E_OK);
    CHECK(next.ended == 1 && next.err == E_OK);
    node_world_drop(w);
}

/* With transaction version 2, the previous transaction's marker may arrive late, with the producer's new epoch. A batch of the next
 * transaction that waits for the coordinator's verification keeps waiting. */
TEST(verification, a_late_marker_does_not_fail_the_next_transaction)
{
    struct node_world *w = single_node(5, NULL);
    struct at_partition a = {
        .w = w, .wait = {.producer_id = 1, .producer_epoch = 6, .add = true, .done = wait_ended}};

    run_on_serving_loop(&a);
    write_marker(w, 6, 2);
    CHECK(a.must_ask && !a.ended);
    write_marker(w, 7, 2);
    CHECK(a.ended == 1 && a.err == E_INVALID_TXN_STATE);
    node_world_drop(w);
}

/* A client may begin a transaction by version 2, and end it without a new epoch. A confirmation that its marker overtakes is ignored. */
TEST(verification, a_marker_without_a_new_epoch_ends_the_wait)
{
    struct node_world *w = single_node(5, NULL);

    for (int is_last = 0; is_last < 2; is_last++) {
        const int16_t epoch = is_last ? INT16_MAX : 6;
        struct at_partition a = {
            .w = w, .wait = {.producer_id = 1, .producer_epoch = epoch, .add = true, .done = wait_ended}};

        run_on_serving_loop(&a);
        write_marker(w, epoch, is_last ? 2 : 0);
        verdict(&a, E_OK);
        CHECK(a.ended == 1 && a.err == E_NOT_ENOUGH_REPLICAS);
    }
    node_world_drop(w);
}

/* If a confirmed batch isn't appended, the next one needs a confirmation of its own. */
TEST(verification, a_confirmation_is_not_kept)
{
    struct node_world *w = single_node(5, NULL);
    struct at_partition a;

    for (int i = 0; i < 2; i++) {
        verify(&a, w, 5, 0);
        CHECK(a.must_ask);
        verdict(&a, E_OK);
    }
    node_world_drop(w);
}

/* A client that claims another's producer id, with the same epoch or a later one, neither fences that producer nor shares its verdict. */
TEST(verification, a_false_claim_harms_no_producer)
{
    struct node_world *w = single_node(5, NULL);

    for (int16_t epoch = 5; epoch <= 6; epoch++) {
        struct at_partition honest, liar = {.w = w,
                                            .wait = {.transactional_id = SLICE("other"),
                                                     .producer_id = 1,
                                                     .producer_epoch = epoch,
                                                     .done = wait_ended}};

        run_on_serving_loop(&liar);
        verify(&honest, w, 5, 0);
        verdict(&liar, E_INVALID_PRODUCER_ID_MAPPING);
        CHECK(honest.must_ask && !honest.ended);
        verdict(&honest, E_OK);
        CHECK(honest.ended == 1 && honest.err == E_OK);
    }
    node_world_drop(w);
}

/* While a producer's first transactional batch waits for the coordinator's verification, its later batches wait behind it. If verification
 * fails, later batches are refused until the first is retried. */
TEST(verification, keeps_the_order_of_a_producer)
{
    struct node_world *w = single_node(6, NULL);
    struct at_partition v[3];

    verify(&v[0], w, 5, 0);
    verify(&v[1], w, 5, 10);
    CHECK(v[0].must_ask && !v[1].must_ask && !v[1].ended);
    verdict(&v[0], E_COORDINATOR_LOAD_IN_PROGRESS);
    CHECK(v[0].err == E_COORDINATOR_LOAD_IN_PROGRESS && v[1].err == E_COORDINATOR_LOAD_IN_PROGRESS);
    verify(&v[2], w, 5, 20);
    CHECK(!v[2].must_ask && v[2].err == E_NOT_ENOUGH_REPLICAS);
    verify(&v[0], w, 5, 0);
    CHECK(v[0].must_ask);
    verdict(&v[0], E_OK);
    CHECK(v[0].ended == 1 && v[0].err == E_OK);
    node_world_drop(w);
}

static void invent_producers(struct msg *msg)
{
    struct at_partition *a = container_of(msg, struct at_partition, msg);
    struct partitions *ps = a->w->whole->node->serving->v[0]->partitions;
    struct partition *p = partition_find_loaded(ps, &(struct partition_id){a->topic, 0});

    for (int i = 0; i < GATE_ENTRIES_MAX + 100; i++) {
        struct at_partition one = {.wait = {.producer_id = 100 + i, .done = wait_ended}};

        CHECK(transaction_gate_enter(ps, p, &one.wait));
        transaction_gate_on_checked(ps, &(struct partition_id){a->topic, 0}, one.wait.check_id,
                                    E_INVALID_PRODUCER_ID_MAPPING);
    }
    CHECK(transaction_gate_count(ps) <= GATE_ENTRIES_MAX);
    a->done = true;
}

/* If many made-up producer ids fail transaction verification, the broker remembers only a limited number of them. A producer that still
 * waits for its coordinator isn't forgotten. */
TEST(verification, made_up_producer_ids_take_limited_memory)
{
    struct node_world *w = single_node(6, NULL);
    struct at_partition v;

    verify(&v, w, 5, 0);
    struct at_partition flood = {.w = w, .topic = v.topic, .msg.run = invent_producers};
    loop_post(w->whole->node->serving->v[0]->loop, &flood.msg, invent_producers);
    CHECK(sim_run(w->sim, disk_done, &flood, NS_PER_MS * 1000));
    CHECK(!v.ended);
    verdict(&v, E_OK);
    CHECK(v.ended == 1 && v.err == E_OK);
    node_world_drop(w);
}

struct late_wait {
    struct at_partition at;
    struct hw_wait hw;
    bool ended;
};

static void late_wait_ended(struct hw_wait *w, enum err err)
{
    (void)err;
    container_of(w, struct late_wait, hw)->ended = true;
}

/* Begins to wait for the high watermark, like a Produce request whose other batches were appended. */
static void late_wait_begin(struct transaction_gate_wait *v, enum err err)
{
    struct late_wait *l = container_of(v, struct late_wait, at.wait);
    struct serving_loop *owner = l->at.w->whole->node->serving->v[0];
    struct partition *p = partition_find_loaded(owner->partitions, &(struct partition_id){l->at.topic, 0});

    (void)err;
    CHECK(p != NULL);
    l->hw.last_offset = INT64_MAX;
    l->hw.deadline = loop_now(owner->loop) + 1000 * NS_PER_MS;
    l->hw.done = late_wait_ended;
    partition_wait_for_hw(owner->partitions, p, &l->hw);
}

/* If a topic is deleted while a Produce request waits for transaction verification, that wait ends. So does a wait for the high watermark
 * that the request begins next. */
TEST(verification, topic_deletion_leaves_no_produce_waiting)
{
    struct node_world *w = single_node(7, NULL);
    struct late_wait l = {
        .at = {.w = w, .wait = {.producer_id = 1, .producer_epoch = 1, .done = late_wait_begin}}};

    run_on_serving_loop(&l.at);
    CHECK(l.at.must_ask);
    CHECK_EQ(node_delete_topic(w, "t"), 0);
    node_run(w, 100);
    CHECK(l.ended);
    node_world_drop(w);
}

/* ---- three nodes: one leads a partition of "r", another one coordinates "x" ---- */

enum { IN_FLIGHT = 5 };

struct cluster {
    struct three_nodes w;
    int leader, coordinator; /* 0 to 2 */
    int32_t partition;
    struct txn_producer producer;
    struct wire_request produces[IN_FLIGHT];
    int n_responses;
};

static void produce_done(struct wire_request *a)
{
    ((struct cluster *)a->arg)->n_responses++;
}

static void produces_begin(struct loop *loop, void *arg)
{
    struct cluster *a = arg;

    (void)loop;
    for (int i = 0; i < IN_FLIGHT; i++) {
        wire_request_init(&a->produces[i], a->w.client);
        a->produces[i].done = produce_done;
        a->produces[i].arg = a;
    }
}

static void produces_end(struct loop *loop, void *arg)
{
    struct cluster *a = arg;

    (void)loop;
    for (int i = 0; i < IN_FLIGHT; i++)
        wire_request_drop(&a->produces[i]);
}

static const void *batch_in(const struct cluster *a, struct wire_request *request, int32_t sequence)
{
    struct ProduceRequest *in = wire_produce_in(request, -1, 30000);
    const struct batch_record record = {.timestamp = sim_wall_ms(a->w.sim, a->leader + 1),
                                        .value = SLICE("v")};
    const struct batch_sender from = {
        .id = a->producer.id, .epoch = a->producer.epoch, .sequence = sequence, .transactional = true};

    in->transactional_id = SLICE("x");
    wire_produce_add(request, in, SLICE("r"), a->partition, wire_batch(&request->arena, &from, &record, 1));
    return in;
}

/* Sends sequences 0 to 4 at once, over one connection. */
static void produces_send(struct loop *loop, void *arg)
{
    struct cluster *a = arg;

    (void)loop;
    a->n_responses = 0;
    for (int32_t i = 0; i < IN_FLIGHT; i++)
        CHECK(wire_send(&a->w.wires[a->leader], &a->produces[i], VERSION_2, batch_in(a, &a->produces[i], i)));
}

static void produces_go(struct cluster *a)
{
    CHECK(sim_call(a->w.sim, a->w.client, LOOP_NET, produces_send, a));
}

static bool all_responded(void *arg)
{
    return ((struct cluster *)arg)->n_responses == IN_FLIGHT;
}

static const struct ProduceResponse_PartitionProduceResponse *produced(const struct cluster *a, int i)
{
    const struct ProduceResponse *out = a->produces[i].out;

    CHECK_OK(a->produces[i].err);
    return &out->responses.v[0].partition_responses.v[0];
}

/* A partition of "r" that the coordinator doesn't lead. */
static void partition_choose(struct cluster *a)
{
    for (int tries = 0; tries < 100; tries++) {
        const struct MetadataResponse *out =
            three_nodes_request(&a->w, 0, WIRE_BUILD(&a->w.requests[0], Metadata, .topic = "r"));

        for (int32_t i = 0; i < out->topics.v[0].partitions.n; i++) {
            a->leader = out->topics.v[0].partitions.v[i].leader_id - 1;
            a->partition = out->topics.v[0].partitions.v[i].partition_index;
            if (a->leader >= 0 && a->leader != a->coordinator)
                return;
        }
        three_nodes_run(&a->w, 50);
    }
    test_fail(__FILE__, __LINE__, "the coordinator leads everything");
}

static void coordinator_find(struct cluster *a)
{
    const struct FindCoordinatorResponse *out;
    struct FindCoordinatorRequest *in;
    int at = a->leader;

    for (int tries = 0; tries < 300; tries++) {
        in = wire_in(&a->w.requests[at], API_FindCoordinator);
        in->key_type = 1;
        in->coordinator_keys.v = arena_alloc(&a->w.requests[at].arena, sizeof(*in->coordinator_keys.v));
        in->coordinator_keys.v[0] = SLICE("x");
        in->coordinator_keys.n = 1;
        out = three_nodes_request(&a->w, at, in);
        a->coordinator = out->coordinators.v[0].node_id - 1;
        if (out->coordinators.v[0].error_code == 0)
            return;
        three_nodes_run(&a->w, 50);
    }
    test_fail(__FILE__, __LINE__, "no coordinator");
}

static void cluster_init(struct cluster *a, uint64_t seed)
{
    static const char *const sets[] = {"transaction.state.log.num.partitions=1",
                                       "transaction.state.log.replication.factor=3",
                                       "transaction.state.log.min.isr=1"};
    const struct InitProducerIdResponse *producer;
    int tries = 0;

    *a = (struct cluster){0};
    three_nodes_init_with(&a->w, seed, sets, 3);
    CHECK(sim_call(a->w.sim, a->w.client, LOOP_NET, produces_begin, a));
    (void)three_nodes_request(
        &a->w, 0, WIRE_BUILD(&a->w.requests[0], CreateTopics, .topic = "r", .partitions = N, .replicas = N));
    coordinator_find(a);
    do {
        three_nodes_run(&a->w, 50);
        producer = three_nodes_request(&a->w, a->coordinator,
                                       txn_init_request(&a->w.requests[a->coordinator], 60000));
    } while (producer->error_code && ++tries < 100);
    CHECK_EQ(producer->error_code, 0);
    a->producer = (struct txn_producer){producer->producer_id, producer->producer_epoch};
    partition_choose(a);
}

static void cluster_drop(struct cluster *a)
{
    CHECK(sim_call(a->w.sim, a->w.client, LOOP_NET, produces_end, a));
    three_nodes_drop(&a->w);
}

/* Five pipelined Produce requests are appended in order, although the first has to wait for the transaction coordinator to verify its
 * partition. */
TEST(verification, five_requests_in_flight_keep_their_order)
{
    struct cluster a;

    cluster_init(&a, 1);
    sim_pause(a.w.sim, a.coordinator + 1, true);
    produces_go(&a);
    three_nodes_run(&a.w, 500);
    CHECK_EQ(a.n_responses, 0);
    sim_pause(a.w.sim, a.coordinator + 1, false);
    CHECK(sim_run(a.w.sim, all_responded, &a, 5000 * NS_PER_MS));
    for (int i = 0; i < IN_FLIGHT; i++) {
        CHECK_EQ(produced(&a, i)->error_code, 0);
        CHECK_EQ(produced(&a, i)->base_offset, i);
    }
    cluster_drop(&a);
}

static void disconnect(struct loop *loop, void *arg)
{
    (void)loop;
    wire_cut(arg);
}

/* If a producer reconnects and resends batches that were waiting for verification, each record is written once. */
TEST(verification, a_retry_after_a_disconnect_writes_no_duplicates)
{
    struct cluster a;

    cluster_init(&a, 2);
    sim_pause(a.w.sim, a.coordinator + 1, true);
    produces_go(&a);
    three_nodes_run(&a.w, 100);
    CHECK(sim_call(a.w.sim, a.w.client, LOOP_NET, disconnect, &a.w.wires[a.leader]));
    three_nodes_run(&a.w, 100);
    three_nodes_dial(&a.w);
    produces_go(&a);
    three_nodes_run(&a.w, 100);
    sim_pause(a.w.sim, a.coordinator + 1, false);
    CHECK(sim_run(a.w.sim, all_responded, &a, 5000 * NS_PER_MS));
    for (int i = 0; i < IN_FLIGHT; i++) {
        CHECK_EQ(produced(&a, i)->error_code, 0);
        CHECK_EQ(produced(&a, i)->base_offset, i);
    }
    cluster_drop(&a);
}

/* If the transaction coordinator crashes while a broker asks it to verify a transactional write, the producer gets a retriable error, and a
 * retry succeeds. */
TEST(verification, is_retried_after_a_coordinator_crash)
{
    struct cluster a;
    int tries = 0;

    cluster_init(&a, 3);
    sim_pause(a.w.sim, a.coordinator + 1, true);
    produces_go(&a);
    three_nodes_run(&a.w, 100);
    sim_pause(a.w.sim, a.coordinator + 1, false);
    weir_node_crash(a.w.v[a.coordinator], SIM_PROCESS);
    CHECK(sim_run(a.w.sim, all_responded, &a, 1000 * NS_PER_MS));
    CHECK_EQ(produced(&a, 0)->error_code, err_wire(E_NOT_ENOUGH_REPLICAS));
    do {
        three_nodes_run(&a.w, 100);
        produces_go(&a);
        CHECK(sim_run(a.w.sim, all_responded, &a, 5000 * NS_PER_MS));
    } while (produced(&a, 0)->error_code == err_wire(E_NOT_ENOUGH_REPLICAS) && ++tries < 100);
    for (int i = 0; i < IN_FLIGHT; i++) {
        CHECK_EQ(produced(&a, i)->error_code, 0);
        CHECK_EQ(produced(&a, i)->base_offset, i);
    }
    weir_node_start(a.w.v[a.coordinator]);
    CHECK(sim_run(a.w.sim, weir_node_up, a.w.v[a.coordinator], 20000 * NS_PER_MS));
    cluster_drop(&a);
}

/* If the transaction coordinator hangs, the verification of a transactional write fails as soon as the cluster detects the hang, before the
 * request times out. */
TEST(verification, fails_early_if_the_coordinator_hangs)
{
    struct cluster a;

    cluster_init(&a, 4);
    sim_pause(a.w.sim, a.coordinator + 1, true);
    produces_go(&a);
    CHECK(sim_run(a.w.sim, all_responded, &a, 15000 * NS_PER_MS));
    CHECK_EQ(produced(&a, 0)->error_code, err_wire(E_NOT_ENOUGH_REPLICAS));
    sim_pause(a.w.sim, a.coordinator + 1, false);
    three_nodes_run(&a.w, 10000);
    cluster_drop(&a);
}
