/* A follower's requests, as its leader sees them on the wire. Node 1 leads the topic t, and node 2 follows. */
#include "broker/data/replica/partitions.h"
#include "broker/request/net.h"
#include "broker/request/net_counts.h"
#include "proto/bigend.h"
#include "proto/schema/ElectLeaders.h"
#include "proto/schema/Fetch.h"
#include "proto/schema/ListOffsets.h"
#include "proto/schema/Produce.h"
#include "tests/unit/broker/support/replicated_topic.h"

enum { LEADER = 0, FOLLOWER = 1, CONNS_MAX = 32 };

struct world {
    struct three_nodes nodes;
    struct uuid topic;
    struct heap *heap;
    struct {
        uint64_t id;
        struct bytes unread;
    } conns[CONNS_MAX];
    int n_conns;
    /* Counted in the follower's requests. */
    int requests, new_sessions, forgotten, topic_entries_max;
    int unsynced; /* fetch offsets that were beyond the synced records of a durable partition */
};

static const struct log *follower_log(const struct world *w, int32_t index)
{
    const struct serving_loop *owner = partition_loop(w->nodes.v[FOLLOWER]->node, SLICE("t"), index);
    struct partition *p = partition_find_loaded(owner->partitions, &(struct partition_id){w->topic, index});

    return p ? partition_log(p) : NULL;
}

static void count_request(struct world *w, const struct FetchRequest *in)
{
    w->requests++;
    w->new_sessions += in->session_epoch == 0;
    if (in->topics.n > w->topic_entries_max)
        w->topic_entries_max = in->topics.n;
    for (int i = 0; i < in->forgotten_topics_data.n; i++)
        w->forgotten += in->forgotten_topics_data.v[i].partitions.n;
    for (int i = 0; i < in->topics.n; i++)
        for (int j = 0; j < in->topics.v[i].partitions.n; j++) {
            const struct FetchRequest_FetchPartition *p = &in->topics.v[i].partitions.v[j];
            const struct log *log = follower_log(w, p->partition);

            w->unsynced += log && log_settings(log)->durable && p->fetch_offset > log_synced(log);
        }
}

static void read_frame(struct world *w, struct slice frame)
{
    struct proto_request head;
    struct FetchRequest in;
    struct arena a;

    CHECK_OK(proto_request_header(frame, &head));
    if (head.key != API_Fetch)
        return;
    arena_init(&a, w->heap, SIZE_MAX);
    CHECK_OK(proto_request_body(&head, &a, &in));
    count_request(w, &in);
    arena_drop(&a);
}

static void tap(void *arg, uint64_t conn, int from, int to, uint16_t port, bool dialler, struct slice bytes)
{
    struct world *w = arg;
    struct bytes *b;
    int i = 0;

    if (from != FOLLOWER + 1 || to != LEADER + 1 || port != WEIR_NODE_PORT || !dialler)
        return;
    while (i < w->n_conns && w->conns[i].id != conn)
        i++;
    CHECK(i < CONNS_MAX);
    b = &w->conns[i].unread;
    if (i == w->n_conns) {
        w->conns[w->n_conns++].id = conn;
        bytes_init(b, w->heap);
    }
    bytes_add(b, bytes.p, bytes.len);
    while (b->len >= 4 && b->len >= 4 + get_be32(b->p)) {
        size_t len = get_be32(b->p);

        read_frame(w, slice_of(b->p + 4, len));
        b->len -= 4 + len;
        memmove(b->p, b->p + 4 + len, b->len);
    }
}

/* Returns how many milliseconds the produce took. */
static int64_t produce(struct world *w, int32_t partition, int16_t acks, int records)
{
    struct ProduceRequest *in = three_nodes_produce_in(&w->nodes, LEADER, w->topic, partition, acks, records);
    int64_t from = sim_now(w->nodes.sim);
    const struct ProduceResponse *out;

    in->timeout_ms = 20000;
    out = three_nodes_request(&w->nodes, LEADER, in);
    CHECK_EQ(out->responses.v[0].partition_responses.v[0].error_code, 0);
    return (sim_now(w->nodes.sim) - from) / NS_PER_MS;
}

