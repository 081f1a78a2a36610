/* The other controllers and their addresses.
 *
 * 1. An address from the settings is the only one used. Without one, the known addresses are tried in turn, the
 *    most trusted source first (enum address_source).
 * 2. An address that another controller reports is stored for voters only, so that the table can't be filled with
 *    nodes that don't exist.
 * 3. If addresses are missing, this node asks a bootstrap server or a connected controller for them. One such
 *    request is in progress at a time, on a connection of its own. The delay between two requests grows up to
 *    SEARCH_RETRY_MAX_MS. Nothing is asked while every voter is connected or has an address in the settings. */
#include "broker/peer/dial.h"
#include "broker/voters/raft_transport_internal.h"
#include <stdio.h>

enum { SEARCH_RETRY_MAX_MS = 2000 };

/* ---- the table ---- */

struct transport_peer *transport_peer_find(const struct raft_transport *l, int32_t node)
{
    for (int i = 0; i < l->n; i++)
        if (l->peers[i]->node == node)
            return l->peers[i];
    return NULL;
}

int64_t raft_retry_ns(const struct raft_transport *l)
{
    int64_t ms = config_int(l->node->config, C_controller_quorum_retry_backoff_ms);

    return (ms > 0 ? ms : 1) * NS_PER_MS;
}

struct transport_peer *transport_peer_add(struct raft_transport *l, int32_t node)
{
    struct transport_peer *p = transport_peer_find(l, node);

    ASSERT(node >= 0 && node != l->node->id);
    if (p || l->n == RAFT_PEERS_MAX)
        return p;
    p = heap_alloc(l->node->heap, sizeof(*p));
    p->link = l;
    p->node = node;
    p->wait_ns = raft_retry_ns(l);
    list_init(&p->inbound);
    arena_init(&p->arena, l->node->heap, SIZE_MAX);
    l->peers[l->n++] = p;
    return p;
}

void transport_peers_drop(struct raft_transport *l)
{
    for (int i = 0; i < l->n; i++) {
        struct transport_peer *p = l->peers[i];

        ASSERT(p->n_waiting == 0 && p->n_inbound == 0 && list_empty(&p->inbound));
        for (int k = 0; k < ADDRESS_SOURCES; k++)
            heap_free(l->node->heap, p->addresses[k].host.p);
        arena_drop(&p->arena);
        heap_free(l->node->heap, p);
    }
    arena_drop(&l->search.arena);
}

/* ---- addresses ---- */

bool peer_address_set(struct transport_peer *p, enum address_source source, struct slice host, uint16_t port)
{
    struct peer_address *at = &p->addresses[source];
    struct heap *heap = p->link->node->heap;

    if (host.len == 0 || host.len > DIAL_HOST_MAX || memchr(host.p, 0, host.len) || port == 0)
        return false;
    if (at->port == port && slice_eq(at->host, host))
        return false;
    heap_free(heap, at->host.p);
    *at = (struct peer_address){.host = heap_copy(heap, host), .port = port};
    p->tries = 0;
    return true;
}

/* Finds the address in the peer's registration. */
static bool registered_address(const struct transport_peer *p, struct peer_address *out)
{
    const struct raft_transport *l = p->link;
    const struct image *image = l->first->image;
    const struct image_controller *c = image ? image_controller(image, p->node) : NULL;

    for (int i = 0; c && l->own && i < c->reg.n_endpoints; i++) {
        const struct endpoint *e = &c->reg.endpoints[i];

        if (!slice_eq(e->name, SLICE(l->own->name)) || e->host.len == 0 || e->host.len > DIAL_HOST_MAX ||
            !e->port)
            continue;
        *out = (struct peer_address){.host = e->host, .port = e->port};
        return true;
    }
    return false;
}

bool peer_address_find(const struct transport_peer *p, struct peer_address *out, bool *from_others)
{
    struct peer_address all[ADDRESS_SOURCES + 1];
    int n = 0;

    *from_others = false;
    if (p->addresses[ADDRESS_FROM_SETTINGS].port) {
        *out = p->addresses[ADDRESS_FROM_SETTINGS];
        return true;
    }
    if (p->addresses[ADDRESS_FROM_ITSELF].port)
        all[n++] = p->addresses[ADDRESS_FROM_ITSELF];
    n += registered_address(p, &all[n]);
    if (p->addresses[ADDRESS_FROM_OTHERS].port)
        all[n++] = p->addresses[ADDRESS_FROM_OTHERS];
    if (n == 0)
        return false;
    *out = all[p->tries % n];
    *from_others = p->addresses[ADDRESS_FROM_OTHERS].port && p->tries % n == n - 1;
    return true;
}

