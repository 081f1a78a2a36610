/* Three whole nodes, of which one is unhealthy: clients are served again soon. tests/unit/metadata/test_give_way.c tests the rules. */
#include "broker/node/reports.h"
#include "metadata/broker_health.h"
#include "proto/schema/NodeStatus.h"
#include "proto/schema/Produce.h"
#include "tests/sim/bottlenecks.h"
#include "tests/unit/broker/support/replicated_topic.h"

/* Until acks=all succeeds again. A hang is found after log.dir.hang.timeout.ms, and an active controller then needs 2 s to hand over. */
enum { FULL_MS = 1000, HANGING_MS = 7000, CUT_MS = 6000 };

struct world {
    struct three_nodes nodes;
    struct uuid topic;
    int sick;    /* the index of the node that is unhealthy */
    int witness; /* of another one, whose metadata the test reads */
};

static const struct image_partition *partition(const struct world *w)
{
    return image_partition(
        image_topic_by_id(control_image(weir_node_control(w->nodes.v[w->witness])), w->topic), 0);
}

static bool is_sick_node_in_isr(void *arg)
{
    const struct world *w = arg;

    return ids_has(partition_isr(partition(w)), w->sick + 1);
}

/* Sends one batch with acks=all to the leader. A client that hears nothing gives up when the metadata names another leader. */
static bool produce(struct world *w)
{
    struct three_nodes *n = &w->nodes;
    int i = partition(w)->leader - 1;
    struct ProduceRequest *in = three_nodes_produce_in(n, i, w->topic, 0, -1, 40); /* more than a page */
    const struct ProduceResponse *out;

    in->timeout_ms = 30000;
    three_nodes_send(n, i, in);
    do
        three_nodes_run(n, 20);
    while (!n->responded[i] && partition(w)->leader == i + 1);
    out = n->requests[i].out;
    return n->responded[i] && out && out->responses.v[0].partition_responses.v[0].error_code == 0;
}

/* Produces for that long, and returns the longest time without an acknowledgement. */
static int64_t longest_gap_ms(struct world *w, int64_t ms)
{
    struct sim *sim = w->nodes.sim;
    int64_t last = sim_now(sim), end = last + ms * NS_PER_MS, longest = 0;

    while (sim_now(sim) < end) {
        bool acknowledged = produce(w);

        if (sim_now(sim) - last > longest)
            longest = sim_now(sim) - last;
        if (acknowledged)
            last = sim_now(sim);
    }
    return longest / NS_PER_MS;
}

struct roles {
    bool leads;    /* the sick node leads the partition */
    bool controls; /* it is the active controller */
};
static const struct roles ROLES[] = {{true, false}, {true, true}, {false, false}, {false, true}};

/* Topic t has three replicas, needs two of them, and syncs each append. Node 0 leads it. */
static void create_topic(struct world *w)
{
    w->witness = (w->sick + 1) % N;
    w->topic = three_nodes_topic(&w->nodes, 1, N, SETTING_MIN_ISR, "2");
    three_nodes_set(&w->nodes, "log.durable", "true");
    three_nodes_run(&w->nodes, 100);
}

static void world_init(struct world *w, struct roles roles)
{
    w->sick = roles.leads ? 0 : 1;
    for (uint64_t seed = 1;; seed++) {
        three_nodes_init(&w->nodes, seed);
        if ((three_nodes_leader(&w->nodes) == w->sick) == roles.controls)
            break;
        three_nodes_drop(&w->nodes);
    }
    create_topic(w);
    CHECK(produce(w));
}

static void fill_disk(struct world *w, int i)
{
    sim_disk_limit(w->nodes.sim, i + 1, sim_disk_used(w->nodes.sim, i + 1));
}

static int64_t count_log_lines(const struct world *w, enum trace_id id)
{
    int64_t n = 0;

    for (int i = 0; i < N; i++)
        n += three_nodes_log_count(&w->nodes, i, id);
    return n;
}

