/* How three whole nodes notice dead brokers and controllers: after a power failure, during an election, and
 * with a second process of the same id. */
#include "base/trace.h"
#include "broker/control/controller/control.h"
#include "proto/schema/BrokerRegistration.h"
#include "tests/check.h"
#include "tests/sim/clients/connection.h"
#include "tests/sim/node/weir_node.h"

#define VOTERS "controller.quorum.voters=1@10.0.0.1:9093,2@10.0.0.2:9093,3@10.0.0.3:9093"
enum { NODES = 4, VOTING = 3, CLIENT = 9 };

struct cluster {
    struct sim *sim;
    struct weir_node *v[NODES + 1]; /* indexed by node id; node 4 has only the broker role */
};

/* voters: one more setting for each voter, or NULL. broker: the same for node 4. */
static void cluster_init_with(struct cluster *t, uint64_t seed, const char *voters, const char *broker)
{
    *t = (struct cluster){.sim = sim_new(seed)};
    for (int i = 1; i <= NODES; i++) {
        const char *sets[] = {VOTERS, i <= VOTING ? voters : broker};

        t->v[i] = weir_node_new_as(t->sim, i, i <= VOTING ? WEIR_NODE_BOTH : WEIR_NODE_BROKER, 1, sets,
                                   sets[1] ? 2 : 1);
    }
    for (int i = 1; i <= NODES; i++)
        weir_node_start(t->v[i]);
}

static void cluster_init(struct cluster *t, uint64_t seed)
{
    cluster_init_with(t, seed, NULL, NULL);
}

static const struct control *control_of(const struct cluster *t, int i)
{
    return weir_node_control(t->v[i]);
}

/* The leader of the newest epoch; 0: none. */
static int leader(const struct cluster *t)
{
    int best = 0, epoch = -1;

    for (int i = 1; i <= VOTING; i++) {
        struct quorum_view v = {.leader = -1};

        if (control_of(t, i))
            v = control_quorum_view(control_of(t, i));
        if (v.leader == i && v.epoch > epoch) {
            best = i;
            epoch = v.epoch;
        }
    }
    return best;
}

static bool has_leader(void *arg)
{
    return leader(arg) > 0;
}

/* All running nodes know the leader, have its committed records, and show all running brokers as unfenced. */
static bool agreed(void *arg)
{
    const struct cluster *t = arg;
    int l = leader(t);
    const struct image *image = l ? control_image(control_of(t, l)) : NULL;

    for (int i = 1; i <= NODES && image; i++) {
        const struct image_broker *b = image_broker(image, i);

        if (!t->v[i]->io)
            continue;
        if (!control_of(t, i) || !b || b->reg.fenced || !weir_node_ready(t->v[i]) ||
            control_quorum_view(control_of(t, i)).leader != l ||
            control_image(control_of(t, i))->offset != image->offset)
            return false;
    }
    return image != NULL;
}

static bool wait_for_agreement(struct cluster *t)
{
    bool is = sim_run(t->sim, agreed, t, 20000 * NS_PER_MS);

    (void)sim_run(t->sim, NULL, NULL, 300 * NS_PER_MS);
    return is;
}

/* True if the leader's image shows every crashed broker as fenced. */
static bool dead_fenced(void *arg)
{
    const struct cluster *t = arg;
    int l = leader(t);
    const struct image *image = l ? control_image(control_of(t, l)) : NULL;

    for (int i = 1; i <= NODES && image; i++)
        if (!t->v[i]->io && !image_broker(image, i)->reg.fenced)
            return false;
    return image;
}

static void cluster_drop(struct cluster *t)
{
    for (int i = 1; i <= NODES; i++) {
        if (t->v[i]->io)
            weir_node_crash(t->v[i], SIM_PROCESS);
        weir_node_drop(t->v[i]);
    }
    sim_drop(t->sim);
}

/* Kills and restarts leaders until node 1 leads. When a leader dies, the voter with the lowest id stands for election, unless the other
 * has a longer log. */
static void make_node_1_leader(struct cluster *t)
{
    for (int tries = 0; leader(t) != 1; tries++) {
        int old = leader(t);

        CHECK(tries < 5);
        weir_node_crash(t->v[old], SIM_PROCESS);
        CHECK(wait_for_agreement(t));
        weir_node_start(t->v[old]);
        CHECK(wait_for_agreement(t));
    }
}