bool raft_transport_find_address(const struct raft_transport *l, int32_t node, struct slice *host,
                                 uint16_t *port)
{
    const struct transport_peer *p = transport_peer_find(l, node);
    struct peer_address at;
    bool from_others;

    if (!p || !peer_address_find(p, &at, &from_others))
        return false;
    *host = at.host;
    *port = at.port;
    return true;
}

int raft_transport_addresses(const struct raft_transport *l, struct controller_address out[RAFT_PEERS_MAX])
{
    int n = 0;

    for (int i = 0; i < l->n; i++) {
        out[n].node = l->peers[i]->node;
        n += raft_transport_find_address(l, out[n].node, &out[n].host, &out[n].port);
    }
    return n;
}

/* ---- hellos ---- */

static struct slice own_host(const struct raft_transport *l)
{
    const char *host = !l->own ? "" : l->own->advertised_host[0] ? l->own->advertised_host : l->own->host;

    return SLICE(strcmp(host, "0.0.0.0") == 0 || strcmp(host, "::") == 0 ? "" : host);
}

static uint16_t own_port(const struct raft_transport *l)
{
    return !l->own ? 0 : l->own->advertised_port ? l->own->advertised_port : l->own->port;
}

void raft_hello_fill(const struct raft_transport *l, int32_t node, struct RaftHelloRequest *out)
{
    proto_defaults(&RaftHelloRequest_type, out);
    out->cluster_id = SLICE(l->node->cluster_id);
    out->node_id = l->node->id;
    out->directory_id = l->directory_id;
    out->incarnation_id = l->incarnation;
    out->voter_id = node;
    out->host = own_host(l);
    out->port = own_port(l);
}

void known_controllers_fill(const struct raft_transport *l, struct arena *a, struct RaftHelloResponse *out)
{
    out->node_id = l->node->id;
    out->directory_id = l->directory_id;
    PROTO_ARRAY_NEW(a, RaftHelloResponse_Controller, out->controllers, l->n + 1);
    out->controllers.v[0] = (struct RaftHelloResponse_Controller){l->node->id, own_host(l), own_port(l)};
    out->controllers.n = 1;
    for (int i = 0; i < l->n; i++) {
        struct peer_address at;
        bool from_others;

        if (peer_address_find(l->peers[i], &at, &from_others) && !from_others)
            out->controllers.v[out->controllers.n++] =
                (struct RaftHelloResponse_Controller){l->peers[i]->node, at.host, at.port};
    }
}

void known_controllers_learn(struct raft_transport *l, const struct RaftHelloResponse *out, struct slice host)
{
    bool news = false;

    for (int i = 0; i < out->controllers.n; i++) {
        const struct RaftHelloResponse_Controller *c = &out->controllers.v[i];
        struct transport_peer *p = transport_peer_find(l, c->node_id);
        bool itself = c->node_id == out->node_id;

        if (!p || !p->wanted ||
            !peer_address_set(p, itself ? ADDRESS_FROM_ITSELF : ADDRESS_FROM_OTHERS,
                              itself && c->host.len == 0 ? host : c->host, c->port))
            continue;
        news = true;
        transport_peer_connect(p);
    }
    if (news)
        l->search.wait_ns = raft_retry_ns(l);
}

/* ---- the search for addresses ---- */

static bool voters_missing(const struct raft_transport *l)
{
    for (int i = 0; i < l->n; i++)
        if (l->peers[i]->wanted && l->peers[i]->state != TRANSPORT_PEER_CONNECTED &&
            !l->peers[i]->addresses[ADDRESS_FROM_SETTINGS].port)
            return true;
    return false;
}

static void search_address_set(struct controller_search *q, const struct peer_address *at)
{
    char text[DIAL_TEXT_MAX];

    q->host = arena_copy(&q->arena, at->host);
    dial_text(text, at->host, at->port);
    q->at = arena_str(&q->arena, SLICE(text));
}

