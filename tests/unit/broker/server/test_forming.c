#include "broker/server/forming.h"
#include "tests/sim/sim.h"
#include "tests/unit/config/config_world.h"
#include <string.h>

#define SILENT(n)                                                                                            \
    {                                                                                                        \
        .name = n                                                                                            \
    }
#define EMPTY(n)                                                                                             \
    {                                                                                                        \
        .name = n, .state = MACHINE_EMPTY                                                                    \
    }
#define MEMBER(n, c)                                                                                         \
    {                                                                                                        \
        .name = n, .state = MACHINE_MEMBER, .cluster_id = c, .loaded = true                                  \
    }

static struct forming_decision decide(const struct machine *v, int n, int self)
{
    struct forming_decision d;

    forming_decide(v, n, self, &d);
    return d;
}

static const struct {
    const char *listener, *quorum;
    enum forming_way way;
} ways[] = {
    {":9093", "bootstrap.servers=localhost:9093", FORMING_ALONE},
    {"0.0.0.0:9093", "bootstrap.servers=127.0.0.1:9093", FORMING_ALONE},
    {"[::1]:9093", "bootstrap.servers=[::1]:9093", FORMING_ALONE},
    {":9093", "voters=1@a.example:9093", FORMING_ALONE},
    {":9094", "bootstrap.servers=localhost:9093", FORMING_BY_ASKING},
    {"127.0.0.2:9093", "bootstrap.servers=localhost:9093", FORMING_BY_ASKING},
    {":9093", "bootstrap.servers=localhost:9093,localhost:9094", FORMING_BY_ASKING},
    {":9093", "bootstrap.servers=b.example:9093", FORMING_BY_ASKING},
    {"a.example:9093", "bootstrap.servers=a.example:9093", FORMING_BY_OPERATOR},
    {":9093\nadvertised.listeners=CONTROLLER://a.example:9093", "bootstrap.servers=a.example:9093",
     FORMING_BY_OPERATOR},
};

/* A controller without data begins a cluster alone only if it is the only voter, or its only bootstrap server is itself, on loopback. */
TEST_EACH(forming, a_node_begins_alone_only_if_no_other_machine_can_have_its_cluster, ways)
{
    struct small_world w;
    char file[300];

    small_world_init(&w);
    snprintf(file, sizeof(file),
             "process.roles=controller\nnode.id=1\ncontroller.listener.names=CONTROLLER\n"
             "listeners=CONTROLLER://%s\ncontroller.quorum.%s\n",
             row->listener, row->quorum);
    CHECK_EQ(forming_choose_way(small_load_bare(&w, file, NULL, 0), false), row->way);
    heap_drop(w.heap);
}

/* A new cluster is formed once all machines in cluster.nodes have responded that they have no data. Only the machine that is listed
 * first forms it. */
TEST(forming, first_node_forms_the_cluster_when_all_are_empty)
{
    const struct machine all[] = {EMPTY("a"), EMPTY("b"), EMPTY("c")};
    const struct machine silent[] = {EMPTY("a"), EMPTY("b"), SILENT("c")};

    CHECK_EQ(decide(all, 3, 0).action, FORMING_BEGIN);
    CHECK_EQ(decide(all, 3, 1).action, FORMING_WAIT);
    CHECK_EQ(decide(all, 3, 2).action, FORMING_WAIT);
    CHECK_EQ(decide(silent, 3, 0).action, FORMING_WAIT);
    CHECK(strcmp(decide(all, 3, 1).why, "waits for a to begin the cluster") == 0);
    CHECK(strcmp(decide(silent, 3, 0).why, "waits for c") == 0);
}

/* A machine with a wiped disk takes the id of the existing cluster instead of forming a new one. This holds even if it is first in
 * cluster.nodes and other machines are silent or empty. */
TEST(forming, empty_machine_joins_the_existing_cluster)
{
    const struct machine v[] = {EMPTY("a"), SILENT("b"), MEMBER("c", "X")};
    const struct machine both[] = {EMPTY("a"), EMPTY("b"), MEMBER("c", "X")};
    const struct forming_decision d = decide(v, 3, 0);

    CHECK_EQ(d.action, FORMING_JOIN);
    CHECK(strcmp(d.cluster_id, "X") == 0);
    CHECK_EQ(decide(both, 3, 0).action, FORMING_JOIN);
    CHECK_EQ(decide(both, 3, 1).action, FORMING_JOIN);
}

/* When a machine decides whether to form a cluster or join one, it ignores the response from its own entry in cluster.nodes. */
TEST(forming, own_response_is_ignored)
{
    const struct machine v[] = {MEMBER("a", "X"), EMPTY("b")};

    CHECK_EQ(decide(v, 2, 0).action, FORMING_BEGIN);
}

/* If the machines in cluster.nodes belong to two different clusters, a starting node reports the conflict, because only the operator can
 * decide which is right. */
