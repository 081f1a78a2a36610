/* Clients can't delay or lock out other nodes: the cluster's loop, and connections beyond the limits. */
#include "base/call.h"
#include "broker/security/authorize.h"
#include "tests/unit/broker/support/net_world.h"
#include "tests/unit/broker/support/replicated_topic.h"

static struct net_world *controller_listener(uint64_t seed, const struct authorizer *authorizer)
{
    struct net_world *w = net_world_make(seed);

    w->for_nodes = true;
    w->node.authorizer = authorizer;
    w->run = request_respond;
    net_world_start(w);
    return w;
}

static struct raw *heartbeat_send(struct net_world *w, int node)
{
    struct raw *r = raw_dial(w, node);
    struct bytes b;

    bytes_init(&b, r->heap);
    frame_heartbeat(&b, 1);
    raw_send(r, b.p, b.len);
    bytes_drop(&b);
    return r;
}

/* When a connection sends its first broker heartbeat, the controller moves it to the thread reserved for traffic between nodes. No request
 * is lost, and the responses stay in order. */
TEST(nodes, a_connection_changes_threads_without_losing_requests)
{
    struct net_world *w = controller_listener(1, NULL);
    struct raw *r = raw_dial(w, 2);
    struct bytes b;

    w->run = net_world_hold;
    bytes_init(&b, r->heap);
    frame_metadata(&b, 0, 3);
    for (int i = 1; i <= 1000; i++)
        frame_heartbeat(&b, i);
    raw_send(r, b.p, b.len);
    net_world_run(w, 50);
    CHECK_EQ(net_connections(w->loops[1].net), 0);
    net_world_respond(w, 0);
    net_world_run(w, 500);
    CHECK_EQ(w->n_heartbeats[1], 1000);
    CHECK_EQ(net_connections(w->loops[0].net), 0);
    for (int i = 0; i <= 1000; i += 10)
        CHECK_EQ(raw_correlation(r, i), i);
    bytes_drop(&b);
    raw_free(r);
    net_world_drop(w);
}

/* Nothing leaks if a connection closes, or its node stops, at any moment while the connection is handed from one thread to another. */
TEST(nodes, closing_a_connection_while_it_changes_threads_leaks_nothing)
{
    for (int us = 0; us < 400; us += 4) {
        struct net_world *w = controller_listener((uint64_t)us, NULL);
        struct raw *r = heartbeat_send(w, 2);

        (void)sim_run(w->sim, NULL, NULL, us * 1000);
        if (us % 8 == 0)
            net_world_stop(w);
        raw_free(r);
        net_world_run(w, 10);
        net_world_drop(w);
    }
}

/* A thread that has begun to stop takes no connection from another thread. The old thread closes it. */
TEST(nodes, a_thread_that_stops_takes_no_connection)
{
    struct net_world *w = controller_listener(1, NULL);
    struct raw *r;

    w->loops[1].net->stopping = true;
    r = heartbeat_send(w, 2);
    net_world_run(w, 50);
    CHECK(r->closed);
    CHECK_EQ(w->n_heartbeats[0] + w->n_heartbeats[1], 0);
    w->loops[1].net->stopping = false;
    raw_free(r);
    net_world_drop(w);
}

struct early_stop {
    struct net *net;
    struct msg call;
    bool during_move, returned;
};

static bool has_leaving_connection(void *net)
{
    return ((struct net *)net)->n_leaving > 0;
}

static void on_early_stop_returned(struct msg *call)
{
    struct early_stop *s = container_of(call, struct early_stop, call);

    s->returned = true;
    CHECK(s->net->n_leaving == 0 && s->net->n_conns == 0);
}

static void begin_early_stop(struct loop *loop, void *arg)
{
    struct early_stop *s = arg;

    s->during_move = has_leaving_connection(s->net);
    net_stop(s->net, NS_PER_S, call_begin(loop, &s->call, on_early_stop_returned));
}