/* A node whose disk is full, metadata and all, gives way with one change and one log line. It returns when it has room again. */
TEST_LONG_EACH(sick_node, a_full_disk_costs_clients_a_moment, ROLES)
{
    struct world w;
    int32_t epoch;

    world_init(&w, *row);
    epoch = partition(&w)->partition_epoch;
    fill_disk(&w, w.sick);
    CHECK(longest_gap_ms(&w, 10000) < FULL_MS);
    CHECK(!is_sick_node_in_isr(&w));
    CHECK_EQ(partition(&w)->partition_epoch, epoch + 2); /* the second is the leader's confirmation */
    CHECK_EQ(count_log_lines(&w, TR_replicas_gave_way), 1);
    sim_disk_limit(w.nodes.sim, w.sick + 1, -1);
    CHECK(sim_run(w.nodes.sim, is_sick_node_in_isr, &w, 30 * NS_PER_S));
    three_nodes_drop(&w.nodes);
}

/* A node whose disk hangs, metadata and all, gives way. It returns when the disk works again. */
TEST_EACH(sick_node, a_hanging_disk_costs_clients_a_few_seconds, ROLES)
{
    struct world w;

    world_init(&w, *row);
    sim_disk_slow(w.nodes.sim, w.sick + 1, "/", SIM_FOREVER, sim_now(w.nodes.sim) + 15 * NS_PER_S);
    CHECK(longest_gap_ms(&w, 14000) < HANGING_MS);
    CHECK(!is_sick_node_in_isr(&w));
    CHECK(sim_run(w.nodes.sim, is_sick_node_in_isr, &w, 30 * NS_PER_S));
    three_nodes_drop(&w.nodes);
}

/* The active controller hands over early, because another change waits for its hanging disk. It then can't report the hang, and gives way
 * all the same. */
TEST(sick_node, a_former_controller_whose_disk_hangs_gives_way)
{
    struct world w;

    world_init(&w, ROLES[1]);
    sim_disk_slow(w.nodes.sim, w.sick + 1, "/", SIM_FOREVER, sim_now(w.nodes.sim) + 15 * NS_PER_S);
    three_nodes_create_begin(&w.nodes, 2);
    CHECK(longest_gap_ms(&w, 14000) < HANGING_MS);
    CHECK(sim_run(w.nodes.sim, is_sick_node_in_isr, &w, 30 * NS_PER_S));
    three_nodes_drop(&w.nodes);
}

static const struct {
    int sick; /* node 1 becomes the leader */
    bool hangs;
} JOURNALS[] = {{1, false}, {1, true}, {2, false}, {2, true}};
static const char JOURNAL[] = "/meta/weir-epoch-journal";

/* A node that can't store a new leader epoch gives way, though its logs and its metadata work. It returns when it can. */
TEST_EACH(sick_node, an_unwritable_epoch_journal_costs_clients_a_few_seconds, JOURNALS)
{
    struct world w;

    world_init(&w, ROLES[0]);
    w.sick = row->sick;
    if (row->hangs)
        sim_disk_hang(w.nodes.sim, w.sick + 1, JOURNAL, true);
    else
        sim_disk_break(w.nodes.sim, w.sick + 1, JOURNAL);
    report_replica_damage(w.nodes.v[0]->node, (struct partition_id){w.topic, 0}, REPLICA_DAMAGED);
    three_nodes_run(&w.nodes, 300);
    CHECK_EQ(partition(&w)->leader, 2);
    report_replica_damage(w.nodes.v[0]->node, (struct partition_id){w.topic, 0}, REPLICA_WHOLE);
    CHECK(longest_gap_ms(&w, 14000) < HANGING_MS);
    CHECK(!is_sick_node_in_isr(&w));
    sim_disk_hang(w.nodes.sim, w.sick + 1, NULL, false);
    sim_disk_break(w.nodes.sim, w.sick + 1, NULL);
    CHECK(sim_run(w.nodes.sim, is_sick_node_in_isr, &w, 30 * NS_PER_S));
    three_nodes_drop(&w.nodes);
}

