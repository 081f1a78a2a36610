/* How three whole nodes notice dead brokers and controllers: after a power failure, during an election, and
 * with a second process of the same id. */
#include "base/trace.h"
#include "broker/controller/control.h"
#include "tests/check.h"
#include "tests/sim/clients/connection.h"
#include "tests/sim/node/weir_node.h"

#define VOTERS "controller.quorum.voters=1@10.0.0.1:9093,2@10.0.0.2:9093,3@10.0.0.3:9093"
enum { NODES = 4, VOTING = 3, CLIENT = 9 };

struct lives {
    struct sim *sim;
    struct weir_node *v[NODES + 1]; /* from 1 on; the fourth is a broker alone */
};

static void lives_init(struct lives *t, uint64_t seed)
{
    static const char *const sets[] = {VOTERS};

    *t = (struct lives){.sim = sim_new(seed)};
    for (int i = 1; i <= NODES; i++)
        t->v[i] = weir_node_new_as(t->sim, i, i <= VOTING ? WEIR_NODE_BOTH : WEIR_NODE_BROKER, 1, sets, 1);
    for (int i = 1; i <= NODES; i++)
        weir_node_start(t->v[i]);
}

static const struct control *control_of(const struct lives *t, int i)
{
    return weir_node_control(t->v[i]);
}

/* The leader of the newest epoch; 0: none. */
static int leader(const struct lives *t)
{
    int best = 0, epoch = -1;

    for (int i = 1; i <= VOTING; i++) {
        struct quorum_view v = {.leader = -1};

        if (control_of(t, i))
            v = control_quorum(control_of(t, i));
        if (v.leader == i && v.epoch > epoch) {
            best = i;
            epoch = v.epoch;
        }
    }
    return best;
}

static bool somebody_leads(void *arg)
{
    return leader(arg) > 0;
}

/* All running nodes know the leader, have its committed records, and show all running brokers as unfenced. */
static bool agreed(void *arg)
{
    const struct lives *t = arg;
    int l = leader(t);
    const struct image *image = l ? control_image(control_of(t, l)) : NULL;

    for (int i = 1; i <= NODES && image; i++) {
        const struct image_broker *b = image_broker(image, i);

        if (!t->v[i]->io)
            continue;
        if (!control_of(t, i) || !b || b->reg.fenced || !weir_node_ready(t->v[i]) ||
            control_quorum(control_of(t, i)).leader != l ||
            control_image(control_of(t, i))->offset != image->offset)
            return false;
    }
    return image != NULL;
}

static bool agree(struct lives *t)
{
    bool is = sim_run(t->sim, agreed, t, 20000 * NS_PER_MS);

    (void)sim_run(t->sim, NULL, NULL, 300 * NS_PER_MS);
    return is;
}

/* As the leader's image says. */
static bool dead_fenced(void *arg)
{
    const struct lives *t = arg;
    int l = leader(t);
    const struct image *image = l ? control_image(control_of(t, l)) : NULL;

    for (int i = 1; i <= NODES && image; i++)
        if (!t->v[i]->io && !image_broker(image, i)->reg.fenced)
            return false;
    return image;
}

static void lives_drop(struct lives *t)
{
    for (int i = 1; i <= NODES; i++) {
        if (t->v[i]->io)
            weir_node_crash(t->v[i], SIM_PROCESS);
        weir_node_drop(t->v[i]);
    }
    sim_drop(t->sim);
}

/* When a leader dies, the voter with the lowest id starts the election, unless the other one has a longer
 * log. */
static void first_leads(struct lives *t)
{
    for (int tries = 0; leader(t) != 1; tries++) {
        int old = leader(t);

        CHECK(tries < 5);
        weir_node_crash(t->v[old], SIM_PROCESS);
        CHECK(agree(t));
        weir_node_start(t->v[old]);
        CHECK(agree(t));
    }
}

/* Old connections from before a power failure don't count: when the leader's new process is killed, it is
 * replaced at once. */
