/* Connects to the other controllers and sends the quorum's messages to them.
 *
 *            dial, ApiVersions, RaftHello         accepted
 *     IDLE ─────────────────────────────► HELLO ───────────► CONNECTED
 *      ▲                                    │ refused, failed   │ the connection ended: HELLO again at once
 *      └── retry timer, or the peer calls ◄─┘ ◄─────────────────┘
 *
 * 1. Messages are sent only to a connected peer. Messages in flight are lost when the connection ends.
 * 2. A peer is reported dead when its port refuses and it has no open connection to this node. It is reported
 *    once, until it is heard from again. The port must be at an address from the settings or from the peer
 *    itself: one that was only learned from others may be wrong.
 * 3. A controller that doesn't vote and has no connection to this node is dialled from time to time, because
 *    it may not know this node's address.
 * 4. A peer has one metadata directory at a time. A hello from another directory is accepted only when the
 *    old one is no longer connected: this node has no connection to the peer, and has received nothing from
 *    it for three probe intervals. (If the peer's machine lost power, its old connections may still look
 *    open.) Messages from the old directory are dropped.
 * 5. A hello from a new process of the same directory closes the connections of the process before it.
 * 6. Each message that raft_transport_send() accepted returns to the control loop once, which then lowers its
 *    count of waiting messages.
 * 7. A peer runs on one machine at a time. With cluster.nodes, a hello from a second machine is refused while
 *    the first one is heard from. A node whose own hellos most voters keep refusing for that reason has lost its
 *    place: ops.hello_failed then gets E_DUPLICATE_BROKER_REGISTRATION, and never otherwise. */
#include "base/call.h"
#include "broker/control/voters/raft_transport_internal.h"
#include "proto/schema/Raft.h"
#include "quorum/metadata_messages.h"
#include <strings.h>

enum { REJECTED_MS = 5000 }; /* the wait before a peer that has rejected this node is dialled again */

/* ---- events from net[0] to the control loop ---- */

enum peer_event_type { EVENT_HELLO, EVENT_UP, EVENT_DOWN, EVENT_DEAD, EVENT_UNREACHABLE };

struct peer_event {
    struct msg msg;
    struct transport_peer *peer;
    enum peer_event_type event;
    enum err err; /* of EVENT_UNREACHABLE: why the hello has failed */
    struct uuid directory_id;
};

static void on_directory_learned(struct transport_peer *p, const struct uuid *directory_id)
{
    struct raft_transport *l = p->transport;

    if (!p->listed)
        l->known_peers[l->n_known_peers++] = p;
    p->listed = true;
    if (!l->stopping)
        l->ops.hello(l->ops.arg, p->node, directory_id);
}

static void on_peer_event(struct msg *msg)
{
    struct peer_event *t = container_of(msg, struct peer_event, msg);
    struct transport_peer *p = t->peer;
    struct raft_transport *l = p->transport;

    if (t->event == EVENT_HELLO)
        on_directory_learned(p, &t->directory_id);
    if (t->event == EVENT_UP || t->event == EVENT_DOWN)
        p->up = t->event == EVENT_UP;
    if (t->event == EVENT_UP && !l->stopping)
        l->ops.alive(l->ops.arg, p->node);
    if (t->event == EVENT_DEAD && !l->stopping)
        l->ops.dead(l->ops.arg, p->node);
    if (t->event == EVENT_UNREACHABLE && !l->stopping && l->ops.hello_failed)
        l->ops.hello_failed(l->ops.arg, p->node, t->err);
    heap_free(l->node->heap, t);
}

/* Rule 7. The refusals must outlast RAFT_SILENT_MS, because the other machine may only just have lost power, and
 * this machine may have taken over its disks. One voter's word isn't enough, because its metadata may be old. */
static bool has_lost_place(const struct raft_transport *l)
{
    int n_voters, n_refusing = 0;

    (void)config_voters(l->node->config, &n_voters);
    for (int i = 0; i < l->n; i++) {
        const struct transport_peer *p = l->peers[i];

        n_refusing += p->rival_until - p->rival_since > RAFT_SILENT_MS * NS_PER_MS;
    }
    return n_refusing > n_voters / 2;
}