/* A thread's stop waits for a connection that is on its way to another thread, because that thread may send it back. */
TEST(nodes, a_stop_waits_for_a_connection_between_two_threads)
{
    int stops_during_move = 0;

    for (uint64_t seed = 0; seed < 20; seed++) {
        struct net_world *w = controller_listener(seed, NULL);
        struct early_stop s = {.net = w->loops[0].net};
        struct raw *r;

        w->loops[1].net->stopping = true;
        r = heartbeat_send(w, 2);
        CHECK(sim_run(w->sim, has_leaving_connection, s.net, NS_PER_S));
        CHECK(sim_call(w->sim, w->io, LOOP_NET, begin_early_stop, &s));
        net_world_run(w, 50);
        CHECK(s.returned && r->closed);
        stops_during_move += s.during_move;
        w->loops[0].net->stopping = w->loops[1].net->stopping = false;
        raw_free(r);
        net_world_drop(w);
    }
    CHECK(stops_during_move > 0);
}

/* If a client without the permission CLUSTER_ACTION sends a broker heartbeat, its connection doesn't move to the thread reserved for
 * traffic between nodes. */
TEST(nodes, the_thread_for_nodes_needs_cluster_action)
{
    static const struct authorizer strict = {.super_users = "User:node"};
    struct net_world *w = controller_listener(2, &strict);
    struct raw *r = heartbeat_send(w, 2);

    net_world_run(w, 50);
    CHECK_EQ(w->n_heartbeats[0], 1);
    CHECK_EQ(net_connections(w->loops[1].net), 0);
    raw_free(r);
    net_world_drop(w);
}

/* The controller listener limits the connections of clients, and a node can still connect when it is full. */
TEST(nodes, a_node_gets_into_a_full_controller_listener)
{
    struct net_world *w = controller_listener(3, NULL);
    struct raw *node = NULL, *strangers[60];

    w->shared->net_listeners[0].connections_max = 4;
    for (int i = 0; i < 60; i++) {
        if (i == 30)
            node = heartbeat_send(w, 2);
        strangers[i] = raw_dial(w, 3);
        net_world_run(w, 1);
    }
    net_world_run(w, 50);
    CHECK(raw_response_count(node) == 1 && !node->closed);
    CHECK_EQ(net_connections(w->loops[0].net), 4 + TRIAL_SLOTS);
    raw_free(node);
    for (int i = 0; i < 60; i++)
        raw_free(strangers[i]);
    net_world_drop(w);
}

static uint64_t served(const struct three_nodes *w, int node, int loop, int16_t key)
{
    const struct net_counts *c = net_counts(w->v[node]->node->net[loop]->net);

    for (int i = 0; i < c->apis.n; i++)
        if (c->apis.v[i].key == key)
            return c->apis.v[i].requests;
    return 0;
}

/* The thread that handles Raft and broker heartbeats serves no request of a client, not even a forwarded one. */
TEST(nodes, no_client_is_served_on_the_raft_thread)
{
    static const int16_t of_clients[] = {API_Envelope, API_CreateTopics, API_ApiVersions};
    struct three_nodes w;
    int leader;

    three_nodes_init(&w, 4);
    for (int i = 0; i < N; i++) {
        three_nodes_create_begin(&w, i);
        three_nodes_wait_created(&w, i, 5000);
    }
    leader = three_nodes_leader(&w);
    CHECK(served(&w, leader, ACCEPTOR_LOOP, API_Envelope) >= 2);
    for (int i = 0; i < N; i++) {
        for (size_t k = 0; k < sizeof(of_clients) / sizeof(of_clients[0]); k++)
            CHECK_EQ(served(&w, i, CLUSTER_LOOP, of_clients[k]), 0);
        CHECK(served(&w, i, CLUSTER_LOOP, API_Raft) > 0 &&
              served(&w, i, CLUSTER_LOOP, API_BrokerHeartbeat) > 0);
        CHECK(served(&w, i, ACCEPTOR_LOOP, API_Raft) + served(&w, i, ACCEPTOR_LOOP, API_BrokerHeartbeat) ==
              0);
    }
    three_nodes_drop(&w);
}