/* Parses host:port or [v6]:port. */
static struct slice host_of(const char *at)
{
    const char *colon = strrchr(at, ':');
    bool v6 = at[0] == '[';

    ASSERT(colon && colon - at >= (v6 ? 2 : 0)); /* the settings were checked when they were read */
    return v6 ? slice_of(at + 1, (size_t)(colon - at) - 2) : slice_of(at, (size_t)(colon - at));
}

/* The next node to ask: the bootstrap servers, then each connected controller. */
static bool search_next(struct raft_transport *l)
{
    struct config_list servers = config_list(l->node->config, C_controller_quorum_bootstrap_servers);
    struct controller_search *q = &l->search;

    arena_reset(&q->arena);
    for (int tried = 0; tried < servers.n + l->n; tried++) {
        int at = q->turn++ % (servers.n + l->n);
        struct peer_address place;
        bool from_others;

        if (at < servers.n) {
            q->at = servers.v[at];
            q->host = host_of(servers.v[at]);
            return true;
        }
        if (l->peers[at - servers.n]->state != TRANSPORT_PEER_CONNECTED ||
            !peer_address_find(l->peers[at - servers.n], &place, &from_others))
            continue;
        search_address_set(q, &place);
        return true;
    }
    return false;
}

static void search_closed(void *arg)
{
    struct raft_transport *l = arg;

    l->search.client = NULL;
    l->search.closing = false;
    if (!l->ending)
        controller_search_run(l);
    raft_client_closed(l);
}

static void search_done(struct client_call *call)
{
    struct raft_transport *l = call->arg;
    struct controller_search *q = &l->search;
    const struct RaftHelloResponse *out = call->out;

    if (l->ending)
        return;
    if (out && out->error_code)
        TRACE(l->node->io, controller_rejects_question, q->at, (int)out->error_message.len,
              out->error_message.len ? (const char *)out->error_message.p : "");
    else if (out)
        known_controllers_learn(l, out, q->host);
    q->closing = true;
    client_close(q->client, search_closed, l);
}

static void search_fire(struct timer *timer)
{
    struct controller_search *q = container_of(timer, struct controller_search, timer);
    struct raft_transport *l = container_of(q, struct raft_transport, search);
    int64_t timeout_ms = config_int(l->node->config, C_controller_quorum_request_timeout_ms);
    struct client_options o;
    enum err err;

    q->timed = false;
    if (!voters_missing(l) || !search_next(l))
        return;
    q->wait_ns =
        q->wait_ns * 2 < SEARCH_RETRY_MAX_MS * NS_PER_MS ? q->wait_ns * 2 : SEARCH_RETRY_MAX_MS * NS_PER_MS;
    o = dial_options(l->first, DIAL_CONTROLLERS, "raft", timeout_ms > 0 ? timeout_ms : 1);
    o.bootstrap = q->at;
    err = client_new(&o, &q->client);
    if (err) { /* another controller gave a host name that is invalid: ask the next one */
        q->client = NULL;
        controller_search_run(l);
        return;
    }
    l->n_clients++;
    raft_hello_fill(l, -1, &q->hello);
    client_call_init(&q->call, API_RaftHello, client_any(), &q->hello, &q->arena);
    q->call.done = search_done;
    q->call.arg = l;
    client_send(q->client, &q->call);
}

void controller_search_run(struct raft_transport *l)
{
    struct controller_search *q = &l->search;

    if (q->client || l->ending)
        return;
    if (voters_missing(l) && !q->timed) {
        q->timed = true;
        timer_set(l->net, &q->timer, loop_now(l->net) + q->wait_ns);
    } else if (!voters_missing(l)) {
        q->timed = false;
        timer_stop(&q->timer);
        q->wait_ns = raft_retry_ns(l);
    }
}

void controller_search_init(struct raft_transport *l)
{
    l->search.timer.fire = search_fire;
    l->search.wait_ns = raft_retry_ns(l);
    arena_init(&l->search.arena, l->node->heap, SIZE_MAX);
}

void controller_search_stop(struct raft_transport *l)
{
    struct controller_search *q = &l->search;

    timer_stop(&q->timer);
    if (q->client && !q->closing)
        client_close(q->client, search_closed, l);
}