static void note_refusal(struct transport_peer *p, const struct RaftHelloResponse *out)
{
    const bool names_rival = out && out->error_code == err_wire(E_DUPLICATE_BROKER_REGISTRATION);

    p->rival_until = loop_now(p->transport->net);
    if (!names_rival || !p->names_rival)
        p->rival_since = p->rival_until;
    p->names_rival = names_rival;
}

static void event_post(struct transport_peer *p, enum peer_event_type event)
{
    struct peer_event *t = heap_alloc(p->transport->node->heap, sizeof(*t));

    t->peer = p;
    t->event = event;
    /* A hello that has failed without an error of the call was rejected by the node at that address. */
    t->err = p->call.err ? p->call.err : E_INVALID_REQUEST;
    if (event == EVENT_UNREACHABLE && has_lost_place(p->transport))
        t->err = E_DUPLICATE_BROKER_REGISTRATION;
    t->directory_id = p->directory_id;
    loop_post(p->transport->control, &t->msg, on_peer_event);
}

static void directory_set(struct transport_peer *p, const struct uuid *directory_id)
{
    if (p->known && uuid_eq(p->directory_id, *directory_id))
        return;
    p->known = true;
    p->directory_id = *directory_id;
    event_post(p, EVENT_HELLO);
}

/* Rule 2. */
static void report_if_dead(struct transport_peer *p)
{
    if (!p->refused || p->n_inbound > 0 || p->dead)
        return;
    p->dead = true;
    TRACE(p->transport->node->io, controller_dead, p->node);
    event_post(p, EVENT_DEAD);
}

/* ---- the hello ---- */

static void hello_send(struct transport_peer *p, void (*done)(struct node_call *call));
static void probe_done(struct node_call *call);

void transport_peer_retry(struct timer *timer)
{
    struct transport_peer *p = container_of(timer, struct transport_peer, backoff.timer);

    if (p->state == TRANSPORT_PEER_CONNECTED)
        hello_send(p, probe_done);
    else
        transport_peer_connect(p);
}

static void retry_in(struct transport_peer *p, int64_t ms)
{
    timer_set(p->transport->net, &p->backoff.timer, loop_now(p->transport->net) + ms * NS_PER_MS);
}

/* Ends a failed hello. The caller has already set the timer for the next hello. */
static void on_hello_failed(struct transport_peer *p)
{
    event_post(p, EVENT_UNREACHABLE);
    p->tries++;
    p->state = TRANSPORT_PEER_IDLE;
    controller_search_schedule(p->transport);
}

/* Returns true if the other end is the expected node, and accepts this node. Otherwise logs the reason. */
static bool check_hello_response(struct transport_peer *p, const struct RaftHelloResponse *out)
{
    bool other = out->node_id != p->node || uuid_is_zero(out->directory_id);
    struct slice why = out->error_code ? out->error_message : SLICE("another node listens there");

    if (!out->error_code && !other)
        return true;
    TRACE(p->transport->node->io, controller_rejects_node, p->node, (int)why.len,
          why.len ? (const char *)why.p : "");
    return false;
}

static void hello_done(struct node_call *call)
{
    struct transport_peer *p = container_of(call, struct transport_peer, call);
    struct raft_transport *l = p->transport;
    const struct RaftHelloResponse *out = call->out;

    p->calling = false;
    if (l->ending)
        return;
    note_refusal(p, call->err ? NULL : out);
    p->refused = call->err == E_REFUSED && !p->from_others;
    if (call->err) {
        report_if_dead(p);
        if (p->wanted || p->n_inbound > 0)
            backoff_wait(&p->backoff, l->net);
        else
            retry_in(p, RAFT_PROBE_MS);
        on_hello_failed(p);
        return;
    }
    p->dead = false;
    backoff_reset(&p->backoff);
    if (!check_hello_response(p, out)) {
        retry_in(p, REJECTED_MS);
        on_hello_failed(p);
        return;
    }
    p->tries = 0;
    p->state = TRANSPORT_PEER_CONNECTED;
    p->up_at = loop_now(l->net);
    directory_set(p, &out->directory_id);
    TRACE(l->node->io, controller_connected, p->node);
    event_post(p, EVENT_UP);
    known_controllers_learn(l, out, SLICE_NULL);
    controller_search_schedule(l);
    retry_in(p, RAFT_PROBE_MS);
}

