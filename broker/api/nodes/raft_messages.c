/* Handles RaftHello, Raft and FetchSnapshot, by which controllers talk to each other. Observers and tools
 * send FetchSnapshot, too. These requests are served only on the controller listener. They are served even
 * before the quorum has loaded, because it may need them to load.
 *
 * RaftHello binds a connection to the controller that sent it. Raft messages are accepted only on such a
 * connection, and only while that controller uses the metadata directory that its hello named. A hello with
 * VoterId -1 binds nothing: it only asks which node this is and which controllers it knows.
 *
 * A Raft message gets its response after the control loop has taken it. This limits what a connection can
 * queue. */
#include "base/call.h"
#include "broker/api/cluster.h"
#include "broker/api/handlers.h"
#include "broker/control/controller/control.h"
#include "broker/control/voters/raft_transport_internal.h"
#include "broker/peer/dial.h"
#include "broker/request/caller.h"
#include "metadata/topic_name.h"
#include "proto/schema/FetchSnapshot.h"
#include "proto/schema/Raft.h"
#include "proto/schema/RaftHello.h"
#include "quorum/metadata_messages.h"
#include <strings.h>

#define REPLACED_ADVICE "If one machine has replaced the other, turn the old one off"

static bool is_cluster_action_authorized(const struct request *r)
{
    return authorize(r, OP_CLUSTER_ACTION, RES_CLUSTER, CLUSTER_NAME);
}

/* ---- hello ---- */

/* Binds the connection to the peer. */
struct inbound_connection {
    struct conn_binding binding;
    struct transport_peer *peer;
    struct list link; /* in transport_peer.inbound */
    struct uuid directory_id;
    int64_t last_request_ns; /* when the last request arrived */
    bool old;                /* from a previous process of the peer, so it is ignored */
};

static void on_inbound_closed(struct conn_binding *binding)
{
    struct inbound_connection *in = container_of(binding, struct inbound_connection, binding);
    struct transport_peer *p = in->peer;
    bool old = in->old;

    list_remove(&in->link);
    heap_free(p->transport->node->heap, in);
    if (!old)
        transport_peer_disconnected(p);
}

static struct inbound_connection *find_inbound_connection(const struct request *r)
{
    struct conn_binding *binding = request_binding(r, on_inbound_closed);

    return binding ? container_of(binding, struct inbound_connection, binding) : NULL;
}

static bool is_identity_query(const struct request *r)
{
    return ((const struct RaftHelloRequest *)r->in)->voter_id == -1;
}

/* Checks that the sender belongs to this cluster, has reached the node that it wanted, and has an id and a
 * directory that don't clash with this node's. `why` explains an error in words. */
static enum err identity_check(struct request *r, const char **why)
{
    const struct RaftHelloRequest *in = r->in;
    const struct node *node = r->net->node;

    if (!slice_eq(in->cluster_id, SLICE(node->cluster_id))) {
        *why = arena_printf(&r->arena, "it belongs to cluster %.*s, this node to cluster %s",
                            STR(in->cluster_id), node->cluster_id);
        return E_INCONSISTENT_CLUSTER_ID;
    }
    if (in->voter_id != node->id && !is_identity_query(r)) {
        *why = arena_printf(&r->arena, "it expects node %d, this is node %d", in->voter_id, node->id);
        return E_INVALID_VOTER_KEY;
    }
    if (in->node_id < 0 || uuid_is_zero(in->directory_id)) {
        *why = "its node id or directory id is missing";
        return E_INVALID_VOTER_KEY;
    }
    const bool has_same_id = in->node_id == node->id;
    const bool has_same_directory = uuid_eq(in->directory_id, control_transport(node->control)->directory_id);

    if (has_same_id != has_same_directory) {
        *why = has_same_id ? "it has this node's id and another directory"
                           : "it has a copy of this node's directory";
        return E_INVALID_VOTER_KEY;
    }
    return E_OK;
}

/* True if the peer's newest process still sends requests. After a power failure its connection may stay open
 * here, but silent. */
static bool is_peer_heard(const struct transport_peer *p)
{
    int64_t now = loop_now(p->transport->net);

    list_each (it, &p->inbound) {
        const struct inbound_connection *in = container_of(it, struct inbound_connection, link);

        if (!in->old && now - in->last_request_ns < RAFT_SILENT_MS * NS_PER_MS)
            return true;
    }
    return false;
}

/* True if the peer is still connected with its known directory. */
static bool is_peer_connected(const struct transport_peer *p)
{
    return p->state == TRANSPORT_PEER_CONNECTED || is_peer_heard(p);
}

