/* Tests WriteTxnMarkers: a marker must reach all in-sync replicas of a partition before it is acknowledged. */
#include "proto/schema/CreateTopics.h"
#include "proto/schema/WriteTxnMarkers.h"
#include "tests/unit/broker/support/node_world.h"
#include "tests/unit/broker/support/replicated_topic.h"
#include "tests/unit/broker/support/three_nodes_world.h"

/* A request with n markers of producer 1, epoch 5 and coordinator epoch 3, each for partitions 0 to partitions - 1 of `topic`. */
static struct WriteTxnMarkersRequest *markers_in(struct wire_request *a, const char *topic, int n,
                                                 int partitions)
{
    struct WriteTxnMarkersRequest *in = wire_in(a, API_WriteTxnMarkers);

    PROTO_ARRAY_NEW(&a->arena, WriteTxnMarkersRequest_WritableTxnMarker, in->markers, n);
    for (int i = 0; i < n; i++) {
        struct WriteTxnMarkersRequest_WritableTxnMarker *m = &in->markers.v[i];
        m->producer_id = 1;
        m->producer_epoch = 5;
        m->coordinator_epoch = 3;
        m->transaction_result = true;
        PROTO_ARRAY_NEW(&a->arena, WriteTxnMarkersRequest_WritableTxnMarkerTopic, m->topics, 1);
        m->topics.v[0].name = SLICE(topic);
        m->topics.v[0].partition_indexes.v =
            arena_array(&a->arena, *m->topics.v[0].partition_indexes.v, partitions);
        m->topics.v[0].partition_indexes.n = partitions;
        for (int p = 0; p < partitions; p++)
            m->topics.v[0].partition_indexes.v[p] = p;
    }
    return in;
}

static int16_t error_of(const void *response, int marker, int partition)
{
    const struct WriteTxnMarkersResponse *out = response;

    CHECK(marker < out->markers.n && partition < out->markers.v[marker].topics.v[0].partitions.n);
    CHECK_EQ(out->markers.v[marker].topics.v[0].partitions.v[partition].partition_index, partition);
    return out->markers.v[marker].topics.v[0].partitions.v[partition].error_code;
}

/* One WriteTxnMarkers request writes the markers of many transactions to many partitions. Only a partition that doesn't exist gets an
 * error. */
TEST(txn_markers, reach_every_partition)
{
    enum { MARKERS = 20, PARTITIONS = 5 };
    struct node_world *w = node_world_new(1, 1, NULL, 0);
    struct WriteTxnMarkersRequest *in;
    const void *out;

    CHECK_EQ(node_topic(w, "t", PARTITIONS, NULL, 0), 0);
    in = markers_in(&w->requests[0], "t", MARKERS, PARTITIONS + 1);
    for (int i = 0; i < MARKERS; i++)
        in->markers.v[i].producer_id = i;
    out = node_request(w, 0, 1, in);
    for (int i = 0; i < MARKERS; i++)
        for (int p = 0; p <= PARTITIONS; p++)
            CHECK_EQ(error_of(out, i, p), p < PARTITIONS ? 0 : err_wire(E_UNKNOWN_TOPIC_OR_PARTITION));
    for (int p = 0; p < PARTITIONS; p++)
        CHECK_EQ(node_offset(w, "t", p, -1), MARKERS);
    node_world_drop(w);
}

/* A transaction marker that is sent twice, as after a lost WriteTxnMarkers response, is acknowledged both times. */
TEST(txn_markers, may_be_sent_twice)
{
    struct node_world *w = node_world_new(2, 1, NULL, 0);

    CHECK_EQ(node_topic(w, "t", 1, NULL, 0), 0);
    for (int i = 0; i < 2; i++)
        CHECK_EQ(error_of(node_request(w, 0, 1, markers_in(&w->requests[0], "t", 1, 1)), 0, 0), 0);
    node_world_drop(w);
}

/* The markers of one producer share a result, because Kafka's coordinator would overlook all but the last. */
TEST(txn_markers, have_one_result_for_each_producer)
{
    struct node_world *w = node_world_new(2, 1, NULL, 0);
    const struct WriteTxnMarkersResponse *out;
    struct WriteTxnMarkersRequest *in;

    CHECK_EQ(node_topic(w, "t", 1, NULL, 0), 0);
    in = markers_in(&w->requests[0], "t", 3, 1);
    in->markers.v[1].producer_id = 2;
    in->markers.v[2].topics.v[0].name = SLICE("missing");
    out = node_request(w, 0, 1, in);
    CHECK(out->markers.n == 2 && out->markers.v[0].topics.n == 2);
    CHECK_EQ(error_of(out, 0, 0), 0);
    CHECK_EQ(out->markers.v[0].topics.v[1].partitions.v[0].error_code,
             err_wire(E_UNKNOWN_TOPIC_OR_PARTITION));
    node_world_drop(w);
}