/* Each partition has one record, and is in the steady stream. `loops` has each node's setting. */
static void world_init_with(struct world *w, const char *const loops[N], int partitions, const char *setting,
                            const char *value)
{
    *w = (struct world){.heap = heap_new(true)};
    three_nodes_init_each(&w->nodes, 1, loops);
    sim_tap_set(w->nodes.sim, tap, w);
    w->topic = three_nodes_topic(&w->nodes, partitions, 2, setting, value);
    for (int i = 0; i < partitions; i++)
        produce(w, i, -1, 1);
    three_nodes_run(&w->nodes, 2000);
}

/* With one loop, so that all partitions share their streams. */
static void world_init(struct world *w, int partitions, const char *setting, const char *value)
{
    static const char one[] = "num.serving.threads=1";

    world_init_with(w, (const char *const[]){one, one, one}, partitions, setting, value);
}

static void world_drop(struct world *w)
{
    sim_tap_set(w->nodes.sim, NULL, NULL);
    sim_disk_slow(w->nodes.sim, FOLLOWER + 1, NULL, 0, 0);
    three_nodes_drop(&w->nodes);
    heap_drop(w->heap);
}

static void slow_down_follower(struct world *w, int64_t ms)
{
    sim_disk_slow(w->nodes.sim, FOLLOWER + 1, "/data/0", ms * NS_PER_MS, SIM_FOREVER);
}

/* ---- sessions and errors ---- */

/* The partitions of a topic share one entry of a request. */
TEST(fetcher, names_a_topic_once)
{
    struct world w;

    world_init(&w, 5, "min.insync.replicas", "2");
    CHECK_EQ(w.topic_entries_max, 1);
    world_drop(&w);
}

/* If a partition moves to another broker, the session forgets it and goes on with the others. */
TEST(fetcher, a_partition_leaves_without_a_new_session)
{
    struct world w;

    world_init(&w, 3, "min.insync.replicas", "1");
    w.new_sessions = w.forgotten = 0;
    CHECK_EQ(three_nodes_reassign(&w.nodes, 1, (struct ids){(const int32_t[]){1, 3}, 2}), 0);
    three_nodes_wait_reassigned(&w.nodes, 1);
    produce(&w, 0, -1, 1);
    produce(&w, 2, -1, 1);
    CHECK(w.forgotten > 0);
    CHECK_EQ(w.new_sessions, 0);
    world_drop(&w);
}

/* A partition whose records can't be appended backs off alone. The other partitions are copied as quickly as before. */
TEST(fetcher, an_error_delays_no_other_partition)
{
    static const char segment[] = "/data/0/t-0/00000000000000000000.log";
    struct world w;

    world_init(&w, 2, "min.insync.replicas", "1");
    weir_node_crash(w.nodes.v[FOLLOWER], SIM_PROCESS);
    produce(&w, 0, 1, 1);
    CHECK_OK(sim_file_flip(w.nodes.sim, LEADER + 1, segment,
                           three_nodes_replica_size(&w.nodes, LEADER, 0) - 1, 1));
    weir_node_start(w.nodes.v[FOLLOWER]);
    CHECK(sim_run(w.nodes.sim, weir_node_up, w.nodes.v[FOLLOWER], 20000 * NS_PER_MS));
    for (int i = 0; i < 30; i++) {
        three_nodes_run(&w.nodes, 100);
        CHECK(produce(&w, 1, -1, 1) < 5);
    }
    CHECK_EQ(log_end(follower_log(&w, 1)), 31);
    CHECK(three_nodes_log_count(&w.nodes, FOLLOWER, TR_follower_refused) > 5);
    CHECK(three_nodes_log_count(&w.nodes, FOLLOWER, TR_follower_refused) < 20);
    CHECK_EQ(three_nodes_log_count(&w.nodes, FOLLOWER, TR_follower_failed),
             0); /* the follower blames no disk of its own */
    world_drop(&w);
}

/* A request of the fresh stream may arrive after later ones of the steady stream, because each has its own connection. The leader
 * then learns the follower's real offset again from its session, although the partition gets no more records. */
