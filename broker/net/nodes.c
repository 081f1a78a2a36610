/* Keeps clients from delaying or locking out other nodes. A node is recognized by its requests and by the permission CLUSTER_ACTION.
 *
 * 1. A connection to the controller listener begins on the acceptor's loop. Its TLS handshake and its login happen there,
 *    and that loop serves administrators' requests and Envelopes.
 * 2. The connection moves to the cluster's loop for good at its first request for Raft, the metadata log, a registration, a
 *    heartbeat, the ISR or the like. Earlier requests get their responses first. The cluster's loop then reads that request again.
 * 3. If a listener that nodes use is full, listener.c lets a few more connections in, on trial. Such a connection may log
 *    in. It stays if its next request is a node's, and is closed otherwise. pending_conns.h shares these slots between addresses. */
#include "broker/net/internal.h"
#include "proto/bigend.h"
#include "proto_gen.h"

enum { MOVE_RETRY_NS = NS_PER_MS };

static bool is_node_request(const struct request *r)
{
    const struct FetchRequest *fetch = r->in;

    switch (r->handler->key) {
    case API_Fetch:
        return (r->version >= 15 ? fetch->replica_state.replica_id : fetch->replica_id) >= 0;
    case API_FetchSnapshot:
        return ((const struct FetchSnapshotRequest *)r->in)->replica_id >= 0;
    case API_RaftHello:
    case API_Raft:
    case API_UpdateRaftVoter:
    case API_ControllerRegistration:
    case API_BrokerRegistration:
    case API_BrokerHeartbeat:
    case API_AlterPartition:
    case API_AssignReplicasToDirs:
    case API_AllocateProducerIds:
        return true;
    default:
        return false;
    }
}

static bool has_cluster_action(const struct request *r)
{
    return may(r, OP_CLUSTER_ACTION, RES_CLUSTER, CLUSTER_NAME);
}

/* ---- Connections on trial ---- */

void trial_begin(struct conn *c)
{
    if (c->on_trial)
        pending_conn_add(&c->net->trials, &c->trial, c, 1);
}

/* False: the request shows that the connection is a client's. */
static bool check_trial_request(const struct request *r)
{
    struct conn *c = r->conn;
    int16_t key = r->handler->key;

    if (key == API_ApiVersions || key == API_SaslHandshake || key == API_SaslAuthenticate)
        return true;
    if (!c->net_listener->early && !is_node_request(r) && key != API_OffsetForLeaderEpoch &&
        key != API_WriteTxnMarkers && !(key == API_AddPartitionsToTxn && r->version >= 4))
        return false;
    if (!has_cluster_action(r))
        return false;
    pending_conn_remove(&c->trial);
    c->on_trial = false;
    atomic_fetch_sub(&c->net_listener->n_on_trial, 1);
    return true;
}

/* ---- Moving to the cluster's loop ---- */

struct conn_move {
    struct conn *conn;
    struct timer leave;
    struct bytes unread; /* the request that caused the move, and the bytes received after it */
};

static void move_free(struct conn_move *m)
{
    struct heap *heap = m->unread.heap;

    timer_stop(&m->leave);
    bytes_drop(&m->unread);
    heap_free(heap, m);
}

static void enter_cluster_loop(struct msg *msg)
{
    struct conn *c = container_of(msg, struct conn, msg);
    struct conn_move *m = c->move;

    c->move = NULL;
    conn_enter_loop(c, bytes_slice(&m->unread));
    move_free(m);
}

/* A shutdown closes the listeners first, on this loop. So no connection is between two loops when the loops stop. */
static void try_leave_loop(struct timer *timer)
{
    struct conn_move *m = container_of(timer, struct conn_move, leave);
    struct conn *c = m->conn;

    if (c->state != CONN_OPEN || !c->net_listener->open)
        return;
    if (!conn_leave_loop(c, &m->unread)) {
        timer_set(c->net->loop, timer, loop_now(c->net->loop) + MOVE_RETRY_NS);
        return;
    }
    c->net->n_admitted--;
    c->net = c->net_listener->cluster->net;
    c->net->n_admitted++;
    loop_post(c->net->loop, &c->msg, enter_cluster_loop);
}

static void begin_move_to_cluster_loop(struct conn *c, struct slice frame)
{
    struct conn_move *m = heap_alloc(c->net->heap, sizeof(*m));

    m->conn = c;
    bytes_init(&m->unread, c->net->heap);
    put_be32(bytes_more(&m->unread, 4), (uint32_t)frame.len);
    bytes_add(&m->unread, frame.p, frame.len);
    m->leave.fire = try_leave_loop;
    timer_set(c->net->loop, &m->leave, loop_now(c->net->loop));
    c->move = m;
}

enum request_route request_route(struct request *r)
{
    struct conn *c = r->conn;
    const struct net_loop *cluster = c->net_listener->cluster;

    if (c->on_trial && !check_trial_request(r)) {
        TRACE_CLIENT(c->net, &c->peer, net_refused, "the listener has reached its connection limit");
        return ROUTE_REFUSED;
    }
    if (!cluster || r->net == cluster || !is_node_request(r) || !has_cluster_action(r))
        return ROUTE_HERE;
    begin_move_to_cluster_loop(c, r->frame);
    return ROUTE_MOVES;
}

void nodes_conn_closed(struct conn *c)
{
    pending_conn_remove(&c->trial);
    if (c->move)
        move_free(c->move);
}
