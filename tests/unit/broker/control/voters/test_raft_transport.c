/* Whole nodes as voters, and invalid connections to their controller listener. test_raft_transport_without_quorum.c
 * has a transport without a node, tests/real/quorum/test_quorum.py has real processes. */
#include "base/trace.h"
#include "broker/control/controller/control.h"
#include "broker/control/voters/raft_transport.h"
#include "proto/schema/DescribeCluster.h"
#include "proto/schema/DescribeQuorum.h"
#include "proto/schema/Fetch.h"
#include "proto/schema/FetchSnapshot.h"
#include "proto/schema/Raft.h"
#include "proto/schema/RaftHello.h"
#include "quorum/metadata_messages.h"
#include "tests/check.h"
#include "tests/sim/clients/connection.h"
#include "tests/sim/node/weir_node.h"
#include <stdio.h>

#define VOTERS_TWO   "controller.quorum.voters=1@10.0.0.1:9093,2@10.0.0.2:9093"
#define VOTERS_THREE "controller.quorum.voters=1@10.0.0.1:9093,2@10.0.0.2:9093,3@10.0.0.3:9093"
enum { CONTROLLER_PORT = 9093, INTRUDER = 8 };

static int64_t log_count(const struct weir_node *w, enum trace_id id)
{
    return w->io ? (int64_t)trace_count(io_trace(w->io), id) : 0;
}

/* ---- three whole nodes ---- */

struct three {
    struct sim *sim;
    struct weir_node *v[3];
    int ignored; /* index of a node to ignore, or -1 */
};

static void three_init(struct three *t, uint64_t seed)
{
    static const char *const sets[] = {VOTERS_THREE, "metadata.log.max.record.bytes.between.snapshots=500"};

    *t = (struct three){.sim = sim_new(seed), .ignored = -1};
    for (int i = 0; i < 3; i++)
        t->v[i] = weir_node_new(t->sim, i + 1, 1, sets, 2);
    for (int i = 0; i < 3; i++)
        weir_node_start(t->v[i]);
}

/* The leader of the newest epoch; -1: none. */
static int leader(const struct three *t)
{
    int best = -1, epoch = -1;

    for (int i = 0; i < 3; i++) {
        struct quorum_view v = {.leader = -1};

        if (t->v[i]->io && t->v[i]->node->control && i != t->ignored)
            v = control_quorum_view(t->v[i]->node->control);
        if (v.leader == i + 1 && v.epoch > epoch) {
            best = i;
            epoch = v.epoch;
        }
    }
    return best;
}

static bool agreed(void *arg)
{
    const struct three *t = arg;
    int l = leader(t);
    struct quorum_view lead, v;

    if (l < 0)
        return false;
    lead = control_quorum_view(t->v[l]->node->control);
    for (int i = 0; i < 3; i++) {
        if (!t->v[i]->io || i == t->ignored)
            continue;
        if (!t->v[i]->node->control)
            return false;
        v = control_quorum_view(t->v[i]->node->control);
        if (v.leader != l + 1 || v.epoch != lead.epoch || v.committed != lead.end)
            return false;
    }
    return true;
}

static bool wait_for_agreement(struct three *t, int64_t ms)
{
    return sim_run(t->sim, agreed, t, ms * NS_PER_MS);
}

static bool has_stopped(void *arg)
{
    return ((struct weir_node *)arg)->stopped;
}

static void stop_node(struct sim *s, struct weir_node *w)
{
    weir_node_stop(w);
    CHECK(sim_run(s, has_stopped, w, 20000 * NS_PER_MS));
    (void)sim_run(s, NULL, NULL, 200 * NS_PER_MS); /* its last loop */
    CHECK(weir_node_over(w));
    CHECK_OK(w->why);
}

static void three_drop(struct three *t)
{
    for (int i = 0; i < 3; i++)
        if (t->v[i]->io) {
            stop_node(t->sim, t->v[i]);
        }
    for (int i = 0; i < 3; i++)
        weir_node_drop(t->v[i]);
    sim_drop(t->sim);
}

