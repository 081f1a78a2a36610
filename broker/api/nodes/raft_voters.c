/* AddRaftVoter, RemoveRaftVoter and UpdateRaftVoter.
 *
 * The first two change the voters. Brokers forward them to the active controller, which passes them to the
 * quorum. If the active controller itself is removed, it hands over leadership, and the request goes to the
 * next leader. On the controller listener, a node that isn't the leader returns NOT_LEADER_OR_FOLLOWER, as in
 * Kafka. A leader that hands over returns that error only once it knows its successor, so that the client
 * finds the successor.
 *
 *     handler ─► control_start_call ─► active controller: checks ─► quorum_change ─► response
 *                                      AddRaftVoter first checks the new voter's identity (voters/raft_handshake.c)
 *
 * A new voter that can't be reached at the given address, or is another node, is refused before anything
 * changes. AddRaftVoter's TimeoutMs limits that check and the wait for the response. A change that has begun
 * goes on.
 *
 * UpdateRaftVoter only sends the leader a voter's new address. Addresses go to voters/raft_transport.h,
 * because the quorum doesn't know them. */
#include "base/check.h"
#include "base/reason.h"
#include "base/text/text.h"
#include "broker/api/handlers.h"
#include "broker/control/controller/control.h"
#include "broker/control/voters/raft_transport.h"
#include "proto/schema/AddRaftVoter.h"
#include "proto/schema/RemoveRaftVoter.h"
#include "proto/schema/UpdateRaftVoter.h"
#include <stdio.h>
#include <strings.h>

/* A change of the voters. It lasts until it has committed, but its request may get a response earlier. */
struct voter_change {
    struct quorum_change change;
    struct msg begun;
    bool has_begun;            /* on_change_begun() has run */
    struct control_call *call; /* NULL once the response has been sent */
    struct node *node;
    struct timer timeout;         /* the request's timeout; the change goes on */
    bool waits;                   /* the response waits for the commit */
    bool over;                    /* the quorum has ended the change */
    struct controller_address at; /* AddRaftVoter: the new voter's address; its host is from the heap */
};

/* The request, forwarded or decided here. */
struct voter_call {
    struct control_call call;
    int16_t *error_code;
    struct slice *error_message;
    char why[QUORUM_WHY_MAX];
    struct voter_check probe;
};

/* ---- responses ---- */

static void set_result(struct voter_call *v, struct arena *a, enum err err)
{
    *v->error_code = err_wire(err);
    if (!err)
        return;
    *v->error_message = v->why[0] ? arena_copy(a, SLICE(v->why)) : refusal_message(err, NULL);
}

/* If another node has handled the request, `out` is already complete. */
static void on_response(struct control_call *call)
{
    struct request *r = call->arg;
    struct voter_call *v = container_of(call, struct voter_call, call);

    if (call->err)
        set_result(v, &r->arena, call->err == E_NOT_CONTROLLER ? E_NOT_LEADER_OR_FOLLOWER : call->err);
    request_respond(r);
}

/* Ends the call on the control loop. E_NOT_CONTROLLER makes it go to another node. */
static void end_voter_call(struct voter_call *v, enum err err)
{
    if (err != E_NOT_CONTROLLER) {
        set_result(v, v->call.arena, err);
        err = E_OK;
    }
    control_call_end(&v->call, err); /* the call may be freed */
}

/* ---- the change ---- */

static void free_change_if_finished(struct voter_change *c)
{
    if (!c->over || !c->has_begun)
        return;
    heap_free(c->node->heap, c->at.host.p);
    heap_free(c->node->heap, c);
}

/* Responds to the change's request, unless that has happened already. */
static void change_respond(struct voter_change *c, enum err err)
{
    struct voter_call *v = c->call ? container_of(c->call, struct voter_call, call) : NULL;

    c->call = NULL;
    timer_stop(&c->timeout);
    if (!v)
        return;
    snprintf(v->why, sizeof(v->why), "%s", c->over ? c->change.why : "");
    end_voter_call(v, err);
}

/* The request has timed out, but the change may still commit. */
static void on_change_timeout(struct timer *timer)
{
    change_respond(container_of(timer, struct voter_change, timeout), E_REQUEST_TIMED_OUT);
}

static void on_change_ended(struct quorum_change *change, enum err err)
{
    struct voter_change *c = container_of(change, struct voter_change, change);

    c->over = true;
    change_respond(c, err);
    free_change_if_finished(c);
}

/* Runs after the quorum has seen the change: unless it was refused at once, it is in progress. The address is
 * stored only now, because the transport has few slots (RAFT_PEERS_MAX) and never frees one. */
static void on_change_begun(struct msg *msg)
{
    struct voter_change *c = container_of(msg, struct voter_change, begun);
    struct raft_transport *link = control_transport(c->node->control);

    c->has_begun = true;
    if (c->at.port && !c->over && link)
        raft_transport_set_address(link, c->at.node, c->at.host, c->at.port);
    if (!c->waits && !c->over)
        change_respond(c, E_OK);
    free_change_if_finished(c);
}