TEST(fetcher, a_late_request_does_not_leave_a_follower_behind)
{
    const struct serving_loop *leader;
    const struct replica *follower;
    struct world w;

    world_init(&w, 1, "min.insync.replicas", "2");
    leader = partition_loop(w.nodes.v[LEADER]->node, SLICE("t"), 0);
    follower = replication_follower(
        partition_replication(partition_find_loaded(leader->partitions, &(struct partition_id){w.topic, 0})),
        FOLLOWER + 1);
    (void)three_nodes_request(&w.nodes, LEADER,
                              WIRE_BUILD(&w.nodes.requests[LEADER], Fetch, .topic_id = w.topic,
                                         .follower = follower->id, .follower_epoch = follower->broker_epoch));
    CHECK_EQ(follower->end, 0);
    three_nodes_run(&w.nodes, 1000);
    CHECK_EQ(follower->end, 1);
    world_drop(&w);
}

/* ---- the disk ---- */

static int requests_for_ten_produces(const char *durable)
{
    struct world w;
    int n;

    world_init(&w, 2, "log.durable", durable);
    w.requests = 0;
    for (int i = 0; i < 10; i++)
        produce(&w, i % 2, -1, 1);
    n = w.requests;
    world_drop(&w);
    return n;
}

/* With a quick disk, log.durable costs a follower no further requests. */
TEST(fetcher, a_quick_sync_costs_no_request)
{
    CHECK(requests_for_ten_produces("true") <= requests_for_ten_produces("false"));
}

/* With log.durable, no request acknowledges records that aren't synced: not after the setting has changed, not while a sync is slow, and
 * not in a new session. */
TEST(fetcher, acknowledges_only_what_is_synced)
{
    struct world w;

    world_init(&w, 2, "log.durable", "false");
    slow_down_follower(&w, 700);
    produce(&w, 0, -1, 1);
    three_nodes_set(&w.nodes, "log.durable", "true");
    for (int i = 0; i < 10; i++) {
        three_nodes_run(&w.nodes, 100);
        sim_reset(w.nodes.sim, LEADER + 1, FOLLOWER + 1);
        produce(&w, i % 2, 1, 1);
    }
    CHECK(produce(&w, 0, -1, 1) >= 700);
    CHECK_EQ(w.unsynced, 0);
    world_drop(&w);
}

/* A partition whose syncs take two seconds delays the others once, for some milliseconds. It is still copied. */
TEST(fetcher, a_slow_sync_delays_other_partitions_only_once)
{
    struct world w;

    world_init(&w, 2, "flush.messages", "100"); /* only partition 0 gets so many */
    slow_down_follower(&w, 2000);
    for (int i = 0; i < 4; i++) {
        produce(&w, 0, 1, 100);
        CHECK(produce(&w, 1, -1, 1) < (i == 0 ? 20 : 5));
        CHECK(produce(&w, 1, -1, 1) < 5);
        produce(&w, 0, -1, 1);
        three_nodes_run(&w.nodes, 1000); /* the steady stream has it again */
    }
    CHECK_EQ(log_end(follower_log(&w, 0)), 1 + 4 * 101);
    world_drop(&w);
}

/* A new replica on a slow disk copies a log that starts inside a batch. */
TEST(fetcher, a_slow_disk_copies_a_log_that_starts_inside_a_batch)
{
    struct world w;

    world_init(&w, 1, "retention.ms", "-1");
    CHECK_EQ(three_nodes_reassign(&w.nodes, 0, (struct ids){(const int32_t[]){1}, 1}), 0);
    three_nodes_wait_reassigned(&w.nodes, 0);
    produce(&w, 0, -1, 10);
    CHECK_EQ(three_nodes_delete_records(&w.nodes, LEADER, 5), 0);
    slow_down_follower(&w, 50);
    CHECK_EQ(three_nodes_reassign(&w.nodes, 0, (struct ids){(const int32_t[]){1, 2}, 2}), 0);
    three_nodes_wait_reassigned(&w.nodes, 0);
    CHECK_EQ(log_start(follower_log(&w, 0)), 5);
    CHECK_EQ(log_end(follower_log(&w, 0)), 11);
    world_drop(&w);
}

