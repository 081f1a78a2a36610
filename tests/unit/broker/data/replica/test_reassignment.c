/* Reassignments of partitions in a cluster of three, from the request to the files on the brokers' disks. */
#include "broker/request/net.h"
#include "broker/request/net_counts.h"
#include "tests/unit/broker/support/replicated_topic.h"

#define BROKERS(...)                                                                                         \
    (struct ids)                                                                                             \
    {                                                                                                        \
        (const int32_t[]){__VA_ARGS__}, (int)(sizeof((int32_t[]){__VA_ARGS__}) / sizeof(int32_t))            \
    }
static const struct ids NONE = {0};

/* A replica that has moved to another broker has all its records there, and the old broker deletes its copy. */
TEST(replica_moves, a_replica_is_copied_then_deleted)
{
    struct uuid topic;
    struct three_nodes w;

    three_nodes_init(&w, 1);
    topic = three_nodes_topic(&w, 1, 2, "min.insync.replicas", "1");
    three_nodes_produce(&w, 0, topic, 0, 50);
    CHECK_EQ(three_nodes_reassign(&w, 0, BROKERS(3, 1)), 0);
    three_nodes_wait_reassigned(&w, 0);
    CHECK_EQ(three_nodes_replica_size(&w, 2, 0), three_nodes_replica_size(&w, 0, 0));
    CHECK_EQ(three_nodes_replica_size(&w, 1, 0), -1);
    three_nodes_drop(&w);
}

/* A new replica can copy a log whose start offset DeleteRecords has moved into the middle of a batch. */
TEST(replica_moves, a_log_that_starts_within_a_batch_is_copied)
{
    struct uuid topic;
    struct three_nodes w;

    three_nodes_init(&w, 8);
    topic = three_nodes_topic(&w, 1, 2, "retention.ms", "-1");
    three_nodes_produce(&w, 0, topic, 0, 50);
    three_nodes_run(&w, 1000); /* the records have committed */
    CHECK_EQ(three_nodes_delete_records(&w, 0, 20), 0);
    CHECK_EQ(three_nodes_reassign(&w, 0, BROKERS(3, 1)), 0);
    three_nodes_wait_reassigned(&w, 0);
    CHECK(three_nodes_replica_size(&w, 2, 0) > 0);
    CHECK_EQ(three_nodes_replica_size(&w, 2, 0), three_nodes_replica_size(&w, 0, 0));
    three_nodes_drop(&w);
}

/* A reassignment can move the leader. The new leader has all acknowledged records and accepts new ones. */
TEST(replica_moves, a_leader_moves_away)
{
    struct uuid topic;
    struct three_nodes w;
    int64_t size;

    three_nodes_init(&w, 2);
    topic = three_nodes_topic(&w, 1, 1, "min.insync.replicas", "1");
    three_nodes_produce(&w, 0, topic, 0, 50);
    size = three_nodes_replica_size(&w, 0, 0);
    CHECK_EQ(three_nodes_reassign(&w, 0, BROKERS(3)), 0);
    three_nodes_wait_reassigned(&w, 0);
    CHECK_EQ(three_nodes_replica_size(&w, 2, 0), size);
    CHECK_EQ(three_nodes_replica_size(&w, 0, 0), -1);
    three_nodes_produce(&w, 2, topic, 0, 50);
    CHECK_EQ(three_nodes_replica_size(&w, 2, 0), 2 * size);
    three_nodes_drop(&w);
}