/* Gives the change to the quorum. If `waits` is false, the response is sent as soon as the change has
 * begun. */
static struct voter_change *start_voter_change(struct control_call *call, enum quorum_change_kind kind,
                                               int32_t node, const struct uuid *directory_id, bool waits)
{
    struct voter_change *c = heap_alloc(call->node->heap, sizeof(*c));

    c->change.kind = kind;
    c->change.node = node;
    c->change.directory_id = *directory_id;
    c->change.done = on_change_ended;
    c->call = call;
    c->node = call->node;
    c->waits = waits;
    c->timeout.fire = on_change_timeout;
    list_init(&c->timeout.link);
    timer_set(control_loop(call->node->control), &c->timeout, call->deadline);
    control_change_voters(call->node->control, &c->change);
    loop_post(control_loop(call->node->control), &c->begun, on_change_begun);
    return c;
}

/* ---- on the active controller ---- */

static enum err invalid_request_error(struct voter_call *v, const char *why)
{
    return error_because(E_INVALID_REQUEST, v->why, sizeof(v->why), "%s", why);
}

static bool is_valid_voter_key(int32_t node, const struct uuid *directory_id)
{
    return node >= 0 && !uuid_is_zero(*directory_id);
}

static bool is_controller_listener(const struct node *node, struct slice name)
{
    return slice_is_caseless(name, config_controller_listener(node->config));
}

/* The new voter has been asked for its identity. If it is the right node, the change begins. */
static void on_voter_checked(struct voter_check *probe, enum err err)
{
    struct voter_call *v = container_of(probe, struct voter_call, probe);
    const struct AddRaftVoterRequest *in = v->call.in;

    if (err) {
        snprintf(v->why, sizeof(v->why), "%s", probe->why);
        end_voter_call(v, err);
        return;
    }
    struct voter_change *c = start_voter_change(&v->call, QUORUM_ADD, in->voter_id, &in->voter_directory_id,
                                                in->ack_when_committed);

    c->at =
        (struct controller_address){in->voter_id, heap_copy(v->call.node->heap, probe->host), probe->port};
}

/* True if the quorum would refuse the new voter anyway, so that it needn't be contacted. */
static bool would_quorum_refuse(const struct control_call *call)
{
    const struct AddRaftVoterRequest *in = call->in;
    const struct quorum_view view = control_quorum_view(call->node->control);

    return quorum_view_voter(&view, in->voter_id) >= 0 || view.kraft_version == 0 ||
           view.leader != call->node->id;
}

static void probe_voter(struct control_call *call, const struct AddRaftVoterRequest_Listener *at)
{
    struct voter_call *v = container_of(call, struct voter_call, call);
    const struct AddRaftVoterRequest *in = call->in;
    int64_t left = (call->deadline - loop_now(control_loop(call->node->control))) / NS_PER_MS;

    v->probe = (struct voter_check){.node = in->voter_id,
                                    .directory_id = in->voter_directory_id,
                                    .host = at->host,
                                    .port = at->port,
                                    .kraft_version = control_quorum_view(call->node->control).kraft_version,
                                    .timeout_ms = max(left, 1),
                                    .done = on_voter_checked};
    voter_check_start(control_transport(call->node->control), &v->probe);
}

static void add_voter_on_leader(struct control_call *call)
{
    struct voter_call *v = container_of(call, struct voter_call, call);
    const struct AddRaftVoterRequest *in = call->in;
    const struct AddRaftVoterRequest_Listener *at = NULL;

    each (listener, in->listeners)
        if (is_controller_listener(call->node, listener->name))
            at = listener;
    if (!is_valid_voter_key(in->voter_id, &in->voter_directory_id)) {
        end_voter_call(v, invalid_request_error(v, "a voter needs a node id and a directory id"));
        return;
    }
    if (!at) {
        snprintf(v->why, sizeof(v->why), "the listener %s is missing",
                 config_controller_listener(call->node->config));
        end_voter_call(v, E_INVALID_REQUEST);
        return;
    }
    if (control_transport(call->node->control) && !would_quorum_refuse(call))
        probe_voter(call, at);
    else
        (void)start_voter_change(call, QUORUM_ADD, in->voter_id, &in->voter_directory_id,
                                 in->ack_when_committed);
}

static void remove_voter_on_leader(struct control_call *call)
{
    struct voter_call *v = container_of(call, struct voter_call, call);
    const struct RemoveRaftVoterRequest *in = call->in;

    call->awaits_successor = in->voter_id == call->node->id;
    if (is_valid_voter_key(in->voter_id, &in->voter_directory_id))
        (void)start_voter_change(call, QUORUM_REMOVE, in->voter_id, &in->voter_directory_id, true);
    else
        end_voter_call(v, invalid_request_error(v, "a voter needs a node id and a directory id"));
}

/* Writes no records: add_voter_on_leader() makes the change through the quorum. */
static void decide_add_voter(const struct image *tip, const void *in, void *out, struct ctl_out *o)
{
}

