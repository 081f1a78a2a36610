#include "broker/services/registry/registry_port.h"
#include "base/fairness/account.h"
#include "base/text/text.h"
#include "broker/request/request.h"
#include "broker/services/registry/rest/rest.h"
#include "net/own_address.h"

enum {
    HEAD_MAX = 16384,            /* a bearer token may be long */
    MEMORY_PER_TURN = 128 << 20, /* of the machine; the largest request takes about a quarter of that */
    TURNS_MIN = 8,
    TURNS_MAX = 64
};
enum { CACHED_LOOK_UPS, OTHER_REQUESTS, QUEUES };

struct registry_port {
    struct http_port port;
    struct registry_rest *rest;
    struct http_queue queues[QUEUES];
    bool serves;
    struct msg stop, *stopped;
};

struct admission {
    struct http_turn turn;
    const struct principal *user;
};

static struct registry_port *port_of(const struct http_request *r)
{
    return container_of(r->arg, struct registry_port, port);
}

/* ---- turns ---- */

static void end_turn(struct http_request *r)
{
    http_turn_end(r->on_end_state);
}

static void begin_turn(struct http_turn *turn)
{
    struct http_request *r = turn->request;

    r->on_end = end_turn;
    r->on_end_state = turn;
    registry_rest_admit(port_of(r)->rest, r, container_of(turn, struct admission, turn)->user);
}

static void await_turn(struct http_request *r, const struct principal *user)
{
    struct admission *a = arena_alloc(&r->arena, sizeof(*a));

    *a = (struct admission){.turn = {.request = r, .begin = begin_turn}, .user = user};
    http_queue_add(
        &port_of(r)->queues[registry_rest_has_cached(port_of(r)->rest, r) ? CACHED_LOOK_UPS : OTHER_REQUESTS],
        user_or_address(user->name, r->peer.ip), &a->turn);
}

/* ---- who the client is ---- */

/* The user is named by the client's certificate, as on a Kafka listener. A client without a certificate is
 * anonymous. */
static void log_in_by_certificate(struct http_request *r, const struct name_rules *rules)
{
    struct bytes subject = {.heap = r->arena.heap}, name = {.heap = r->arena.heap};
    struct principal *user = arena_alloc(&r->arena, sizeof(*user));

    if (!http_peer_name(r, &subject)) {
        await_turn(r, &principal_anonymous);
    } else if (name_rules_apply(rules, bytes_slice(&subject), &name)) {
        user->type = SLICE("User");
        user->name = name.len > 0 ? arena_copy(&r->arena, bytes_slice(&name)) : SLICE("");
        await_turn(r, user);
    } else {
        http_respond_text(r, 401, "None of ssl.principal.mapping.rules matches the client's certificate");
    }
    bytes_drop(&subject);
    bytes_drop(&name);
}

/* The host of schema.registry.advertised.listener counts as one of this node's names. */
static bool is_host_allowed(struct http_request *r)
{
    const char *host = "";

    (void)config_address(port_of(r)->port.net->node->config, C_schema_registry_advertised_listener, &r->arena,
                         &host, &(uint16_t){0});
    return http_port_allows_host(r, OTHER_NAMES_PROGRAMS, (struct config_list){.v = &host, .n = 1});
}

/* Finds out who the client is. Only a port without logins and TLS checks the host name, against DNS
 * rebinding: on any other port, a browser that a web page has led here has no password, or refuses the node's
 * certificate. */
static void admit(struct http_request *r)
{
    const struct registry_port *p = port_of(r);

    if (!p->serves)
        http_respond_text(r, 503, "This broker is starting");
    else if (p->port.logins)
        http_login(r, LOGIN_BY_PASSWORD_OR_TOKEN, await_turn);
    else if (p->port.security)
        log_in_by_certificate(r, p->port.security->names);
    else if (is_host_allowed(r))
        await_turn(r, &principal_anonymous);
    else
        http_respond_text(r, 403,
                          "This broker doesn't know that host name. Use its IP address, or set "
                          "schema.registry.advertised.listener");
}