/* A reassignment can raise and lower the replication factor. */
TEST(replica_moves, the_replication_factor_changes)
{
    struct uuid topic;
    struct three_nodes w;

    three_nodes_init(&w, 3);
    topic = three_nodes_topic(&w, 1, 1, "min.insync.replicas", "1");
    three_nodes_produce(&w, 0, topic, 0, 50);
    CHECK_EQ(three_nodes_reassign(&w, 0, BROKERS(1, 2, 3)), 0);
    three_nodes_wait_reassigned(&w, 0);
    for (int i = 1; i < N; i++)
        CHECK_EQ(three_nodes_replica_size(&w, i, 0), three_nodes_replica_size(&w, 0, 0));
    CHECK_EQ(three_nodes_reassign(&w, 0, BROKERS(2)), 0);
    three_nodes_wait_reassigned(&w, 0);
    CHECK(three_nodes_replica_size(&w, 1, 0) > 0);
    CHECK(three_nodes_replica_size(&w, 0, 0) == -1 && three_nodes_replica_size(&w, 2, 0) == -1);
    three_nodes_drop(&w);
}

/* A reassignment to a broker that is down can be cancelled. When the broker is back, it deletes what it had copied. */
TEST(replica_moves, a_cancelled_reassignment_leaves_nothing)
{
    struct uuid topic;
    struct three_nodes w;

    three_nodes_init(&w, 4);
    topic = three_nodes_topic(&w, 1, 2, "min.insync.replicas", "1");
    three_nodes_produce(&w, 0, topic, 0, 50);
    weir_node_crash(w.v[1], SIM_PROCESS);
    CHECK_EQ(three_nodes_reassign(&w, 0, BROKERS(1, 3)), 0);
    three_nodes_wait_reassigned(&w, 0);
    CHECK(three_nodes_replica_size(&w, 2, 0) > 0);
    CHECK_EQ(three_nodes_reassign(&w, 0, BROKERS(1, 2, 3)), 0);
    three_nodes_run(&w, 1000);
    CHECK_EQ(three_nodes_reassign(&w, 0, NONE), 0);
    three_nodes_wait_reassigned(&w, 0);
    CHECK_EQ(three_nodes_reassign(&w, 0, NONE), err_wire(E_NO_REASSIGNMENT_IN_PROGRESS));
    weir_node_start(w.v[1]);
    CHECK(sim_run(w.sim, weir_node_up, w.v[1], 20000 * NS_PER_MS));
    three_nodes_run(&w, 2000);
    CHECK_EQ(three_nodes_replica_size(&w, 1, 0), -1);
    CHECK(three_nodes_replica_size(&w, 0, 0) > 0 && three_nodes_replica_size(&w, 2, 0) > 0);
    three_nodes_drop(&w);
}

struct throttled_side {
    const char *rate, *replicas;
};
static const struct throttled_side SIDES[] = {
    {"follower.replication.throttled.rate=100000", "follower.replication.throttled.replicas"},
    {"leader.replication.throttled.rate=100000", "leader.replication.throttled.replicas"}};

/* A throttled replica is copied at the configured rate, within 10 %. Unthrottled replicas aren't slowed down. */
TEST_EACH(replica_moves, a_throttle_limits_the_rate, SIDES)
{
    const char *sets[] = {row->rate, "replica.fetch.max.bytes=50000"};
    struct uuid topic;
    struct three_nodes w;
    int64_t began, size;
    double seconds;

    three_nodes_init_with(&w, 5, sets, 2);
    topic = three_nodes_topic(&w, 2, 1, row->replicas, "0:1,0:3");
    for (int i = 0; i < 120; i++) {
        three_nodes_produce(&w, 0, topic, 0, 100);
        three_nodes_produce(&w, 0, topic, 1, 100);
    }
    size = three_nodes_replica_size(&w, 0, 0);
    began = sim_now(w.sim);
    CHECK_EQ(three_nodes_reassign(&w, 0, BROKERS(1, 3)), 0);
    CHECK_EQ(three_nodes_reassign(&w, 1, BROKERS(1, 3)), 0);
    three_nodes_wait_reassigned(&w, 1);
    CHECK(sim_now(w.sim) - began < 1000 * NS_PER_MS);
    three_nodes_wait_reassigned(&w, 0);
    seconds = (double)(sim_now(w.sim) - began) / 1e9;
    if ((double)size / seconds < 90000 || (double)size / seconds > 110000)
        test_fail(__FILE__, __LINE__, "%lld bytes in %.1f s", (long long)size, seconds);
    three_nodes_drop(&w);
}