/* Returns true if the hello names another address than this node's list now has for the peer. */
static bool is_from_elsewhere(const struct transport_peer *p, const struct RaftHelloRequest *in)
{
    const struct peer_address *now = &p->addresses[ADDRESS_FROM_SETTINGS];

    return now->port && (in->port != now->port || !slice_eq(in->host, now->host));
}

/* Returns true if the hello would move the peer to a second machine, although the peer still runs on the first.
 * The directory doesn't tell the two apart, because the second machine may have a copy of the first one's disk. */
static bool is_from_second_machine(const struct transport_peer *p, const struct RaftHelloRequest *in)
{
    const bool may_move_peer = in->is_listed && dial_voters_may_move(p->transport->node->config);
    const bool is_other_process = !uuid_eq(p->incarnation, in->incarnation_id);

    return may_move_peer && is_other_process && is_from_elsewhere(p, in) && is_peer_heard(p);
}

/* Refuses the hello of a second machine. If the metadata also has the first machine as this node id, the error
 * tells the second machine to give up (rule 7 of raft_transport.c). */
static enum err refuse_second_machine(struct request *r, const struct transport_peer *p, const char **why)
{
    const struct peer_address *first = &p->addresses[ADDRESS_FROM_SETTINGS];
    char at[DIAL_TEXT_MAX], registered[DIAL_TEXT_MAX];

    dial_format_address(at, first->host, first->port);
    *why = arena_printf(&r->arena, "node %d runs on another machine, at %s", p->node, at);

    const bool is_registered =
        dial_registered_controller(r->net->node->config, r->net->image, p->node, registered) &&
        strcasecmp(at, registered) == 0;

    return is_registered ? E_DUPLICATE_BROKER_REGISTRATION : E_INVALID_VOTER_KEY;
}

/* Returns true if the hello comes from a machine that the peer has left, and that runs 0.4.0. Such a node
 * never notices that it has a successor, so it would lock the successor out at the successor's next restart. */
static bool is_from_former_machine(const struct transport_peer *p, const struct RaftHelloRequest *in)
{
    const bool has_moved = p->is_confirmed && !dial_find_listed_voter(p->transport->node, p->node);

    return has_moved && is_from_elsewhere(p, in) && !in->is_listed &&
           !uuid_eq(p->directory_id, in->directory_id);
}

/* Finds or adds the peer that has sent a hello; *peer is NULL if the sender is this node itself. A known node
 * may come back with a new directory, but not while it is still connected with the old one. */
static enum err peer_check(struct request *r, struct transport_peer **peer, const char **why)
{
    const struct RaftHelloRequest *in = r->in;
    struct raft_transport *l = control_transport(r->net->node->control);
    char a[UUID_TEXT_LEN + 1], b[UUID_TEXT_LEN + 1];

    *peer = NULL;
    if (in->node_id == r->net->node->id) {
        *why = "it is this node itself";
        return is_identity_query(r) ? E_OK : E_INVALID_VOTER_KEY;
    }
    struct transport_peer *p = transport_peer_add(l, in->node_id);

    *peer = p;
    if (!p) {
        *why = arena_printf(&r->arena, "there are %d other controllers already", RAFT_PEERS_MAX);
        return E_INVALID_REQUEST;
    }
    if (is_from_second_machine(p, in))
        return refuse_second_machine(r, p, why);
    if (is_from_former_machine(p, in)) {
        *why = arena_printf(&r->arena, "another machine is node %d now. " REPLACED_ADVICE, p->node);
        return E_INVALID_VOTER_KEY;
    }
    if (p->known && !uuid_eq(p->directory_id, in->directory_id) && is_peer_connected(p)) {
        transport_peer_verify(p);
        uuid_text(in->directory_id, a);
        uuid_text(p->directory_id, b);
        *why =
            arena_printf(&r->arena, "its directory is %s, but node %d is connected from %s. " REPLACED_ADVICE,
                         a, p->node, b);
        return E_INVALID_VOTER_KEY;
    }
    return E_OK;
}

/* Notes which process of the peer is connecting. A node has one process at a time, so the connections of an
 * earlier process are dead, and are closed. */
static void set_incarnation(struct transport_peer *p, const struct uuid *incarnation)
{
    if (uuid_eq(p->incarnation, *incarnation))
        return;
    p->incarnation = *incarnation;
    p->n_inbound = 0;
    list_each (it, &p->inbound) {
        struct inbound_connection *in = container_of(it, struct inbound_connection, link);

        in->old = true;
        conn_binding_close(&in->binding);
    }
}