/* Three nodes that know only each other's addresses form a quorum, and each shuts down cleanly. */
TEST(raft_transport, three_nodes_form_a_quorum)
{
    for (uint64_t seed = 1; seed <= 5; seed++) {
        struct three t;

        three_init(&t, seed);
        CHECK(wait_for_agreement(&t, 5000));
        CHECK(sim_run(t.sim, weir_node_ready, t.v[leader(&t)], 5000 * NS_PER_MS));
        three_drop(&t);
    }
}

static bool has_leader(void *arg)
{
    return leader(arg) >= 0;
}

/* When the Raft leader's process dies and its port refuses connections, another voter takes over without waiting for a timeout. */
TEST(raft_transport, a_killed_leader_is_replaced_at_once)
{
    for (uint64_t seed = 1; seed <= 5; seed++) {
        struct three t;

        three_init(&t, seed);
        CHECK(wait_for_agreement(&t, 5000));
        int old = leader(&t);

        weir_node_crash(t.v[old], SIM_PROCESS);
        CHECK(sim_run(t.sim, has_leader, &t, 20 * NS_PER_MS));
        CHECK(wait_for_agreement(&t, 300));
        CHECK(leader(&t) != old);
        CHECK_EQ(log_count(t.v[(old + 1) % 3], TR_quorum_leader_dead) +
                     log_count(t.v[(old + 2) % 3], TR_quorum_leader_dead),
                 1);
        weir_node_start(t.v[old]);
        CHECK(wait_for_agreement(&t, 5000) && leader(&t) != old);
        three_drop(&t);
    }
}

/* Each time the leader is killed, the live voter with the lowest id is elected, even if that voter has just restarted. */
TEST(raft_transport, a_voter_that_came_back_is_elected)
{
    struct three t;

    three_init(&t, 7);
    CHECK(wait_for_agreement(&t, 5000));
    for (int n = 0; n < 6; n++) {
        int old = leader(&t);

        weir_node_crash(t.v[old], SIM_PROCESS);
        CHECK(wait_for_agreement(&t, 300));
        CHECK_EQ(leader(&t), old == 0 ? 1 : 0);
        weir_node_start(t.v[old]);
        CHECK(wait_for_agreement(&t, 5000));
    }
    three_drop(&t);
}

/* A voter whose log ends before the others' logs begin gets their snapshot. */
TEST(raft_transport, a_voter_that_fell_behind_gets_a_snapshot)
{
    struct three t;

    three_init(&t, 6);
    CHECK(wait_for_agreement(&t, 5000));
    weir_node_crash(t.v[2], SIM_PROCESS);
    CHECK(wait_for_agreement(&t, 5000));
    for (int n = 0; n < 4;
         n++) { /* after a restart a voter keeps only the records after its snapshot in memory */
        int i = n % 2;

        (void)sim_run(t.sim, NULL, NULL, 1000 * NS_PER_MS);
        stop_node(t.sim, t.v[i]);
        weir_node_start(t.v[i]);
        CHECK(wait_for_agreement(&t, 10000));
    }
    weir_node_start(t.v[2]);
    CHECK(wait_for_agreement(&t, 10000));
    CHECK_EQ(log_count(t.v[2], TR_quorum_installed), 1);
    three_drop(&t);
}

/* A paused leader isn't reported dead. It is replaced after a timeout and follows when it wakes up. */
TEST(raft_transport, a_paused_leader_is_not_dead)
{
    struct three t;

    three_init(&t, 3);
    CHECK(wait_for_agreement(&t, 5000));
    t.ignored = leader(&t);
    sim_pause(t.sim, t.ignored + 1, true);
    CHECK(wait_for_agreement(&t, 5000));
    for (int i = 0; i < 3; i++)
        CHECK(i == t.ignored || log_count(t.v[i], TR_quorum_leader_dead) == 0);
    sim_pause(t.sim, t.ignored + 1, false);
    t.ignored = -1;
    CHECK(wait_for_agreement(&t, 5000));
    three_drop(&t);
}