/* If the leader is killed, it is replaced at once, even if the other voters still have stale connections from its earlier power failure. */
TEST(dead_brokers, stale_connections_dont_delay_an_election)
{
    for (uint64_t seed = 1; seed <= 3; seed++) {
        struct cluster t;

        cluster_init(&t, seed);
        CHECK(wait_for_agreement(&t));
        weir_node_crash(t.v[1], SIM_POWER);
        CHECK(wait_for_agreement(&t));
        weir_node_start(t.v[1]);
        CHECK(wait_for_agreement(&t));
        make_node_1_leader(&t);
        weir_node_crash(t.v[1], SIM_PROCESS);
        CHECK(sim_run(t.sim, has_leader, &t, 20 * NS_PER_MS));
        cluster_drop(&t);
    }
}

static bool node_2_is_connected(void *arg)
{
    const struct cluster *t = arg;

    return t->v[2]->io && trace_count(io_trace(t->v[2]->io), TR_controller_connected) == VOTING - 1;
}

/* A voter that returns from a power failure with an empty disk reconnects to the quorum at once, despite its stale connections. Its
 * broker waits for the old session to time out, as in Kafka. */
TEST(dead_brokers, old_connections_block_no_new_disk)
{
    for (uint64_t seed = 1; seed <= 3; seed++) {
        struct cluster t;

        cluster_init(&t, seed);
        CHECK(wait_for_agreement(&t));
        (void)sim_run(t.sim, NULL, NULL, 3000 * NS_PER_MS);
        weir_node_crash(t.v[2], SIM_POWER);
        weir_node_new_disk(t.v[2]);
        weir_node_start(t.v[2]);
        CHECK(sim_run(t.sim, node_2_is_connected, &t, 700 * NS_PER_MS));
        CHECK(wait_for_agreement(&t));
        cluster_drop(&t);
    }
}

/* After a power failure, a broker registers again without waiting for its old session to expire, because the old process fails the
 * controller's check that it is still alive. */
TEST(dead_brokers, a_broker_registers_at_once_after_a_power_failure)
{
    for (uint64_t seed = 1; seed <= 6; seed++) {
        struct cluster t;

        cluster_init(&t, seed);
        CHECK(wait_for_agreement(&t));
        (void)sim_run(t.sim, NULL, NULL, 3000 * NS_PER_MS);
        weir_node_crash(t.v[NODES], SIM_POWER);
        if (seed % 2) {
            weir_node_crash(t.v[leader(&t)], SIM_PROCESS);
            CHECK(sim_run(t.sim, has_leader, &t, 20 * NS_PER_MS));
        }
        weir_node_start(t.v[NODES]);
        CHECK(sim_run(t.sim, agreed, &t, 1000 * NS_PER_MS));
        cluster_drop(&t);
    }
}

/* ---- nodes that are far from each other ---- */

static const struct {
    const char *name;
    int64_t round_trip_ms;
} distances[] = {{"30_ms", 30}, {"60_ms", 60}, {"150_ms", 150}};

static void move_away(struct cluster *t, int node, int64_t round_trip_ms)
{
    const struct sim_link far = {.net = {round_trip_ms * NS_PER_MS / 2, round_trip_ms * NS_PER_MS / 2}};

    for (int other = 1; other <= NODES; other++)
        if (other != node) {
            sim_link(t->sim, node, other, &far);
            sim_link(t->sim, other, node, &far);
        }
}

/* At any distance, fencing a killed broker takes a few round trips, and no timeout. The active controller also needs an election. */
TEST_EACH(dead_brokers, a_distant_broker_is_fenced_within_round_trips, distances)
{
    for (uint64_t seed = 1; seed <= 4; seed++) {
        bool is_controller = seed % 2;
        struct cluster t;

        cluster_init(&t, seed);
        for (int i = 1; i <= NODES; i++)
            move_away(&t, i, row->round_trip_ms);
        CHECK(wait_for_agreement(&t));
        (void)sim_run(t.sim, NULL, NULL, 3000 * NS_PER_MS);
        weir_node_crash(t.v[is_controller ? leader(&t) : NODES], SIM_PROCESS);
        CHECK(sim_run(t.sim, dead_fenced, &t, (is_controller ? 7 : 3) * row->round_trip_ms * NS_PER_MS));
        cluster_drop(&t);
    }
}