/* A broker finds its disk full when a write fails. So if all disks are full, each replica leads at most once, and then nothing moves. */
TEST(sick_node, the_partition_comes_to_rest_if_all_disks_are_full)
{
    struct world w;
    int32_t epoch;

    world_init(&w, ROLES[0]);
    for (int i = 0; i < N; i++)
        fill_disk(&w, i);
    CHECK(longest_gap_ms(&w, 10000) >= 10000);
    CHECK(partition(&w)->leader_epoch < N && partition(&w)->n_isr == N);
    epoch = partition(&w)->partition_epoch;
    CHECK(longest_gap_ms(&w, 30000) >= 30000);
    CHECK_EQ(partition(&w)->partition_epoch, epoch);
    for (int i = 0; i < N; i++)
        sim_disk_limit(w.nodes.sim, i + 1, -1);
    CHECK(longest_gap_ms(&w, 10000) < FULL_MS);
    three_nodes_drop(&w.nodes);
}

/* The followers can't reach the leader's listener, while its connections to the controller work. It hands over, and isn't preferred again. */
TEST(sick_node, an_unreachable_leader_hands_over_for_good)
{
    static const char *const own[N] = {"advertised.listeners=PLAINTEXT://10.0.0.1:9999",
                                       "leader.imbalance.check.interval.seconds=5",
                                       "leader.imbalance.check.interval.seconds=5"};
    struct world w = {.sick = 0};

    three_nodes_init_each(&w.nodes, 1, own);
    create_topic(&w);
    CHECK(longest_gap_ms(&w, 10000) < CUT_MS);
    three_nodes_run(&w.nodes, 60000);
    CHECK(!is_sick_node_in_isr(&w));
    CHECK_EQ(partition(&w)->partition_epoch, 2); /* the change, and the new leader's confirmation */
    CHECK(count_log_lines(&w, TR_isr_proposed) <= 1);
    three_nodes_drop(&w.nodes);
}

static bool has_other_leader(void *arg)
{
    const struct world *w = arg;

    return partition(w)->leader != w->sick + 1;
}

/* An unreachable leader stays in the ISR if min.insync.replicas needs it. Its successor still begins without waiting for a handover. */
TEST(sick_node, an_unreachable_leader_in_the_isr_is_not_awaited)
{
    struct world w;

    world_init(&w, ROLES[0]);
    three_nodes_set(&w.nodes, SETTING_MIN_ISR, "3");
    sim_partition_port(w.nodes.sim, w.sick + 1, N, WEIR_NODE_PORT);
    CHECK(sim_run(w.nodes.sim, has_other_leader, &w, CUT_MS * NS_PER_MS));
    CHECK(is_sick_node_in_isr(&w));
    const int successor = partition(&w)->leader - 1;

    three_nodes_run(&w.nodes, 20);
    three_nodes_send(&w.nodes, successor, three_nodes_produce_in(&w.nodes, successor, w.topic, 0, 1, 1));
    CHECK(sim_run(w.nodes.sim, three_nodes_has_response, &w.nodes.responded[successor], 100 * NS_PER_MS));
    CHECK_EQ(three_nodes_produce_error(&w.nodes, successor), E_OK);
    three_nodes_drop(&w.nodes);
}

/* Gives the sick node's serving loops that much work, and waits for a further 20 s. */
static void keep_busy(struct world *w, int seconds)
{
    sim_processor(w->nodes.sim, w->sick + 1, 1);
    sim_processor_add_work(w->nodes.sim, w->sick + 1, seconds * NS_PER_S);
    three_nodes_run(&w->nodes, (seconds + 20) * 1000);
}

/* A leader whose loops are silent for 8 s because they have work is neither blocked nor cut off. Moving its partitions would be more work. */
TEST(sick_node, a_busy_leader_keeps_its_partitions)
{
    struct world w;

    world_init(&w, ROLES[0]);
    const int32_t partition_epoch = partition(&w)->partition_epoch;

    keep_busy(&w, 8);
    CHECK(count_log_lines(&w, TR_leader_unreachable) > 0);
    CHECK_EQ(partition(&w)->partition_epoch, partition_epoch);
    CHECK(produce(&w));
    three_nodes_drop(&w.nodes);
}

