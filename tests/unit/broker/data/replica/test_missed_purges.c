/* Tests replicas that are away while compaction purges tombstones and transaction markers, on whole nodes. */
#include "base/compression/codec.h"
#include "proto/schema/DescribeProducers.h"
#include "proto/schema/Produce.h"
#include "proto/schema/Scrub.h"
#include "proto/schema/WriteTxnMarkers.h"
#include "tests/unit/broker/support/replicated_topic.h"

enum { WAIT_MS = 20000, PRODUCER = 1 };

struct sending {
    struct three_nodes *w;
    const void *in;
};

static void send_produce(struct loop *loop, void *arg)
{
    enum { VERSION_WITHOUT_COORDINATOR = 11 };
    const struct sending *s = arg;

    CHECK(wire_send(&s->w->wires[0], &s->w->requests[0], VERSION_WITHOUT_COORDINATOR, s->in));
}

static void produce(struct three_nodes *w, struct uuid topic, const char *key, struct slice value,
                    bool in_transaction)
{
    struct ProduceRequest *in = three_nodes_produce_in(w, 0, topic, 0, 1, 1);
    const struct ProduceResponse *out;
    struct batch_spec spec;
    struct bytes batch;

    batch_spec_init(&spec);
    spec.v = &(struct batch_record){.key = SLICE(key), .value = value};
    spec.n = 1;
    if (in_transaction) {
        in->transactional_id = SLICE("x");
        spec.attributes = BATCH_TRANSACTIONAL;
        spec.producer_id = PRODUCER;
        spec.base_sequence = spec.producer_epoch = 0;
    }
    bytes_init(&batch, io_heap(w->client));
    batch_build(NULL, &spec, &batch);
    in->topic_data.v[0].name = SLICE("t");
    in->topic_data.v[0].partition_data.v[0].records = bytes_slice(&batch);
    CHECK(sim_call(w->sim, w->client, LOOP_NET, send_produce, &(struct sending){w, in}));
    three_nodes_run(w, WAIT_MS);
    out = w->requests[0].out;
    CHECK_EQ(out->responses.v[0].partition_responses.v[0].error_code, 0);
    bytes_drop(&batch);
}

static void abort_transaction(struct three_nodes *w)
{
    struct WriteTxnMarkersRequest *in = wire_in(&w->requests[0], API_WriteTxnMarkers);
    struct arena *a = &w->requests[0].arena;

    PROTO_ARRAY_NEW(a, WriteTxnMarkersRequest_WritableTxnMarker, in->markers, 1);
    PROTO_ARRAY_NEW(a, WriteTxnMarkersRequest_WritableTxnMarkerTopic, in->markers.v[0].topics, 1);
    in->markers.v[0].producer_id = PRODUCER;
    in->markers.v[0].topics.v[0].name = SLICE("t");
    in->markers.v[0].topics.v[0].partition_indexes.v = arena_alloc(a, sizeof(int32_t));
    in->markers.v[0].topics.v[0].partition_indexes.n = 1;
    (void)three_nodes_request(w, 0, in);
}

static void check_no_open_transaction(struct three_nodes *w, int i)
{
    struct DescribeProducersRequest *in = wire_in(&w->requests[i], API_DescribeProducers);
    const struct DescribeProducersResponse *out;

    PROTO_ARRAY_NEW(&w->requests[i].arena, DescribeProducersRequest_TopicRequest, in->topics, 1);
    in->topics.v[0].name = SLICE("t");
    in->topics.v[0].partition_indexes.v = arena_alloc(&w->requests[i].arena, sizeof(int32_t));
    in->topics.v[0].partition_indexes.n = 1;
    out = three_nodes_request(w, i, in);
    CHECK_EQ(out->topics.v[0].partitions.v[0].error_code, 0);
    CHECK_EQ(out->topics.v[0].partitions.v[0].active_producers.n, 0);
}

static const struct {
    const char *deleted; /* NULL: a transaction is aborted instead */
    const char *retention_ms;
    bool is_copied;
    enum { STOPS, IS_KILLED } how;
} absences[] = {{"old", "0", true, STOPS},
                {"old", "0", true, IS_KILLED},
                {NULL, "0", true, STOPS},
                {"unknown", "0", false, STOPS},
                {"old", "86400000", false, STOPS}};

/* A replica that has missed the end of a key or of a transaction is copied anew, also after all others have restarted.
 * That raises no alarm. */
TEST_LONG_EACH(missed_purges, only_a_replica_that_differs_is_copied, absences)
{
    const char *const settings[] = {"transaction.partition.verification.enable=false",
                                    "producer.id.expiration.ms=1000"};
    const struct ScrubResponse *out;
    struct three_nodes w;
    struct uuid topic;

    three_nodes_init_with(&w, 1, settings, 2);
    topic = three_nodes_topic(&w, 1, N, "message.timestamp.type", "LogAppendTime");
    three_nodes_set(&w, "segment.ms", "1000");
    three_nodes_set(&w, "delete.retention.ms", row->retention_ms);
    three_nodes_set(&w, "min.cleanable.dirty.ratio", "0");
    three_nodes_set(&w, "cleanup.policy", "compact");
    produce(&w, topic, "old", SLICE("v"), !row->deleted);
    if (row->how == IS_KILLED)
        weir_node_crash(w.v[2], SIM_PROCESS);
    else
        three_nodes_stop(&w, 2);
    produce(&w, topic, "later", SLICE("v"), false);
    if (row->deleted)
        produce(&w, topic, row->deleted, SLICE_NULL, false);
    else
        abort_transaction(&w);
    for (int i = 0; i < (row->deleted ? 5 : 35); i++) /* a marker stays until its producer has expired */
        produce(&w, topic, "later", SLICE("v"), false);
    for (int i = 0; i < 2; i++)
        weir_node_crash(w.v[i], SIM_PROCESS);
    for (int i = 0; i < N; i++)
        weir_node_start(w.v[i]);
    three_nodes_run(&w, 2 * WAIT_MS);
    CHECK(sim_call(w.sim, w.client, LOOP_NET, three_nodes_client_dial, &w));
    three_nodes_run(&w, 1000);
    out = three_nodes_request(&w, 2, wire_in(&w.requests[2], API_Scrub));
    CHECK_EQ(out->unverified_replicas, 0);
    CHECK_EQ(three_nodes_log_count(&w, 2, TR_damage_repaired), row->is_copied);
    CHECK_EQ(three_nodes_log_count(&w, 2, TR_log_set_aside_committed), 0);
    CHECK_EQ(three_nodes_log_count(&w, 2, TR_log_set_aside) > 0, row->how == IS_KILLED);
    check_no_open_transaction(&w, 2);
    three_nodes_drop(&w);
}
