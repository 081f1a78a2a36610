/* The decisions of `weir roll`: which node restarts next, and when it is back. */
#include "cluster/roll.h"
#include "tests/check.h"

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
    *c = (struct cluster){.roll = {.restarting = -1, .since_ms = -1}};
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

/* Simulates the end of a restart: the node registers again, and all voters catch up with the metadata. */
static void restart_finish(struct cluster *c, int32_t id)
{
    next(c); /* the first view after the restart */
    c->view.now_ms += 1000;
    for (int i = 0; i < 3; i++)
        c->voters[i].caught_up_ms = c->view.now_ms;
    c->brokers[id - 1].epoch += 100;
}

/* A rolling restart restarts the nodes one at a time, and the active controller last. */
TEST(tools_roll, restarts_the_active_controller_last)
{
    static const int32_t expected[] = {2, 3, 4, 1};
    struct cluster c;
    int32_t order[ROLL_NODES_MAX];

    cluster_init(&c);
    CHECK(roll_order(&c.roll, &c.view, order) == NODES && memcmp(order, expected, sizeof(expected)) == 0);
    for (int i = 0; i < NODES; i++) {
        CHECK(next(&c) == ROLL_RESTART && c.step.node == expected[i]);
        restart_finish(&c, expected[i]);
    }
    CHECK(next(&c) == ROLL_FINISHED);
}

/* If the node that would restart next becomes the active controller, the rolling restart postpones it until the end. */
TEST(tools_roll, postpones_a_node_that_becomes_the_controller)
{
    struct cluster c;

    cluster_init(&c);
    CHECK(next(&c) == ROLL_RESTART && c.step.node == 2);
    restart_finish(&c, 2);
    c.view.controller = 3;
    CHECK(next(&c) == ROLL_RESTART && c.step.node == 1);
}

/* A rolling restart goes on to the next node only when the restarted one has registered again, caught up with the metadata, been unfenced
 * and rejoined the ISRs. */
TEST(tools_roll, waits_until_the_node_has_fully_recovered)
{
    struct cluster c;

    cluster_init(&c);
    CHECK(next(&c) == ROLL_RESTART && c.step.node == 2);
    CHECK(next(&c) == ROLL_WAIT && strstr(c.step.why, "hasn't registered again"));
    c.brokers[1].epoch = 50;
    c.brokers[1].fenced = true;
    c.voters[1].caught_up_ms = c.view.now_ms - 1;
    isr_set(&c, 1); /* only node 1 is in sync */
    CHECK(next(&c) == ROLL_WAIT && strstr(c.step.why, "hasn't caught up"));
    c.voters[1].caught_up_ms = c.view.now_ms;
    CHECK(next(&c) == ROLL_WAIT && strstr(c.step.why, "fenced"));
    c.brokers[1].fenced = false;
    CHECK(next(&c) == ROLL_WAIT && strstr(c.step.why, "orders-0 on node 2 isn't in the ISR"));
    isr_set(&c, COPIES);
    CHECK(next(&c) == ROLL_RESTART && c.step.node == 3);
}

/* A voter that returns with a new disk leaves the voters for a while. A rolling restart waits until it is one again. */
TEST(tools_roll, waits_until_a_voter_has_its_vote_back)
{
    struct cluster c;

    cluster_init(&c);
    c.view.controller = 2;
    CHECK(next(&c) == ROLL_RESTART && c.step.node == 1);
    restart_finish(&c, 1);
    c.view.voters = c.voters + 1;
    c.view.n_voters = VOTERS - 1;
    CHECK(next(&c) == ROLL_WAIT && strstr(c.step.why, "node 1 hasn't become a voter again"));
    c.view.voters = c.voters;
    c.view.n_voters = VOTERS;
    CHECK(next(&c) == ROLL_RESTART && c.step.node == 3);
}

/* A rolling restart doesn't stop a node while that would leave a partition with fewer in-sync replicas than min.insync.replicas. */
TEST(tools_roll, waits_for_min_insync_replicas)
{
    struct cluster c;

    cluster_init(&c);
    isr_set(&c, 2); /* nodes 1 and 2 */
    CHECK(next(&c) == ROLL_WAIT &&
          strstr(c.step.why, "orders-0 has 1 in-sync replicas without node 2, and needs 2"));
    isr_set(&c, COPIES);
    CHECK(next(&c) == ROLL_RESTART);
}

/* If a partition can never spare a replica (min.insync.replicas equals its replication factor), a rolling restart goes ahead instead of
 * waiting forever. */
TEST(tools_roll, does_not_wait_for_partitions_that_need_every_replica)
{
    struct cluster c;

    cluster_init(&c);
    CHECK(!roll_makes_unavailable(&c.partition, 2));
    c.partition.min_isr = 3;
    CHECK(roll_makes_unavailable(&c.partition, 2) && !roll_makes_unavailable(&c.partition, 4));
    CHECK(next(&c) == ROLL_RESTART);
    c.partition.min_isr = 1;
    c.partition.n = 1;
    CHECK(roll_makes_unavailable(&c.partition, 1) && !roll_makes_unavailable(&c.partition, 2));
}

