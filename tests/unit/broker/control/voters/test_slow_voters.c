/* Whole nodes elect a controller, keep it, and accept writes, while their disks or their links stay slow. */
#include "base/trace.h"
#include "broker/control/controller/control.h"
#include "tests/check.h"
#include "tests/sim/clients/caller.h"
#include "tests/sim/node/weir_node.h"
#include <stdio.h>

#define THREE_VOTERS "controller.quorum.voters=1@10.0.0.1:9093,2@10.0.0.2:9093,3@10.0.0.3:9093"
#define FIVE_VOTERS  THREE_VOTERS ",4@10.0.0.4:9093,5@10.0.0.5:9093"
enum { NODES_MOST = 5, CLIENT = 9, PARTITIONS = 5, ELECTION_MS = 400 };

struct cluster {
    struct sim *sim;
    int voters, n; /* the nodes after the voters are only brokers */
    struct weir_node *nodes[NODES_MOST + 1];
    uint32_t down; /* a bit for each node that was crashed */
    struct caller client;
    void (*step)(struct cluster *t); /* what the client is doing; NULL: nothing */
    int topics;
};

/* ---- the client ---- */

static void run_client(struct caller *c)
{
    struct cluster *t = container_of(c, struct cluster, client);

    for (;; caller_sleep(c, 10 * NS_PER_MS)) {
        if (t->step)
            t->step(t);
        t->step = NULL;
    }
}

static bool has_step_ended(void *arg)
{
    return !((const struct cluster *)arg)->step;
}

static bool run_step(struct cluster *t, void (*step)(struct cluster *t), int64_t within_ms)
{
    t->step = step;
    return sim_run(t->sim, has_step_ended, t, within_ms * NS_PER_MS);
}

static void create_topic(struct cluster *t)
{
    char name[16];

    (void)snprintf(name, sizeof(name), "t%d", t->topics++);
    caller_create_topic(&t->client, name, PARTITIONS, 3, "min.insync.replicas=2");
}

static bool try_write(struct cluster *t, int32_t partition)
{
    struct caller *c = &t->client;
    const int leader = caller_leader(c, "t0", partition);

    if (t->down & 1u << leader)
        return false;
    struct ProduceRequest *in = wire_produce_in(&c->ask, -1, 5000);

    wire_produce_add(&c->ask, in, SLICE("t0"), partition, caller_batch(c, -1, 0, SLICE("value")));
    return caller_produce(c, leader, 9, in) >= 0;
}

static void write_to_all_partitions(struct cluster *t)
{
    for (int32_t partition = 0; partition < PARTITIONS; partition++)
        while (!try_write(t, partition))
            caller_sleep(&t->client, 50 * NS_PER_MS);
}

/* ---- the nodes ---- */

static void cluster_init(struct cluster *t, uint64_t seed, int voters, int n)
{
    const char *sets[] = {voters == 3 ? THREE_VOTERS : FIVE_VOTERS};

    *t = (struct cluster){.sim = sim_new(seed), .voters = voters, .n = n};
    for (int i = 1; i <= n; i++)
        t->nodes[i] =
            weir_node_new_as(t->sim, i, i <= voters ? WEIR_NODE_BOTH : WEIR_NODE_BROKER, 1, sets, 1);
    struct io *io = sim_node(t->sim, CLIENT);

    caller_start(&t->client, t->sim, io, loop_start(io, LOOP_NET, "client"), n, run_client);
    t->client.absent = &t->down;
}

static bool are_all_ready(void *arg)
{
    const struct cluster *t = arg;

    for (int i = 1; i <= t->n; i++)
        if (!weir_node_ready(t->nodes[i]))
            return false;
    return true;
}

static void cluster_start(struct cluster *t)
{
    for (int i = 1; i <= t->n; i++)
        weir_node_start(t->nodes[i]);
    CHECK(sim_run(t->sim, are_all_ready, t, 90 * NS_PER_S));
}

/* Starts the nodes, and writes to a new topic. */
static void cluster_form(struct cluster *t)
{
    cluster_start(t);
    CHECK(run_step(t, create_topic, 30000));
    CHECK(run_step(t, write_to_all_partitions, 30000));
}

static void cluster_drop(struct cluster *t)
{
    sim_crash(t->sim, CLIENT, SIM_PROCESS);
    caller_drop(&t->client);
    for (int i = 1; i <= t->n; i++)
        weir_node_drop(t->nodes[i]);
    sim_drop(t->sim);
}

static struct quorum_view view_of(const struct cluster *t, int i)
{
    const struct control *c = weir_node_control(t->nodes[i]);