/* A voter shuts down cleanly even if the other two are down and it has never loaded the metadata. */
TEST(raft_transport, a_voter_without_a_quorum_stops_cleanly)
{
    struct three t;

    three_init(&t, 4);
    weir_node_crash(t.v[1], SIM_PROCESS);
    weir_node_crash(t.v[2], SIM_PROCESS);
    (void)sim_run(t.sim, NULL, NULL, 3000 * NS_PER_MS);
    CHECK_EQ(leader(&t), -1);
    three_drop(&t);
}

/* ---- invalid connections ---- */

struct intruder {
    struct sim *sim;
    struct weir_node *whole; /* voter 1 of two; the other never starts */
    struct io *io;
    struct wire wire;
    struct wire_request request;
    bool responded;
    uint16_t port; /* 0: the controller's */
};

static void intruder_responded(struct wire_request *a)
{
    ((struct intruder *)a->arg)->responded = true;
}

static void intruder_begin(struct loop *loop, void *arg)
{
    struct intruder *s = arg;
    struct addr to = sim_addr(s->whole->id, s->port ? s->port : CONTROLLER_PORT);

    wire_init(&s->wire, s->io, loop);
    wire_request_init(&s->request, s->io);
    s->request.done = intruder_responded;
    s->request.arg = s;
    wire_dial(&s->wire, &to);
}

static bool intruder_is_open(void *arg)
{
    return ((struct intruder *)arg)->wire.open;
}

static void intruder_connect(struct intruder *s)
{
    s->io = sim_node(s->sim, INTRUDER);
    CHECK(sim_call(s->sim, s->io, LOOP_NET, intruder_begin, s));
    CHECK(sim_run(s->sim, intruder_is_open, s, 1000 * NS_PER_MS));
}

static void intruder_init(struct intruder *s, uint64_t seed)
{
    static const char *const sets[] = {VOTERS_TWO};

    *s = (struct intruder){.sim = sim_new(seed)};
    s->whole = weir_node_new(s->sim, 1, 1, sets, 1);
    weir_node_start(s->whole);
    (void)sim_run(s->sim, NULL, NULL, 500 * NS_PER_MS);
    intruder_connect(s);
}

static void intruder_drop(struct intruder *s)
{
    stop_node(s->sim, s->whole);
    weir_node_drop(s->whole);
    sim_crash(s->sim, INTRUDER, SIM_PROCESS);
    sim_drop(s->sim);
}

struct intruder_request {
    struct intruder *s;
    int version;
    const void *in;
};

static void intruder_send_run(struct loop *loop, void *arg)
{
    struct intruder_request *a = arg;

    CHECK(wire_send(&a->s->wire, &a->s->request, a->version, a->in));
}

static bool intruder_has_response(void *arg)
{
    return ((struct intruder *)arg)->responded;
}

/* NULL: the connection was closed instead. */
static const void *intruder_request_in_version(struct intruder *s, int version, const void *in)
{
    struct intruder_request a = {.s = s, .version = version, .in = in};

    s->responded = false;
    CHECK(sim_call(s->sim, s->io, LOOP_NET, intruder_send_run, &a));
    CHECK(sim_run(s->sim, intruder_has_response, s, 5000 * NS_PER_MS));
    return s->request.err ? NULL : s->request.out;
}

static const void *intruder_request(struct intruder *s, const void *in)
{
    return intruder_request_in_version(s, -1, in);
}

struct hello {
    const char *cluster;
    int32_t node, voter;
    uint8_t directory;
};