/* Stores the peer's address, and binds the connection to the peer. On a connection that is bound already, a
 * hello only shows that the peer is alive. */
static void accept_hello(struct request *r, struct transport_peer *p)
{
    const struct RaftHelloRequest *hello = r->in;
    struct inbound_connection *in = r->conn ? find_inbound_connection(r) : NULL;

    (void)peer_address_set(p, ADDRESS_FROM_ITSELF, hello->host.len ? hello->host : SLICE(peer_ip_text(r)),
                           hello->port);
    if (hello->is_listed)
        peer_address_confirm(p, hello->host, hello->port);
    if (is_identity_query(r)) {
        transport_peer_connect(p);
        return;
    }
    if (in)
        in->last_request_ns = loop_now(p->transport->net);
    if (!r->conn || in)
        return;
    in = heap_alloc(p->transport->node->heap, sizeof(*in));
    in->binding.cut = on_inbound_closed;
    in->peer = p;
    in->directory_id = hello->directory_id;
    in->last_request_ns = loop_now(p->transport->net);
    set_incarnation(p, &hello->incarnation_id);
    list_add(&p->inbound, &in->link);
    request_bind_connection(r, &in->binding);
    transport_peer_hello_received(p, &in->directory_id);
}

/* A connection belongs to one peer. */
static enum err binding_check(const struct request *r, const struct transport_peer *p, const char **why)
{
    const struct inbound_connection *in = find_inbound_connection(r);

    if (in && in->peer != p) {
        *why = "its connection belongs to another controller";
        return E_INVALID_REQUEST;
    }
    if (!in && request_is_bound(r)) {
        *why = "its connection belongs to a broker";
        return E_INVALID_REQUEST;
    }
    return E_OK;
}

static enum err hello_check(struct request *r, struct transport_peer **p, const char **why)
{
    enum err err = E_CLUSTER_AUTHORIZATION_FAILED;

    *why = "it isn't authorized as a controller, which needs CLUSTER_ACTION on the cluster";
    if (!control_transport(r->net->node->control))
        return E_BROKER_NOT_AVAILABLE;
    /* Only the cluster's loop may use the transport. */
    if (is_cluster_action_authorized(r) && r->net->index == CLUSTER_LOOP)
        err = identity_check(r, why);
    if (!err)
        err = peer_check(r, p, why);
    if (!err && !is_identity_query(r))
        err = binding_check(r, *p, why);
    return err;
}

void raft_hello(struct request *r)
{
    struct RaftHelloResponse *out = r->out;
    struct transport_peer *p = NULL;
    const char *why;
    enum err err = hello_check(r, &p, &why);

    if (!err) {
        if (p)
            accept_hello(r, p);
        known_controllers_fill(control_transport(r->net->node->control), &r->arena, out);
    } else {
        TRACE_CLIENT(r->net->net, r->peer, controller_hello_refused,
                     ((const struct RaftHelloRequest *)r->in)->node_id, why);
        out->error_code = err_wire(err);
        out->error_message = SLICE(why);
    }
    request_respond(r);
}

/* ---- messages ---- */

struct raft_in {
    struct msg msg;
    struct request *r;
    struct transport_peer *peer;
    bool valid;
};

static void on_message_delivered(struct msg *msg)
{
    struct raft_in *in = container_of(msg, struct raft_in, msg);

    if (in->valid)
        request_respond(in->r);
    else
        request_abort(in->r);
}

/* Runs on the control loop. An invalid message closes its connection. */
static void deliver_message(struct msg *msg)
{
    struct raft_in *in = container_of(msg, struct raft_in, msg);
    struct raft_transport *l = in->peer->transport;

    in->valid = l->stopping ||
                l->ops.received(l->ops.arg, in->peer->node, ((const struct RaftRequest *)in->r->in)->message);
    loop_return(msg);
}

void raft_message(struct request *r)
{
    struct RaftResponse *out = r->out;
    struct inbound_connection *binding = find_inbound_connection(r);
    const bool is_bound_to_peer = binding && !binding->old;

    if (!is_cluster_action_authorized(r) || !is_bound_to_peer ||
        !uuid_eq(binding->directory_id, binding->peer->directory_id)) {
        out->error_code = err_wire(E_CLUSTER_AUTHORIZATION_FAILED);
        request_respond(r);
        return;
    }
    binding->last_request_ns = loop_now(binding->peer->transport->net);
    struct raft_in *in = arena_alloc(&r->arena, sizeof(*in));

    in->r = r;
    in->peer = binding->peer;
    loop_call(r->net->loop, binding->peer->transport->control, &in->msg, deliver_message,
              on_message_delivered);
}