    return c ? control_quorum_view(c) : (struct quorum_view){.leader = -1};
}

/* Returns the active controller, or 0. */
static int controller(const struct cluster *t)
{
    for (int i = 1; i <= t->voters; i++)
        if (view_of(t, i).leader == i)
            return i;
    return 0;
}

static bool has_controller(void *arg)
{
    return controller(arg) > 0;
}

static int64_t log_count(const struct cluster *t, int i, enum trace_id id)
{
    return (int64_t)trace_count(io_trace(t->nodes[i]->io), id);
}

static void crash(struct cluster *t, int i, enum sim_crash how)
{
    weir_node_crash(t->nodes[i], how);
    t->down |= 1u << i;
}

static void set_sync_ms(struct cluster *t, int i, int64_t ms)
{
    sim_disk_speed(t->sim, i, ms > 0 ? &(struct sim_range){ms * NS_PER_MS, ms * NS_PER_MS} : NULL);
}

static void set_latency_ms(struct cluster *t, int64_t ms)
{
    struct sim_link link = sim_link_plain(t->sim);

    link.net = (struct sim_range){ms * NS_PER_MS, ms * NS_PER_MS};
    for (int from = 1; from <= t->n; from++)
        for (int to = 1; to <= t->n; to++)
            if (from != to)
                sim_link(t->sim, from, to, &link);
}

/* ---- slow disks ---- */

static const enum sim_crash deaths[] = {SIM_PROCESS, SIM_POWER};

/* While every sync takes 500 ms, a new cluster forms, and writes resume within 30 s of the controller's death. */
TEST_EACH(slow_voters, writes_resume_after_the_controller_dies, deaths)
{
    struct cluster t;

    cluster_init(&t, 1, 3, 4);
    for (int i = 1; i <= t.n; i++)
        set_sync_ms(&t, i, 500);
    cluster_form(&t);
    crash(&t, controller(&t), *row);
    CHECK(run_step(&t, write_to_all_partitions, 30000));
    cluster_drop(&t);
}

struct survivors {
    int voters;
    enum sim_crash how;
    int sync_ms[NODES_MOST - 1]; /* of the voters that survive, in the order of their ids */
};

static const struct survivors survivors[] = {
    {3, SIM_PROCESS, {0, 500}},         {3, SIM_PROCESS, {500, 0}},
    {3, SIM_POWER, {0, 500}},           {3, SIM_POWER, {500, 500}},
    {3, SIM_PROCESS, {3000, 3000}},     {5, SIM_PROCESS, {0, 0, 1000, 1000}},
    {5, SIM_POWER, {0, 0, 1000, 1000}}, {5, SIM_PROCESS, {0, 300, 1000, 1000}},
};

/* An election isn't begun again because a voter is still storing its vote, however long that takes, and whichever voters are slow. */
TEST_EACH(slow_voters, an_election_waits_for_slow_disks, survivors)
{
    struct cluster t;

    cluster_init(&t, 2, row->voters, row->voters);
    cluster_form(&t);
    const int dead = controller(&t), epoch = view_of(&t, dead).epoch;

    for (int i = 1, at = 0; i <= t.n; i++)
        if (i != dead)
            set_sync_ms(&t, i, row->sync_ms[at++]);
    crash(&t, dead, row->how);
    CHECK(sim_run(t.sim, has_controller, &t, 30 * NS_PER_S));
    /* After a silent death, a second candidate may stand while the first one stores its vote. That can split five voters, once. */
    const bool may_split = row->voters == 5 && row->how == SIM_POWER;

    CHECK(view_of(&t, controller(&t)).epoch <= epoch + 1 + may_split);
    cluster_drop(&t);
}

/* A controller whose disk is as slow as all others stays the controller, and commits a change in a few syncs. */
TEST(slow_voters, a_controller_with_a_slow_disk_stays)
{
    struct cluster t;

    cluster_init(&t, 3, 3, 3);
    cluster_form(&t);
    const int first = controller(&t), epoch = view_of(&t, first).epoch;

    for (int i = 1; i <= t.n; i++)
        set_sync_ms(&t, i, 500);
    const int64_t began = sim_now(t.sim);

    for (int i = 0; i < 20; i++)
        CHECK(run_step(&t, create_topic, 10000));
    CHECK_EQ(view_of(&t, first).epoch, epoch);
    CHECK(sim_now(t.sim) - began < 20 * 1200 * NS_PER_MS);
    cluster_drop(&t);
}

