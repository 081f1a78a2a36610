/* The decisions of `weir roll`: which node restarts next, and when it is back. */
#include "tests/check.h"
#include "tools/roll/roll.h"

enum { NODES = 4, VOTERS = 3, COPIES = 3 };

/* Three nodes that are brokers and controllers, and a fourth that is only a broker. Partition 0 has replicas on nodes 1 to 3. */
struct cluster {
    struct view_voter voters[VOTERS];
    struct view_broker brokers[NODES];
    struct view_replica replicas[COPIES];
    struct view_partition partition;
    struct view view;
    struct roll roll;
    struct roll_step step;
};

/* The first n replicas are in sync. */
static void isr_set(struct cluster *c, int n)
{
    for (int i = 0; i < COPIES; i++)
        c->replicas[i] = (struct view_replica){.broker = i + 1, .in_sync = i < n};
}

static void cluster_init(struct cluster *c)
{
    *c = (struct cluster){.roll = {.away = -1, .since_ms = -1}};
    for (int i = 0; i < NODES; i++) {
        c->brokers[i] = (struct view_broker){.id = i + 1, .epoch = 10 + i};
        c->roll.left[c->roll.n_left++] = i + 1;
    }
    for (int i = 0; i < VOTERS; i++)
        c->voters[i] = (struct view_voter){.id = i + 1, .caught_up_ms = 100000};
    isr_set(c, COPIES);
    c->partition =
        (struct view_partition){.topic = SLICE("orders"), .v = c->replicas, .n = COPIES, .min_isr = 2};
    c->view = (struct view){.controller = 1,
                            .now_ms = 100000,
                            .voters = c->voters,
                            .n_voters = VOTERS,
                            .brokers = c->brokers,
                            .n_brokers = NODES,
                            .partitions = &c->partition,
                            .n_partitions = 1};
}

static enum roll_action next(struct cluster *c)
{
    roll_next(&c->roll, &c->view, &c->step);
    return c->step.action;
}

/* The node has registered again, and all nodes have caught up with the metadata. */
static void come_back(struct cluster *c, int32_t id)
{
    next(c); /* the cluster is seen for the first time after the restart */
    c->view.now_ms += 1000;
    for (int i = 0; i < 3; i++)
        c->voters[i].caught_up_ms = c->view.now_ms;
    c->brokers[id - 1].epoch += 100;
}

/* Nodes restart one at a time, the active controller last. */
TEST(tools_roll, restarts_the_active_controller_last)
{
    static const int32_t expected[] = {2, 3, 4, 1};
    struct cluster c;
    int32_t order[ROLL_NODES_MAX];

    cluster_init(&c);
    CHECK(roll_order(&c.roll, &c.view, order) == NODES && memcmp(order, expected, sizeof(expected)) == 0);
    for (int i = 0; i < NODES; i++) {
        CHECK(next(&c) == ROLL_RESTART && c.step.node == expected[i]);
        come_back(&c, expected[i]);
    }
    CHECK(next(&c) == ROLL_FINISHED);
}

/* If the controller moves to a node that was to be next, that node waits for the others. */
TEST(tools_roll, follows_the_controller_when_it_moves)
{
    struct cluster c;

    cluster_init(&c);
    CHECK(next(&c) == ROLL_RESTART && c.step.node == 2);
    come_back(&c, 2);
    c.view.controller = 3;
    CHECK(next(&c) == ROLL_RESTART && c.step.node == 1);
}

/* After a restart, the roll waits until the node has registered again, has caught up with the metadata and is unfenced, and its
 * replicas are in the ISR. */
TEST(tools_roll, waits_until_the_node_is_back_entirely)
{
    struct cluster c;

    cluster_init(&c);
    CHECK(next(&c) == ROLL_RESTART && c.step.node == 2);
    CHECK(next(&c) == ROLL_WAIT && strstr(c.step.why, "hasn't registered again"));
    c.brokers[1].epoch = 50;
    c.brokers[1].fenced = true;
    c.voters[1].caught_up_ms = c.view.now_ms - 1;
    isr_set(&c, 1); /* node 1 alone */
    CHECK(next(&c) == ROLL_WAIT && strstr(c.step.why, "hasn't caught up"));
    c.voters[1].caught_up_ms = c.view.now_ms;
    CHECK(next(&c) == ROLL_WAIT && strstr(c.step.why, "fenced"));
    c.brokers[1].fenced = false;
    CHECK(next(&c) == ROLL_WAIT && strstr(c.step.why, "orders-0 on node 2 isn't in the ISR"));
    isr_set(&c, COPIES);
    CHECK(next(&c) == ROLL_RESTART && c.step.node == 3);
}

/* A node doesn't restart while a partition would have fewer in-sync replicas than min.insync.replicas without it. */
TEST(tools_roll, keeps_a_node_that_a_partition_needs)
{
    struct cluster c;

    cluster_init(&c);
    isr_set(&c, 2); /* nodes 1 and 2 */
    CHECK(next(&c) == ROLL_WAIT &&
          strstr(c.step.why, "orders-0 has 1 in-sync replicas without node 2, and needs 2"));
    isr_set(&c, COPIES);
    CHECK(next(&c) == ROLL_RESTART);
}

/* The roll doesn't wait for a partition that always needs all its replicas, because it has reported that partition before. */
TEST(tools_roll, passes_partitions_that_need_every_replica)
{
    struct cluster c;

    cluster_init(&c);
    CHECK(!roll_unavailable(&c.partition, 2));
    c.partition.min_isr = 3;
    CHECK(roll_unavailable(&c.partition, 2) && !roll_unavailable(&c.partition, 4));
    CHECK(next(&c) == ROLL_RESTART);
    c.partition.min_isr = 1;
    c.partition.n = 1;
    CHECK(roll_unavailable(&c.partition, 1) && !roll_unavailable(&c.partition, 2));
}

/* A controller doesn't restart while the others aren't a majority that has all metadata. A node that is only a broker may restart. */
TEST(tools_roll, keeps_a_controller_that_the_quorum_needs)
{
    struct cluster c;

    cluster_init(&c);
    c.voters[2].caught_up_ms = c.view.now_ms - ROLL_SILENCE_MS - 1;
    CHECK(next(&c) == ROLL_WAIT && strstr(c.step.why, "only 1 of the 2 other controllers"));
    c.roll.left[0] = 4;
    c.roll.n_left = 1;
    CHECK(next(&c) == ROLL_RESTART && c.step.node == 4);
}
