/* Tests on whole nodes that a leader recognizes the retries of an idempotent producer, however it has come by its log. */
#include "proto/batch.h"
#include "proto/schema/AlterReplicaLogDirs.h"
#include "tests/unit/broker/support/replicated_topic.h"

enum { IN_FLIGHT = 5, SETTLE_MS = 15000, VALUE_BYTES = 400 /* two batches fill a segment */ };

struct world {
    struct three_nodes nodes;
    struct uuid topic;
    int leader;
    struct ProduceResponse_PartitionProduceResponse first[IN_FLIGHT];
};

/* Sends one record. All records have the same key. */
static struct ProduceResponse_PartitionProduceResponse send_batch(struct world *w, int32_t sequence)
{
    static uint8_t value[VALUE_BYTES];
    struct ProduceRequest *in = three_nodes_produce_in(&w->nodes, w->leader, w->topic, 0, 1, 1);
    const struct batch_record record = {.key = SLICE("key"), .value = slice_of(value, sizeof(value))};
    struct bytes batch = {.heap = io_heap(w->nodes.client)};
    const struct ProduceResponse *out;
    struct batch_spec spec;

    batch_spec_init(&spec);
    spec.producer_id = 7;
    spec.producer_epoch = 0;
    spec.base_sequence = sequence;
    spec.v = &record;
    spec.n = 1;
    batch_build(NULL, &spec, &batch);
    in->topic_data.v->partition_data.v->records = bytes_slice(&batch);
    in->acks = -1;
    in->timeout_ms = 3000;
    out = three_nodes_request(&w->nodes, w->leader, in);
    bytes_drop(&batch);
    return *out->responses.v->partition_responses.v;
}

/* Node 0 leads, and node 1 follows. Both have five batches, in three segments. */
static void begin(struct world *w)
{
    const char *const settings[] = {"log.message.timestamp.type=LogAppendTime", "min.insync.replicas=1",
                                    "log.flush.offset.checkpoint.interval.ms=300",
                                    "log.cleaner.backoff.ms=500", "auto.leader.rebalance.enable=false"};

    *w = (struct world){0};
    three_nodes_init_with(&w->nodes, 1, settings, sizeof(settings) / sizeof(*settings));
    w->topic = three_nodes_topic(&w->nodes, 1, 2, "internal.segment.bytes", "1000");
    for (int i = 0; i < IN_FLIGHT; i++) {
        w->first[i] = send_batch(w, i);
        CHECK_EQ(w->first[i].base_offset, i);
        three_nodes_run(&w->nodes, 1000);
    }
}

static void check_retries_and_end(struct world *w)
{
    for (int i = 0; i < IN_FLIGHT; i++) {
        const struct ProduceResponse_PartitionProduceResponse again = send_batch(w, i);

        CHECK_OK(err_of_wire(again.error_code));
        CHECK_EQ(again.base_offset, i);
        CHECK_EQ(again.log_append_time_ms, w->first[i].log_append_time_ms);
    }
    CHECK_EQ(send_batch(w, IN_FLIGHT).base_offset, IN_FLIGHT);
    three_nodes_drop(&w->nodes);
}

static void start(struct world *w, int i)
{
    weir_node_start(w->nodes.v[i]);
    three_nodes_run(&w->nodes, SETTLE_MS);
    CHECK(sim_call(w->nodes.sim, w->nodes.client, LOOP_NET, three_nodes_client_dial, &w->nodes));
    three_nodes_run(&w->nodes, 500);
}

static void make_only_replica(struct world *w, int i)
{
    CHECK_EQ(three_nodes_reassign(&w->nodes, 0, (struct ids){(int32_t[]){i + 1}, 1}), 0);
    three_nodes_wait_reassigned(&w->nodes, 0);
    w->leader = i;
}

static void stop_leader(struct world *w)
{
    make_only_replica(w, 0);
    three_nodes_stop(&w->nodes, 0);
    start(w, 0);
}

static void kill_leader(struct world *w)
{
    make_only_replica(w, 0);
    weir_node_crash(w->nodes.v[0], SIM_PROCESS);
    start(w, 0);
}

static void cut_power(struct world *w)
{
    make_only_replica(w, 0);
    weir_node_crash(w->nodes.v[0], SIM_POWER);
    /* Only a request tells the client that its connection is gone. */
    three_nodes_send(&w->nodes, 0, three_nodes_produce_in(&w->nodes, 0, w->topic, 0, 1, 1));
    start(w, 0);
}