static bool do_all_vote(void *arg)
{
    const struct cluster *t = arg;
    const struct quorum_view v = controller(t) ? view_of(t, controller(t)) : (struct quorum_view){0};
    int voting = 0;

    for (int i = 0; i < v.n_voters; i++) {
        const struct quorum_view own = view_of(t, v.voters[i]);

        voting += v.progress[i].votes && own.leader > 0 && !own.observes;
    }
    return voting == t->voters;
}

static const int slow_syncs_ms[] = {500, 1000};

/* A voter with a new disk gets its vote back at the first attempt, although its disk is slow. */
TEST_EACH(slow_voters, a_new_voter_with_a_slow_disk_is_added, slow_syncs_ms)
{
    struct cluster t;

    cluster_init(&t, 7, 3, 3);
    cluster_form(&t);
    const int replaced = controller(&t) % 3 + 1;

    weir_node_crash(t.nodes[replaced], SIM_PROCESS);
    weir_node_new_disk(t.nodes[replaced]);
    for (int i = 1; i <= t.n; i++)
        set_sync_ms(&t, i, *row);
    weir_node_start(t.nodes[replaced]);
    CHECK(sim_run(t.sim, do_all_vote, &t, 60 * NS_PER_S));
    CHECK_EQ(log_count(&t, controller(&t), TR_voter_late), 0);
    cluster_drop(&t);
}

/* ---- slow links ---- */

/* A cluster forms, and keeps its controller and its brokers, although a round trip takes a second. Setting up a connection then takes longer
 * than the timeouts of the requests between nodes. */
TEST(slow_voters, a_cluster_forms_on_slow_links)
{
    struct cluster t;

    cluster_init(&t, 8, 3, 4);
    set_latency_ms(&t, 500);
    cluster_start(&t);
    (void)sim_run(t.sim, NULL, NULL, 10 * NS_PER_S);
    const int first = controller(&t);

    CHECK(first > 0);
    const int64_t fenced = log_count(&t, first, TR_broker_fenced);
    const int64_t fetch_sources = log_count(&t, 4, TR_metadata_fetch_from);

    (void)sim_run(t.sim, NULL, NULL, 20 * NS_PER_S);
    CHECK_EQ(controller(&t), first);
    CHECK_EQ(log_count(&t, first, TR_broker_fenced), fenced);
    CHECK_EQ(log_count(&t, 4, TR_metadata_fetch_from), fetch_sources);
    cluster_drop(&t);
}

/* A controller is elected although a round trip takes three election timeouts. */
TEST_EACH(slow_voters, an_election_ends_on_slow_links, deaths)
{
    struct cluster t;

    cluster_init(&t, 4, 3, 3);
    cluster_form(&t);
    set_latency_ms(&t, 600);
    crash(&t, controller(&t), *row);
    CHECK(sim_run(t.sim, has_controller, &t, 30 * NS_PER_S));
    cluster_drop(&t);
}

/* ---- and fast again ---- */

/* Once an election has succeeded, the next one begins after the usual timeout, however many elections had failed before. */
TEST(slow_voters, the_timeout_is_short_again_after_a_success)
{
    struct cluster t;

    cluster_init(&t, 5, 5, 5);
    cluster_form(&t);
    const int epoch = view_of(&t, 1).epoch;

    set_latency_ms(&t, 600);
    crash(&t, controller(&t), SIM_PROCESS);
    CHECK(sim_run(t.sim, has_controller, &t, 60 * NS_PER_S));
    CHECK(view_of(&t, controller(&t)).epoch >= epoch + 3);
    sim_heal(t.sim);
    CHECK(run_step(&t, create_topic, 10000));
    crash(&t, controller(&t), SIM_POWER);
    CHECK(sim_run(t.sim, has_controller, &t, (2 * ELECTION_MS + 50) * NS_PER_MS));
    cluster_drop(&t);
}

/* A candidate that finds no majority stays in its epoch, and there is a controller as soon as a second voter is back. */
TEST(slow_voters, a_long_time_without_a_majority_slows_no_election)
{
    struct cluster t;

    cluster_init(&t, 6, 3, 3);
    cluster_form(&t);
    const int dead = controller(&t), epoch = view_of(&t, dead).epoch;
    const int candidate = dead == 1 ? 2 : 1, away = 1 + 2 + 3 - dead - candidate;

    crash(&t, away, SIM_PROCESS);
    crash(&t, dead, SIM_PROCESS);
    (void)sim_run(t.sim, NULL, NULL, 60 * NS_PER_S);
    CHECK_EQ(view_of(&t, candidate).epoch, epoch + 1);
    weir_node_start(t.nodes[away]);
    CHECK(sim_run(t.sim, has_controller, &t, (2 * ELECTION_MS + 100) * NS_PER_MS));
    cluster_drop(&t);
}