/* A broker follows the metadata even if connecting and fetching take over a second, as they can with TLS and a login from far away. */
TEST(dead_brokers, a_distant_broker_follows_the_metadata)
{
    struct cluster t;

    cluster_init(&t, 1);
    CHECK(wait_for_agreement(&t));
    move_away(&t, NODES, 350);
    for (int round = 0; round < 2 * VOTING; round++) {
        int old = leader(&t);

        for (int i = 1; i <= VOTING; i++)
            sim_reset(t.sim, NODES, i);
        weir_node_crash(t.v[old], SIM_PROCESS);
        CHECK(wait_for_agreement(&t));
        weir_node_start(t.v[old]);
        CHECK(wait_for_agreement(&t));
    }
    cluster_drop(&t);
}

/* ---- two processes with the same id and disks ---- */

struct duplicate {
    struct wire wire;
    struct wire_request request;
    int at; /* id of the controller that gets the requests */
    const struct image_broker *of;
    struct uuid dir;
    bool responded;
};

static void duplicate_responded(struct wire_request *a)
{
    ((struct duplicate *)a->arg)->responded = true;
}

static bool duplicate_is_open(void *arg)
{
    return ((struct duplicate *)arg)->wire.open;
}

static bool duplicate_has_response(void *arg)
{
    return ((struct duplicate *)arg)->responded;
}

static void duplicate_dial(struct loop *loop, void *arg)
{
    struct duplicate *d = arg;
    struct addr to = sim_addr(d->at, WEIR_NODE_CONTROL_PORT);

    wire_dial(&d->wire, &to);
}

static void duplicate_begin(struct loop *loop, void *arg)
{
    struct duplicate *d = arg;

    wire_init(&d->wire, d->wire.io, loop);
    wire_request_init(&d->request, d->wire.io);
    d->wire.timeout = d->request.timeout = 20000 * NS_PER_MS;
    d->request.done = duplicate_responded;
    d->request.arg = d;
    duplicate_dial(loop, d);
}

static void duplicate_register(struct loop *loop, void *arg)
{
    struct duplicate *d = arg;
    struct BrokerRegistrationRequest *in = wire_in(&d->request, API_BrokerRegistration);

    d->responded = false;
    in->cluster_id = SLICE("sim-cluster");
    in->broker_id = d->of->reg.id;
    in->incarnation_id = (struct uuid){{0xd0, 0xb1}};
    d->dir = d->of->reg.dirs.v[0];
    in->log_dirs.v = &d->dir;
    in->log_dirs.n = 1;
    CHECK(wire_send(&d->wire, &d->request, -1, in));
}

static void duplicate_end(struct loop *loop, void *arg)
{
    struct duplicate *d = arg;

    wire_cut(&d->wire);
    wire_request_drop(&d->request);
}

static void check_duplicate_is_refused(uint64_t seed, int64_t round_trip_ms, const char *setting)
{
    struct cluster t;
    struct duplicate d = {0};
    int64_t epoch;

    cluster_init_with(&t, seed, NULL, setting);
    CHECK(wait_for_agreement(&t));
    if (round_trip_ms > 0)
        move_away(&t, NODES, round_trip_ms);
    (void)sim_run(t.sim, NULL, NULL, 3000 * NS_PER_MS);
    d.at = leader(&t);
    d.of = image_broker(control_image(control_of(&t, d.at)), NODES);
    epoch = d.of->reg.epoch;
    d.wire.io = sim_node(t.sim, CLIENT);
    CHECK(sim_call(t.sim, d.wire.io, LOOP_NET, duplicate_begin, &d));
    CHECK(sim_run(t.sim, duplicate_is_open, &d, 1000 * NS_PER_MS));
    for (int i = 0; i < 100; i++) {
        const struct BrokerRegistrationResponse *out;

        d.of = image_broker(control_image(control_of(&t, d.at)), NODES);
        CHECK(d.of->reg.epoch == epoch && !d.of->reg.fenced);
        CHECK(sim_call(t.sim, d.wire.io, LOOP_NET, duplicate_register, &d));
        CHECK(sim_run(t.sim, duplicate_has_response, &d, 1000 * NS_PER_MS));
        out = d.request.out;
        CHECK_EQ(out->error_code, err_wire(E_DUPLICATE_BROKER_REGISTRATION));
        (void)sim_run(t.sim, NULL, NULL, 100 * NS_PER_MS);
    }
    CHECK(sim_call(t.sim, d.wire.io, LOOP_NET, duplicate_end, &d));
    sim_crash(t.sim, CLIENT, SIM_PROCESS);
    cluster_drop(&t);
}

/* A second process with a live broker's id and a copy of its disks can't register, because the live broker proves each time that it is
 * alive: by its fast heartbeats, or else by reconnecting. */
