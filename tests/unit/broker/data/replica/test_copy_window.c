/* The limit on the bytes that a broker has in flight to catch up. The follower has eight serving loops. */
#include "proto/bigend.h"
#include "tests/unit/broker/support/replicated_topic.h"

enum { MIB = 1 << 20, RECORDS_PER_MIB = 9000 /* a little less */, RESPONSE_MAX = 2 * MIB };
enum { LEADER = 0, OTHER_LEADER = 1, FOLLOWER = 2, PARTITIONS = 8, CONNS_MAX = 64 };

/* A connection on which the leader responds to the follower. */
struct connection {
    uint64_t id;
    size_t size, unsent; /* of the current response */
};

struct world {
    struct three_nodes nodes;
    struct uuid topic;
    int first, end; /* the partitions that the test waits for */
    int leader;     /* of these partitions */
    struct connection conns[CONNS_MAX];
    int n_conns;
    size_t in_flight, in_flight_max; /* the sizes of the responses that the leader has begun, and not ended */
};

static struct connection *find_connection(struct world *w, uint64_t id)
{
    for (int i = 0; i < w->n_conns; i++)
        if (w->conns[i].id == id)
            return &w->conns[i];
    CHECK(w->n_conns < CONNS_MAX);
    w->conns[w->n_conns].id = id;
    return &w->conns[w->n_conns++];
}

static void tap(void *arg, uint64_t conn, int from, int to, uint16_t port, bool dialler, struct slice bytes)
{
    struct world *w = arg;
    struct connection *c;

    if (from != LEADER + 1 || to != FOLLOWER + 1 || port != WEIR_NODE_PORT || dialler)
        return;
    c = find_connection(w, conn);
    if (c->unsent == 0) {
        CHECK(bytes.len >= 4);
        c->size = c->unsent = 4 + get_be32(bytes.p);
        w->in_flight += c->size;
    }
    if (w->in_flight > w->in_flight_max)
        w->in_flight_max = w->in_flight;
    CHECK(bytes.len <= c->unsent);
    c->unsent -= bytes.len;
    if (c->unsent == 0)
        w->in_flight -= c->size;
}

static void world_init(struct world *w, const char *setting)
{
    const char *const settings[] = {"replica.fetch.response.max.bytes=2097152", "num.serving.threads=8",
                                    setting};
    const struct sim_options options = sim_plain(1);

    *w = (struct world){0};
    three_nodes_init_in(&w->nodes, sim_new_with(&options), settings, setting ? 3 : 2);
    sim_tap_set(w->nodes.sim, tap, w);
    w->topic = three_nodes_topic(&w->nodes, PARTITIONS, 1, "max.message.bytes", "10000000");
}

static void world_drop(struct world *w)
{
    sim_tap_set(w->nodes.sim, NULL, NULL);
    three_nodes_drop(&w->nodes);
}

/* The rate applies to each connection from LEADER to the follower. */
static void limit_rate(struct world *w, int64_t bytes_per_s)
{
    struct sim_link link = sim_link_plain(w->nodes.sim);

    link.bytes_per_s = bytes_per_s;
    sim_link(w->nodes.sim, LEADER + 1, FOLLOWER + 1, &link);
}

/* Gives each of these partitions one batch, and then a replica on the follower. */
static void begin_copies(struct world *w, int leader, int first, int end, int batch_mib)
{
    const struct ids replicas = {(const int32_t[]){leader + 1, FOLLOWER + 1}, 2};

    w->leader = leader;
    w->first = first;
    w->end = end;
    for (int i = first; i < end; i++)
        three_nodes_produce(&w->nodes, leader, w->topic, i, batch_mib * RECORDS_PER_MIB);
    for (int i = first; i < end; i++)
        CHECK_EQ(three_nodes_reassign(&w->nodes, i, replicas), 0);
}

static bool has_caught_up(void *arg)
{
    const struct world *w = arg;

    for (int i = w->first; i < w->end; i++)
        if (three_nodes_replica_size(&w->nodes, FOLLOWER, i) !=
            three_nodes_replica_size(&w->nodes, w->leader, i))
            return false;
    return true;
}

static const struct {
    const char *name, *setting;
    size_t window;
} windows[] = {{"one_fetcher", NULL, RESPONSE_MAX},
               {"two_fetchers", "num.replica.fetchers=2", 2 * RESPONSE_MAX}};

/* All loops together fill the window, and don't exceed it. */
TEST_EACH(copy_window, limits_the_bytes_in_flight_of_all_loops, windows)
{
    struct world w;

    world_init(&w, row->setting);
    limit_rate(&w, MIB);
    begin_copies(&w, LEADER, 0, PARTITIONS, 1);
    CHECK(sim_run(w.nodes.sim, has_caught_up, &w, 10 * NS_PER_S));
    CHECK(w.in_flight_max <= row->window);
    CHECK(w.in_flight_max > row->window - MIB);
    world_drop(&w);
}

/* A leader that has the whole window, and hardly sends, delays neither the copy from another leader nor the follower's stop. */
TEST(copy_window, a_slow_leader_stalls_no_other_leader)
{
    const int last = PARTITIONS - 1;
    struct world w;

    world_init(&w, NULL);
    CHECK_EQ(three_nodes_reassign(&w.nodes, last, (struct ids){(const int32_t[]){OTHER_LEADER + 1}, 1}), 0);
    three_nodes_wait_reassigned(&w.nodes, last);
    limit_rate(&w, MIB / 20);
    begin_copies(&w, LEADER, 0, 4, 1);
    three_nodes_run(&w.nodes, 1000);
    begin_copies(&w, OTHER_LEADER, last, PARTITIONS, 1);
    CHECK(sim_run(w.nodes.sim, has_caught_up, &w, NS_PER_S / 2));
    world_drop(&w);
}

/* A batch is copied even if it exceeds the window, and takes longer to arrive than replica.socket.timeout.ms. */
TEST(copy_window, a_large_batch_passes_a_slow_link)
{
    struct world w;

    world_init(&w, "replica.socket.timeout.ms=2000");
    limit_rate(&w, MIB);
    begin_copies(&w, LEADER, 0, 1, 3);
    CHECK(sim_run(w.nodes.sim, has_caught_up, &w, 5 * NS_PER_S));
    world_drop(&w);
}
