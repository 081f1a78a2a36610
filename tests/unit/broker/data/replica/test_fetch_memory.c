/* The limit on the memory for a follower's responses: the pools alone, and in a broker that catches up. */
#include "broker/data/replica/fetch_memory.h"
#include "proto/schema/Produce.h"
#include "tests/unit/broker/support/replicated_topic.h"

enum { MIB = 1 << 20, MEMORY = 128 * MIB, POOL = 4 * MIB, ABOVE_RESERVE_MIB = 5 };
enum { RECORDS_PER_MIB = 9000 /* a little less */, SLOW = 0, QUICK = 1, FOLLOWER = 2 };

struct world {
    struct three_nodes nodes;
    struct uuid topic;
    int partitions;
    size_t heap_max; /* of the follower */
};

static void world_init(struct world *w, int64_t memory, const char *setting, int partitions)
{
    const char *const settings[] = {"replica.fetch.max.bytes=10000000", "num.serving.threads=1", setting};
    struct sim_options options = sim_plain(1);

    options.memory_max = memory;
    *w = (struct world){.partitions = partitions};
    three_nodes_init_in(&w->nodes, sim_new_with(&options), settings, setting ? 3 : 2);
    w->topic = three_nodes_topic(&w->nodes, partitions, 1, "max.message.bytes", "10000000");
}

/* ---- the pools ---- */

static bool reserve(struct fetch_buffer *b, size_t size)
{
    return b->response.reserve(&b->response, size);
}

static void check_order(struct loop *loop, void *node)
{
    const struct serving_loop owner = {.node = node, .loop = loop};
    struct fetch_buffer first[3], large, later, small;
    struct fetch_pool pool;

    fetch_pool_init(&pool, &owner);
    fetch_buffer_init(&large, &pool);
    fetch_buffer_init(&later, &pool);
    fetch_buffer_init(&small, &pool);
    for (int i = 0; i < 3; i++) {
        fetch_buffer_init(&first[i], &pool);
        CHECK(reserve(&first[i], POOL / 4));
    }
    CHECK(!reserve(&large, POOL / 3));
    CHECK(!reserve(&later, POOL / 4));
    CHECK(reserve(&small, RESPONSE_SMALL_MAX));
    CHECK(!fetch_buffer_must_give_way(&first[0], false));
    CHECK(fetch_buffer_must_give_way(&first[0], true));
    fetch_buffer_release(&first[0]);
    CHECK(!fetch_buffer_is_waiting(&large) && fetch_buffer_is_waiting(&later));
    fetch_buffer_release(&large);
    CHECK(!fetch_buffer_is_waiting(&later));
    fetch_buffer_release(&later);
    CHECK(reserve(&first[0], POOL / 3));
    for (int i = 0; i < 3; i++)
        fetch_buffer_drop(&first[i]);
    CHECK_EQ(pool.used, 0);
}

/* Only small responses overtake one that waits, and none waits for the buffer of an idle or stalled stream. */
TEST(fetch_memory, is_given_in_order)
{
    struct world w;

    world_init(&w, MEMORY, NULL, 1);
    CHECK(sim_call(w.nodes.sim, w.nodes.client, LOOP_NET, check_order, w.nodes.v[FOLLOWER]->node));
    three_nodes_drop(&w.nodes);
}

/* ---- whole brokers ---- */

static void add_follower(struct world *w, int partition, int leader)
{
    CHECK_EQ(three_nodes_reassign(&w->nodes, partition,
                                  (struct ids){(const int32_t[]){leader + 1, FOLLOWER + 1}, 2}),
             0);
}

static void limit_rate(struct world *w, int64_t bytes_per_s)
{
    struct sim_link link = sim_link_plain(w->nodes.sim);

    link.bytes_per_s = bytes_per_s;
    sim_link(w->nodes.sim, SLOW + 1, FOLLOWER + 1, &link);
}

static bool has_caught_up(void *arg)
{
    struct world *w = arg;
    size_t used = heap_used(io_heap(w->nodes.v[FOLLOWER]->io));

    w->heap_max = max(used, w->heap_max);
    for (int i = 0; i < w->partitions; i++)
        if (three_nodes_replica_size(&w->nodes, FOLLOWER, i) != three_nodes_replica_size(&w->nodes, SLOW, i))
            return false;
    return true;
}

/* By how much the follower's heap grows while it copies one batch of each partition. Each of its four loops has pools of POOL bytes. */
static size_t memory_to_catch_up(int partitions, int batch_mib)
{
    struct world w;
    size_t before;

    world_init(&w, MEMORY, "num.serving.threads=4", partitions);
    for (int i = 0; i < partitions; i++)
        add_follower(&w, i, SLOW);
    three_nodes_run(&w.nodes, 1000);
    before = heap_used(io_heap(w.nodes.v[FOLLOWER]->io));
    weir_node_crash(w.nodes.v[FOLLOWER], SIM_PROCESS);
    for (int i = 0; i < partitions; i++)
        three_nodes_produce(&w.nodes, SLOW, w.topic, i, batch_mib * RECORDS_PER_MIB);
    limit_rate(&w, 50 * MIB);
    weir_node_start(w.nodes.v[FOLLOWER]);
    CHECK(sim_run(w.nodes.sim, has_caught_up, &w, 10 * NS_PER_S));
    three_nodes_run(&w.nodes, 1000);
    three_nodes_drop(&w.nodes);
    return w.heap_max - before;
}