/* If a broker forwards a client's change to the controller, each of the two nodes writes it to its audit log exactly once. */
TEST(nodes, a_forwarded_change_is_audited_once_on_each_node)
{
    static const struct authorizer allows = {.super_users = "User:ANONYMOUS"};
    struct three_nodes w;

    three_nodes_init(&w, 4);
    for (int i = 0; i < N; i++)
        w.v[i]->node->authorizer = &allows;
    for (int i = 0; i < N; i++) {
        three_nodes_create_begin(&w, i);
        three_nodes_wait_created(&w, i, 5000);
    }
    for (int i = 0; i < N; i++) { /* the controller also has a line for each Envelope */
        CHECK_EQ(trace_count(io_trace(w.v[i]->io), TR_audit_allowed),
                 i == three_nodes_leader(&w) ? 1 + 2 * (N - 1) : 1);
        w.v[i]->node->authorizer = NULL;
    }
    three_nodes_drop(&w);
}

struct late_client {
    struct three_nodes *w;
    struct wire wire;
    struct wire_request ask;
    bool done;
};

static void late_client_done(struct wire_request *a)
{
    container_of(a, struct late_client, ask)->done = true;
}

static void late_client_send(struct wire *wire)
{
    struct late_client *l = container_of(wire, struct late_client, wire);

    CHECK(wire_send(wire, &l->ask, -1, wire_in(&l->ask, API_Metadata)));
}

static void late_client_dial(struct loop *loop, void *arg)
{
    struct late_client *l = arg;
    struct addr to = sim_addr(1, WEIR_NODE_PORT);

    wire_init(&l->wire, l->w->client, loop);
    wire_request_init(&l->ask, l->w->client);
    l->wire.opened = late_client_send;
    l->ask.done = late_client_done;
    wire_dial(&l->wire, &to);
}

/* If clients have used up max.connections, followers still connect to their leader, and other clients don't. */
TEST(nodes, followers_get_past_max_connections)
{
    static const char *const sets[] = {"max.connections=1"};
    struct three_nodes w;
    struct late_client l = {.w = &w};
    struct uuid topic;

    three_nodes_init_with(&w, 5, sets, 1);
    topic = three_nodes_topic(&w, 1, N, "min.insync.replicas", "3");
    three_nodes_produce(&w, 0, topic, 0, 1);
    three_nodes_run(&w, 1000);
    for (int i = 1; i < N; i++)
        CHECK(three_nodes_replica_size(&w, i, 0) > 0);
    CHECK(sim_call(w.sim, w.client, LOOP_NET, late_client_dial, &l));
    CHECK(sim_run(w.sim, three_nodes_has_response, &l.done, 1000 * NS_PER_MS));
    CHECK(l.ask.err != E_OK);
    wire_request_drop(&l.ask);
    three_nodes_drop(&w);
}

static const char *const LOW_LIMITS[] = {"max.connections=1", "max.connection.creation.rate=1",
                                         "listener.name.controller.max.connections=0",
                                         "listener.name.controller.max.connection.creation.rate=1"};

/* Each limit on connections holds on the controller listener, and the nodes form their cluster all the same. */
TEST_EACH(nodes, limits_hold_on_the_controller_listener, LOW_LIMITS)
{
    struct three_nodes w;
    int counted = 0, open = 0;

    three_nodes_init_with(&w, 5, row, 1);
    for (int i = 0; i < N; i++) {
        counted += w.v[i]->node->net_shared->net_listeners[0].n_conns;
        open += net_connections(w.v[i]->node->net[CLUSTER_LOOP]->net);
    }
    CHECK(counted < open); /* the others have passed a trial */
    three_nodes_create_begin(&w, 0);
    three_nodes_wait_created(&w, 0, 5000);
    three_nodes_drop(&w);
}
