/* Node 0 leads the topic. Node 1 follows, and is in the rack of the consumer's address. */
#include "broker/api/records/fetch_session.h"
#include "broker/data/replica/follower_reads.h"
#include "proto/schema/ApiVersions.h"
#include "proto/schema/Fetch.h"
#include "tests/unit/broker/support/replicated_topic.h"

enum { LEADER = 0, NEAR = 1, FAR = 2, LEADER_ID = 1, NEAR_ID = 2, FAR_ID = 3 };
enum { SOON_MS = 100 }; /* well below replica.fetch.wait.max.ms */

struct world {
    struct three_nodes nodes;
    struct uuid topic;
};

static void name_software(struct world *w, int i, const char *name, const char *version)
{
    struct ApiVersionsRequest *in = wire_in(&w->nodes.requests[i], API_ApiVersions);

    in->client_software_name = SLICE(name);
    in->client_software_version = SLICE(version);
    (void)three_nodes_request(&w->nodes, i, in);
}

/* The partition has one record. */
static void world_init_for(struct world *w, const char *setting, const char *software, const char *version)
{
    static const char *const racks[N] = {"broker.rack=a", "broker.rack=b", "broker.rack=c"};

    three_nodes_init_each(&w->nodes, 1, racks);
    for (int i = 0; i < N; i++) {
        three_nodes_stop(&w->nodes, i);
        weir_node_set(w->nodes.v[i], setting ?: "client.rack.ranges=0.0.0.0/0=b,::/0=b");
        weir_node_start(w->nodes.v[i]);
        three_nodes_run(&w->nodes, 5000);
    }
    three_nodes_dial(&w->nodes);
    for (int i = 0; i < N; i++)
        name_software(w, i, software, version);
    w->topic = three_nodes_topic(&w->nodes, 1, N, "min.insync.replicas", "1");
    three_nodes_produce(&w->nodes, LEADER, w->topic, 0, 1);
    three_nodes_run(&w->nodes, 2000);
}

static void world_init(struct world *w, const char *setting)
{
    world_init_for(w, setting, "librdkafka", "2.1.1");
}

static const struct FetchResponse_PartitionData *fetch_in_rack(struct world *w, int i, int64_t offset,
                                                               const char *rack)
{
    struct FetchRequest *in =
        WIRE_BUILD(&w->nodes.requests[i], Fetch, .topic_id = w->topic, .offset = offset);

    in->rack_id = SLICE(rack);
    const struct FetchResponse *out = three_nodes_request(&w->nodes, i, in);

    return out->responses.v[0].partitions.v;
}

static const struct FetchResponse_PartitionData *fetch_from(struct world *w, int i, int64_t offset)
{
    return fetch_in_rack(w, i, offset, "");
}

static const struct {
    const char *software, *version, *rack;
    int32_t replica;
} CONSUMERS[] = {
    {"librdkafka", "2.1.1", "", NEAR_ID},
    {"librdkafka", "2.1.1", "c", FAR_ID},
    {"librdkafka", "2.1.1", "a", -1},
    {"librdkafka", "2.1.1", "none", -1},
    {"weir", "0.4.0", "", -1},
    {"librdkafka", "2.0.2", "", -1},
    {"confluent-kafka-python", "2.1.1-rdkafka-2.1.1", "", NEAR_ID},
    {"kgo", "v1.22.4", "", NEAR_ID},
    {"kgo", "v1.22.3", "", -1},
    {"kgo", "unknown", "", -1},
    {"kgo", "v1.9.9", "b", NEAR_ID},
    {"apache-kafka-java", "4.0.0-SNAPSHOT", "", NEAR_ID},
};

/* The rack that a consumer names comes first. The address counts only for a library that is known to follow redirects well. */
TEST_EACH(follower_reads, a_consumer_is_sent_to_its_rack, CONSUMERS)
{
    struct world w;

    world_init_for(&w, NULL, row->software, row->version);
    const struct FetchResponse_PartitionData *out = fetch_in_rack(&w, LEADER, 0, row->rack);

    CHECK_EQ(out->preferred_read_replica, row->replica);
    CHECK_EQ(out->records.len > 0, row->replica < 0);
    three_nodes_drop(&w.nodes);
}