TEST(forming, two_clusters_are_reported)
{
    const struct machine v[] = {EMPTY("a"), MEMBER("b", "X"), MEMBER("c", "Y")};
    const struct forming_decision d = decide(v, 3, 0);

    CHECK_EQ(d.action, FORMING_WAIT);
    CHECK(strstr(d.why, "b belongs to cluster X, and c to cluster Y") != NULL);
}

/* No cluster is formed while a machine has a different cluster.nodes list, because it might be the first in its own list. */
TEST(forming, a_different_list_delays_forming)
{
    struct machine v[] = {EMPTY("a"), EMPTY("b"), EMPTY("c")};

    v[1].state = MACHINE_INCOMPATIBLE;
    v[1].problem = "was started with another list of machines: b,a,c";
    CHECK_EQ(decide(v, 3, 0).action, FORMING_WAIT);
    CHECK(strcmp(decide(v, 3, 0).why, "waits: b was started with another list of machines: b,a,c") == 0);
}

/* A broker that isn't listed in cluster.nodes joins once a controller has confirmed that its node id is free. It never forms a cluster
 * itself. */
TEST(forming, additional_broker_needs_a_free_id)
{
    struct machine v[] = {SILENT("a"), MEMBER("b", "X")};
    const struct machine none[] = {EMPTY("a"), EMPTY("b")};
    struct forming_decision d;

    CHECK_EQ(decide(none, 2, -1).action, FORMING_WAIT);
    CHECK_EQ(decide(v, 2, -1).action, FORMING_JOIN);
    v[1].loaded = false;
    CHECK_EQ(decide(v, 2, -1).action, FORMING_WAIT);
    v[1].loaded = true;
    v[1].holder = "d:9092";
    d = decide(v, 2, -1);
    CHECK_EQ(d.action, FORMING_REFUSE);
    CHECK(strstr(d.why, "d:9092") != NULL);
}

struct end {
    int n;
    enum err err;
};

static void forming_ended(void *arg, enum err err, const char *cluster_id)
{
    struct end *end = arg;

    (void)cluster_id;
    end->n++;
    end->err = err;
}

static bool has_ended(void *arg)
{
    return ((struct end *)arg)->n > 0;
}

static bool events_passed(void *arg)
{
    return --*(int *)arg == 0;
}

/* A node that is still forming a cluster can be stopped by a signal at any moment. Only a signal just before the end may come too late
 * to prevent the formation. */
TEST(forming, ends_with_a_signal_at_any_moment)
{
    static const char text[] =
        "process.roles=broker,controller\nnode.id=1\nlog.dirs=data\n"
        "controller.listener.names=CONTROLLER\ncontroller.quorum.voters=1@10.0.0.1:9093\n"
        "listeners=PLAINTEXT://10.0.0.1:9092,CONTROLLER://10.0.0.1:9093\n";
    struct small_world settings;
    struct config *config;
    int missed = 0;

    small_world_init(&settings);
    config = small_load_bare(&settings, text, NULL, 0);
    for (int i = 1; i < 60; i++) {
        struct sim *sim = sim_new(1);
        struct end end = {0};
        int left = i;
        bool early;

        forming_start(sim_node(sim, 1),
                      &(struct forming_options){.config = config, .done = forming_ended, .arg = &end});
        (void)sim_run(sim, events_passed, &left, 1000000000);
        early = end.n == 0;
        sim_signal(sim, 1);
        CHECK(sim_run(sim, has_ended, &end, 10000000000));
        missed += early && end.err == E_OK;
        (void)sim_run(sim, NULL, NULL, 1000000);
        CHECK_EQ(end.n, 1);
        sim_exit(sim, 1);
        sim_drop(sim);
    }
    CHECK(missed <= 1);
    heap_drop(settings.heap);
}

/* A voter at the place of a running node is told to correct the list, because another --node-id wouldn't help. */
TEST(forming, a_machine_at_the_wrong_place_is_sent_to_the_list)
{
    const struct machine v[] = {
        {.name = "a", .state = MACHINE_MEMBER, .cluster_id = "x", .loaded = true, .holder = "b:9092"},
        {.name = "d"},
        {.name = "c"}};

    CHECK_EQ(decide(v, 3, 1).action, FORMING_REFUSE);
    CHECK(strstr(decide(v, 3, 1).why, "place in cluster.nodes"));
}

/* A machine doesn't take the place of a machine with another name by itself, and tells the operator how to allow that. */
TEST(forming, a_machine_with_another_name_waits_for_the_operator)
{
    struct machine v[] = {
        {.name = "a", .state = MACHINE_MEMBER, .cluster_id = "x", .loaded = true},
        {.name = "b", .state = MACHINE_MEMBER, .cluster_id = "x", .loaded = true, .predecessor = "c"},
        {.name = "d"}};

    CHECK_EQ(decide(v, 3, 2).action, FORMING_WAIT);
    CHECK(strstr(decide(v, 3, 2).why, "`weir cluster replace 3 --with d`"));
    v[1].predecessor = NULL;
    CHECK_EQ(decide(v, 3, 2).action, FORMING_JOIN);
}