TEST(dead_brokers, old_connections_keep_no_leader)
{
    for (uint64_t seed = 1; seed <= 3; seed++) {
        struct lives t;

        lives_init(&t, seed);
        CHECK(agree(&t));
        weir_node_crash(t.v[1], SIM_POWER);
        CHECK(agree(&t));
        weir_node_start(t.v[1]);
        CHECK(agree(&t));
        first_leads(&t);
        weir_node_crash(t.v[1], SIM_PROCESS);
        CHECK(sim_run(t.sim, somebody_leads, &t, 20 * NS_PER_MS));
        lives_drop(&t);
    }
}

static bool second_linked(void *arg)
{
    const struct lives *t = arg;

    return t->v[2]->io && trace_count(io_trace(t->v[2]->io), TR_controller_connected) == VOTING - 1;
}

/* A voter that comes back from a power failure with an empty disk isn't blocked by its old connections. Its
 * broker waits for the old session timeout, as in Kafka. */
TEST(dead_brokers, old_connections_block_no_new_disk)
{
    for (uint64_t seed = 1; seed <= 3; seed++) {
        struct lives t;

        lives_init(&t, seed);
        CHECK(agree(&t));
        (void)sim_run(t.sim, NULL, NULL, 3000 * NS_PER_MS);
        weir_node_crash(t.v[2], SIM_POWER);
        weir_node_new_disk(t.v[2]);
        weir_node_start(t.v[2]);
        CHECK(sim_run(t.sim, second_linked, &t, 700 * NS_PER_MS));
        CHECK(agree(&t));
        lives_drop(&t);
    }
}

/* A broker that comes back from a power failure registers at once: the controller asks the old process to
 * reconnect and gets no answer. */
TEST(dead_brokers, a_broker_registers_at_once_after_a_power_failure)
{
    for (uint64_t seed = 1; seed <= 6; seed++) {
        struct lives t;

        lives_init(&t, seed);
        CHECK(agree(&t));
        (void)sim_run(t.sim, NULL, NULL, 3000 * NS_PER_MS);
        weir_node_crash(t.v[NODES], SIM_POWER);
        if (seed % 2) {
            weir_node_crash(t.v[leader(&t)], SIM_PROCESS);
            CHECK(sim_run(t.sim, somebody_leads, &t, 20 * NS_PER_MS));
        }
        weir_node_start(t.v[NODES]);
        CHECK(sim_run(t.sim, agreed, &t, 1000 * NS_PER_MS));
        lives_drop(&t);
    }
}

/* ---- two processes with the same id and disks ---- */

struct double_ {
    struct wire wire;
    struct wire_request ask;
    int at; /* who is asked */
    const struct image_broker *of;
    struct uuid dir;
    bool answered;
};

static void double_answered(struct wire_request *a)
{
    ((struct double_ *)a->arg)->answered = true;
}

static bool double_open(void *arg)
{
    return ((struct double_ *)arg)->wire.open;
}

static bool double_told(void *arg)
{
    return ((struct double_ *)arg)->answered;
}

static void double_dials(struct loop *loop, void *arg)
{
    struct double_ *d = arg;
    struct addr to = sim_addr(d->at, WEIR_NODE_CONTROL_PORT);

    wire_dial(&d->wire, &to);
}

static void double_begins(struct loop *loop, void *arg)
{
    struct double_ *d = arg;

    wire_init(&d->wire, d->wire.io, loop);
    wire_request_init(&d->ask, d->wire.io);
    d->wire.timeout = d->ask.timeout = 20000 * NS_PER_MS;
    d->ask.done = double_answered;
    d->ask.arg = d;
    double_dials(loop, d);
}

static void double_asks(struct loop *loop, void *arg)
{
    struct double_ *d = arg;
    struct BrokerRegistrationRequest *in = wire_in(&d->ask, API_BrokerRegistration);

    d->answered = false;
    in->cluster_id = SLICE("sim-cluster");
    in->broker_id = d->of->reg.id;
    in->incarnation_id = (struct uuid){{0xd0, 0xb1}};
    d->dir = d->of->reg.dirs.v[0];
    in->log_dirs.v = &d->dir;
    in->log_dirs.n = 1;
    CHECK(wire_send(&d->wire, &d->ask, -1, in));
}