/* A marker with an old coordinator epoch or an old producer epoch is refused. */
TEST(txn_markers, with_old_epochs_are_refused)
{
    struct node_world *w = node_world_new(3, 1, NULL, 0);
    struct WriteTxnMarkersRequest *in;

    CHECK_EQ(node_topic(w, "t", 1, NULL, 0), 0);
    CHECK_EQ(error_of(node_request(w, 0, 1, markers_in(&w->requests[0], "t", 1, 1)), 0, 0), 0);
    in = markers_in(&w->requests[0], "t", 1, 1);
    in->markers.v[0].coordinator_epoch = 2;
    CHECK_EQ(error_of(node_request(w, 0, 1, in), 0, 0), err_wire(E_TRANSACTION_COORDINATOR_FENCED));
    in = markers_in(&w->requests[0], "t", 1, 1);
    in->markers.v[0].producer_epoch = 4;
    CHECK_EQ(error_of(node_request(w, 0, 1, in), 0, 0), err_wire(E_INVALID_PRODUCER_EPOCH));
    node_world_drop(w);
}

/* No setting of a topic refuses a marker, or makes a segment of each. */
TEST(txn_markers, ignore_the_limits_of_their_topic)
{
    static const struct node_setting strict[] = {{"internal.segment.bytes", "1"},
                                                 {"segment.ms", "1"},
                                                 {"segment.index.bytes", "4"},
                                                 {"max.message.bytes", "0"},
                                                 {"max.decompressed.message.bytes", "1"},
                                                 {"cleanup.policy", "compact"},
                                                 {"min.insync.replicas", "9"},
                                                 {"message.timestamp.before.max.ms", "0"},
                                                 {"message.timestamp.after.max.ms", "0"},
                                                 {"flush.messages", "1"}};
    struct node_world *w = node_world_new(3, 1, NULL, 0);

    CHECK_EQ(node_topic(w, "t", 1, strict, sizeof(strict) / sizeof(strict[0])), 0);
    for (int i = 0; i < 5; i++)
        CHECK_EQ(error_of(node_request(w, 0, 1, markers_in(&w->requests[0], "t", 1, 1)), 0, 0), 0);
    CHECK(sim_file_size(w->sim, 1, "/data/0/t-0/00000000000000000000.log") > 5 * BATCH_HEAD);
    node_world_drop(w);
}

/* Once the ISR is too small, a marker holds up its response no longer, and isn't confirmed. */
TEST(txn_markers, do_not_wait_below_min_insync_replicas)
{
    struct three_nodes w;

    three_nodes_init(&w, 1);
    (void)three_nodes_topic(&w, 1, N, "min.insync.replicas", "3");
    three_nodes_run(&w, 500);
    sim_pause(w.sim, N, true);
    three_nodes_send(&w, 0, markers_in(&w.requests[0], "t", 1, 1));
    CHECK(sim_run(w.sim, three_nodes_has_response, &w.responded[0], 20 * NS_PER_S));
    CHECK_EQ(error_of(w.requests[0].out, 0, 0), err_wire(E_NOT_ENOUGH_REPLICAS_AFTER_APPEND));
    sim_pause(w.sim, N, false);
    three_nodes_run(&w, 5000);
    three_nodes_drop(&w);
}

/* Creates the topic "r" with one partition and a replica on each node. */
static void replicated_topic(struct three_nodes *w)
{
    const struct CreateTopicsResponse *out =
        three_nodes_request(w, 0, WIRE_BUILD(&w->requests[0], CreateTopics, .topic = "r", .replicas = N));

    CHECK_EQ(out->topics.v[0].error_code, 0);
}

static void marker_send(struct loop *loop, void *arg)
{
    struct three_nodes *w = arg;

    for (int i = 0; i < N; i++) {
        w->responded[i] = false;
        CHECK(wire_send(&w->wires[i], &w->requests[i], 1, markers_in(&w->requests[i], "r", 1, 1)));
    }
}

/* WriteTxnMarkers isn't acknowledged while only the partition's leader has the marker. A follower refuses the request with
 * NOT_LEADER_OR_FOLLOWER. */
TEST(txn_markers, wait_for_the_replicas_in_sync)
{
    static const char *const sets[] = {"request.timeout.ms=1000"};
    struct three_nodes w;
    int16_t err[N];
    int leader = -1;

    three_nodes_init_with(&w, 1, sets, 1);
    replicated_topic(&w);
    three_nodes_run(&w, 500);
    for (int paused = 0; paused < 2; paused++) {
        CHECK(sim_call(w.sim, w.client, LOOP_NET, marker_send, &w));
        for (int i = 0; i < N; i++) {
            if (paused && i != leader)
                continue;
            CHECK(sim_run(w.sim, three_nodes_has_response, &w.responded[i], 20000 * NS_PER_MS));
            err[i] = error_of(w.requests[i].out, 0, 0);
            if (!paused && !err[i])
                leader = i;
            else if (!paused)
                CHECK_EQ(err[i], err_wire(E_NOT_LEADER_OR_FOLLOWER));
        }
        CHECK(leader >= 0);
        if (paused)
            CHECK_EQ(err[leader], err_wire(E_REQUEST_TIMED_OUT));
        for (int i = 0; i < N; i++)
            if (i != leader)
                sim_pause(w.sim, i + 1, !paused);
    }
    three_nodes_run(&w, 10000);
    three_nodes_drop(&w);
}