/* Handles the response to a periodic hello. A peer that doesn't vote may get no messages for a long time, so
 * only such a hello shows that its connection has ended. */
static void probe_done(struct node_call *call)
{
    struct transport_peer *p = container_of(call, struct transport_peer, call);

    p->calling = false;
    if (p->transport->ending)
        return;
    /* After an error or a lost connection, reconnect unless on_connection_ended() has already done so. */
    if (call->err || p->state != TRANSPORT_PEER_CONNECTED) {
        transport_peer_connect(p);
        return;
    }
    known_controllers_learn(p->transport, call->out, SLICE_NULL);
    retry_in(p, RAFT_PROBE_MS);
}

/* Dials the peer again at once. But if two connections in a row have ended right after they began, waits for
 * a back-off first. */
static void reconnect_peer(struct transport_peer *p)
{
    struct raft_transport *l = p->transport;
    const bool soon = loop_now(l->net) - p->up_at < p->backoff.first_ms * NS_PER_MS;
    const bool again = soon && p->ended_soon;

    if (p->state != TRANSPORT_PEER_CONNECTED)
        return;
    p->ended_soon = soon;
    p->state = TRANSPORT_PEER_IDLE;
    event_post(p, EVENT_DOWN);
    if (again && !l->ending) {
        backoff_wait(&p->backoff, l->net);
        controller_search_schedule(l);
    } else {
        transport_peer_connect(p);
    }
}

static void on_connection_ended(void *arg, int32_t node)
{
    reconnect_peer(transport_peer_find(arg, node));
}

static void hello_send(struct transport_peer *p, void (*done)(struct node_call *call))
{
    struct peer_address at;
    bool from_others;

    ASSERT(!p->calling);
    p->calling = true;
    timer_stop(&p->backoff.timer);
    arena_reset(&p->arena);
    raft_hello_fill(p->transport, p->node, &p->hello);
    p->call = (struct node_call){.to = to_node(p->node),
                                 .api_key = API_RaftHello,
                                 .is_patient = true,
                                 .only_to_weir = true,
                                 .in = &p->hello,
                                 .arena = &p->arena,
                                 .done = done};
    if (peer_address_find(p, &at, &from_others))
        p->call.to = to_node_at(p->node, peer_address_text(&at, &p->arena));
    channel_send(p->transport->messages, &p->call);
}

void transport_peer_connect(struct transport_peer *p)
{
    struct raft_transport *l = p->transport;
    struct peer_address at;

    controller_search_schedule(l);
    if (l->ending || p->calling || p->state != TRANSPORT_PEER_IDLE ||
        !peer_address_find(p, &at, &p->from_others))
        return;
    p->state = TRANSPORT_PEER_HELLO;
    hello_send(p, hello_done);
}

/* Sends a hello now, to find out whether the peer is still reachable. */
void transport_peer_verify(struct transport_peer *p)
{
    if (p->calling || p->transport->ending)
        return;
    if (p->state == TRANSPORT_PEER_CONNECTED)
        hello_send(p, probe_done);
    else
        transport_peer_connect(p);
}

void transport_peer_hello_received(struct transport_peer *p, const struct uuid *directory_id)
{
    p->n_inbound++;
    p->dead = p->refused = false;
    p->backoff.failures = p->tries = 0;
    directory_set(p, directory_id);
    transport_peer_connect(p);
}

void transport_peer_disconnected(struct transport_peer *p)
{
    ASSERT(p->n_inbound > 0);
    if (--p->n_inbound > 0 || p->transport->ending)
        return;
    report_if_dead(p);
    transport_peer_connect(p);
}

/* ---- which peers are dialled ---- */

struct voters_message {
    struct msg msg;
    struct raft_transport *transport;
    int n;
    int32_t nodes[RAFT_PEERS_MAX];
};

/* From now on, the voters and the nodes in controller.quorum.voters are the peers that this node wants a
 * connection to. */