/* One busy moment is no excuse for long: a leader that is cut off right afterwards hands over while it still has an ISR. */
TEST(sick_node, a_leader_that_was_busy_gives_way_when_cut_off)
{
    struct world w;

    world_init(&w, ROLES[0]);
    sim_processor(w.nodes.sim, w.sick + 1, 1);
    sim_processor_add_work(w.nodes.sim, w.sick + 1, 2 * NS_PER_S);
    three_nodes_run(&w.nodes, 3000);
    sim_partition_port(w.nodes.sim, w.sick + 1, N, WEIR_NODE_PORT);
    CHECK(sim_run(w.nodes.sim, has_other_leader, &w, 20 * NS_PER_S));
    three_nodes_drop(&w.nodes);
}

/* A write of the epoch journal that only waits for a busy serving loop doesn't count as stuck. */
TEST(sick_node, a_busy_loop_blocks_no_epoch_journal)
{
    struct world w;

    world_init(&w, ROLES[0]);
    w.sick = 2;
    sim_disk_hang(w.nodes.sim, w.sick + 1, JOURNAL, true);
    report_replica_damage(w.nodes.v[0]->node, (struct partition_id){w.topic, 0}, REPLICA_DAMAGED);
    three_nodes_run(&w.nodes, 300);
    three_nodes_send(&w.nodes, 1, three_nodes_produce_in(&w.nodes, 1, w.topic, 0, 1, 1));
    three_nodes_run(&w.nodes, 300);
    sim_disk_hang(w.nodes.sim, w.sick + 1, NULL, false);
    keep_busy(&w, 8);
    CHECK_EQ(count_log_lines(&w, TR_epoch_journal_blocked), 0);
    three_nodes_drop(&w.nodes);
}

/* Work is an excuse for 30 s at most, so a loop that never ends its callback loses its partitions. */
TEST(sick_node, a_leader_that_stays_busy_gives_way)
{
    struct world w;

    world_init(&w, ROLES[0]);
    keep_busy(&w, 32);
    CHECK(partition(&w)->leader != w.sick + 1);
    three_nodes_drop(&w.nodes);
}

/* If the network between the leader and one follower is cut, the follower leaves the ISR, and returns when the network does. */
TEST(sick_node, a_follower_that_is_cut_off_does_not_unseat_the_leader)
{
    struct world w;

    world_init(&w, ROLES[0]);
    w.witness = three_nodes_leader(&w.nodes);
    w.sick = N - w.witness;
    sim_partition(w.nodes.sim, 1, w.sick + 1, true);
    CHECK(longest_gap_ms(&w, 10000) < CUT_MS);
    CHECK(!is_sick_node_in_isr(&w));
    sim_heal(w.nodes.sim);
    CHECK(sim_run(w.nodes.sim, is_sick_node_in_isr, &w, 30 * NS_PER_S));
    CHECK_EQ(partition(&w)->leader_epoch, 0);
    three_nodes_drop(&w.nodes);
}

/* ---- slow is not cut off ---- */

/* Each node follows both others on several loops. No node is fenced for a pause. */
static void world_init_busy(struct world *w)
{
    static const char *const settings[] = {"broker.session.timeout.ms=60000", "num.serving.threads=4"};

    *w = (struct world){0};
    three_nodes_init_with(&w->nodes, 1, settings, 2);
    (void)three_nodes_request(
        &w->nodes, 0,
        WIRE_BUILD(&w->nodes.requests[0], CreateTopics, .topic = "t", .partitions = 24, .replicas = N));
    three_nodes_run(&w->nodes, 2000);
    w->witness = three_nodes_leader(&w->nodes);
    w->sick = (w->witness + 1) % N;
}