/* ---- memory ---- */

/* A follower keeps the memory of a large response for the next one, and frees it when no more come. */
TEST(fetcher, keeps_its_buffer_only_while_it_is_needed)
{
    enum { RECORDS = 8000, BYTES = RECORDS * 100 };
    struct world w;
    struct heap *heap;
    size_t idle;

    world_init(&w, 1, "min.insync.replicas", "2");
    heap = io_heap(w.nodes.v[FOLLOWER]->io);
    idle = heap_used(heap);
    produce(&w, 0, -1, RECORDS);
    CHECK(heap_used(heap) > idle + BYTES / 2);
    three_nodes_run(&w.nodes, 2000);
    CHECK(heap_used(heap) < idle + BYTES / 2);
    world_drop(&w);
}

/* ---- the leader's loops ---- */

static uint64_t fetches_served(const struct serving_loop *loop)
{
    const struct net_counts *c = net_counts(loop->net->net);

    for (int i = 0; i < c->apis.n; i++)
        if (c->apis.v[i].key == API_Fetch)
            return c->apis.v[i].requests;
    return 0;
}

/* If both brokers have the same number of loops, the loop that owns a partition serves its fetches, so they cross no thread. */
TEST(fetcher, is_served_by_the_loop_of_its_partitions)
{
    static const char four[] = "num.serving.threads=4";

    for (int partitions = 1; partitions <= 3; partitions++) {
        const struct node *leader;
        struct world w;

        world_init_with(&w, (const char *const[]){four, four, four}, partitions, "min.insync.replicas", "2");
        leader = w.nodes.v[LEADER]->node;
        for (int i = 0; i < 10; i++)
            produce(&w, 0, -1, 1);
        CHECK(fetches_served(partition_loop(leader, SLICE("t"), 0)) >= 10);
        for (int i = partitions; i < 4; i++) /* the loops without a partition */
            CHECK_EQ(fetches_served(partition_loop(leader, SLICE("t"), i)), 0);
        world_drop(&w);
    }
}

/* Brokers with different numbers of loops replicate quickly, and keep their sessions: a connection doesn't move back and forth. */
TEST(fetcher, replicates_between_different_numbers_of_loops)
{
    static const char few[] = "num.serving.threads=2", many[] = "num.serving.threads=3";
    static const char *const loops[][N] = {{few, many, few}, {many, few, few}};

    for (int k = 0; k < 2; k++) {
        struct world w;

        world_init_with(&w, loops[k], 6, "min.insync.replicas", "2");
        w.new_sessions = 0;
        for (int i = 0; i < 18; i++)
            CHECK(produce(&w, i % 6, -1, 1) < 5);
        CHECK_EQ(w.new_sessions, 0);
        world_drop(&w);
    }
}

/* ---- connections that stay silent ---- */

static void elect_preferred_leaders(struct world *w)
{
    const struct ElectLeadersResponse *out = three_nodes_request(
        &w->nodes, FOLLOWER, WIRE_BUILD(&w->nodes.requests[FOLLOWER], ElectLeaders, .topic = NULL));

    CHECK(out->replica_election_results.n == 1 &&
          out->replica_election_results.v[0].partition_result.v[0].error_code == 0);
}

/* A follower gives up the fetch that a vanished leader will never answer. So when that broker leads again, a new session begins at once. */
TEST(fetcher, does_not_wait_for_a_leader_that_has_vanished)
{
    struct world w;

    world_init(&w, 1, "min.insync.replicas", "1");
    weir_node_crash(w.nodes.v[LEADER], SIM_POWER);
    three_nodes_run(&w.nodes, 2000);
    weir_node_start(w.nodes.v[LEADER]);
    three_nodes_run(&w.nodes, 3000);
    elect_preferred_leaders(&w);
    three_nodes_run(&w.nodes, 1500);
    w.requests = 0;
    three_nodes_run(&w.nodes, 2000);
    CHECK(w.requests > 0 && w.requests <= 5);
    world_drop(&w);
}

/* After a network cut, TCP may wait long before it sends a lost response again. A follower doesn't wait for that once its leader answers on
 * a new connection. Here the bytes that are sent during the cut take a minute. */