TEST(dead_brokers, a_live_broker_isnt_replaced)
{
    for (uint64_t seed = 1; seed <= 8; seed++)
        check_duplicate_is_refused(seed, 0, seed % 2 ? NULL : "broker.heartbeat.interval.ms=2000");
}

/* The same holds for a broker that is too far away to reconnect quickly. */
TEST_EACH(dead_brokers, a_distant_broker_isnt_replaced, distances)
{
    check_duplicate_is_refused(1, row->round_trip_ms, NULL);
}

/* A broker that dies together with the active controller is fenced by the next one at once, also if that
 * controller was down when the broker registered. */
TEST(dead_brokers, the_next_leader_fences_dead_brokers)
{
    for (uint64_t seed = 1; seed <= 3; seed++) {
        struct cluster t;
        int old;

        cluster_init(&t, seed);
        CHECK(wait_for_agreement(&t));
        for (int i = 1; i <= 2; i++) {
            weir_node_crash(t.v[i], SIM_PROCESS);
            CHECK(wait_for_agreement(&t));
            weir_node_start(t.v[i]);
            CHECK(wait_for_agreement(&t));
        }
        (void)sim_run(t.sim, NULL, NULL, 3000 * NS_PER_MS);
        old = leader(&t);
        weir_node_crash(t.v[old], SIM_PROCESS);
        weir_node_crash(t.v[NODES], SIM_PROCESS);
        CHECK(sim_run(t.sim, has_leader, &t, 20 * NS_PER_MS));
        CHECK(sim_run(t.sim, dead_fenced, &t, 20 * NS_PER_MS));
        cluster_drop(&t);
    }
}

/* ---- machines that vanish, and nodes that are only slow ---- */

/* True if every running node shows every crashed broker as fenced. */
static bool dead_fenced_everywhere(void *arg)
{
    const struct cluster *t = arg;

    for (int at = 1; at <= NODES; at++)
        for (int i = 1; i <= NODES && t->v[at]->io; i++)
            if (!t->v[i]->io && !image_broker(control_image(control_of(t, at)), i)->reg.fenced)
                return false;
    return true;
}

static const struct {
    bool controller, broker;
} vanishing[] = {{false, true}, {true, false}, {true, true}};

/* With the defaults, all nodes know within 2 s that a machine has vanished: a broker's, the active controller's, or both at once. */
TEST_LONG_EACH(dead_brokers, a_vanished_machine_is_fenced_within_two_seconds, vanishing)
{
    for (uint64_t seed = 1; seed <= 10; seed++) {
        struct cluster t;

        cluster_init(&t, seed);
        CHECK(wait_for_agreement(&t));
        (void)sim_run(t.sim, NULL, NULL, (int64_t)sim_below(t.sim, 1000) * NS_PER_MS);
        if (row->controller)
            weir_node_crash(t.v[leader(&t)], SIM_POWER);
        if (row->broker)
            weir_node_crash(t.v[NODES], SIM_POWER);
        CHECK(sim_run(t.sim, dead_fenced_everywhere, &t, 2000 * NS_PER_MS));
        cluster_drop(&t);
    }
}

static const struct {
    const char *voters, *broker;
    int64_t least_ms, most_ms;
} long_sessions[] = {{NULL, "broker.heartbeat.interval.ms=2000", 7000, 9100},
                     {"broker.session.timeout.ms=9000", NULL, 8700, 9100},
                     {"broker.session.timeout.ms=500", NULL, 250, 600}};

/* A broker with Kafka's heartbeat interval keeps Kafka's session. A session timeout that the operator has set applies as it is. */
TEST_EACH(dead_brokers, settings_decide_the_session, long_sessions)
{
    struct cluster t;

    cluster_init_with(&t, 1, row->voters, row->broker);
    CHECK(wait_for_agreement(&t));
    weir_node_crash(t.v[NODES], SIM_POWER);
    CHECK(!sim_run(t.sim, dead_fenced, &t, row->least_ms * NS_PER_MS));
    CHECK(sim_run(t.sim, dead_fenced, &t, (row->most_ms - row->least_ms) * NS_PER_MS));
    cluster_drop(&t);
}

static int64_t fencings(const struct cluster *t)
{
    int64_t n = 0;

    for (int i = 1; i <= VOTING; i++)
        n += t->v[i]->io ? trace_count(io_trace(t->v[i]->io), TR_broker_fenced) : 0;
    return n;
}