static void fail_over_to_restarted_follower(struct world *w)
{
    three_nodes_stop(&w->nodes, 1);
    start(w, 1);
    weir_node_crash(w->nodes.v[0], SIM_PROCESS);
    start(w, 0);
    w->leader = 1;
}

static void move_to_other_directory(struct world *w)
{
    struct AlterReplicaLogDirsRequest_AlterReplicaLogDirTopic topic = {SLICE("t"), {(int32_t[]){0}, 1}};
    struct AlterReplicaLogDirsRequest_AlterReplicaLogDir dir = {SLICE("/other"), {&topic, 1}};
    struct AlterReplicaLogDirsRequest *in;

    make_only_replica(w, 0);
    three_nodes_stop(&w->nodes, 0);
    weir_node_dir(w->nodes.v[0], "/other", 0x40);
    weir_node_set(w->nodes.v[0], "log.dirs=/data/0,/other");
    start(w, 0);
    in = wire_in(&w->nodes.requests[0], API_AlterReplicaLogDirs);
    in->dirs.v = &dir;
    in->dirs.n = 1;
    (void)three_nodes_request(&w->nodes, 0, in);
    three_nodes_run(&w->nodes, SETTLE_MS);
    CHECK_EQ(three_nodes_replica_size(&w->nodes, 0, 0), -1);
}

static void compact_and_move_to_other_broker(struct world *w)
{
    three_nodes_set(&w->nodes, "cleanup.policy", "compact");
    three_nodes_run(&w->nodes, SETTLE_MS);
    CHECK(three_nodes_replica_size(&w->nodes, 0, 0) < 2 * VALUE_BYTES);
    make_only_replica(w, 2);
}

static void (*const EVENTS[])(struct world *w) = {
    stop_leader,
    kill_leader,
    cut_power,
    fail_over_to_restarted_follower,
    move_to_other_directory,
    compact_and_move_to_other_broker,
};

/* After each of these events, a retry of each of the last five batches gets the response of the first attempt. */
TEST_EACH(retries, five_batches_are_recognized, EVENTS)
{
    struct world w;

    begin(&w);
    (*row)(&w);
    check_retries_and_end(&w);
}

/* Damage hides a producer's first batches, but not its last. Their retry waits for the repair. */
TEST(retries, a_batch_in_damage_waits_for_the_repair)
{
    struct world w;

    begin(&w);
    weir_node_crash(w.nodes.v[1], SIM_PROCESS);
    three_nodes_run(&w.nodes, SETTLE_MS);
    weir_node_crash(w.nodes.v[0], SIM_PROCESS);
    three_nodes_remove_files(&w.nodes, 0, ".snapshot");
    CHECK_OK(sim_file_flip(w.nodes.sim, 1, "/data/0/t-0/00000000000000000000.log", BATCH_MAGIC_AT, 8));
    start(&w, 0);
    CHECK_EQ(err_of_wire(send_batch(&w, 0).error_code), E_KAFKA_STORAGE_ERROR);
    start(&w, 1);
    make_only_replica(&w, 0);
    check_retries_and_end(&w);
}

static void refuse_a_batch(struct world *w)
{
    three_nodes_set(&w->nodes, "min.insync.replicas", "2");
    three_nodes_stop(&w->nodes, 1);
    three_nodes_run(&w->nodes, SETTLE_MS);
    CHECK_EQ(err_of_wire(send_batch(w, IN_FLIGHT).error_code), E_NOT_ENOUGH_REPLICAS);
    three_nodes_set(&w->nodes, "min.insync.replicas", "1");
    three_nodes_run(&w->nodes, 1000);
}

static void (*const REFUSALS[])(struct world *w) = {refuse_a_batch, kill_leader,
                                                    fail_over_to_restarted_follower};

/* The first attempt has the followers confirm their leader, so the producer's retry gets the error. */
static void check_gap_is_reported(struct world *w)
{
    (void)send_batch(w, IN_FLIGHT + 1);
    three_nodes_run(&w->nodes, 100);
    CHECK_EQ(err_of_wire(send_batch(w, IN_FLIGHT + 1).error_code), E_OUT_OF_ORDER_SEQUENCE_NUMBER);
}