static int16_t send_hello(struct intruder *s, const struct hello *h)
{
    struct RaftHelloRequest *in = wire_in(&s->request, API_RaftHello);
    const struct RaftHelloResponse *out;

    in->cluster_id = SLICE(h->cluster);
    in->node_id = h->node;
    in->voter_id = h->voter;
    memset(in->directory_id.b, h->directory, sizeof(in->directory_id.b));
    out = intruder_request(s, in);
    CHECK(out != NULL);
    CHECK((out->error_code != 0) == (out->error_message.len > 0));
    return out->error_code;
}

static const void *send_raft_message(struct intruder *s, struct slice message)
{
    struct RaftRequest *in = wire_in(&s->request, API_Raft);

    in->message = message;
    return intruder_request(s, in);
}

static const struct hello good = {"sim-cluster", 2, 1, 7};

/* A controller refuses and logs a RaftHello handshake with a wrong cluster id, node id or directory id. It accepts no Raft messages on
 * that connection. */
TEST(raft_transport, an_invalid_handshake_is_refused)
{
    static const struct {
        struct hello hello;
        enum err err;
    } bad[] = {
        {{"other", 2, 1, 7}, E_INCONSISTENT_CLUSTER_ID},  {{"sim-cluster", 2, 3, 7}, E_INVALID_VOTER_KEY},
        {{"sim-cluster", 1, 1, 7}, E_INVALID_VOTER_KEY},  {{"sim-cluster", 2, 1, 0x11}, E_INVALID_VOTER_KEY},
        {{"sim-cluster", -1, 1, 7}, E_INVALID_VOTER_KEY}, {{"sim-cluster", 2, 1, 0}, E_INVALID_VOTER_KEY},
    };
    struct intruder s;
    int n = sizeof(bad) / sizeof(bad[0]);

    intruder_init(&s, 1);
    for (int i = 0; i < n; i++)
        CHECK_EQ(send_hello(&s, &bad[i].hello), err_wire(bad[i].err));
    CHECK_EQ(log_count(s.whole, TR_controller_hello_refused), n);
    CHECK_EQ(((const struct RaftResponse *)send_raft_message(&s, SLICE("x")))->error_code,
             err_wire(E_CLUSTER_AUTHORIZATION_FAILED));
    intruder_drop(&s);
}

/* While a controller is connected, a second RaftHello handshake with its node id but another directory id is refused. It is accepted
 * once the first connection has closed. */
TEST(raft_transport, a_controller_has_one_directory)
{
    struct intruder s;
    struct hello other = good;

    intruder_init(&s, 2);
    other.directory++;
    CHECK_EQ(send_hello(&s, &good), 0);
    CHECK_EQ(send_hello(&s, &good), 0);
    CHECK_EQ(send_hello(&s, &other), err_wire(E_INVALID_VOTER_KEY));
    sim_crash(s.sim, INTRUDER, SIM_PROCESS);
    intruder_connect(&s);
    CHECK_EQ(send_hello(&s, &other), 0);
    CHECK_EQ(send_hello(&s, &good), err_wire(E_INVALID_VOTER_KEY));
    intruder_drop(&s);
}

/* If a controller returns from a power failure with a new disk, its stale connection blocks the new one only as long as the old process
 * might be alive. */
TEST(raft_transport, a_stale_connection_blocks_a_new_disk_only_briefly)
{
    struct intruder s;
    struct hello other = good;

    intruder_init(&s, 3);
    other.directory++;
    CHECK_EQ(send_hello(&s, &good), 0);
    sim_crash(s.sim, INTRUDER, SIM_POWER);
    intruder_connect(&s);
    CHECK_EQ(send_hello(&s, &other), err_wire(E_INVALID_VOTER_KEY));
    (void)sim_run(s.sim, NULL, NULL, 11000 * NS_PER_MS);
    CHECK_EQ(send_hello(&s, &other), 0);
    CHECK_EQ(send_hello(&s, &good), err_wire(E_INVALID_VOTER_KEY));
    intruder_drop(&s);
}