/* While no disk finishes a write, nothing commits and full heartbeats get no response. No running broker is fenced for that. */
TEST(dead_brokers, slow_commits_fence_no_live_broker)
{
    struct cluster t;

    cluster_init(&t, 1);
    CHECK(wait_for_agreement(&t));
    for (int i = 1; i <= VOTING; i++)
        sim_disk_slow(t.sim, i, "/data", SIM_FOREVER, sim_now(t.sim) + 5000 * NS_PER_MS);
    weir_node_crash(t.v[NODES], SIM_PROCESS); /* its fencing has to commit */
    CHECK(!sim_run(t.sim, dead_fenced, &t, 4000 * NS_PER_MS));
    (void)sim_run(t.sim, NULL, NULL, 10000 * NS_PER_MS);
    CHECK(dead_fenced(&t));
    CHECK(fencings(&t) <= 1);
    cluster_drop(&t);
}

/* A broker whose incoming link is full gets its responses late. Its heartbeats don't wait for them, so the broker isn't fenced. */
TEST(dead_brokers, late_responses_fence_no_live_broker)
{
    const struct sim_link full = {.net = {1500 * NS_PER_MS, 1500 * NS_PER_MS}};
    struct cluster t;

    cluster_init(&t, 1);
    CHECK(wait_for_agreement(&t));
    for (int i = 1; i <= VOTING; i++)
        sim_link(t.sim, i, NODES, &full);
    (void)sim_run(t.sim, NULL, NULL, 5000 * NS_PER_MS);
    CHECK_EQ(fencings(&t), 0);
    cluster_drop(&t);
}

/* An idle cluster writes nothing to the metadata log, and no broker is fenced when all nodes are paused together. */
TEST(dead_brokers, heartbeats_and_a_common_pause_write_nothing)
{
    struct cluster t;
    int64_t offset;

    cluster_init(&t, 1);
    CHECK(wait_for_agreement(&t));
    (void)sim_run(t.sim, NULL, NULL, 3000 * NS_PER_MS);
    offset = control_image(control_of(&t, 1))->offset;
    (void)sim_run(t.sim, NULL, NULL, 10000 * NS_PER_MS);
    CHECK_EQ(control_image(control_of(&t, 1))->offset, offset);
    for (int on = 1; on >= 0; on--) {
        for (int i = 1; i <= NODES; i++)
            sim_pause(t.sim, i, on);
        (void)sim_run(t.sim, NULL, NULL, 20000 * NS_PER_MS);
    }
    CHECK_EQ(fencings(&t), 0);
    cluster_drop(&t);
}

/* A broker that was fenced during a pause is unfenced as soon as it continues. */
TEST(dead_brokers, a_paused_broker_returns_at_once)
{
    for (uint64_t seed = 1; seed <= 4; seed++) {
        struct cluster t;

        cluster_init(&t, seed);
        CHECK(wait_for_agreement(&t));
        sim_pause(t.sim, NODES, true);
        (void)sim_run(t.sim, NULL, NULL, 1300 * NS_PER_MS);
        CHECK_EQ(fencings(&t), 1);
        sim_pause(t.sim, NODES, false);
        CHECK(sim_run(t.sim, agreed, &t, 100 * NS_PER_MS));
        cluster_drop(&t);
    }
}

static bool has_stopped(void *arg)
{
    return ((struct weir_node *)arg)->stopped;
}

static const int last_nodes[] = {2, NODES};

/* The last node of a cluster stops at once if the ports of all other voters refuse connections, because no leader can be elected. If the
 * voters are merely silent, it waits. */
TEST_EACH(dead_brokers, the_last_node_stops_at_once, last_nodes)
{
    for (int silent = 0; silent < 2; silent++) {
        struct cluster t;
        int last = *row;

        cluster_init(&t, 5);
        CHECK(wait_for_agreement(&t));
        for (int i = 1; i <= VOTING; i++) {
            if (i == last)
                continue;
            if (silent)
                sim_pause(t.sim, i, true);
            else
                weir_node_crash(t.v[i], SIM_PROCESS);
        }
        (void)sim_run(t.sim, NULL, NULL, 300 * NS_PER_MS);
        weir_node_stop(t.v[last]);
        CHECK_EQ(sim_run(t.sim, has_stopped, t.v[last], 2500 * NS_PER_MS), !silent);
        CHECK(sim_run(t.sim, has_stopped, t.v[last], 20000 * NS_PER_MS));
        for (int i = 1; i <= VOTING; i++)
            if (silent && i != last)
                sim_pause(t.sim, i, false);
        cluster_drop(&t);
    }
}