/* A gap that the broker's own refusal may have caused gets a retriable error. A producer that goes on with the gap learns of it. */
TEST_EACH(retries, a_gap_after_a_refusal_is_retriable, REFUSALS)
{
    struct world w;

    begin(&w);
    (*row)(&w);
    for (int i = 0; i < 2; i++) {
        CHECK_EQ(err_of_wire(send_batch(&w, IN_FLIGHT + 1).error_code), E_NOT_ENOUGH_REPLICAS);
        three_nodes_run(&w.nodes, 3000);
    }
    check_gap_is_reported(&w);
    check_retries_and_end(&w);
}

/* A leader that hears from no other node may have a successor, which has the missing batch. So the gap is no fatal error yet. */
TEST(retries, a_leader_in_doubt_reports_no_gap)
{
    struct world w;

    begin(&w);
    three_nodes_run(&w.nodes, SETTLE_MS);
    sim_pause(w.nodes.sim, 2, true);
    sim_pause(w.nodes.sim, 3, true);
    for (int i = 0; i < 10; i++) {
        CHECK_EQ(err_of_wire(send_batch(&w, IN_FLIGHT + 1).error_code), E_NOT_ENOUGH_REPLICAS);
        three_nodes_run(&w.nodes, 1000);
    }
    sim_pause(w.nodes.sim, 2, false);
    sim_pause(w.nodes.sim, 3, false);
    three_nodes_run(&w.nodes, SETTLE_MS);
    three_nodes_drop(&w.nodes);
}

/* A new topic's leader may have refused a producer's first batch, so the second has to wait. A forgotten producer goes on after seconds. */
TEST(retries, a_second_batch_does_not_overtake_the_first)
{
    struct world w = {0};

    three_nodes_init(&w.nodes, 1);
    w.topic = three_nodes_topic(&w.nodes, 1, N, "message.timestamp.type", "LogAppendTime");
    for (int i = 0; i < 2; i++) {
        CHECK_EQ(err_of_wire(send_batch(&w, 1).error_code), E_NOT_ENOUGH_REPLICAS);
        three_nodes_run(&w.nodes, 3000);
    }
    CHECK_EQ(send_batch(&w, 1).base_offset, 0);
    three_nodes_drop(&w.nodes);
}

static void fail_over_and_write_on(struct world *w)
{
    begin(w);
    fail_over_to_restarted_follower(w);
    for (int i = IN_FLIGHT; i < 4 * IN_FLIGHT; i++)
        CHECK_EQ(send_batch(w, i).base_offset, i);
}

/* A producer may retry its old leader's batches after it has sent many more to the new leader. */
TEST(retries, of_inherited_batches_are_recognized_after_later_batches)
{
    struct world w;

    fail_over_and_write_on(&w);
    for (int i = 0; i < IN_FLIGHT; i++) {
        const struct ProduceResponse_PartitionProduceResponse again = send_batch(&w, i);

        CHECK_OK(err_of_wire(again.error_code));
        CHECK_EQ(again.base_offset, i);
    }
    CHECK_EQ(send_batch(&w, 4 * IN_FLIGHT).base_offset, 4 * IN_FLIGHT);
    three_nodes_drop(&w.nodes);
}

/* A gap in the sequence gets NOT_ENOUGH_REPLICAS until the followers have confirmed that this node still leads,
 * and OUT_OF_ORDER_SEQUENCE_NUMBER afterwards. */
static bool is_refused_as_gap(struct world *w, int32_t sequence)
{
    const enum err err = err_of_wire(send_batch(w, sequence).error_code);

    return err == E_OUT_OF_ORDER_SEQUENCE_NUMBER || err == E_NOT_ENOUGH_REPLICAS;
}

/* A client that uses its sequences again for other records must get no acknowledgement. So any other old batch
 * is refused as in Kafka, and so is an inherited batch once no producer would still retry it. franz-go is such
 * a client after PurgeTopicsFromProducing, and it takes DUPLICATE_SEQUENCE_NUMBER for an acknowledgement. */
TEST(retries, of_other_old_batches_are_refused)
{
    struct world w;

    fail_over_and_write_on(&w);
    CHECK(is_refused_as_gap(&w, IN_FLIGHT));
    for (int minute = 0; minute < 6; minute++) /* without an append: the copy must expire by itself */
        three_nodes_run(&w.nodes, 60000);
    CHECK(is_refused_as_gap(&w, 0));
    three_nodes_drop(&w.nodes);
}
