/* Tests what a Fetch waits for, and what it leaves alone. */
#include "broker/api/records/fetch_session.h"
#include "broker/data/storage/store_internal.h"
#include "proto/schema/Fetch.h"
#include "proto/schema/Produce.h"
#include "tests/unit/broker/support/node_world.h"
#include "tests/unit/broker/support/replicated_topic.h"

enum { VERSION = 12, COLD_AFTER_MS = 60000 };
enum { CONSUMERS = NODE_WIRES - 1, PRODUCER = CONSUMERS }; /* connections */

/* A fetch of t's first n partitions. */
static struct FetchRequest *fetch_in(struct node_world *w, int i, int n, int64_t offset, int wait_ms,
                                     int min_bytes)
{
    return WIRE_BUILD(&w->requests[i], Fetch, .topic = "t", .partitions = n, .offset = offset,
                      .max_wait_ms = wait_ms, .min_bytes = min_bytes, .max_bytes = 1 << 20);
}

static int32_t begin_session(struct node_world *w, int i, int n, int64_t offset)
{
    struct FetchRequest *in = fetch_in(w, i, n, offset, 0, 1);
    const struct FetchResponse *out;

    in->session_epoch = FETCH_SESSION_INITIAL;
    out = node_request(w, i, VERSION, in);
    CHECK(out->session_id != 0);
    return out->session_id;
}

/* A request of a session that changes nothing. */
static struct FetchRequest *session_in(struct node_world *w, int i, int32_t id, int32_t epoch, int wait_ms)
{
    struct FetchRequest *in = node_fetch_in(w, i, "t", 0, 0, wait_ms, 1);

    in->topics.n = 0;
    in->session_id = id;
    in->session_epoch = epoch;
    return in;
}

static void send_record(struct node_world *w, const char *topic, int partition, size_t fill)
{
    const struct node_batch b = {.producer_id = -1, .n = 1, .fill = fill};
    const void *in;

    node_produce_make(w, PRODUCER, topic, partition, -1, &b, &in);
    node_send(w, PRODUCER, 9, in);
}

static void produce(struct node_world *w, const char *topic, int partition, size_t fill)
{
    const struct ProduceResponse *out;

    send_record(w, topic, partition, fill);
    out = node_wait(w, PRODUCER, 1000);
    CHECK_EQ(out->responses.v[0].partition_responses.v[0].error_code, 0);
}

/* A node with two loops, and a topic t with one record in each partition. Each loop has a connection of a consumer. */
static struct node_world *world_new(int partitions)
{
    struct node_world *w = node_world_new(1, 1, NULL, 0);

    CHECK_EQ(node_topic(w, "t", partitions, NULL, 0), 0);
    for (int p = 0; p < partitions; p++)
        produce(w, "t", p, 0);
    return w;
}

/* Keeps the loop of a partition in an append for that long. */
static void block_loop(struct node_world *w, const char *topic, int partition, int64_t ms)
{
    sim_disk_stall(w->sim, 1, sim_now(w->sim) + ms * NS_PER_MS);
    send_record(w, topic, partition, 0);
    node_run(w, 5);
}

/* The partitions of a response that have records, as the digits of a number: partition 0 is 1. */
static int served(const struct FetchResponse *out)
{
    int digits = 0;

    CHECK_EQ(out->error_code, 0);
    for (int t = 0; t < out->responses.n; t++)
        for (int p = 0; p < out->responses.v[t].partitions.n; p++) {
            const struct FetchResponse_PartitionData *data = &out->responses.v[t].partitions.v[p];

            CHECK_EQ(data->error_code, 0);
            if (data->records.len > 0)
                digits = 10 * digits + data->partition_index + 1;
        }
    return digits;
}

/* If max.wait ends while the partition's loop is busy, the fetch gets its response as soon as that loop has looked at it. */
TEST(fetch, max_wait_may_end_before_the_first_read)
{
    struct node_world *w = world_new(3);

    for (int i = 0; i < CONSUMERS; i++) {
        block_loop(w, "t", 2, 20); /* partition 0 has the same loop */
        node_send(w, i, VERSION, fetch_in(w, i, 1, 1, 1, 1));
        CHECK_EQ(served(node_wait(w, i, 20)), 0);
        (void)node_wait(w, PRODUCER, 20);
    }
    node_world_drop(w);
}