/* A consumer that comes back twice without progress gets its records from the leader, and is sent to the follower again a minute later. */
TEST(follower_reads, the_leader_serves_a_consumer_that_comes_back)
{
    struct world w;

    world_init(&w, NULL);
    CHECK_EQ(fetch_from(&w, LEADER, 0)->preferred_read_replica, NEAR_ID);
    const struct FetchResponse_PartitionData *stray =
        fetch_from(&w, LEADER, 0); /* librdkafka would discard it */

    CHECK_EQ(stray->preferred_read_replica, -1);
    CHECK_EQ(stray->records.len, 0);
    CHECK(fetch_from(&w, LEADER, 0)->records.len > 0);
    three_nodes_run(&w.nodes, REDIRECT_MEMORY_MS - 1000);
    CHECK_EQ(fetch_from(&w, LEADER, 1)->preferred_read_replica, -1);
    three_nodes_run(&w.nodes, 1000);
    CHECK_EQ(fetch_from(&w, LEADER, 1)->preferred_read_replica, NEAR_ID);
    three_nodes_drop(&w.nodes);
}

/* Clients ask the leader again after metadata.max.age.ms, or after a rebalance. That doesn't cost them their follower. */
TEST(follower_reads, a_consumer_that_has_made_progress_is_redirected_again)
{
    struct world w;

    world_init(&w, NULL);
    CHECK_EQ(fetch_from(&w, LEADER, 0)->preferred_read_replica, NEAR_ID);
    CHECK_EQ(fetch_from(&w, LEADER, 1)->preferred_read_replica, NEAR_ID);
    three_nodes_drop(&w.nodes);
}

/* Returns true if the follower learns of a new record's commit at once. It is asked only once, because asking makes it a consumer's. */
static bool learns_high_watermark_soon(struct world *w, int i, int64_t end)
{
    three_nodes_produce(&w->nodes, LEADER, w->topic, 0, 1);
    three_nodes_run(&w->nodes, SOON_MS / 10);
    return fetch_from(w, i, 0)->high_watermark == end;
}

/* Only a follower that has consumers costs the leader a response for each high watermark. */
TEST(follower_reads, only_a_follower_with_consumers_gets_the_high_watermark_at_once)
{
    struct world w;

    world_init(&w, "replica.selector.class=org.apache.kafka.common.replica.RackAwareReplicaSelector");
    CHECK(!learns_high_watermark_soon(&w, NEAR, 2));
    CHECK(learns_high_watermark_soon(&w, NEAR, 3));
    CHECK(!learns_high_watermark_soon(&w, FAR, 4));
    three_nodes_run(&w.nodes, 10000); /* the consumers have gone */
    CHECK(!learns_high_watermark_soon(&w, NEAR, 5));
    three_nodes_drop(&w.nodes);
}

/* A consumer that starts just after a write finds that write at the follower. */
TEST(follower_reads, a_redirect_brings_the_follower_the_high_watermark)
{
    struct world w;

    world_init(&w, NULL);
    three_nodes_produce(&w.nodes, LEADER, w.topic, 0, 1);
    CHECK_EQ(fetch_from(&w, LEADER, 0)->preferred_read_replica, NEAR_ID);
    three_nodes_run(&w.nodes, SOON_MS / 10);
    CHECK_EQ(fetch_from(&w, NEAR, 0)->high_watermark, 2);
    three_nodes_drop(&w.nodes);
}

/* Begins a fetch session at the partition's end on the follower, and leaves a fetch of that session waiting for a minute. */
static void wait_at_follower(struct world *w)
{
    struct wire_request *request = &w->nodes.requests[NEAR];
    struct FetchRequest *in = WIRE_BUILD(request, Fetch, .topic_id = w->topic, .offset = 1);

    in->session_epoch = FETCH_SESSION_INITIAL;
    const int32_t id = ((const struct FetchResponse *)three_nodes_request(&w->nodes, NEAR, in))->session_id;

    in = WIRE_BUILD(request, Fetch, .topic_id = w->topic, .max_wait_ms = 60000, .min_bytes = 1);
    in->topics.n = 0;
    in->session_id = id;
    in->session_epoch = 1;
    three_nodes_send(&w->nodes, NEAR, in);
}

static const struct FetchResponse_PartitionData *await_follower(struct world *w, int64_t ms)
{
    CHECK(sim_run(w->nodes.sim, three_nodes_has_response, &w->nodes.responded[NEAR], ms * NS_PER_MS));
    const struct FetchResponse *out = w->nodes.requests[NEAR].out;

    CHECK_EQ(out->responses.n, 1);
    return out->responses.v[0].partitions.v;
}

/* A consumer that has waited for long gets a new record at once. */
TEST(follower_reads, a_waiting_consumer_counts_as_present)
{
    struct world w;

    world_init(&w, NULL);
    wait_at_follower(&w);
    three_nodes_run(&w.nodes, 10000);
    three_nodes_produce(&w.nodes, LEADER, w.topic, 0, 1);
    CHECK(await_follower(&w, SOON_MS / 10)->records.len > 0);
    three_nodes_drop(&w.nodes);
}

