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

/* A restarted voter is back at once, although the others can't resolve its name. */
TEST(host_lookup, a_restarted_voter_is_reached_where_it_calls_from)
{
    for (int formatted = 0; formatted < 2; formatted++) {
        struct three_nodes w;

        begin(&w, 5, formatted);
        sim_name(w.sim, 1, E_NOENT, 0);
        weir_node_crash(w.v[0], SIM_PROCESS);
        three_nodes_run(&w, LONG_MS);
        weir_node_start(w.v[0]);
        CHECK(sim_run(w.sim, three_nodes_is_voter, w.v[0], SOON_MS * NS_PER_MS));
        end(&w);
    }
}

/* If a node can't start more threads, it logs that and still finds the other nodes. */
TEST(host_lookup, lookups_need_no_further_threads)
{
    struct three_nodes w;

    begin(&w, 4, false);
    weir_node_crash(w.v[0], SIM_PROCESS);
    sim_no_threads(w.sim, 1, true);
    weir_node_start(w.v[0]);
    CHECK(sim_run(w.sim, weir_node_ready, w.v[0], LONG_MS * NS_PER_MS));
    CHECK(trace_count(io_trace(w.v[0]->io), TR_thread_not_started) > 0);
    end(&w);
}

struct lookups {
    struct io *io;
    struct pool_queue dialing;
    struct lookup slow[DIALING_JOBS], address;
    struct addr found[DIALING_JOBS + 1];
};

static void forget_host(struct lookup *l)
{
    l->host = NULL;
}

static void start_lookups(struct loop *loop, void *arg)
{
    struct lookups *all = arg;

    pool_queue_init(&all->dialing, pool_start(all->io), DIALING_JOBS);
    for (int i = 0; i <= DIALING_JOBS; i++) {
        struct lookup *l = i < DIALING_JOBS ? &all->slow[i] : &all->address;

        *l = (struct lookup){.io = all->io,
                             .host = i < DIALING_JOBS ? "node2" : "10.0.0.3",
                             .port = 9092,
                             .v = &all->found[i],
                             .max = 1,
                             .done = forget_host};
        host_lookup_start(loop, &all->dialing, l);
    }
}

static bool is_done(void *arg)
{
    return !((struct lookup *)arg)->host;
}

/* An IP address is ready at once, although slow names take all turns of the queue. */
TEST(host_lookup, an_ip_address_waits_for_no_name)
{
    struct sim *s = sim_new(1);
    struct lookups all = {.io = sim_node(s, 1)};
    const struct addr expected = sim_addr(3, 9092);

    sim_name(s, 2, E_TIMEOUT, LONG_MS * NS_PER_MS);
    CHECK(sim_call(s, all.io, LOOP_NET, start_lookups, &all));
    CHECK(sim_run(s, is_done, &all.address, NS_PER_S) && !is_done(&all.slow[0]));
    CHECK(all.address.n == 1 && memcmp(all.address.v, &expected, sizeof(expected)) == 0);
    sim_drop(s);
}