/* The records of partitions on different loops count together for min.bytes. */
TEST(fetch, min_bytes_is_a_sum_over_all_loops)
{
    struct node_world *w = world_new(2);

    node_send(w, 0, VERSION, fetch_in(w, 0, 2, 1, 30000, 1000));
    produce(w, "t", 0, 600);
    node_run(w, 100);
    CHECK(!node_has_response(w, 0));
    produce(w, "t", 1, 600);
    CHECK_EQ(served(node_wait(w, 0, 10)), 12);
    node_world_drop(w);
}

/* A session's request doesn't involve a loop on which nothing has changed, so it isn't delayed if that loop is busy. */
TEST(fetch, a_session_leaves_idle_loops_alone)
{
    struct node_world *w = world_new(2);
    int32_t ids[CONSUMERS];
    int responses = 0;

    CHECK_EQ(node_topic(w, "other", 1, NULL, 0), 0);
    produce(w, "other", 0, 0);
    for (int i = 0; i < CONSUMERS; i++)
        ids[i] = begin_session(w, i, 2, 1);
    block_loop(w, "other", 0, 20);
    for (int i = 0; i < CONSUMERS; i++)
        node_send(w, i, VERSION, session_in(w, i, ids[i], 1, 0));
    node_run(w, 5);
    for (int i = 0; i < CONSUMERS; i++)
        responses += node_has_response(w, i);
    CHECK(responses > 0 && responses < CONSUMERS); /* the others are connected to the busy loop */
    node_run(w, 100);
    node_world_drop(w);
}

/* A session's request finds the records that were appended since the last one, and a waiting request is woken by new ones. */
TEST(fetch, idle_partitions_of_a_session_are_watched)
{
    struct node_world *w = world_new(4);
    int32_t id = begin_session(w, 0, 4, 1), forgotten[] = {1, 2};
    struct FetchRequest *in;

    produce(w, "t", 2, 0);
    produce(w, "t", 1, 0);
    CHECK_EQ(served(node_request(w, 0, VERSION, session_in(w, 0, id, 1, 0))), 23);
    in = session_in(w, 0, id, 2, 30000);
    PROTO_ARRAY_NEW(&w->requests[0].arena, FetchRequest_ForgottenTopic, in->forgotten_topics_data, 1);
    in->forgotten_topics_data.v[0].topic = SLICE("t");
    in->forgotten_topics_data.v[0].partitions.v = forgotten;
    in->forgotten_topics_data.v[0].partitions.n = 2;
    node_send(w, 0, VERSION, in);
    node_run(w, 100);
    produce(w, "t", 1, 0);
    node_run(w, 100);
    CHECK(!node_has_response(w, 0));
    produce(w, "t", 3, 0);
    CHECK_EQ(served(node_wait(w, 0, 10)), 4);
    node_world_drop(w);
}

/* If max.bytes is enough for one partition only, those of a session take turns. */
TEST(fetch, partitions_of_a_session_take_turns)
{
    struct node_world *w = world_new(3);
    int32_t id = begin_session(w, 0, 3, 1);

    for (int p = 2; p >= 0; p--)
        produce(w, "t", p, 0);
    for (int turn = 0; turn < 6; turn++) {
        struct FetchRequest *in = session_in(w, 0, id, turn + 1, 0);

        in->max_bytes = 1;
        CHECK_EQ(served(node_request(w, 0, VERSION, in)), turn % 3 + 1);
    }
    node_world_drop(w);
}

static void make_cold(struct sim *sim, const char *below, int64_t read_ms)
{
    (void)sim_run(sim, NULL, NULL, (int64_t)COLD_AFTER_MS * NS_PER_MS);
    sim_cache_drop(sim, 1, below);
    sim_disk_slow(sim, 1, below, read_ms * NS_PER_MS, SIM_FOREVER);
}

/* A consumer's fetch of cold records waits for the disk, even beyond max.wait. Other requests for the partition's loop don't. */
TEST(fetch, cold_records_delay_only_their_fetch)
{
    struct node_world *w = world_new(3);
    int64_t before;

    make_cold(w->sim, "/data/0/t-0", 500);
    node_send(w, 0, VERSION, fetch_in(w, 0, 1, 0, 0, 1));
    node_run(w, 5);
    before = sim_now(w->sim);
    produce(w, "t", 2, 0);
    CHECK(sim_now(w->sim) - before < 50 * NS_PER_MS && !node_has_response(w, 0));
    CHECK_EQ(served(node_wait(w, 0, 5000)), 1);
    node_world_drop(w);
}