static void double_ends(struct loop *loop, void *arg)
{
    struct double_ *d = arg;

    wire_cut(&d->wire);
    wire_request_drop(&d->ask);
}

static void copy_asks(uint64_t seed)
{
    struct lives t;
    struct double_ d = {0};
    int64_t epoch;

    lives_init(&t, seed);
    CHECK(agree(&t));
    (void)sim_run(t.sim, NULL, NULL, 3000 * NS_PER_MS);
    d.at = leader(&t);
    d.of = image_broker(control_image(control_of(&t, d.at)), NODES);
    epoch = d.of->reg.epoch;
    d.wire.io = sim_node(t.sim, CLIENT);
    CHECK(sim_call(t.sim, d.wire.io, LOOP_NET, double_begins, &d));
    CHECK(sim_run(t.sim, double_open, &d, 1000 * NS_PER_MS));
    for (int i = 0; i < 100; i++) {
        const struct BrokerRegistrationResponse *out;

        d.of = image_broker(control_image(control_of(&t, d.at)), NODES);
        CHECK(d.of->reg.epoch == epoch && !d.of->reg.fenced);
        CHECK(sim_call(t.sim, d.wire.io, LOOP_NET, double_asks, &d));
        CHECK(sim_run(t.sim, double_told, &d, 1000 * NS_PER_MS));
        out = d.ask.out;
        CHECK_EQ(out->error_code, err_wire(E_DUPLICATE_BROKER_REGISTRATION));
        (void)sim_run(t.sim, NULL, NULL, 100 * NS_PER_MS);
    }
    CHECK(sim_call(t.sim, d.wire.io, LOOP_NET, double_ends, &d));
    sim_crash(t.sim, CLIENT, SIM_PROCESS);
    lives_drop(&t);
}

/* A copy of a live broker can't register, because the live one reconnects each time. */
TEST(dead_brokers, a_live_broker_isnt_replaced)
{
    for (uint64_t seed = 1; seed <= 8; seed++)
        copy_asks(seed);
}

/* A broker that dies together with the active controller is fenced by the next one at once, also if that
 * controller was down when the broker registered. */
TEST(dead_brokers, the_next_leader_fences_dead_brokers)
{
    for (uint64_t seed = 1; seed <= 3; seed++) {
        struct lives t;
        int old;

        lives_init(&t, seed);
        CHECK(agree(&t));
        for (int i = 1; i <= 2; i++) {
            weir_node_crash(t.v[i], SIM_PROCESS);
            CHECK(agree(&t));
            weir_node_start(t.v[i]);
            CHECK(agree(&t));
        }
        (void)sim_run(t.sim, NULL, NULL, 3000 * NS_PER_MS);
        old = leader(&t);
        weir_node_crash(t.v[old], SIM_PROCESS);
        weir_node_crash(t.v[NODES], SIM_PROCESS);
        CHECK(sim_run(t.sim, somebody_leads, &t, 20 * NS_PER_MS));
        CHECK(sim_run(t.sim, dead_fenced, &t, 20 * NS_PER_MS));
        lives_drop(&t);
    }
}

static bool is_over(void *arg)
{
    return ((struct weir_node *)arg)->stopped;
}

static const int lasts[] = {2, NODES};

/* The last node of a cluster stops at once if the ports of all others refuse, because no leader can be
 * elected. If they are only silent it waits. */
TEST_EACH(dead_brokers, the_last_node_stops_at_once, lasts)
{
    for (int silent = 0; silent < 2; silent++) {
        struct lives t;
        int last = *row;

        lives_init(&t, 5);
        CHECK(agree(&t));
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
        CHECK_EQ(sim_run(t.sim, is_over, t.v[last], 2500 * NS_PER_MS), !silent);
        CHECK(sim_run(t.sim, is_over, t.v[last], 20000 * NS_PER_MS));
        for (int i = 1; i <= VOTING; i++)
            if (silent && i != last)
                sim_pause(t.sim, i, false);
        lives_drop(&t);
    }
}