/* A rolling restart stops a controller only if the other controllers form a caught-up majority. A broker-only node may restart
 * regardless. */
TEST(tools_roll, waits_for_a_majority_of_controllers)
{
    struct cluster c;

    cluster_init(&c);
    c.voters[2].caught_up_ms = c.view.now_ms - ROLL_SILENCE_MS - 1;
    CHECK(next(&c) == ROLL_WAIT && strstr(c.step.why, "only 1 of the 2 other controllers"));
    c.roll.left[0] = 4;
    c.roll.n_left = 1;
    CHECK(next(&c) == ROLL_RESTART && c.step.node == 4);
}

/* Kafka reports no broker epochs, and may show a killed broker as in sync. So only a view from the new process ends the wait. */
TEST(tools_roll, without_epochs_waits_for_a_view_from_the_new_process)
{
    struct cluster c;

    cluster_init(&c);
    c.brokers[1].epoch = -1;
    CHECK(next(&c) == ROLL_RESTART && c.step.node == 2);
    CHECK(next(&c) == ROLL_WAIT && strstr(c.step.why, "hasn't registered again"));
    c.roll.from_new_process = true;
    CHECK(next(&c) == ROLL_RESTART && c.step.node == 3);
}

static void replacement_init(struct cluster *c)
{
    cluster_init(c);
    c->roll.program = PROGRAM_WEIR;
    for (int i = 0; i < NODES; i++)
        c->brokers[i].program = PROGRAM_KAFKA;
}

/* A broker that has restarted as the old program doesn't count as replaced. */
TEST(tools_roll, waits_for_the_new_program)
{
    struct cluster c;

    replacement_init(&c);
    CHECK(next(&c) == ROLL_RESTART && c.step.node == 2);
    restart_finish(&c, 2);
    c.roll.from_new_process = true;
    CHECK(next(&c) == ROLL_WAIT && strstr(c.step.why, "still runs Kafka"));
    c.brokers[1].program = PROGRAM_WEIR;
    c.roll.from_new_process = false;
    CHECK(next(&c) == ROLL_WAIT && !strstr(c.step.why, "still runs"));
    c.roll.from_new_process = true;
    CHECK(next(&c) == ROLL_RESTART && c.step.node == 3);
}

/* Only a broker that is being replaced is expected to wait for the end of its old session. */
TEST(tools_roll, expects_a_replacement_to_outlast_kafkas_session)
{
    enum { KAFKA_SESSION_MS = 9000 };
    struct cluster c;

    replacement_init(&c);
    CHECK(roll_usual_wait_ms(&c.roll) < KAFKA_SESSION_MS);
    CHECK(next(&c) == ROLL_RESTART);
    CHECK(roll_usual_wait_ms(&c.roll) > 2 * KAFKA_SESSION_MS);
}

/* A broker that is down is replaced first, even if its partitions are short of replicas. */
TEST(tools_roll, replaces_a_fenced_broker_first)
{
    struct cluster c;

    replacement_init(&c);
    c.brokers[2].fenced = true;
    isr_set(&c, 1);
    CHECK(next(&c) == ROLL_RESTART && c.step.node == 3);
}

/* After an interruption, no broker stops while the previous one is silent or catches up, even if min.insync.replicas allows it. */
TEST(tools_roll, waits_for_a_broker_that_an_earlier_run_has_replaced)
{
    struct cluster c;

    replacement_init(&c);
    c.partition.min_isr = 1;
    c.brokers[2].program = PROGRAM_UNKNOWN;
    CHECK(next(&c) == ROLL_WAIT && strstr(c.step.why, "doesn't respond"));
    c.brokers[2].program = PROGRAM_WEIR;
    isr_set(&c, 2);
    CHECK(next(&c) == ROLL_WAIT && strstr(c.step.why, "isn't in its ISR"));
    isr_set(&c, COPIES);
    CHECK(next(&c) == ROLL_RESTART && c.step.node == 2);
}

/* A replica that is still being copied to a node holds up no restart, and makes no other replica dispensable. */
TEST(tools_roll, does_not_count_a_replica_that_is_being_added)
{
    struct cluster c;

    cluster_init(&c);
    c.replicas[1] = (struct view_replica){.broker = 2, .adding = true};
    CHECK(roll_makes_unavailable(&c.partition, 1) && !roll_makes_unavailable(&c.partition, 2));
    CHECK(next(&c) == ROLL_RESTART && c.step.node == 2);
    restart_finish(&c, 2);
    CHECK(next(&c) == ROLL_RESTART && c.step.node == 3);
}
