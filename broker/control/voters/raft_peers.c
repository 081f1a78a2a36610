/* The other controllers and their addresses.
 *
 * 1. An address from the settings is the only one used. Without one, the known addresses are tried in turn,
 *    the most trusted source first (enum address_source).
 * 2. An address that another controller reports is stored for voters only, so that the table can't be filled
 *    with nodes that don't exist.
 * 3. If addresses are missing, this node asks a bootstrap server or a connected controller for them. One such
 *    request is in progress at a time, on a connection of its own, and after a back-off.
 *    Nothing is asked while every voter is connected or has an address in the settings.
 * 4. An entry of cluster.nodes may be outdated (peer/dial.h). The peer's hello confirms or replaces the
 *    entry. Until then, the entry and the address from the metadata log are tried in turn, so that two nodes
 *    find each other even if both have outdated lists. */
#include "broker/control/voters/raft_transport_internal.h"
#include "proto/schema/RaftHello.h"

/* ---- the table ---- */

struct transport_peer *transport_peer_find(const struct raft_transport *l, int32_t node)
{
    for (int i = 0; i < l->n; i++)
        if (l->peers[i]->node == node)
            return l->peers[i];
    return NULL;
}

/* Initializes a back-off from controller.quorum.retry.backoff.ms. */
static void raft_backoff_init(const struct raft_transport *l, struct backoff *b,
                              void (*retry)(struct timer *timer))
{
    int64_t ms = config_int(l->node->config, C_controller_quorum_retry_backoff_ms);

    backoff_init(b, retry);
    b->first_ms = max(ms, 1);
    b->max_ms = max(b->max_ms, ms);
}

struct transport_peer *transport_peer_add(struct raft_transport *l, int32_t node)
{
    struct transport_peer *p = transport_peer_find(l, node);