static void check_sent_back(struct world *w, int64_t ms)
{
    const struct FetchResponse_PartitionData *out = await_follower(w, ms);

    CHECK_EQ(out->error_code, err_wire(E_NOT_LEADER_OR_FOLLOWER));
    CHECK_EQ(out->preferred_read_replica, LEADER_ID);
}

static void cut_off_follower(struct world *w)
{
    for (int other = LEADER_ID; other <= FAR_ID; other += 2) {
        sim_partition(w->nodes.sim, NEAR_ID, other, true);
        sim_partition(w->nodes.sim, other, NEAR_ID, true);
    }
}

/* A follower that no other node reaches doesn't learn that it has left the ISR. It sends its consumers back all the same. */
TEST(follower_reads, a_follower_that_is_cut_off_sends_its_consumers_back)
{
    struct world w;

    world_init(&w, NULL);
    wait_at_follower(&w);
    cut_off_follower(&w);
    check_sent_back(&w, 4000);
    sim_heal(w.nodes.sim);
    three_nodes_run(&w.nodes, 10000);
    three_nodes_drop(&w.nodes);
}

/* A follower whose disk stalls sends its consumers back when it leaves the ISR, although it reaches the leader. */
TEST(follower_reads, a_follower_outside_the_isr_sends_its_consumers_back)
{
    struct world w;

    world_init(&w, NULL);
    three_nodes_set(&w.nodes, "log.durable", "true");
    three_nodes_run(&w.nodes, 1000);
    wait_at_follower(&w);
    sim_disk_slow(w.nodes.sim, NEAR_ID, "/data", SIM_FOREVER, sim_now(w.nodes.sim) + 50000 * NS_PER_MS);
    (void)three_nodes_request(&w.nodes, LEADER, three_nodes_produce_in(&w.nodes, LEADER, w.topic, 0, 1, 1));
    check_sent_back(&w, 45000);
    CHECK_EQ(fetch_from(&w, LEADER, 1)->preferred_read_replica, -1);
    three_nodes_run(&w.nodes, 60000);
    three_nodes_drop(&w.nodes);
}

/* A follower may find no rack for a consumer that was redirected: client.rack.ranges has changed since, or the follower sees another
 * address than the leader does. That consumer is sent back too, because it may never ask the leader again by itself. */
TEST(follower_reads, a_consumer_that_has_lost_its_rack_is_sent_back)
{
    struct world w;

    world_init(&w, "client.rack.ranges=");
    wait_at_follower(&w);
    cut_off_follower(&w);
    check_sent_back(&w, 4000);
    sim_heal(w.nodes.sim);
    three_nodes_run(&w.nodes, 10000);
    three_nodes_drop(&w.nodes);
}

/* The consumers of a replica that has moved to another broker are told where the leader is. */
TEST(follower_reads, a_removed_follower_sends_its_consumers_back)
{
    struct world w;

    world_init(&w, NULL);
    wait_at_follower(&w);
    CHECK_EQ(three_nodes_reassign(&w.nodes, 0, (struct ids){.v = (int32_t[]){LEADER_ID, FAR_ID}, .n = 2}), 0);
    const struct FetchResponse_PartitionData *out = await_follower(&w, 1000);

    CHECK_EQ(out->preferred_read_replica, LEADER_ID);
    three_nodes_drop(&w.nodes);
}

static const struct {
    const char *setting;
    int32_t replica;
} OLD_FOLLOWERS[] = {
    {NULL, -1}, {"replica.selector.class=org.apache.kafka.common.replica.RackAwareReplicaSelector", NEAR_ID}};

/* A follower that runs Kafka or weir 0.4.0 would keep its consumers when it lags. It gets consumers only with Kafka's own setting. */
TEST_EACH(follower_reads, an_older_follower_needs_the_selector, OLD_FOLLOWERS)
{
    struct world w;

    world_init(&w, row->setting);
    const struct image *image = control_image(w.nodes.v[LEADER]->node->control);
    struct FetchRequest *in =
        WIRE_BUILD(&w.nodes.requests[LEADER], Fetch, .topic_id = w.topic, .offset = 1, .follower = NEAR_ID,
                   .follower_epoch = image_broker(image, NEAR_ID)->reg.epoch);

    in->topics.v[0].partitions.v[0].log_start_offset = 0;
    (void)three_nodes_request(&w.nodes, LEADER, in);
    CHECK_EQ(fetch_in_rack(&w, LEADER, 0, "b")->preferred_read_replica, row->replica);
    three_nodes_drop(&w.nodes);
}