struct dialled {
    int from, to;
    uint64_t newest; /* connection */
    int n;
};

static void count_connections(void *arg, uint64_t conn, int from, int to, uint16_t port, bool dialler,
                              struct slice bytes)
{
    struct dialled *d = arg;

    if (dialler && from == d->from && to == d->to && port == WEIR_NODE_PORT && conn > d->newest) {
        d->newest = conn;
        d->n++;
    }
}

/* A follower opens one connection to probe a silent leader, however many of its loops wait for that leader. */
TEST(sick_node, a_broker_probes_a_silent_leader_once)
{
    struct world w;
    struct dialled dialled;

    world_init_busy(&w);
    dialled = (struct dialled){.from = w.witness + 1, .to = w.sick + 1};
    sim_tap_set(w.nodes.sim, count_connections, &dialled);
    three_nodes_run(&w.nodes, 1000);
    dialled.n = 0;
    sim_pause(w.nodes.sim, w.sick + 1, true);
    three_nodes_run(&w.nodes, 1900);
    CHECK_EQ(dialled.n, 1);
    sim_tap_set(w.nodes.sim, NULL, NULL);
    sim_pause(w.nodes.sim, w.sick + 1, false);
    three_nodes_drop(&w.nodes);
}

/* A follower that itself runs only now and then reports no leader as unreachable, until it has been awake for the whole wait. */
TEST(sick_node, a_starved_follower_accuses_nobody)
{
    struct world w;

    world_init_busy(&w);
    sim_partition_port(w.nodes.sim, w.sick + 1, N, WEIR_NODE_PORT);
    for (int i = 0; i < 10; i++) {
        sim_pause(w.nodes.sim, w.sick + 1, true);
        three_nodes_run(&w.nodes, 1100);
        sim_pause(w.nodes.sim, w.sick + 1, false);
        three_nodes_run(&w.nodes, 50);
    }
    CHECK_EQ(three_nodes_log_count(&w.nodes, w.sick, TR_leader_unreachable), 0);
    three_nodes_run(&w.nodes, 4000);
    CHECK(three_nodes_log_count(&w.nodes, w.sick, TR_leader_unreachable) > 0);
    three_nodes_drop(&w.nodes);
}

struct stall {
    bool includes_controller; /* the active controller is one of the two nodes that stall */
    int64_t ms;
};
static const struct stall STALLS[] = {{true, 3500},  {false, 3500}, {true, 8000},
                                      {false, 8000}, {true, 40000}, {false, 40000}};

/* If two of three nodes stall, the third reports neither of them, and stays unfenced and in its ISRs. */
TEST_EACH(sick_node, the_only_node_that_has_not_stalled_is_not_blamed, STALLS)
{
    struct world w;

    world_init_busy(&w);
    const int healthy = row->includes_controller ? w.sick : w.witness;

    for (int i = 0; i < N; i++)
        sim_pause(w.nodes.sim, i + 1, i != healthy);
    three_nodes_run(&w.nodes, row->ms);
    for (int i = 0; i < N; i++)
        sim_pause(w.nodes.sim, i + 1, false);
    three_nodes_run(&w.nodes, 12000);
    CHECK_EQ(count_log_lines(&w, TR_replicas_gave_way), 0);
    CHECK_EQ(count_log_lines(&w, TR_leader_unreachable), 0);
    CHECK_EQ(count_log_lines(&w, TR_broker_fenced), 0);
    three_nodes_drop(&w.nodes);
}

/* If no broker can fetch from any other, the controller moves nothing, and a broker's status says why. */
TEST(sick_node, nothing_moves_if_all_brokers_seem_cut_off)
{
    struct world w;
    struct NodeStatusRequest *in;
    const struct NodeStatusResponse *status;

    world_init_busy(&w);
    for (int id = 1; id <= N; id++)
        sim_partition_port(w.nodes.sim, id, N, WEIR_NODE_PORT);
    three_nodes_run(&w.nodes, 15000);
    CHECK_EQ(count_log_lines(&w, TR_replicas_gave_way), 0);
    CHECK_EQ(count_log_lines(&w, TR_cuts_wait), N);
    in = wire_in(&w.nodes.requests[0], API_NodeStatus);
    in->node_id = 1;
    in->brief = true;
    status = three_nodes_request(&w.nodes, 0, in);
    CHECK_EQ(status->cut_wait, CUT_WAIT_MOST_ACCUSED);
    three_nodes_drop(&w.nodes);
}