/* A node stops cleanly while the pool still reads for a consumer that has gone. */
TEST(fetch, a_consumer_may_leave_during_a_cold_read)
{
    struct node_world *w = world_new(3);

    make_cold(w->sim, "/data/0/t-0", 500);
    node_send(w, 0, VERSION, fetch_in(w, 0, 3, 0, 0, 1));
    node_run(w, 5);
    sim_reset(w->sim, 1, NODE_CLIENT);
    node_world_drop(w);
}

/* A fetch has the pool load only some of its partitions at a time. That limits its memory, and the wait of other requests' loads. */
TEST(fetch, partitions_are_loaded_a_few_at_a_time)
{
    enum { PARTITIONS = 400 };
    struct node_world *w = world_new(PARTITIONS);
    const struct FetchResponse *out;

    node_world_stop(w);
    node_world_start(w);
    sim_disk_slow(w->sim, 1, "/data/0/t-", SIM_FOREVER, sim_now(w->sim) + 500 * NS_PER_MS);
    node_send(w, 0, VERSION, fetch_in(w, 0, PARTITIONS, 0, 0, 1));
    node_run(w, 100);
    CHECK_EQ(w->whole->node->serving->v[0]->store->n_loading, 64);
    out = node_wait(w, 0, 30000);
    for (int p = 0; p < PARTITIONS; p++)
        CHECK(out->responses.v[0].partitions.v[p].records.len > 0);
    node_world_drop(w);
}

/* ---- followers ---- */

/* Broker 2's fetch from node 0, of t's first n partitions. */
static struct FetchRequest *follower_in(struct three_nodes *w, struct uuid topic, int n, int64_t offset)
{
    struct FetchRequest *in =
        WIRE_BUILD(&w->requests[0], Fetch, .topic_id = topic, .partitions = n, .offset = offset,
                   .max_wait_ms = 500, .min_bytes = 1, .follower = 2, .follower_epoch = INT64_MAX);

    in->session_epoch = FETCH_SESSION_INITIAL;
    each (partition, in->topics.v[0].partitions)
        partition->log_start_offset = 0;
    return in;
}

/* A follower gets new records at once, although it also catches up on a partition that has to be read from a slow disk. */
TEST(fetch, a_cold_partition_does_not_hold_back_a_follower)
{
    struct three_nodes w;
    struct uuid topic;
    struct FetchRequest *in;
    const struct FetchResponse *out;
    int64_t before;
    int32_t id;

    three_nodes_init(&w, 1);
    topic = three_nodes_topic(&w, 2, 2, "retention.ms", "-1");
    three_nodes_produce(&w, 0, topic, 0, 1);
    make_cold(w.sim, "/data/0/t-0", 2000);
    three_nodes_produce(&w, 0, topic, 1, 1);
    before = sim_now(w.sim);
    in = follower_in(&w, topic, 2, 0);
    in->max_bytes = 1; /* the cold partition comes first, and must not use it up */
    out = three_nodes_request(&w, 0, in);
    CHECK(served(out) == 2 && sim_now(w.sim) - before < 50 * NS_PER_MS);
    id = out->session_id;
    in = follower_in(&w, topic, 1, 1);
    in->topics.v[0].partitions.v[0].partition = 1;
    in->session_id = id;
    in->session_epoch = 1;
    CHECK_EQ(served(three_nodes_request(&w, 0, in)), 1);
    sim_disk_slow(w.sim, 1, NULL, 0, 0);
    three_nodes_drop(&w);
}

/* A follower that runs Kafka gets at most segment.bytes in one response, even if the segment is larger. */
TEST(fetch, a_kafka_follower_gets_at_most_segment_bytes)
{
    struct three_nodes w;
    struct uuid topic;
    const struct FetchResponse *out;

    three_nodes_init(&w, 1);
    topic = three_nodes_topic(&w, 1, 2, "retention.ms", "-1");
    for (int i = 0; i < 10; i++)
        three_nodes_produce(&w, 0, topic, 0, 1);
    three_nodes_set(&w, "internal.segment.bytes", "500");
    out = three_nodes_request(&w, 0, follower_in(&w, topic, 1, 0));
    CHECK(served(out) == 1 && out->responses.v[0].partitions.v[0].records.len <= 500);
    three_nodes_drop(&w);
}