    ASSERT(node >= 0 && node != l->node->id);
    if (p || l->n == RAFT_PEERS_MAX)
        return p;
    p = heap_alloc(l->node->heap, sizeof(*p));
    p->transport = l;
    p->node = node;
    raft_backoff_init(l, &p->backoff, transport_peer_retry);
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

/* Stores the address that `source` gives for the peer. Returns true if the address is valid, and is new. */
bool peer_address_set(struct transport_peer *p, enum address_source source, struct slice host, uint16_t port)
{
    struct peer_address *at = &p->addresses[source];
    struct heap *heap = p->transport->node->heap;

    if (host.len == 0 || host.len > DIAL_HOST_MAX || memchr(host.p, 0, host.len) || port == 0)
        return false;
    if (at->port == port && slice_eq(at->host, host))
        return false;
    heap_free(heap, at->host.p);
    *at = (struct peer_address){.host = heap_copy(heap, host), .port = port};
    p->tries = 0;
    return true;
}

/* Rule 4. */
void peer_address_confirm(struct transport_peer *p, struct slice host, uint16_t port)
{
    struct raft_transport *l = p->transport;

    if (!dial_voters_may_move(l->node->config) || !p->addresses[ADDRESS_FROM_SETTINGS].port || l->ending)
        return;
    p->is_confirmed = true;
    if (!peer_address_set(p, ADDRESS_FROM_SETTINGS, host, port))
        return;
    dial_note_voter_moved(l->node, p->node);
    channel_cancel(l->messages, p->node); /* an attempt at the old address may wait for its timeout */
}

/* Returns true if the peer may have left the address that the settings have for it (rule 4). */
static bool may_have_moved(const struct transport_peer *p)
{
    return dial_voters_may_move(p->transport->node->config) && !p->is_confirmed;
}

/* Finds the address in the peer's registration. */
static bool registered_address(const struct transport_peer *p, struct peer_address *out)
{
    const struct raft_transport *l = p->transport;
    const struct image *image = l->first->image;
    const struct image_controller *c = image ? image_controller(image, p->node) : NULL;

    for (int i = 0; c && l->own && i < c->reg.n_endpoints; i++) {
        const struct endpoint *e = &c->reg.endpoints[i];

        const bool is_valid = e->host.len > 0 && e->host.len <= DIAL_HOST_MAX && e->port != 0;

        if (!slice_eq(e->name, SLICE(l->own->name)) || !is_valid)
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
        const struct peer_address *listed = &p->addresses[ADDRESS_FROM_SETTINGS];
        const struct peer_address *other = &p->addresses[ADDRESS_FROM_OTHERS];
        const bool is_same = other->port == listed->port && slice_eq(other->host, listed->host);
        const bool has_alternative = may_have_moved(p) && other->port && !is_same;

        *from_others = has_alternative && p->tries % 2 == 1;
        *out = *from_others ? *other : *listed;
        return true;
    }
    if (p->addresses[ADDRESS_FROM_ITSELF].port)
        all[n++] = p->addresses[ADDRESS_FROM_ITSELF];
    n += registered_address(p, &all[n]);
    if (p->addresses[ADDRESS_FROM_OTHERS].port)
        all[n++] = p->addresses[ADDRESS_FROM_OTHERS];
    if (n == 0)
        return false;
    *out = all[p->tries % n]; /* each failed attempt leads to the next address */
    *from_others = p->addresses[ADDRESS_FROM_OTHERS].port && p->tries % n == n - 1;
    return true;
}

const char *peer_address_text(const struct peer_address *at, struct arena *a)
{
    char text[DIAL_TEXT_MAX];

    dial_format_address(text, at->host, at->port);
    return arena_str(a, SLICE(text));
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

/* Returns this node's entry in cluster.nodes, or NULL without that setting. */
static const struct config_voter *own_entry(const struct raft_transport *l)
{
    return dial_voters_may_move(l->node->config) ? dial_find_listed_voter(l->node, l->node->id) : NULL;
}

/* Returns the host at which peers reach this node. It is empty if the node listens on all addresses and
 * advertises none. */
static struct slice own_host(const struct raft_transport *l)
{
    if (own_entry(l))
        return SLICE(own_entry(l)->host);
    if (!l->own)
        return SLICE("");
    const char *host = l->own->advertised_host[0] ? l->own->advertised_host : l->own->host;

    return SLICE(strcmp(host, "0.0.0.0") == 0 || strcmp(host, "::") == 0 ? "" : host);
}

static uint16_t own_port(const struct raft_transport *l)
{
    if (own_entry(l))
        return own_entry(l)->port;
    if (!l->own)
        return 0;
    return l->own->advertised_port ? l->own->advertised_port : l->own->port;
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
    out->is_listed = own_entry(l) != NULL;
}

void known_controllers_fill(const struct raft_transport *l, struct arena *a, struct RaftHelloResponse *out)
{
    out->node_id = l->node->id;
    out->directory_id = l->directory_id;
    out->is_listed = own_entry(l) != NULL;
    PROTO_ARRAY_NEW(a, RaftHelloResponse_Controller, out->controllers, l->n + 1);
    out->controllers.v[0] = (struct RaftHelloResponse_Controller){l->node->id, own_host(l), own_port(l)};
    out->controllers.n = 1;
    for (int i = 0; i < l->n; i++) {
        struct peer_address at;
        bool from_others;

        /* An address that this node only has from others isn't passed on, so a wrong address can't
         * circulate. Nor is an entry of cluster.nodes that may be outdated. */
        if (may_have_moved(l->peers[i]) && l->peers[i]->state != TRANSPORT_PEER_CONNECTED)
            continue;
        if (peer_address_find(l->peers[i], &at, &from_others) && !from_others)
            out->controllers.v[out->controllers.n++] =
                (struct RaftHelloResponse_Controller){l->peers[i]->node, at.host, at.port};
    }
}

void known_controllers_learn(struct raft_transport *l, const struct RaftHelloResponse *out, struct slice host)
{
    bool changed = false;

    each (c, out->controllers) {
        struct transport_peer *p = transport_peer_find(l, c->node_id);
        const bool itself = c->node_id == out->node_id;
        const enum address_source source = itself ? ADDRESS_FROM_ITSELF : ADDRESS_FROM_OTHERS;
        /* A node that names no host of its own is at the host where it was just reached. */
        const struct slice at = itself && c->host.len == 0 ? host : c->host;

        if (p && itself && out->is_listed)
            peer_address_confirm(p, c->host, c->port);
        if (!p || !p->wanted || !peer_address_set(p, source, at, c->port))
            continue;
        changed = true;
        transport_peer_connect(p);
    }
    if (changed)
        l->search.backoff.failures = 0;
}

/* ---- the search for addresses ---- */

static bool needs_address_search(const struct raft_transport *l)
{
    for (int i = 0; i < l->n; i++)
        if (l->peers[i]->wanted && l->peers[i]->state != TRANSPORT_PEER_CONNECTED &&
            !l->peers[i]->addresses[ADDRESS_FROM_SETTINGS].port)
            return true;
    return false;
}

/* Returns the address of the next node to ask for addresses, or NULL if there is none. The bootstrap servers
 * and the connected controllers take turns. */
static const char *next_address_to_ask(struct raft_transport *l)
{
    struct config_list servers = config_list(l->node->config, C_controller_quorum_bootstrap_servers);

    for (int tried = 0; tried < servers.n + l->n; tried++) {
        int at = l->search.turn++ % (servers.n + l->n);
        struct peer_address place;
        bool from_others;

        if (at < servers.n)
            return servers.v[at];
        if (l->peers[at - servers.n]->state == TRANSPORT_PEER_CONNECTED &&
            peer_address_find(l->peers[at - servers.n], &place, &from_others))
            return peer_address_text(&place, &l->search.arena);
    }
    return NULL;
}

static void search_done(struct node_call *call)
{
    struct raft_transport *l = container_of(call, struct raft_transport, search.call);
    const struct RaftHelloResponse *out = call->out;
    struct slice host;
    uint16_t port;

    if (l->ending)
        return;
    if (out && out->error_code)
        TRACE(l->node->io, controller_rejects_request, call->to.address, (int)out->error_message.len,
              out->error_message.len ? (const char *)out->error_message.p : "");
    else if (out && client_parse_address(SLICE(call->to.address), &host, &port))
        known_controllers_learn(l, out, host);
    l->search.calling = false;
    controller_search_schedule(l);
}

static void search_send(struct timer *timer)
{
    struct raft_transport *l = container_of(timer, struct raft_transport, search.backoff.timer);
    struct controller_search *q = &l->search;

    arena_reset(&q->arena);
    const char *address = needs_address_search(l) ? next_address_to_ask(l) : NULL;

    if (!address)
        return;
    raft_hello_fill(l, -1, &q->hello);
    q->call = (struct node_call){.to = to_address(address),
                                 .api_key = API_RaftHello,
                                 .is_patient = true,
                                 .in = &q->hello,
                                 .arena = &q->arena,
                                 .done = search_done};
    q->calling = true;
    channel_send(l->queries, &q->call);
}

void controller_search_schedule(struct raft_transport *l)
{
    struct controller_search *q = &l->search;

    if (q->calling || l->ending)
        return;
    if (!needs_address_search(l))
        backoff_reset(&q->backoff);
    else if (!backoff_is_waiting(&q->backoff))
        backoff_wait(&q->backoff, l->net);
}

void controller_search_init(struct raft_transport *l)
{
    raft_backoff_init(l, &l->search.backoff, search_send);
    l->search.backoff.max_ms = max(l->search.backoff.max_ms, BACKOFF_BACKGROUND_MAX_MS);
    arena_init(&l->search.arena, l->node->heap, SIZE_MAX);
}