/* ---- proposals that must not be accepted ---- */

/* Node 0 leads the partition, node 1 is the active controller, and node 2 is the sick one. Nobody is fenced. */
static void world_init_apart(struct world *w)
{
    static const char *const settings[] = {"broker.session.timeout.ms=60000",
                                           "controller.socket.timeout.ms=1000"};

    w->sick = 2;
    for (uint64_t seed = 1;; seed++) {
        three_nodes_init_with(&w->nodes, seed, settings, 2);
        if (three_nodes_leader(&w->nodes) == 1)
            break;
        three_nodes_drop(&w->nodes);
    }
    create_topic(w);
    CHECK(produce(w));
}

static void report_damage(struct world *w, enum replica_damage damage)
{
    report_replica_damage(w->nodes.v[w->sick]->node, (struct partition_id){w->topic, 0}, damage);
}

static bool has_proposed_again(void *arg)
{
    return count_log_lines(arg, TR_isr_proposed_quietly) > 0;
}

/* The metrics count a proposal that the controller refuses as a failed change of the ISR, and not as an expansion. */
TEST(sick_node, a_refused_proposal_counts_as_failed)
{
    struct world w;
    uint64_t failed = 0, expanded = 0;

    world_init_apart(&w);
    for (int i = 0; i < 3; i++)
        expanded -= three_nodes_log_count(&w.nodes, i, TR_isr_expansion_accepted);
    report_damage(&w, REPLICA_DAMAGED);
    three_nodes_run(&w.nodes, 10000);
    for (int i = 0; i < 3; i++) {
        failed += three_nodes_log_count(&w.nodes, i, TR_isr_change_failed);
        expanded += three_nodes_log_count(&w.nodes, i, TR_isr_expansion_accepted);
    }
    CHECK(failed > 0);
    CHECK_EQ(expanded, 0);
    three_nodes_drop(&w.nodes);
}

/* A proposal is held up in the network, and its repetition is refused. Records then commit without the follower. So the first request must
 * not add that follower when it arrives, though the follower is well by then. */
TEST(sick_node, a_late_copy_of_a_refused_proposal_is_not_accepted)
{
    struct world w;
    struct sim_link slow;

    world_init_apart(&w);
    report_damage(&w, REPLICA_DAMAGED);
    three_nodes_run(&w.nodes, 300);
    CHECK(!is_sick_node_in_isr(&w));
    CHECK(sim_run(w.nodes.sim, has_proposed_again, &w, 10 * NS_PER_S));
    slow = sim_link_plain(w.nodes.sim);
    slow.net = (struct sim_range){10 * NS_PER_S, 10 * NS_PER_S};
    sim_link(w.nodes.sim, 1, 2, &slow);
    three_nodes_run(&w.nodes, 2);
    sim_heal(w.nodes.sim);
    sim_partition(w.nodes.sim, 1, 3, true);
    three_nodes_run(&w.nodes, 1500);
    CHECK(produce(&w));
    report_damage(&w, REPLICA_WHOLE);
    three_nodes_run(&w.nodes, 100);
    sim_pause(w.nodes.sim, 3, true);
    CHECK(!sim_run(w.nodes.sim, is_sick_node_in_isr, &w, 15 * NS_PER_S));
    sim_pause(w.nodes.sim, 3, false);
    sim_heal(w.nodes.sim);
    CHECK(sim_run(w.nodes.sim, is_sick_node_in_isr, &w, 30 * NS_PER_S));
    three_nodes_drop(&w.nodes);
}