static int32_t find_replica_for_rack(struct three_nodes *w, struct uuid topic, const char *rack)
{
    struct FetchRequest *in = WIRE_BUILD(&w->requests[0], Fetch, .topic_id = topic);

    in->rack_id = SLICE(rack);

    const struct FetchResponse *out = three_nodes_request(w, 0, in);

    return out->responses.v[0].partitions.v[0].preferred_read_replica;
}

/* A consumer is sent to the follower in its rack only while that follower is in sync. */
TEST(fetch, a_consumer_is_not_sent_to_a_dead_follower)
{
    static const char *const racks[N] = {"broker.rack=a", "broker.rack=b", "broker.rack=c"};
    struct three_nodes w;

    three_nodes_init_each(&w, 1, racks);
    three_nodes_stop(&w, 0);
    weir_node_set(w.v[0], "replica.selector.class=org.apache.kafka.common.replica.RackAwareReplicaSelector");
    weir_node_start(w.v[0]);
    three_nodes_run(&w, 5000);
    three_nodes_dial(&w);

    const struct uuid topic = three_nodes_topic(&w, 1, N, "retention.ms", "-1");

    three_nodes_produce(&w, 0, topic, 0, 1);
    CHECK_EQ(find_replica_for_rack(&w, topic, "b"), 2);
    weir_node_crash(w.v[1], SIM_PROCESS);
    three_nodes_run(&w, 5000);
    CHECK_EQ(find_replica_for_rack(&w, topic, "b"), -1);
    weir_node_start(w.v[1]);
    three_nodes_run(&w, 5000);
    three_nodes_drop(&w);
}

/* As a rule, a follower's fetch doesn't end just to bring it the high watermark. */
TEST(fetch, the_high_watermark_waits_for_the_next_response)
{
    struct three_nodes w;
    struct uuid topic;
    struct FetchRequest *in;
    const struct FetchResponse *out;
    int64_t before;

    three_nodes_init(&w, 1);
    topic = three_nodes_topic(&w, 1, 2, "retention.ms", "-1");
    three_nodes_produce(&w, 0, topic, 0, 1);
    three_nodes_run(&w, 1000);
    for (int i = 0; i < 2; i++) { /* the first wait is shortened, to align the deadlines */
        in = follower_in(&w, topic, 1, 1);
        in->topics.v[0].partitions.v[0].high_watermark = 0;
        before = sim_now(w.sim);
        out = three_nodes_request(&w, 0, in);
    }
    CHECK(sim_now(w.sim) - before > 400 * NS_PER_MS);
    CHECK_EQ(out->responses.v[0].partitions.v[0].high_watermark, 1);
    three_nodes_drop(&w);
}

/* If a follower becomes leader of an ISR below min.insync.replicas, consumers can read the records that were acknowledged just before. */
TEST(fetch, acknowledged_records_stay_readable_below_min_isr)
{
    struct three_nodes w;
    struct uuid topic;
    struct ProduceRequest *record;
    const struct ProduceResponse *produced;
    const struct FetchResponse *out;

    three_nodes_init(&w, 1);
    topic = three_nodes_topic(&w, 1, 2, "min.insync.replicas", "2");
    three_nodes_run(&w, 1000);
    record = three_nodes_produce_in(&w, 0, topic, 0, -1, 1);
    record->timeout_ms = 1000;
    produced = three_nodes_request(&w, 0, record);
    CHECK_EQ(produced->responses.v[0].partition_responses.v[0].error_code, 0);
    weir_node_stop(w.v[0]);
    CHECK(sim_run(w.sim, weir_node_over, w.v[0], 30000 * NS_PER_MS));
    out = three_nodes_request(&w, 1, WIRE_BUILD(&w.requests[1], Fetch, .topic_id = topic));
    CHECK_EQ(served(out), 1);
    weir_node_start(w.v[0]);
    three_nodes_run(&w, 5000);
    three_nodes_drop(&w);
}