/* Any controller of the cluster may connect with a RaftHello handshake, but at most RAFT_PEERS_MAX different ones are accepted. */
TEST(raft_transport, the_number_of_controllers_is_limited)
{
    struct intruder s;

    intruder_init(&s, 4);
    for (int i = 0; i < RAFT_PEERS_MAX; i++) {
        const struct hello h = {"sim-cluster", 2 + i, -1, (uint8_t)(0x40 + i)};

        CHECK_EQ(send_hello(&s, &h), 0);
    }
    CHECK_EQ(send_hello(&s, &(struct hello){"sim-cluster", 100, 1, 7}), err_wire(E_INVALID_REQUEST));
    CHECK_EQ(send_hello(&s, &(struct hello){"sim-cluster", 5, 1, 7}), 0);
    intruder_drop(&s);
}

/* If a RaftHello handshake isn't addressed to a specific voter, the response has the receiver's node id and the addresses of all
 * controllers that it knows. */
TEST(raft_transport, a_hello_response_has_all_addresses)
{
    struct intruder s;
    struct RaftHelloRequest *in;
    const struct RaftHelloResponse *out;

    intruder_init(&s, 5);
    for (int i = 0; i < 2; i++) {
        in = wire_in(&s.request, API_RaftHello);
        in->cluster_id = SLICE("sim-cluster");
        in->node_id = 7;
        in->directory_id = (struct uuid){{7}};
        in->voter_id = -1;
        in->port = 1234;
        out = intruder_request(&s, in);
        CHECK(out && !out->error_code && out->node_id == 1 && !uuid_is_zero(out->directory_id));
    }
    CHECK_EQ(out->controllers.n, 3);
    CHECK(out->controllers.v[0].node_id == 1 && out->controllers.v[0].port == CONTROLLER_PORT);
    CHECK(out->controllers.v[1].node_id == 2 && slice_eq(out->controllers.v[1].host, SLICE("10.0.0.2")));
    CHECK(out->controllers.v[2].node_id == 7 && out->controllers.v[2].port == 1234);
    CHECK(slice_eq(out->controllers.v[2].host, SLICE("10.0.0.8")));
    intruder_drop(&s);
}

/* A malformed message from an accepted voter closes the connection and is logged. */
TEST(raft_transport, a_malformed_message_closes_the_connection)
{
    uint8_t junk[300];

    for (size_t len = 0; len < sizeof(junk); len = len * 2 + 1) {
        struct intruder s;

        intruder_init(&s, 10 + len);
        for (size_t i = 0; i < len; i++)
            junk[i] = (uint8_t)(i * 37 + 3);
        CHECK_EQ(send_hello(&s, &good), 0);
        CHECK(send_raft_message(&s, slice_of(junk, len)) == NULL);
        CHECK_EQ(log_count(s.whole, TR_quorum_message_bad), 1);
        intruder_drop(&s);
    }
}

/* Until the metadata is loaded, the controller listener serves only the quorum's own requests. Any other request closes the connection. */
TEST(raft_transport, only_controllers_are_served_early)
{
    struct intruder s;
    struct FetchSnapshotRequest *in;
    const struct FetchSnapshotResponse *out;

    intruder_init(&s, 3);
    in = wire_in(&s.request, API_FetchSnapshot);
    out = intruder_request(&s, in);
    CHECK(out && out->error_code == err_wire(E_INVALID_REQUEST));
    CHECK(intruder_request(&s, wire_in(&s.request, API_DescribeCluster)) == NULL);
    intruder_drop(&s);
}

/* A Fetch of the metadata log below version 12 gets UNSUPPORTED_VERSION, because its response couldn't name the leader. */
TEST(raft_transport, an_old_fetch_of_the_metadata_log_is_refused)
{
    struct intruder s;
    const struct FetchResponse *out;

    intruder_init(&s, 3);
    for (int version = 4; version < 12; version++) {
        out = intruder_request_in_version(&s, version,
                                          WIRE_BUILD(&s.request, Fetch, .topic = "__cluster_metadata"));
        CHECK(out && out->responses.v[0].partitions.v[0].error_code == err_wire(E_UNSUPPORTED_VERSION));
    }
    intruder_drop(&s);
}

