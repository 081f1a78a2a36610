/* Runs a raft_transport as voter 2, without a quorum on top of it. It connects to a complete simulated node, which is voter 1. */
#include "base/call.h"
#include "base/trace.h"
#include "broker/control/controller/control.h"
#include "broker/control/voters/metadata_fetch_client.h"
#include "broker/control/voters/raft_transport.h"
#include "proto/uuid.h"
#include "tests/check.h"
#include "tests/sim/node/weir_node.h"
#include "tests/unit/config/config_world.h"
#include <stdio.h>

#define VOTERS_TWO "controller.quorum.voters=1@10.0.0.1:9093,2@10.0.0.2:9093"
#define PIECES     "controller.quorum.fetch.snapshot.max.bytes=100"
enum { SECOND = 2 };

struct lone {
    struct sim *sim;
    struct weir_node *whole; /* voter 1 */
    struct io *io;
    struct node node;
    struct net_loop net, *nets[1];
    struct small_world settings;
    struct loop *control;
    struct raft_transport *link;
    struct metadata_fetch_client *fetch;
    struct msg fetch_stopped, stopped_msg;
    int n_hellos, n_alive, n_dead, n_pieces, n_queued;
    size_t message;
    struct snapshot_id id;
    int64_t at, size;
    uint64_t sum;
    enum err err;
    bool stopped;
};

static bool lone_received(void *arg, int32_t node, struct slice bytes)
{
    return true;
}

static void lone_hello(void *arg, int32_t node, const struct uuid *directory_id)
{
    ((struct lone *)arg)->n_hellos += node == 1 && !uuid_is_zero(*directory_id);
}

static void lone_dead(void *arg, int32_t node)
{
    ((struct lone *)arg)->n_dead += node == 1;
}

static void lone_alive(void *arg, int32_t node)
{
    ((struct lone *)arg)->n_alive += node == 1;
}

static void lone_piece(void *arg, struct snapshot_id id, int64_t at, int64_t size, struct slice bytes,
                       enum err err)
{
    struct lone *l = arg;

    l->n_pieces++;
    l->err = err;
    if (err)
        return;
    CHECK_EQ(at, l->at);
    l->size = size;
    l->at += (int64_t)bytes.len;
    if (l->at < size)
        metadata_fetch_snapshot(l->fetch, 1, id, l->at);
}

static void lone_net(struct loop *loop, void *arg)
{
    struct lone *l = arg;
    l->net = (struct net_loop){.node = &l->node, .loop = loop};
    pool_queue_init(&l->net.dialing, pool_start(l->io), DIALING_JOBS);
}

static void lone_begin(struct loop *loop, void *arg)
{
    struct lone *l = arg;
    struct raft_transport_settings settings = {.directory_id = {{9, 9}}};
    const struct raft_transport_ops ops = {
        .hello = lone_hello, .received = lone_received, .dead = lone_dead, .alive = lone_alive, .arg = l};
    const struct metadata_fetch_ops fetch = {.piece = lone_piece, .arg = l};

    settings.voters = config_voters(l->node.config, &settings.n_voters);
    l->control = loop;
    l->link = raft_transport_start(&l->node, loop, &settings, &ops);
    l->fetch = metadata_fetch_client_start(&l->node, loop, &settings.directory_id, l->link, &fetch);
}

static void lone_init_of(struct lone *l, uint64_t seed, const char *const *sets, int n_sets,
                         const char *const *own, int n_own)
{
    *l = (struct lone){.sim = sim_new(seed)};
    l->whole = weir_node_new(l->sim, 1, 1, sets, n_sets);
    l->io = sim_node(l->sim, SECOND);
    l->nets[0] = &l->net;
    l->node = (struct node){.io = l->io, .heap = io_heap(l->io), .id = SECOND, .net = l->nets, .n_net = 1};
    snprintf(l->node.cluster_id, sizeof(l->node.cluster_id), "sim-cluster");
    small_world_init(&l->settings);
    l->node.config = small_load_bare(&l->settings, NULL, own, n_own);
    if (!l->node.config)
        test_fail(__FILE__, __LINE__, "%.*s", STR(l->settings.why));
    CHECK(sim_call(l->sim, l->io, LOOP_NET, lone_net, l));
    CHECK(sim_call(l->sim, l->io, LOOP_DISK, lone_begin, l));
}

