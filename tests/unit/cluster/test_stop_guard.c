/* Whether a node puts off its stop, and what it waits for. */
#include "cluster/stop_guard.h"
#include "tests/check.h"

enum { NODES = 6, VOTERS = 3, COPIES = 3, NOW_MS = 1000000 };

/* Broker N has the epoch N0. The first three are the voters, and the only partition is on the last three. */
struct cluster {
    struct view_voter voters[VOTERS];
    struct view_broker brokers[NODES];
    struct view_replica replicas[COPIES];
    struct view_partition partition;
    struct view view;
    struct stop_obstacle obstacle;
};

static void cluster_init(struct cluster *c)
{
    *c = (struct cluster){0};
    for (int i = 0; i < NODES; i++)
        c->brokers[i] = (struct view_broker){.id = i + 1, .epoch = 10 * (i + 1), .program = PROGRAM_WEIR};
    for (int i = 0; i < VOTERS; i++)
        c->voters[i] = (struct view_voter){.id = i + 1, .caught_up_ms = NOW_MS};
    for (int i = 0; i < COPIES; i++)
        c->replicas[i] = (struct view_replica){.broker = i + 4, .in_sync = true};
    c->partition =
        (struct view_partition){.topic = SLICE("orders"), .v = c->replicas, .n = COPIES, .min_isr = 2};
    c->view = (struct view){.controller = 1,
                            .now_ms = NOW_MS,
                            .voters = c->voters,
                            .n_voters = VOTERS,
                            .brokers = c->brokers,
                            .n_brokers = NODES,
                            .partitions = &c->partition,
                            .n_partitions = 1};
}

static void take_down(struct cluster *c, int32_t id)
{
    c->brokers[id - 1].fenced = true;
    c->brokers[id - 1].program = PROGRAM_UNKNOWN;
    if (id > VOTERS)
        c->replicas[id - 4].in_sync = false;
}

static enum stop_verdict decide(struct cluster *c, int32_t node, const char *queue)
{
    return stop_guard_decide(&c->view, SLICE(queue), node, &c->obstacle);
}

static bool waits_for(struct cluster *c, int32_t node, const char *queue, const char *text)
{
    return decide(c, node, queue) == STOP_SHOULD_WAIT && strstr(c->obstacle.why, text);
}

/* With one node down, only the nodes that share the quorum or a partition with it wait, and they name it. */
TEST(stop_guard, only_nodes_that_need_the_absent_one_wait)
{
    for (int32_t down = 0; down <= NODES; down++)
        for (int32_t node = 1; node <= NODES; node++) {
            struct cluster c;
            char text[32];

            cluster_init(&c);
            if (down)
                take_down(&c, down);
            snprintf(text, sizeof(text), "node %d, which is down", down);
            if (down && down != node && (down <= VOTERS) == (node <= VOTERS))
                CHECK(waits_for(&c, node, "", text));
            else
                CHECK_EQ(decide(&c, node, ""), STOP_IS_HARMLESS);
        }
}

/* The wait lasts until the other broker is in sync, and not just until it runs. */
TEST(stop_guard, waits_for_a_broker_that_catches_up)
{
    struct cluster c;

    cluster_init(&c);
    c.replicas[1].in_sync = false;
    CHECK(waits_for(&c, 4, "", "node 5, which isn't in sync yet: partition orders-0"));
}

/* A broker that refuses the caller's login, and so has no known program, holds up nobody. */
TEST(stop_guard, does_not_wait_for_a_broker_that_only_refuses_the_caller)
{
    struct cluster c;

    cluster_init(&c);
    c.brokers[4].program = PROGRAM_UNKNOWN;
    CHECK_EQ(decide(&c, 4, ""), STOP_IS_HARMLESS);
}

/* A node doesn't wait where no return would help: for a partition that needs all its replicas, or in a quorum of one. */
TEST(stop_guard, does_not_wait_in_vain)
{
    struct cluster c;

    cluster_init(&c);
    take_down(&c, 5);
    c.partition.min_isr = 3;
    CHECK_EQ(decide(&c, 4, ""), STOP_IS_HARMLESS);
    c.view.n_voters = 1;
    CHECK_EQ(decide(&c, 1, ""), STOP_IS_HARMLESS);
}

/* A broker that is out of sync itself takes nothing from a partition. */
TEST(stop_guard, a_broker_out_of_sync_does_not_wait)
{
    struct cluster c;

    cluster_init(&c);
    take_down(&c, 5);
    c.replicas[0].in_sync = false;
    CHECK_EQ(decide(&c, 4, ""), STOP_IS_HARMLESS);
}

/* While a voter with a new disk is outside the quorum, the other two wait, unless the cluster has no third node. */
TEST(stop_guard, waits_for_a_third_voter)
{
    struct cluster c;

    cluster_init(&c);
    c.view.n_voters = 2;
    CHECK(waits_for(&c, 1, "", "a third voter"));
    c.view.n_brokers = 2;
    CHECK_EQ(decide(&c, 1, ""), STOP_IS_HARMLESS);
}