static void apply_new_voters(struct msg *msg)
{
    struct voters_message *v = container_of(msg, struct voters_message, msg);
    struct raft_transport *l = v->transport;

    for (int i = 0; i < l->n && !l->ending; i++)
        l->peers[i]->wanted = l->peers[i]->addresses[ADDRESS_FROM_SETTINGS].port != 0;
    for (int i = 0; i < v->n && !l->ending; i++) {
        struct transport_peer *p = v->nodes[i] == l->node->id ? NULL : transport_peer_add(l, v->nodes[i]);

        if (!p)
            continue;
        p->wanted = true;
        transport_peer_connect(p);
    }
    if (!l->ending)
        controller_search_schedule(l);
    heap_free(l->node->heap, v);
}

void raft_transport_set_voters(struct raft_transport *l, const int32_t *nodes, int n)
{
    struct voters_message *v = heap_alloc(l->node->heap, sizeof(*v));

    ASSERT(n <= RAFT_PEERS_MAX);
    v->transport = l;
    v->n = n;
    memcpy(v->nodes, nodes, (size_t)n * sizeof(*nodes));
    loop_post(l->net, &v->msg, apply_new_voters);
}

struct address_message {
    struct msg msg;
    struct raft_transport *transport;
    int32_t node;
    uint16_t port;
    size_t len;
    uint8_t host[];
};

static void apply_new_address(struct msg *msg)
{
    struct address_message *at = container_of(msg, struct address_message, msg);
    struct raft_transport *l = at->transport;
    const bool is_other_node = at->node >= 0 && at->node != l->node->id;
    struct transport_peer *p = is_other_node && !l->ending ? transport_peer_add(l, at->node) : NULL;

    if (p && peer_address_set(p, ADDRESS_FROM_OTHERS, slice_of(at->host, at->len), at->port))
        transport_peer_connect(p);
    heap_free(l->node->heap, at);
}

void raft_transport_set_address(struct raft_transport *l, int32_t node, struct slice host, uint16_t port)
{
    struct address_message *at = heap_alloc(l->node->heap, sizeof(*at) + host.len);

    at->transport = l;
    at->node = node;
    at->port = port;
    at->len = host.len;
    memcpy(at->host, host.p, host.len);
    loop_post(l->net, &at->msg, apply_new_address);
}

/* ---- messages ---- */

struct raft_send {
    struct msg msg;
    struct transport_peer *peer;
    struct node_call call;
    struct arena arena;
    struct RaftRequest in;
    size_t len;
    uint8_t bytes[];
};

static void free_sent_message(struct msg *msg)
{
    struct raft_send *s = container_of(msg, struct raft_send, msg);
    struct transport_peer *p = s->peer;

    ASSERT(p->n_waiting > 0 && p->bytes_waiting >= s->len);
    p->n_waiting--;
    p->bytes_waiting -= s->len;
    arena_drop(&s->arena);
    heap_free(p->transport->node->heap, s);
}

/* If the peer responds with an error, it doesn't know this connection, so the hello is sent again. */
static void on_raft_response(struct node_call *call)
{
    struct raft_send *s = container_of(call, struct raft_send, call);
    const struct RaftResponse *out = call->out;

    if (out && out->error_code)
        reconnect_peer(s->peer);
    loop_return(&s->msg);
}

static void send_on_net_loop(struct msg *msg)
{
    struct raft_send *s = container_of(msg, struct raft_send, msg);

    if (s->peer->state != TRANSPORT_PEER_CONNECTED || s->peer->transport->ending) {
        loop_return(&s->msg);
        return;
    }
    s->in.message = slice_of(s->bytes, s->len);
    s->call = (struct node_call){.to = to_node(s->peer->node),
                                 .api_key = API_Raft,
                                 .is_patient = true,
                                 .in = &s->in,
                                 .arena = &s->arena,
                                 .done = on_raft_response};
    channel_send(s->peer->transport->messages, &s->call);
}

static struct transport_peer *find_known_peer(const struct raft_transport *l, int32_t node)
{
    for (int i = 0; i < l->n_known_peers; i++)
        if (l->known_peers[i]->node == node)
            return l->known_peers[i];
    return NULL;
}