#define LONE_ROLES                                                                                           \
    "process.roles=controller", "node.id=2", "controller.listener.names=CONTROLLER",                         \
        "listeners=CONTROLLER://:9093", PIECES

static void lone_init(struct lone *l, uint64_t seed, const char *const *sets, int n_sets)
{
    static const char *const own[] = {LONE_ROLES, VOTERS_TWO};

    lone_init_of(l, seed, sets, n_sets, own, 6);
}

static void lone_stopped(struct msg *msg)
{
    container_of(msg, struct lone, stopped_msg)->stopped = true;
}

static void lone_stop_transport(struct msg *msg)
{
    struct lone *l = container_of(msg, struct lone, fetch_stopped);

    raft_transport_stop(l->link, call_begin(l->control, &l->stopped_msg, lone_stopped));
}

static void lone_end(struct loop *loop, void *arg)
{
    struct lone *l = arg;

    metadata_fetch_client_stop(l->fetch, call_begin(loop, &l->fetch_stopped, lone_stop_transport));
}

static bool lone_has_stopped(void *arg)
{
    return ((struct lone *)arg)->stopped;
}

static void lone_drop(struct lone *l)
{
    CHECK(sim_call(l->sim, l->io, LOOP_DISK, lone_end, l));
    CHECK(sim_run(l->sim, lone_has_stopped, l, 1000 * NS_PER_MS));
    weir_node_crash(l->whole, SIM_PROCESS);
    weir_node_drop(l->whole);
    heap_drop(l->settings.heap);
    sim_crash(l->sim, SECOND, SIM_PROCESS);
    sim_drop(l->sim);
}

static bool lone_up(void *arg)
{
    return ((struct lone *)arg)->n_alive > 0;
}

static void lone_wait(struct lone *l)
{
    l->n_alive = 0;
    CHECK(sim_run(l->sim, lone_up, l, 20000 * NS_PER_MS));
}

/* Sends messages until the transport refuses one, within one turn of the loop. */
static void lone_send_run(struct loop *loop, void *arg)
{
    struct lone *l = arg;
    struct slice bytes = slice_of(heap_alloc(l->node.heap, l->message), l->message);

    l->n_queued = 0;
    while (l->n_queued < 2 * RAFT_TRANSPORT_MESSAGES && raft_transport_send(l->link, 1, bytes))
        l->n_queued++;
    CHECK(!raft_transport_send(l->link, 5, bytes));
    heap_free(l->node.heap, bytes.p);
}

static int lone_fill_queue(struct lone *l, size_t message)
{
    l->message = message;
    CHECK(sim_call(l->sim, l->io, LOOP_DISK, lone_send_run, l));
    return l->n_queued;
}

static const char *const two[] = {VOTERS_TWO};

/* The send queue for a voter is limited in messages and in bytes, but a single oversized message is accepted. Losing the connection
 * empties the queue. */
TEST(raft_transport_alone, waiting_messages_are_limited)
{
    struct lone l;

    lone_init(&l, 1, two, 1);
    CHECK_EQ(lone_fill_queue(&l, 10), 0);
    weir_node_start(l.whole);
    lone_wait(&l);
    CHECK_EQ(
        lone_fill_queue(&l, 10),
        RAFT_TRANSPORT_MESSAGES); /* they are malformed, so the voter disconnects and the transport reconnects */
    lone_wait(&l);
    CHECK_EQ(lone_fill_queue(&l, 64 << 10), RAFT_TRANSPORT_BYTES / (64 << 10));
    lone_wait(&l);
    CHECK_EQ(lone_fill_queue(&l, RAFT_TRANSPORT_BYTES + 1), 1);
    lone_drop(&l);
}

static void lone_set_voters(struct loop *loop, void *arg)
{
    static const int32_t voters[] = {1, SECOND};

    raft_transport_set_voters(((struct lone *)arg)->link, voters, 2);
}

/* If a voter's address isn't configured, the Raft transport gets it from a bootstrap server. It reports the voter's directory id before
 * it delivers any message from that voter. */