/* Of two nodes that stop at once, the first in the queue goes, and the other waits. */
TEST(stop_guard, two_nodes_do_not_rely_on_each_other)
{
    struct cluster c;

    cluster_init(&c);
    CHECK_EQ(decide(&c, 5, "5:50:1000000,4:40:1000000"), STOP_IS_HARMLESS);
    CHECK(waits_for(&c, 4, "5:50:1000000,4:40:1000000", "node 5, which stops first"));
    CHECK(waits_for(&c, 1, "2:20:1000000", "node 2, which stops first"));
}

/* Voter 3 waits for voter 2, whose process runs, but is fenced. The restart that mends voter 2 mustn't wait in turn. */
TEST(stop_guard, two_nodes_do_not_wait_for_each_other)
{
    struct cluster c;

    cluster_init(&c);
    take_down(&c, 2);
    CHECK(waits_for(&c, 3, "3:30:1000000,2:20:1000000", "node 2, which is down"));
    CHECK_EQ(decide(&c, 2, "3:30:1000000,2:20:1000000"), STOP_IS_HARMLESS);
}

/* The entry of a broker that has restarted since holds up nobody, and neither does text that is no entry. */
TEST(stop_guard, ignores_old_and_malformed_entries)
{
    struct cluster c;

    cluster_init(&c);
    CHECK_EQ(decide(&c, 4, "5:49:1000000,,5,:,5:,:50,5:50:1,9:90:1000000,99999999999:1:1000000,4:40:1000000"),
             STOP_IS_HARMLESS);
    CHECK(waits_for(&c, 4, "4:39:1000000,x,5:50:1000000,4:40:1000000", "node 5"));
}

/* No node waits once more than half of the nodes that still run are stopping. */
TEST(stop_guard, does_not_wait_if_most_nodes_stop)
{
    struct cluster c;

    cluster_init(&c);
    take_down(&c, 5);
    CHECK_EQ(decide(&c, 4, "5:50:1000000,4:40:1000000,1:10:1000000"), STOP_SHOULD_WAIT);
    CHECK_EQ(decide(&c, 4, "5:50:1000000,4:40:1000000,1:10:1000000,1:10:1000000"), STOP_SHOULD_WAIT);
    CHECK_EQ(decide(&c, 4, "5:50:1000000,4:40:1000000,1:10:1000000,2:20:1000000"), STOP_IS_OF_WHOLE_CLUSTER);
    take_down(&c, 3);
    CHECK_EQ(decide(&c, 4, "4:40:1000000,1:10:1000000"), STOP_SHOULD_WAIT);
}

/* An announcement after which no stop has come ends by itself, also if a controller with a wrong clock has dated it. */
TEST(stop_guard, an_announcement_expires_unless_it_is_renewed)
{
    struct cluster c;

    cluster_init(&c);
    CHECK(waits_for(&c, 4, "5:50:880000", "node 5, which stops first"));
    CHECK_EQ(decide(&c, 4, "5:50:840000"), STOP_IS_HARMLESS);
    CHECK_EQ(decide(&c, 4, "5:50:9223372036854775807"), STOP_IS_HARMLESS);
    CHECK(waits_for(&c, 4, "5:50:1,4:40:1000000,5:50:1000000", "node 5, which stops first"));
    CHECK(waits_for(&c, 4, "4:40:1,5:50:1000000", "node 5, which stops first"));
}

/* A node that has waited in vain is about to stop, but is no sign that the whole cluster stops. */
TEST(stop_guard, a_node_that_has_waited_in_vain_releases_nobody)
{
    struct cluster c;

    cluster_init(&c);
    CHECK_EQ(decide(&c, 4, "1:10:1000000,2:20:1000000,5:50:1000000"), STOP_IS_OF_WHOLE_CLUSTER);
    CHECK(
        waits_for(&c, 4, "1:10:1000000,2:20:1000000,5:50:1,5:50:1000000:late", "node 5, which stops first"));
}

/* A node learns that the node which it waits for is behind it, whether that node lacks a replica or metadata. */
TEST(stop_guard, names_the_awaited_node_that_is_behind)
{
    struct cluster c;

    cluster_init(&c);
    c.replicas[1].in_sync = false;
    CHECK(waits_for(&c, 4, "4:40:1000000,5:50:1000000", "node 5"));
    CHECK_EQ(c.obstacle.node_behind, 5);
    CHECK(waits_for(&c, 4, "5:50:1000000,4:40:1000000", "node 5"));
    CHECK_EQ(c.obstacle.node_behind, -1);
    c.voters[1].caught_up_ms = 0;
    CHECK(waits_for(&c, 3, "3:30:1000000,2:20:1000000", "node 2"));
    CHECK_EQ(c.obstacle.node_behind, 2);
}