/* Writes no records: remove_voter_on_leader() makes the change through the quorum. */
static void decide_remove_voter(const struct image *tip, const void *in, void *out, struct ctl_out *o)
{
}

/* ---- handlers ---- */

static enum err request_check(const struct request *r, enum acl_operation op, struct slice cluster_id)
{
    if (!authorize(r, op, RES_CLUSTER, CLUSTER_NAME))
        return E_CLUSTER_AUTHORIZATION_FAILED;
    if (cluster_id.p && !slice_eq(cluster_id, SLICE(r->net->node->cluster_id)))
        return E_INCONSISTENT_CLUSTER_ID;
    return E_OK;
}

/* Checks the request, and sends it to the active controller, which runs `here`. A `timeout_ms` of 0 or less
 * means the default. */
static void forward_change(struct request *r, struct slice cluster_id, int32_t timeout_ms,
                           ctl_decide_fn decide, void (*here)(struct control_call *call), int16_t *error_code,
                           struct slice *error_message)
{
    struct voter_call *v = arena_alloc(&r->arena, sizeof(*v));
    enum err err = request_check(r, OP_ALTER, cluster_id);

    v->error_code = error_code;
    v->error_message = error_message;
    if (err) {
        set_result(v, &r->arena, err);
        request_respond(r);
        return;
    }
    v->call = control_call_for_request(r, decide, r->in, on_response, r);
    v->call.timeout_ms = timeout_ms;
    v->call.here = here;
    control_start_call(&v->call);
}

void add_raft_voter(struct request *r)
{
    const struct AddRaftVoterRequest *in = r->in;
    struct AddRaftVoterResponse *out = r->out;

    forward_change(r, in->cluster_id, in->timeout_ms, decide_add_voter, add_voter_on_leader, &out->error_code,
                   &out->error_message);
}

void remove_raft_voter(struct request *r)
{
    const struct RemoveRaftVoterRequest *in = r->in;
    struct RemoveRaftVoterResponse *out = r->out;

    forward_change(r, in->cluster_id, 0, decide_remove_voter, remove_voter_on_leader, &out->error_code,
                   &out->error_message);
}

/* ---- UpdateRaftVoter: a voter's own endpoints ---- */

static const struct UpdateRaftVoterRequest_Listener *controller_endpoint(const struct request *r)
{
    const struct UpdateRaftVoterRequest *in = r->in;

    each (listener, in->listeners)
        if (is_controller_listener(r->net->node, listener->name))
            return listener;
    return NULL;
}

/* The checks are in Kafka's order. */
static enum err update_check(const struct request *r, const struct quorum_view *view)
{
    const struct UpdateRaftVoterRequest *in = r->in;
    const int at = quorum_view_voter(view, in->voter_id);

    if (in->current_leader_epoch != view->epoch)
        return in->current_leader_epoch < view->epoch ? E_FENCED_LEADER_EPOCH : E_UNKNOWN_LEADER_EPOCH;
    if (view->leader != r->net->node->id)
        return E_NOT_LEADER_OR_FOLLOWER;
    if (!is_valid_voter_key(in->voter_id, &in->voter_directory_id) || !controller_endpoint(r))
        return E_INVALID_REQUEST;
    if (in->kraft_version_feature.min_supported_version > view->kraft_version ||
        in->kraft_version_feature.max_supported_version < view->kraft_version)
        return E_INVALID_REQUEST;
    const bool is_voter = at >= 0 && uuid_eq(view->progress[at].directory_id, in->voter_directory_id);

    return is_voter ? E_OK : E_VOTER_NOT_FOUND;
}

/* Stores the voter's new address, if this node leads. In any case the response names the current leader, so
 * that the voter can go there. */
static void update_voter_address(struct msg *call)
{
    const struct control_query *query = container_of(call, struct control_query, call);
    struct request *r = query->request;
    const struct UpdateRaftVoterRequest *in = r->in;
    struct UpdateRaftVoterResponse *out = r->out;
    struct raft_transport *link = control_transport(r->net->node->control);
    enum err err = update_check(r, &query->view);
    struct slice host;
    uint16_t port;

    if (!err && link && in->voter_id != r->net->node->id)
        raft_transport_set_address(link, in->voter_id, controller_endpoint(r)->host,
                                   controller_endpoint(r)->port);
    out->error_code = err_wire(err);
    out->current_leader.leader_id = query->view.leader;
    out->current_leader.leader_epoch = query->view.epoch;
    if (query->view.leader >= 0 &&
        dial_find_address(r->net, DIAL_CONTROLLERS, query->view.leader, &host, &port)) {
        out->current_leader.host = host;
        out->current_leader.port = port;
    }
    request_respond(r);
}

void update_raft_voter(struct request *r)
{
    const struct UpdateRaftVoterRequest *in = r->in;
    struct UpdateRaftVoterResponse *out = r->out;
    enum err err = request_check(r, OP_CLUSTER_ACTION, in->cluster_id);

    if (err) {
        out->error_code = err_wire(err);
        request_respond(r);
        return;
    }
    control_query_quorum(r, update_voter_address);
}