TEST(raft_transport_alone, a_voter_is_found_by_a_bootstrap_server)
{
    static const char *const own[] = {LONE_ROLES, "controller.quorum.bootstrap.servers=10.0.0.1:9093"};
    struct lone l;

    lone_init_of(&l, 3, two, 1, own, 6);
    weir_node_start(l.whole);
    (void)sim_run(l.sim, NULL, NULL, 1000 * NS_PER_MS);
    CHECK_EQ(l.n_alive, 0);
    CHECK(sim_call(l.sim, l.io, LOOP_DISK, lone_set_voters, &l));
    lone_wait(&l);
    CHECK_EQ(l.n_hellos, 1);
    CHECK_EQ(lone_fill_queue(&l, RAFT_TRANSPORT_BYTES + 1), 1);
    lone_drop(&l);
}

/* A voter is reported dead once each time its port starts to refuse connections. A voter that is merely silent isn't reported dead. */
TEST(raft_transport_alone, a_refusing_port_means_dead)
{
    struct lone l;

    lone_init(&l, 2, two, 1);
    (void)sim_run(l.sim, NULL, NULL, 5000 * NS_PER_MS);
    int before = l.n_dead; /* its machine isn't on */

    weir_node_start(l.whole);
    lone_wait(&l);
    weir_node_crash(l.whole, SIM_PROCESS);
    (void)sim_run(l.sim, NULL, NULL, 20 * NS_PER_MS);
    CHECK_EQ(l.n_dead, before + 1);
    (void)sim_run(l.sim, NULL, NULL, 5000 * NS_PER_MS);
    CHECK_EQ(l.n_dead, before + 1);
    weir_node_start(l.whole);
    lone_wait(&l);
    sim_pause(l.sim, 1, true);
    (void)sim_run(l.sim, NULL, NULL, 10000 * NS_PER_MS);
    CHECK_EQ(l.n_dead, before + 1);
    sim_pause(l.sim, 1, false);
    weir_node_crash(l.whole, SIM_PROCESS);
    (void)sim_run(l.sim, NULL, NULL, 3000 * NS_PER_MS);
    CHECK_EQ(l.n_dead, before + 2);
    lone_drop(&l);
}

static void lone_fetch_run(struct loop *loop, void *arg)
{
    struct lone *l = arg;

    metadata_fetch_snapshot(l->fetch, 1, l->id, l->at);
}

static bool lone_fetch_is_done(void *arg)
{
    const struct lone *l = arg;

    return l->n_pieces > 0 && (l->err || l->at == l->size);
}

static enum err lone_fetch_snapshot(struct lone *l, int64_t at)
{
    l->n_pieces = 0;
    l->at = at;
    l->size = -1;
    CHECK(sim_call(l->sim, l->io, LOOP_DISK, lone_fetch_run, l));
    CHECK(sim_run(l->sim, lone_fetch_is_done, l, 40000 * NS_PER_MS));
    return l->err;
}

static bool has_checkpoint(void *arg)
{
    const struct lone *l = arg;

    return l->whole->ready && control_quorum_view(l->whole->node->control).snapshot > 0;
}

/* A snapshot is fetched from another node in pieces. The fetch fails if the snapshot or the node doesn't exist. */
TEST(raft_transport_alone, a_snapshot_is_fetched_in_pieces)
{
    static const char *const sets[] = {"metadata.log.max.record.bytes.between.snapshots=1"};
    struct lone l;
    struct quorum_view v;

    lone_init(&l, 3, sets, 1);
    weir_node_start(l.whole);
    CHECK(sim_run(l.sim, has_checkpoint, &l, 20000 * NS_PER_MS));
    (void)sim_run(l.sim, NULL, NULL, 1000 * NS_PER_MS);
    v = control_quorum_view(l.whole->node->control);
    l.id = (struct snapshot_id){v.snapshot, v.epoch};
    CHECK_OK(lone_fetch_snapshot(&l, 0));
    CHECK(l.size > 300 && l.n_pieces == (l.size + 99) / 100);
    CHECK_EQ(lone_fetch_snapshot(&l, l.size), E_POSITION_OUT_OF_RANGE);
    CHECK_EQ(lone_fetch_snapshot(&l, INT64_MIN), E_POSITION_OUT_OF_RANGE);
    l.id.offset++;
    CHECK_EQ(lone_fetch_snapshot(&l, 0), E_SNAPSHOT_NOT_FOUND);
    weir_node_crash(l.whole, SIM_PROCESS);
    CHECK(lone_fetch_snapshot(&l, 0) != E_OK && l.err != E_SNAPSHOT_NOT_FOUND);
    lone_drop(&l);
}