static void respond_with_error(struct http_request *r, int status, const char *text)
{
    registry_rest_refuse(r, status, slice_trim(SLICE(text)));
}

/* ---- its address ---- */

const char *registry_port_url(const struct registry_port *p, struct slice broker_host, struct arena *a)
{
    const struct config *c = p->port.net->node->config;
    const char *scheme = strstr(config_http_listener(c, HTTP_REGISTRY).protocol, "SSL") ? "https" : "http";
    const char *host = p->port.host;
    uint16_t port = p->port.at.port;

    (void)config_address(c, C_schema_registry_advertised_listener, a, &host, &port);
    if (!*host || strcmp(host, "0.0.0.0") == 0 || strcmp(host, "::") == 0)
        host = arena_str(a, broker_host);
    return arena_printf(a, strchr(host, ':') ? "%s://[%s]:%u" : "%s://%s:%u", scheme, host, port);
}

bool registry_port_is_reachable(const struct registry_port *p, const struct addr *client)
{
    const struct node *node = p->port.net->node;

    return !ip_is_loopback(p->port.at.ip) ||
           *config_str(node->config, C_schema_registry_advertised_listener) ||
           is_own_address(node->io, client);
}

/* ---- start and end ---- */

/* Returns how many requests of a queue may be served at once: as many as the machine's memory and the port's
 * connections allow. */
static int count_turns(struct io *io, int conns)
{
    const int64_t by_memory = io_memory_max(io) / MEMORY_PER_TURN;
    const int turns = (int)min(by_memory, (int64_t)(conns / 16));

    return max(min(turns, (int)TURNS_MAX), (int)TURNS_MIN);
}

struct registry_port *registry_port_new(struct net_loop *net, const char *host, const struct addr *at,
                                        struct listener_security *security)
{
    const struct node *node = net->node;
    const int conns = registry_connections_max(node->io, node->config);
    struct registry_port *p = heap_alloc(node->heap, sizeof(*p));

    p->port = (struct http_port){.net = net, .host = host, .at = *at, .security = security};
    http_port_init(&p->port, HTTP_REGISTRY,
                   (struct http_options){.routes = registry_routes,
                                         .admit = admit,
                                         .respond_text = respond_with_error,
                                         .headers = security && security->sasl ? HTTP_LOGIN_HEADER : "",
                                         .conns_max = conns,
                                         .head_max = HEAD_MAX});
    p->rest = registry_rest_new(net);
    for (int i = 0; i < QUEUES; i++)
        http_queue_init(&p->queues[i], node->io, net->loop, count_turns(node->io, conns), conns / 4);
    return p;
}

struct http_port *registry_http_port(struct registry_port *p)
{
    return p ? &p->port : NULL;
}

void registry_port_serve(struct registry_port *p)
{
    /* A dynamic setting may have replaced the trust store since the handshakes of the open connections. */
    if (p->port.security)
        http_close_connections(p->port.http);
    p->serves = true;
}

static void on_requests_ended(struct msg *call)
{
    struct registry_port *p = container_of(call, struct registry_port, stop);

    for (int i = 0; i < QUEUES; i++)
        http_queue_drop(&p->queues[i]);
    registry_rest_drop(p->rest);
    http_port_drop(&p->port);
    loop_return(p->stopped);
}

static void close_port(struct msg *msg)
{
    struct registry_port *p = container_of(msg, struct registry_port, stop);

    for (int i = 0; i < QUEUES; i++)
        http_queue_stop(&p->queues[i]);
    http_port_stop(&p->port, call_begin(p->port.net->loop, msg, on_requests_ended));
}

void registry_port_stop(struct registry_port *p, struct msg *call)
{
    p->stopped = call;
    loop_post(p->port.net->loop, &p->stop, close_port);
}