enum { MANY = 8 };

static struct uuid many_partitions(struct three_nodes *w, const char *replicas)
{
    struct uuid topic = three_nodes_topic(w, MANY, 1, "follower.replication.throttled.replicas", replicas);

    for (int i = 0; i < 40; i++)
        for (int p = 0; p < MANY; p++)
            three_nodes_produce(w, 0, topic, p, 100);
    return topic;
}

/* The replication throttle also limits the copy rate if several disk threads copy many partitions at the same time. */
TEST(replica_moves, a_throttle_holds_for_many_partitions)
{
    const char *sets[] = {"follower.replication.throttled.rate=500000",
                          "leader.replication.throttled.rate=500000"};
    struct three_nodes w;
    int64_t began, size = 0;
    double seconds;

    three_nodes_init_with(&w, 9, sets, 2);
    many_partitions(&w, "*");
    three_nodes_set(&w, "leader.replication.throttled.replicas", "*");
    began = sim_now(w.sim);
    for (int p = 0; p < MANY; p++) {
        size += three_nodes_replica_size(&w, 0, p);
        CHECK_EQ(three_nodes_reassign(&w, p, BROKERS(1, 3)), 0);
    }
    for (int p = 0; p < MANY; p++)
        three_nodes_wait_reassigned(&w, p);
    seconds = (double)(sim_now(w.sim) - began) / 1e9;
    if ((double)size / seconds < 450000 || (double)size / seconds > 550000)
        test_fail(__FILE__, __LINE__, "%lld bytes in %.1f s", (long long)size, seconds);
    three_nodes_drop(&w);
}

/* The replication throttle can be switched on and off repeatedly during a reassignment, and all partitions still finish moving. */
TEST(replica_moves, toggling_the_throttle_does_not_stall_a_reassignment)
{
    const char *sets[] = {"follower.replication.throttled.rate=1000", "replica.fetch.max.bytes=1000"};
    struct three_nodes w;

    three_nodes_init_with(&w, 10, sets, 2);
    many_partitions(&w, "*");
    for (int p = 0; p < MANY; p++)
        CHECK_EQ(three_nodes_reassign(&w, p, BROKERS(1, 3)), 0);
    three_nodes_run(&w, 1000);
    /* The follower notices within 100 ms that the throttle is off. In one of these iterations, it returns during the first fetch. */
    for (int ms = 0; ms < 100 && three_nodes_replica_size(&w, 2, 0) < three_nodes_replica_size(&w, 0, 0);
         ms++) {
        three_nodes_set(&w, "follower.replication.throttled.replicas", "");
        three_nodes_run(&w, ms);
        three_nodes_set(&w, "follower.replication.throttled.replicas", "*");
        three_nodes_run(&w, 100);
    }
    three_nodes_set(&w, "follower.replication.throttled.replicas", "");
    for (int p = 0; p < MANY; p++) {
        three_nodes_wait_reassigned(&w, p);
        CHECK_EQ(three_nodes_replica_size(&w, 2, p), three_nodes_replica_size(&w, 0, p));
    }
    three_nodes_drop(&w);
}

/* If the replication throttle is removed during a reassignment, the new replica catches up at once. */
TEST(replica_moves, removing_the_throttle_speeds_up_a_reassignment)
{
    static const char *const sets[] = {"follower.replication.throttled.rate=1000"};
    struct uuid topic;
    struct three_nodes w;

    three_nodes_init_with(&w, 6, sets, 1);
    topic = three_nodes_topic(&w, 1, 1, "follower.replication.throttled.replicas", "*");
    for (int i = 0; i < 20; i++)
        three_nodes_produce(&w, 0, topic, 0, 100);
    CHECK_EQ(three_nodes_reassign(&w, 0, BROKERS(1, 3)), 0);
    three_nodes_run(&w, 5000);
    CHECK(three_nodes_replica_size(&w, 2, 0) < three_nodes_replica_size(&w, 0, 0) / 2);
    three_nodes_set(&w, "follower.replication.throttled.replicas", "");
    three_nodes_run(&w, 1000);
    CHECK_EQ(three_nodes_replica_size(&w, 2, 0), three_nodes_replica_size(&w, 0, 0));
    three_nodes_drop(&w);
}