/* ---- descriptions of the quorum ---- */

static const struct DescribeQuorumResponse *describe_quorum(struct intruder *s)
{
    struct DescribeQuorumRequest *in = wire_in(&s->request, API_DescribeQuorum);
    const void *out;

    PROTO_ARRAY_NEW(&s->request.arena, DescribeQuorumRequest_TopicData, in->topics, 1);
    in->topics.v[0].topic_name = SLICE("__cluster_metadata");
    PROTO_ARRAY_NEW(&s->request.arena, DescribeQuorumRequest_PartitionData, in->topics.v[0].partitions, 1);
    out = intruder_request(s, in);
    CHECK(out != NULL);
    return out;
}

/* The leader's DescribeQuorum response has the progress and the listeners of all voters. Other controllers refuse the request, and
 * brokers forward it. */
TEST(raft_transport, the_leader_describes_the_quorum)
{
    struct three t;
    struct intruder s;
    const struct DescribeQuorumResponse *out;
    const struct DescribeQuorumResponse_PartitionData *p;

    three_init(&t, 5);
    CHECK(wait_for_agreement(&t, 5000));
    int l = leader(&t);
    s = (struct intruder){.sim = t.sim, .whole = t.v[l]};

    intruder_connect(&s);
    CHECK(sim_run(t.sim, weir_node_ready, t.v[l], 5000 * NS_PER_MS));
    (void)sim_run(t.sim, NULL, NULL, 3000 * NS_PER_MS);
    out = describe_quorum(&s);
    CHECK_EQ(out->error_code, 0);
    p = &out->topics.v[0].partitions.v[0];
    CHECK(p->leader_id == l + 1 && p->leader_epoch > 0 && p->current_voters.n == 3 && out->nodes.n == 3);
    for (int i = 0; i < 3; i++) {
        const struct DescribeQuorumResponse_ReplicaState *v = &p->current_voters.v[i];
        int64_t ago = sim_wall_ms(t.sim, l + 1) - v->last_fetch_timestamp;

        CHECK(v->replica_id == i + 1 && v->log_end_offset == p->high_watermark);
        CHECK(ago >= 0 && ago < 200 && v->last_caught_up_timestamp == v->last_fetch_timestamp);
        CHECK(out->nodes.v[i].node_id == i + 1 && out->nodes.v[i].listeners.v[0].port == CONTROLLER_PORT);
    }
    wire_request_drop(&s.request);
    sim_crash(t.sim, INTRUDER, SIM_PROCESS);
    s.whole = t.v[(l + 1) % 3];
    intruder_connect(&s);
    CHECK_EQ(describe_quorum(&s)->error_code, err_wire(E_NOT_LEADER_OR_FOLLOWER));
    sim_crash(t.sim, INTRUDER, SIM_PROCESS);
    s.port = WEIR_NODE_PORT;
    CHECK(sim_run(t.sim, weir_node_ready, s.whole, 5000 * NS_PER_MS));
    intruder_connect(&s);
    out = describe_quorum(&s);
    CHECK(!out->error_code && out->topics.v[0].partitions.v[0].leader_id == l + 1);
    sim_crash(t.sim, INTRUDER, SIM_PROCESS);
    three_drop(&t);
}

