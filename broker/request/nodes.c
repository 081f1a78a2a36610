/* Takes the connections of other nodes to the loops that serve them best, and keeps clients from delaying or
 * locking out those nodes. A node is recognized by its requests and by the permission CLUSTER_ACTION.
 *
 * 1. A connection to the controller listener begins on the acceptor's loop. Its TLS handshake and its login
 *    happen there, and that loop serves administrators' requests and Envelopes.
 *    It moves to the cluster's loop at its first request for Raft, the metadata log, a registration, a
 *    heartbeat, the ISR or the like.
 * 2. A follower's connection moves to the loop that owns the first partition of its first full Fetch, so its
 *    session is made there. If both brokers have the same number of loops, that loop owns all its partitions,
 *    and replication crosses no thread.
 * 3. A connection moves once at most. Earlier requests get their responses first. The new loop reads the
 *    request again.
 * 4. If a listener that nodes use is full, listener.c lets a few more connections in, on trial. Such a
 *    connection may log in. It stays if its next request is a node's, and is closed otherwise.
 *    pending_conns.h shares these slots between addresses. A super user's other requests are served too, but
 *    its connection stays on trial. */
#include "base/call.h"
#include "broker/node/partition_id.h"
#include "broker/request/internal.h"
#include "proto/bigend.h"
#include "proto/schema/Fetch.h"
#include "proto/schema/FetchSnapshot.h"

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
    case API_NodeAddresses:
    case API_UpdateRaftVoter:
    case API_ControllerRegistration:
    case API_BrokerRegistration:
    case API_BrokerHeartbeat:
    case API_AlterPartition:
    case API_AlterTier:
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

/* Returns true for the requests that brokers send to each other, besides those of is_node_request(). */
static bool is_between_brokers(const struct request *r)
{
    const int16_t key = r->handler->key;

    if (key == API_OffsetForLeaderEpoch || key == API_WriteTxnMarkers)
        return true;
    if (key == API_AddPartitionsToTxn)
        return r->version >= 4;
    return key >= API_InitializeShareGroupState && key <= API_ReadShareGroupStateSummary;
}

/* Applies rule 4 to a request of a connection on trial. Returns false if the request shows that the
 * connection is an ordinary client's. */
static bool check_trial_request(const struct request *r)
{
    struct conn *c = r->conn;
    int16_t key = r->handler->key;

    if (key == API_ApiVersions || key == API_SaslHandshake || key == API_SaslAuthenticate)
        return true;
    if (!c->net_listener->early && !is_node_request(r) && !is_between_brokers(r)) {
        pending_conn_set_begun(&c->trial);
        return account_rank(conn_account(c)) == USER_SUPER;
    }
    if (!has_cluster_action(r))
        return false;
    pending_conn_remove(&c->trial);
    c->on_trial = false;
    atomic_fetch_sub(&c->net_listener->n_on_trial, 1);
    return true;
}

/* ---- Moving to another loop ---- */

/* A move is a call from the old loop to the new one. The old loop's stop waits for it, and takes the
 * connection back if the new loop has begun to stop. So some loop always closes the connection before the
 * node's loops end. */
struct conn_move {
    struct conn *conn; /* NULL once the new loop has it */
    struct net *from, *to;
    struct timer leave;
    struct msg call;
    struct bytes unread; /* the request that caused the move, and the bytes received after it */
};

static void move_free(struct conn_move *m)
{
    struct heap *heap = m->unread.heap;

    timer_stop(&m->leave);
    bytes_drop(&m->unread);
    heap_free(heap, m);
}

static void enter_new_loop(struct msg *call)
{
    struct conn_move *m = container_of(call, struct conn_move, call);

    if (!m->to->stopping) {
        atomic_fetch_sub(&m->from->n_admitted, 1);
        atomic_fetch_add(&m->to->n_admitted, 1);
        conn_enter_loop(m->conn, m->to, bytes_slice(&m->unread));
        m->conn = NULL;
    }
    loop_return(call);
}

static void on_move_ended(struct msg *call)
{
    struct conn_move *m = container_of(call, struct conn_move, call);

    if (m->conn) {
        conn_enter_loop(m->conn, m->from, SLICE_NULL);
        conn_close(m->conn);
    }
    m->from->n_leaving--;
    net_finish_stop_if_idle(m->from);
    move_free(m);
}

/* Sends the connection to its new loop as soon as its earlier requests have their responses. */
static void try_leave_loop(struct timer *timer)
{
    struct conn_move *m = container_of(timer, struct conn_move, leave);
    struct loop *here = m->from->loop;

    if (m->conn->state != CONN_OPEN)
        return;
    if (!conn_leave_loop(m->conn, &m->unread)) {
        timer_set(here, timer, loop_now(here) + MOVE_RETRY_NS);
        return;
    }
    m->conn->move = NULL;
    m->from->n_leaving++;
    loop_call(here, m->to->loop, &m->call, enter_new_loop, on_move_ended);
}

static void begin_move(struct conn *c, struct net *to, struct slice frame)
{
    struct conn_move *m = heap_alloc(c->net->heap, sizeof(*m));

    *m = (struct conn_move){.conn = c, .from = c->net, .to = to, .leave.fire = try_leave_loop};
    bytes_init(&m->unread, c->net->heap);
    put_be32(bytes_more(&m->unread, 4), (uint32_t)frame.len);
    bytes_add(&m->unread, frame.p, frame.len);
    timer_set(c->net->loop, &m->leave, loop_now(c->net->loop));
    c->move = m;
}

/* ---- Choosing the loop ---- */

/* Returns the loop of the Fetch's first partition whose topic this broker knows. Returns NULL if there is no
 * such partition, or if the request continues a session. */
static struct net_loop *loop_of_full_fetch(const struct request *r)
{
    const struct FetchRequest *in = r->in;

    if (in->session_epoch > 0)
        return NULL;
    each (t, in->topics) {
        const struct image_topic *topic = r->version >= 13 ? image_topic_by_id(r->net->image, t->topic_id)
                                                           : image_topic_by_name(r->net->image, t->topic);

        if (topic && t->partitions.n > 0)
            return partition_loop(r->net->node, topic->name, t->partitions.v[0].partition)->net;
    }
    return NULL;
}

/* Returns the loop on which the request's connection belongs, or NULL if the request doesn't show that. */
static struct net_loop *choose_loop(const struct request *r)
{
    struct net_loop *cluster = r->conn->net_listener->cluster;

    if (!is_node_request(r) || !has_cluster_action(r))
        return NULL;
    if (cluster)
        return cluster;
    return r->handler->key == API_Fetch && r->net->serving ? loop_of_full_fetch(r) : NULL;
}

enum request_route request_route(struct request *r)
{
    struct conn *c = r->conn;

    if (c->on_trial && !check_trial_request(r)) {
        TRACE_CLIENT(c->net, &c->peer, net_refused, "the listener has reached its connection limit");
        return ROUTE_REFUSED;
    }
    if (c->placed || c->binding) /* a binding belongs to its loop */
        return ROUTE_HERE;
    struct net_loop *to = choose_loop(r);

    if (!to)
        return ROUTE_HERE;
    c->placed = true;
    if (to == r->net)
        return ROUTE_HERE;
    begin_move(c, to->net, r->frame);
    return ROUTE_MOVES;
}

void nodes_conn_closed(struct conn *c)
{
    pending_conn_remove(&c->trial);
    if (c->move)
        move_free(c->move);
}
