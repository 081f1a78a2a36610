/* A node's work follows a change, or the node's own replicas, and not the size of the cluster. */
#include "proto/schema/DescribeLogDirs.h"
#include "proto/schema/NodeStatus.h"
#include "tests/sim/tally.h"
#include "tests/unit/broker/support/three_nodes_world.h"
#include "tests/wire/requests.h"

enum { SMALL = 2 }; /* the index of the node that has few replicas */

static void create_topics(struct three_nodes *w, const char *prefix, int topics, struct ids brokers)
{
    const struct CreateTopicsResponse *out =
        three_nodes_request(w, SMALL,
                            WIRE_BUILD(&w->requests[SMALL], CreateTopics, .topic = prefix, .topics = topics,
                                       .partitions = 10, .brokers = brokers));

    each (topic, out->topics)
        CHECK_EQ(topic->error_code, 0);
}

static void create_and_delete_topic(struct three_nodes *w)
{
    create_topics(w, "t0", 0, (struct ids){(int32_t[]){3, 2, 1}, 3});
    three_nodes_run(w, 1000);
    three_nodes_delete_topic(w, SMALL, 0);
}

/* Returns how many replicas the response lists. */
static int describe_log_dirs(struct three_nodes *w, int node, const struct DescribeLogDirsRequest *in)
{
    const struct DescribeLogDirsResponse *out = three_nodes_request(w, node, in);
    int n = 0;

    each (dir, out->results)
        each (topic, dir->topics)
            n += topic->partitions.n;
    return n;
}

static int describe_all_replicas(struct three_nodes *w, int node)
{
    struct DescribeLogDirsRequest *in = wire_in(&w->requests[node], API_DescribeLogDirs);

    in->topics.n = -1;
    return describe_log_dirs(w, node, in);
}

static void describe_small_broker(struct three_nodes *w)
{
    CHECK_EQ(describe_all_replicas(w, SMALL), 20);
}

/* Asks the large broker for two partitions. The request names one of them twice, and also one that doesn't exist. */
static void describe_named_replicas(struct three_nodes *w)
{
    struct DescribeLogDirsRequest *in = wire_in(&w->requests[0], API_DescribeLogDirs);
    struct DescribeLogDirsRequest_DescribableLogDirTopic named = {
        .topic = SLICE("other7"), .partitions = {(int32_t[]){5, 2, 5, 10}, 4}};

    in->topics.v = &named;
    in->topics.n = 1;
    CHECK_EQ(describe_log_dirs(w, 0, in), 2);
}

/* A full status collects the same numbers as /metrics. */
static void collect_numbers(struct three_nodes *w)
{
    const struct NodeStatusResponse *out =
        three_nodes_request(w, SMALL, wire_in(&w->requests[SMALL], API_NodeStatus));

    CHECK_EQ(out->error_code, 0);
}

/* Starts a cluster in which broker 1 has the `others` partitions, and broker 3 has 20 replicas. The balancer is off,
 * because each of its rounds judges the whole cluster. */
static void start_cluster(struct three_nodes *w, int others)
{
    static const char *const settings[] = {"num.serving.threads=3", "balancer.mode=off"};

    three_nodes_init_with(w, 1, settings, 2);
    create_topics(w, "other", others / 10, (struct ids){(int32_t[]){1}, 1});
    create_topics(w, "own", 2, (struct ids){(int32_t[]){3, 2}, 2});
    three_nodes_run(w, 3000);
}

typedef void (*action_fn)(struct three_nodes *w);

/* Returns how many topics, partitions and other values of the metadata all nodes visit for the action. */
static uint64_t count_visits(action_fn action, int others)
{
    struct three_nodes w;

    start_cluster(&w, others);
    tally_share();
    action(&w);
    three_nodes_run(&w, 1000);
    const uint64_t visits = tally_of_mark("metadata_is_visited");

    three_nodes_drop(&w);
    return visits;
}

static const action_fn ACTIONS[] = {create_and_delete_topic, describe_small_broker, describe_named_replicas,
                                    collect_numbers};

/* With 5,000 other partitions in the cluster, the nodes visit at most 1.5 times as much of the metadata as with 500. The
 * counts may differ a little, because they depend on how many images a change is divided into. */
TEST_EACH(large_cluster, work_does_not_grow_with_other_partitions, ACTIONS)
{
    const uint64_t small = count_visits(*row, 500), large = count_visits(*row, 5000);

    if (2 * large > 3 * small)
        test_fail(__FILE__, __LINE__, "%llu visits against %llu", (unsigned long long)large,
                  (unsigned long long)small);
}

/* A broker lists thousands of replicas in several steps, and the response has each of them once. */
TEST(large_cluster, describe_log_dirs_lists_thousands_of_replicas)
{
    struct three_nodes w;

    start_cluster(&w, 5000);
    CHECK_EQ(describe_all_replicas(&w, 0), 5000);
    three_nodes_drop(&w);
}