/* DescribeCluster on any controller listener lists the controllers and names the leader. It refuses to list brokers. */
TEST(raft_transport, each_controller_names_the_active_one)
{
    struct three t;
    struct intruder s;

    three_init(&t, 8);
    CHECK(wait_for_agreement(&t, 5000));
    int l = leader(&t);

    for (int i = 0; i < 3; i++) {
        struct DescribeClusterRequest *in;
        const struct DescribeClusterResponse *out;

        CHECK(sim_run(t.sim, weir_node_ready, t.v[i], 5000 * NS_PER_MS));
        s = (struct intruder){.sim = t.sim, .whole = t.v[i]};
        intruder_connect(&s);
        in = wire_in(&s.request, API_DescribeCluster);
        in->endpoint_type = 2;
        out = intruder_request(&s, in);
        CHECK(out && !out->error_code && out->endpoint_type == 2 && out->controller_id == l + 1);
        CHECK_EQ(out->brokers.n, 3);
        for (int k = 0; k < 3; k++)
            CHECK(out->brokers.v[k].broker_id == k + 1 && out->brokers.v[k].port == CONTROLLER_PORT);
        out = intruder_request(&s, wire_in(&s.request, API_DescribeCluster));
        CHECK(out && out->error_code == err_wire(E_MISMATCHED_ENDPOINT_TYPE));
        sim_crash(t.sim, INTRUDER, SIM_PROCESS);
    }
    three_drop(&t);
}

/* A leader that is partitioned from the other voters refuses even read-only requests, because there may be a newer leader. */
TEST(raft_transport, an_isolated_leader_refuses_requests)
{
    for (uint64_t seed = 1; seed <= 5; seed++) {
        struct three t;
        struct intruder s;

        three_init(&t, seed);
        CHECK(wait_for_agreement(&t, 5000));
        t.ignored = leader(&t);
        s = (struct intruder){.sim = t.sim, .whole = t.v[t.ignored]};
        intruder_connect(&s);
        CHECK(sim_run(t.sim, weir_node_ready, t.v[t.ignored], 5000 * NS_PER_MS));
        CHECK_EQ(describe_quorum(&s)->error_code, 0);
        for (int i = 0; i < 3; i++) {
            sim_partition(t.sim, t.ignored + 1, i + 1, i != t.ignored);
            sim_partition(t.sim, i + 1, t.ignored + 1, i != t.ignored);
        }
        CHECK_EQ(control_quorum_view(t.v[t.ignored]->node->control).leader, t.ignored + 1);
        CHECK_EQ(describe_quorum(&s)->error_code, err_wire(E_NOT_LEADER_OR_FOLLOWER));
        CHECK(wait_for_agreement(&t, 5000));
        sim_heal(t.sim);
        t.ignored = -1;
        CHECK(wait_for_agreement(&t, 10000));
        sim_crash(t.sim, INTRUDER, SIM_PROCESS);
        three_drop(&t);
    }
}

/* Only the leader serves a fetch that names its epoch, as those of Kafka's brokers do. Each voter sends the leader's address. */
TEST(raft_transport, a_kafka_broker_is_sent_to_the_leader)
{
    struct three t;

    three_init(&t, 8);
    CHECK(wait_for_agreement(&t, 5000));
    int l = leader(&t);

    for (int i = 0; i < 3; i++) {
        struct intruder s = {.sim = t.sim, .whole = t.v[i]};
        const struct FetchResponse *out;
        struct FetchRequest *in;

        CHECK(sim_run(t.sim, weir_node_ready, t.v[i], 5000 * NS_PER_MS));
        intruder_connect(&s);
        in = wire_in(&s.request, API_Fetch);
        *in = *metadata_fetch_request(&s.request.arena, &(struct metadata_reader){.node = 9}, 0, 0, 1000);
        in->topics.v[0].partitions.v[0].current_leader_epoch =
            control_quorum_view(t.v[l]->node->control).epoch;
        out = intruder_request(&s, in);
        CHECK_EQ(out->responses.v[0].partitions.v[0].error_code,
                 i == l ? 0 : err_wire(E_NOT_LEADER_OR_FOLLOWER));
        CHECK(out->node_endpoints.n == 1 && out->node_endpoints.v[0].node_id == l + 1);
        wire_request_drop(&s.request);
        sim_crash(t.sim, INTRUDER, SIM_PROCESS);
    }
    three_drop(&t);
}