/* A broker that catches up needs no memory for each partition. */
TEST_LONG(fetch_memory, does_not_grow_with_the_partitions)
{
    CHECK(memory_to_catch_up(20, 1) < 8 * MIB);
}

/* Batches that exceed the reserve are copied too, one at a time in the whole broker. */
TEST(fetch_memory, oversized_batches_pass_one_at_a_time)
{
    CHECK(memory_to_catch_up(4, ABOVE_RESERVE_MIB) < 2 * ABOVE_RESERVE_MIB * MIB);
}

static int64_t replication_ms(struct world *w, int leader, int partition, int records)
{
    struct ProduceRequest *in = three_nodes_produce_in(&w->nodes, leader, w->topic, partition, -1, records);
    int64_t from = sim_now(w->nodes.sim);

    in->timeout_ms = 20000;
    (void)three_nodes_request(&w->nodes, leader, in);
    CHECK_EQ(three_nodes_replica_size(&w->nodes, FOLLOWER, partition),
             three_nodes_replica_size(&w->nodes, leader, partition));
    return (sim_now(w->nodes.sim) - from) / NS_PER_MS;
}

/* A partition in the ISR waits neither for the connection nor for the memory of one that catches up from the same leader. */
TEST(fetch_memory, catching_up_delays_no_replica_in_sync)
{
    struct world w;

    world_init(&w, MEMORY, NULL, 2);
    for (int i = 0; i < 3; i++)
        three_nodes_produce(&w.nodes, SLOW, w.topic, 0, 2 * RECORDS_PER_MIB);
    add_follower(&w, 1, SLOW);
    three_nodes_wait_reassigned(&w.nodes, 1);
    limit_rate(&w, 2 * MIB);
    add_follower(&w, 0, SLOW);
    while (!has_caught_up(&w))
        CHECK(replication_ms(&w, SLOW, 1, RECORDS_PER_MIB / 4) < 300);
    three_nodes_drop(&w.nodes);
}

static const struct {
    const char *name;
    int mib;
} batches[] = {{"1_mib", 1}, {"2_mib", 2}, {"3_mib", 3}};

/* Runs until broker SLOW has sent part of a response for partition 0. Broker QUICK leads partition 1. */
static void begin_slow_response(struct world *w, int batch_mib)
{
    world_init(w, MEMORY, NULL, 2);
    add_follower(w, 0, SLOW);
    add_follower(w, 1, QUICK);
    w->partitions = 1;
    three_nodes_run(&w->nodes, 2000);
    limit_rate(w, MIB / 2);
    three_nodes_produce(&w->nodes, SLOW, w->topic, 0, batch_mib * RECORDS_PER_MIB);
    three_nodes_run(&w->nodes, 600);
}

/* A response that trickles in delays no other leader's, and is completed too. */
TEST_LONG_EACH(fetch_memory, a_slow_leader_delays_no_other, batches)
{
    struct world w;

    begin_slow_response(&w, row->mib);
    CHECK(replication_ms(&w, QUICK, 1, row->mib * RECORDS_PER_MIB) < 300);
    CHECK(sim_run(w.nodes.sim, has_caught_up, &w, 10 * NS_PER_S));
    three_nodes_drop(&w.nodes);
}

/* If a leader stalls in a response that fills the reserve, another leader's response waits for little more than a second. */
TEST(fetch_memory, a_stalled_response_gives_way)
{
    struct world w;

    begin_slow_response(&w, ABOVE_RESERVE_MIB);
    sim_partition(w.nodes.sim, SLOW + 1, FOLLOWER + 1, true);
    CHECK(replication_ms(&w, QUICK, 1, 3 * RECORDS_PER_MIB) < 1500);
    sim_heal(w.nodes.sim);
    CHECK(sim_run(w.nodes.sim, has_caught_up, &w, 10 * NS_PER_S));
    three_nodes_drop(&w.nodes);
}

/* A stream that copies one oversized batch after another, each in a second, lets a waiting response go between two of them. */
TEST(fetch_memory, oversized_responses_take_turns)
{
    struct world w;

    world_init(&w, MEMORY, NULL, 2);
    for (int i = 0; i < 4; i++)
        three_nodes_produce(&w.nodes, SLOW, w.topic, 0, ABOVE_RESERVE_MIB * RECORDS_PER_MIB);
    add_follower(&w, 1, QUICK);
    three_nodes_run(&w.nodes, 2000);
    limit_rate(&w, ABOVE_RESERVE_MIB * MIB);
    add_follower(&w, 0, SLOW);
    for (int i = 0; i < 3; i++) {
        three_nodes_run(&w.nodes, 300);
        CHECK(replication_ms(&w, QUICK, 1, 3 * RECORDS_PER_MIB) < 1200);
    }
    three_nodes_drop(&w.nodes);
}

/* A fetch doesn't wait at the leader for more bytes than its memory lets it ask for. Only the last one waits here. */
TEST(fetch_memory, a_high_min_bytes_doesnt_slow_catching_up)
{
    struct world w;

    world_init(&w, MEMORY, "replica.fetch.min.bytes=4000000", 1);
    for (int i = 0; i < 24; i++)
        three_nodes_produce(&w.nodes, SLOW, w.topic, 0, RECORDS_PER_MIB / 4);
    add_follower(&w, 0, SLOW);
    CHECK(sim_run(w.nodes.sim, has_caught_up, &w, NS_PER_S));
    three_nodes_drop(&w.nodes);
}