/* ---- snapshots ---- */

struct snapshot_read {
    struct quorum_read read;
    struct request *r;
};

static enum err epoch_check(int32_t requested, int32_t now)
{
    if (requested < 0 || requested == now)
        return E_OK;
    return requested < now ? E_FENCED_LEADER_EPOCH : E_UNKNOWN_LEADER_EPOCH;
}

static void on_snapshot_read(struct msg *call)
{
    struct quorum_read *q = container_of(call, struct quorum_read, call);
    struct request *r = container_of(q, struct snapshot_read, read)->r;
    const struct FetchSnapshotRequest *in = r->in;
    struct FetchSnapshotResponse *out = r->out;
    const struct FetchSnapshotRequest_PartitionSnapshot *requested = &in->topics.v[0].partitions.v[0];
    struct FetchSnapshotResponse_PartitionSnapshot *p = &out->topics.v[0].partitions.v[0];
    enum err err = epoch_check(requested->current_leader_epoch, q->epoch);
    struct part part = {.file = q->range.file, .at = q->range.at, .len = q->range.len};

    p->current_leader.leader_id = q->leader;
    p->current_leader.leader_epoch = q->epoch;
    p->snapshot_id.end_offset = requested->snapshot_id.end_offset;
    p->snapshot_id.epoch = requested->snapshot_id.epoch;
    if (!err)
        err = q->err;
    if (err && requested->current_leader_epoch >= 0) {
        /* Without a snapshot id, a Kafka broker returns to Fetch. There it learns of a new leader, and of its
         * address too. */
        p->snapshot_id.end_offset = p->snapshot_id.epoch = p->current_leader.leader_id = -1;
        if (q->leader < 0)
            p->current_leader.leader_epoch = -1;
    }
    p->error_code = err_wire(err);
    p->size = err ? 0 : q->size;
    p->position = requested->position;
    p->unaligned_records = slice_of("", 0);
    if (!err && part.len > 0)
        p->unaligned_records = request_attach_range(r, &part);
    else
        log_range_drop(&q->range);
    request_respond(r);
}

/* Checks the request: E_OK if it names one partition and that is the metadata log. */
static enum err snapshot_check(struct request *r)
{
    const struct FetchSnapshotRequest *in = r->in;

    if (!is_cluster_action_authorized(r))
        return E_CLUSTER_AUTHORIZATION_FAILED;
    if (in->cluster_id.p && !slice_eq(in->cluster_id, SLICE(r->net->node->cluster_id)))
        return E_INCONSISTENT_CLUSTER_ID;
    if (in->topics.n != 1 || in->topics.v[0].partitions.n != 1)
        return E_INVALID_REQUEST;
    return E_OK;
}

void fetch_snapshot(struct request *r)
{
    const struct FetchSnapshotRequest *in = r->in;
    struct FetchSnapshotResponse *out = r->out;
    enum err err = snapshot_check(r);

    out->error_code = err_wire(err);
    if (err) {
        request_respond(r);
        return;
    }
    const struct FetchSnapshotRequest_PartitionSnapshot *requested = &in->topics.v[0].partitions.v[0];

    PROTO_ARRAY_NEW(&r->arena, FetchSnapshotResponse_TopicSnapshot, out->topics, 1);
    out->topics.v[0].name = in->topics.v[0].name;
    PROTO_ARRAY_NEW(&r->arena, FetchSnapshotResponse_PartitionSnapshot, out->topics.v[0].partitions, 1);
    struct FetchSnapshotResponse_PartitionSnapshot *p = &out->topics.v[0].partitions.v[0];

    p->index = requested->partition;
    if (requested->partition != 0 || !slice_eq(in->topics.v[0].name, SLICE(METADATA_TOPIC))) {
        p->error_code = err_wire(E_UNKNOWN_TOPIC_OR_PARTITION);
        p->unaligned_records = slice_of("", 0);
        request_respond(r);
        return;
    }
    struct snapshot_read *s = arena_alloc(&r->arena, sizeof(*s));

    s->r = r;
    s->read =
        (struct quorum_read){.offset = requested->position,
                             .max_bytes = (size_t)min(max(in->max_bytes, 1), SNAPSHOT_PIECE_BYTES),
                             .is_snapshot = true,
                             .snapshot = {requested->snapshot_id.end_offset, requested->snapshot_id.epoch}};
    call_begin(r->net->loop, &s->read.call, on_snapshot_read);
    control_read_log(r->net->node->control, &s->read);
}