/* The number of Fetch requests that node i has served. */
static uint64_t fetches(const struct three_nodes *w, int i)
{
    const struct node *node = w->v[i]->node;
    uint64_t n = 0;

    for (int l = 0; l < node->n_net; l++) {
        const struct net_counts *c = net_counts(node->net[l]->net);

        for (int k = 0; k < c->apis.n; k++)
            n += c->apis.v[k].key == API_Fetch ? c->apis.v[k].requests : 0;
    }
    return n;
}

/* While the leader's replication throttle withholds records from a follower, the follower's fetches wait instead of repeating in a busy
 * loop. */
TEST(replica_moves, a_throttled_follower_does_not_busy_loop)
{
    static const char *const sets[] = {"leader.replication.throttled.rate=1000",
                                       "replica.fetch.max.bytes=1000"};
    struct uuid topic;
    struct three_nodes w;
    uint64_t before;

    three_nodes_init_with(&w, 11, sets, 2);
    topic = three_nodes_topic(&w, 1, 1, "leader.replication.throttled.replicas", "*");
    for (int i = 0; i < 20; i++)
        three_nodes_produce(&w, 0, topic, 0, 100);
    CHECK_EQ(three_nodes_reassign(&w, 0, BROKERS(1, 3)), 0);
    three_nodes_run(&w, 2000);
    before = fetches(&w, 0);
    three_nodes_run(&w, 2000);
    CHECK(fetches(&w, 0) - before < 100);
    CHECK(three_nodes_replica_size(&w, 2, 0) < three_nodes_replica_size(&w, 0, 0));
    three_nodes_set(&w, "leader.replication.throttled.replicas", "");
    three_nodes_wait_reassigned(&w, 0);
    three_nodes_drop(&w);
}

/* A replica is reassigned away from a broker and back, and the broker then loses power. The replica recovers completely, because it doesn't
 * trust the recovery point from its first time on that broker. */
TEST(replica_moves, a_replica_that_came_back_survives_a_power_cut)
{
    static const char *const rarely[] = {"log.flush.offset.checkpoint.interval.ms=20000"};

    for (uint64_t seed = 20; seed < 24; seed++) {
        struct uuid topic;
        struct three_nodes w;

        three_nodes_init_with(&w, seed, rarely, 1);
        topic = three_nodes_topic(&w, 1, 2, "retention.ms", "-1");
        for (int i = 0; i < 20; i++)
            three_nodes_produce(&w, 0, topic, 0, 50);
        three_nodes_run(&w, 25000); /* long enough for a checkpoint */
        CHECK_EQ(three_nodes_reassign(&w, 0, BROKERS(1, 3)), 0);
        three_nodes_wait_reassigned(&w, 0);
        CHECK_EQ(three_nodes_replica_size(&w, 1, 0), -1);
        CHECK_EQ(three_nodes_reassign(&w, 0, BROKERS(1, 2)), 0);
        three_nodes_wait_reassigned(&w, 0);
        weir_node_crash(w.v[1], SIM_POWER);
        weir_node_start(w.v[1]);
        CHECK(sim_run(w.sim, weir_node_up, w.v[1], 20000 * NS_PER_MS));
        three_nodes_run(&w, 5000);
        CHECK_EQ(three_nodes_log_count(&w, 1, TR_log_damaged), 0);
        CHECK_EQ(three_nodes_replica_size(&w, 1, 0), three_nodes_replica_size(&w, 0, 0));
        three_nodes_drop(&w);
    }
}
