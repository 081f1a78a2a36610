/* Controllers with host names that can't be resolved, or only slowly. */
#include "tests/unit/broker/support/three_nodes_world.h"

enum { SOON_MS = 3000, LONG_MS = 30000 };

struct dead_name {
    bool formatted; /* dynamic voters; if false, controller.quorum.voters */
    enum err found;
    int64_t takes_ms;
};
static const struct dead_name DEAD[] = {
    {false, E_NOENT, 0}, {false, E_TIMEOUT, LONG_MS}, {false, E_OK, 0},
    {true, E_NOENT, 0},  {true, E_TIMEOUT, LONG_MS},  {true, E_OK, 0},
};

static void begin(struct three_nodes *w, uint64_t seed, bool formatted)
{
    static const char *const sets[] = {"controller.quorum.voters=1@node1:9093,2@node2:9093,3@node3:9093"};

    if (formatted)
        three_nodes_init_formatted(w, seed);
    else
        three_nodes_init_with(w, seed, sets, 1);
}

static void create_at(struct three_nodes *w, int i)
{
    three_nodes_create_begin(w, i);
    three_nodes_wait_created(w, i, SOON_MS);
}

/* Restores all names, waits until all nodes are up and unfenced, and drops them. */
static void end(struct three_nodes *w)
{
    for (int i = 1; i <= N; i++)
        sim_name(w->sim, i, E_OK, 0);
    for (int i = 0; i < N; i++)
        if (!w->v[i]->io)
            weir_node_start(w->v[i]);
    for (int i = 0; i < N; i++)
        CHECK(sim_run(w->sim, weir_node_ready, w->v[i],
                      2 * LONG_MS * NS_PER_MS)); /* a lookup may be under way */
    three_nodes_dial(w);
    three_nodes_drop(w);
}

/* Two of three controllers elect a leader and serve promptly, although the third one's host name is unknown or slow to resolve, or its
 * machine is off. */
TEST_EACH(host_lookup, an_unreachable_controller_delays_no_election, DEAD)
{
    struct three_nodes w;

    begin(&w, 1, row->formatted);
    sim_name(w.sim, 3, row->found, row->takes_ms * NS_PER_MS);
    for (int i = 0; i < N; i++)
        weir_node_crash(w.v[i], SIM_POWER);
    for (int round = 0; round < 2; round++) { /* in the second round, one of the two is already running */
        for (int i = 0; i < 2; i++)
            if (!w.v[i]->io)
                weir_node_start(w.v[i]);
        for (int i = 0; i < 2; i++)
            CHECK(sim_run(w.sim, weir_node_ready, w.v[i], SOON_MS * NS_PER_MS));
        if (round == 0)
            weir_node_crash(w.v[three_nodes_leader(&w)], SIM_PROCESS);
    }
    end(&w);
}

/* After the active controller has crashed, brokers reach its successor at once, even if the crashed one's host name is slow to resolve. */
TEST_EACH(host_lookup, an_unreachable_controller_delays_no_broker, DEAD)
{
    struct three_nodes w;
    int dead;

    begin(&w, 2, row->formatted);
    dead = three_nodes_leader(&w);
    sim_name(w.sim, dead + 1, row->found, row->takes_ms * NS_PER_MS);
    weir_node_crash(w.v[dead], SIM_PROCESS);
    create_at(&w, (dead + 1) % N);
    create_at(&w, (dead + 2) % N);
    end(&w);
}

/* Controllers that start before DNS can resolve their host names find each other once it can. */
TEST(host_lookup, controllers_retry_failed_lookups)
{
    for (int formatted = 0; formatted < 2; formatted++) {
        struct three_nodes w;

        begin(&w, 3, formatted);
        for (int i = 0; i < N; i++)
            weir_node_crash(w.v[i], SIM_PROCESS);
        for (int i = 0; i < N; i++) {
            sim_name(w.sim, i + 1, E_NOENT, 0);
            weir_node_start(w.v[i]);
        }
        three_nodes_run(&w, LONG_MS);
        CHECK(three_nodes_leader(&w) < 0);
        for (int i = 0; i < N; i++)
            sim_name(w.sim, i + 1, E_OK, 0);
        for (int i = 0; i < N; i++)
            CHECK(sim_run(w.sim, weir_node_ready, w.v[i], SOON_MS * NS_PER_MS));
        end(&w);
    }
}

/* If a node can't start a thread for a DNS lookup, it logs that and keeps running. It finds the other nodes once threads are available
 * again. */
TEST(host_lookup, a_lookup_without_a_thread_is_tried_again)
{
    struct three_nodes w;

    begin(&w, 4, false);
    weir_node_crash(w.v[0], SIM_PROCESS);
    sim_no_threads(w.sim, 1, true);
    weir_node_start(w.v[0]);
    three_nodes_run(&w, SOON_MS);
    CHECK(!weir_node_ready(w.v[0]) && trace_count(io_trace(w.v[0]->io), TR_thread_not_started) > 0);
    sim_no_threads(w.sim, 1, false);
    end(&w);
}