bool raft_transport_send(struct raft_transport *l, int32_t node, struct slice bytes)
{
    struct transport_peer *p = find_known_peer(l, node);

    if (!p || !p->up || l->stopping)
        return false;
    /* A single message may be larger than RAFT_TRANSPORT_BYTES. */
    const bool exceeds_bytes = p->n_waiting > 0 && p->bytes_waiting + bytes.len > RAFT_TRANSPORT_BYTES;

    if (p->n_waiting >= RAFT_TRANSPORT_MESSAGES || exceeds_bytes)
        return false;
    struct raft_send *s = heap_alloc(l->node->heap, sizeof(*s) + bytes.len);

    s->peer = p;
    arena_init(&s->arena, l->node->heap, SIZE_MAX);
    proto_defaults(&RaftRequest_type, &s->in);
    s->len = bytes.len;
    memcpy(s->bytes, bytes.p, bytes.len);
    p->n_waiting++;
    p->bytes_waiting += bytes.len;
    loop_call(l->control, l->net, &s->msg, send_on_net_loop, free_sent_message);
    return true;
}

/* ---- start and stop ---- */

static void connect_all_peers(struct msg *msg)
{
    struct raft_transport *l = container_of(msg, struct raft_transport, begin);

    for (int i = 0; i < l->n; i++)
        transport_peer_connect(l->peers[i]);
}

/* Returns the listener at which peers reach this node, which is the first of controller.listener.names. */
static const struct config_listener *own_listener(const struct node *node)
{
    struct config_list names = config_list(node->config, C_controller_listener_names);
    int n;
    const struct config_listener *all = config_listeners(node->config, &n);

    for (int i = 0; i < n; i++)
        if (all[i].controller && names.n && strcasecmp(all[i].name, names.v[0]) == 0)
            return &all[i];
    return NULL;
}

static void channels_open(struct raft_transport *l)
{
    int64_t timeout_ms = config_int(l->node->config, C_controller_quorum_request_timeout_ms);
    struct channel_options messages = {.home = l->net,
                                       .net = l->first,
                                       .to = DIAL_CONTROLLERS,
                                       .timeout_ms = timeout_ms > 0 ? timeout_ms : 1};
    struct channel_options queries = messages;

    messages.ended = on_connection_ended;
    messages.ended_arg = l;
    l->messages = channel_new(&messages, "raft");
    queries.transient = true;
    l->queries = channel_new(&queries, "raft");
}

struct raft_transport *raft_transport_start(struct node *node, struct loop *control,
                                            const struct raft_transport_settings *settings,
                                            const struct raft_transport_ops *ops)
{
    struct raft_transport *l = heap_alloc(node->heap, sizeof(*l));

    l->node = node;
    l->control = control;
    l->first = node->net[0];
    l->net = l->first->loop;
    l->ops = *ops;
    l->directory_id = settings->directory_id;
    io_random(node->io, l->incarnation.b, sizeof(l->incarnation.b));
    l->own = own_listener(node);
    controller_search_init(l);
    channels_open(l);
    for (int i = 0; i < settings->n_voters; i++) {
        const struct config_voter *v = &settings->voters[i];
        struct transport_peer *p = v->id == node->id ? NULL : transport_peer_add(l, v->id);

        if (!p)
            continue;
        (void)peer_address_set(p, ADDRESS_FROM_SETTINGS, SLICE(v->host), v->port);
        p->wanted = true;
    }
    loop_post(l->net, &l->begin, connect_all_peers);
    return l;
}

/* Runs on the control loop after all events that net[0] has posted. */
static void transport_free(struct msg *msg)
{
    struct raft_transport *l = container_of(msg, struct raft_transport, stop);
    struct msg *stopped = l->stopped;

    transport_peers_drop(l);
    heap_free(l->node->heap, l);
    loop_return(stopped);
}

static void stop_on_net_loop(struct msg *call)
{
    struct raft_transport *l = container_of(call, struct raft_transport, stop);
    struct call_group *g = call_group_new(l->node->heap, l->net, call);

    l->ending = true;
    backoff_reset(&l->search.backoff);
    for (int i = 0; i < l->n; i++)
        backoff_reset(&l->peers[i]->backoff);
    channel_stop(l->messages, call_group_add(g, NULL));
    channel_stop(l->queries, call_group_add(g, NULL));
    call_group_close(g);
}

void raft_transport_stop(struct raft_transport *l, struct msg *call)
{
    l->stopping = true;
    l->stopped = call;
    loop_call(l->control, l->net, &l->stop, stop_on_net_loop, transport_free);
}