TEST(fetcher, gives_up_a_connection_that_stays_silent_after_a_cut)
{
    const struct sim_link slow = {.net = {60 * NS_PER_S, 60 * NS_PER_S}};
    struct three_nodes w;
    struct uuid topic;
    int follower;

    three_nodes_init(&w, 1);
    for (uint64_t seed = 2; three_nodes_leader(&w) == LEADER; seed++) { /* so that nobody is fenced */
        three_nodes_drop(&w);
        three_nodes_init(&w, seed);
    }
    follower = N - three_nodes_leader(&w);
    topic = three_nodes_topic(&w, 1, N, "min.insync.replicas", "2");
    three_nodes_produce(&w, LEADER, topic, 0, 1);
    three_nodes_run(&w, 2000);
    sim_link(w.sim, LEADER + 1, follower + 1, &slow);
    three_nodes_run(&w, 6000);
    sim_heal(w.sim);
    three_nodes_produce(&w, LEADER, topic, 0, 1);
    three_nodes_run(&w, 4000);
    CHECK_EQ(three_nodes_replica_size(&w, follower, 0), three_nodes_replica_size(&w, LEADER, 0));
    three_nodes_drop(&w);
}

/* ---- beside Kafka ---- */

enum { DELETED = 5, APPENDED = 9 };

/* Blanks the offsets that come with OFFSET_OUT_OF_RANGE, as Kafka does. */
static void hide_offsets(void *n_hidden, uint64_t conn, int from, int to, uint16_t port, bool dialler,
                         struct slice bytes)
{
    const uint8_t error_and_offsets[] = {0, 1, [9] = APPENDED, [17] = APPENDED, [25] = DELETED};
    uint8_t *found =
        dialler ? NULL : memmem(bytes.p, bytes.len, error_and_offsets, sizeof(error_and_offsets));

    if (found)
        memset(found + 2, 0xff, sizeof(error_and_offsets) - 2);
    *(int *)n_hidden += found != NULL;
}

/* If OFFSET_OUT_OF_RANGE comes without the leader's log start offset, the follower asks for it. */
TEST(fetcher, asks_kafka_for_its_log_start_offset)
{
    struct world w;
    int n_hidden = 0;

    world_init(&w, 1, "retention.ms", "-1");
    produce(&w, 0, -1, APPENDED - 1);
    CHECK_EQ(three_nodes_delete_records(&w.nodes, LEADER, DELETED), 0);
    sim_tap_set(w.nodes.sim, hide_offsets, &n_hidden);
    CHECK_EQ(three_nodes_reassign(&w.nodes, 0, (struct ids){(const int32_t[]){1, 2, 3}, 3}), 0);
    three_nodes_wait_reassigned(&w.nodes, 0);
    CHECK(n_hidden > 0);
    CHECK_EQ(three_nodes_log_count(&w.nodes, 2, TR_follower_failed), 0);
    CHECK_EQ(three_nodes_log_count(&w.nodes, 2, TR_follower_refused), 0);
    world_drop(&w);
}

static int64_t list_latest_offset(struct world *w, int32_t replica)
{
    struct ListOffsetsRequest *in =
        WIRE_BUILD(&w->nodes.requests[LEADER], ListOffsets, .topic = "t", .timestamp = TIMESTAMP_OF_LATEST);
    const struct ListOffsetsResponse *out;

    in->replica_id = replica;
    out = three_nodes_request(&w->nodes, LEADER, in);
    return out->topics.v[0].partitions.v[0].offset;
}

/* The latest offset is the log's end for a follower, and the high watermark for a consumer. */
TEST(fetcher, a_follower_is_told_the_end_of_the_log)
{
    struct world w;

    world_init(&w, 1, "min.insync.replicas", "2");
    sim_pause(w.nodes.sim, FOLLOWER + 1, true);
    produce(&w, 0, 1, 3);
    CHECK_EQ(list_latest_offset(&w, -1), 1);
    CHECK_EQ(list_latest_offset(&w, FOLLOWER + 1), 4);
    sim_pause(w.nodes.sim, FOLLOWER + 1, false);
    world_drop(&w);
}
