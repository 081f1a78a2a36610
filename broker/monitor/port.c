#include "broker/monitor/port.h"
#include "base/ip.h"
#include "base/text.h"
#include "broker/request/caller.h"
#include <stdio.h>

/* Keeps the page from loading foreign content, and from running names in the cluster as scripts. */
#define POLICY "Content-Security-Policy: default-src 'self'; img-src 'self' data:; frame-ancestors 'none'\r\n"

/* A web page can make its own host name resolve to this node (DNS rebinding), and the browser then lets it read the responses. Such a
 * request has that name in its Host header. So each route says which clients it serves if the Host header has an unknown name. */
enum other_names {
    NOBODY,
    PROGRAMS, /* anything but a browser, if the port is open to other machines: Prometheus may know this node by any name */
    EVERYBODY
};

struct port_access {
    enum other_names other_names;
    bool needs_login; /* if the port has one */
    bool shows_settings;
};

const struct port_access for_page = {.other_names = NOBODY, .needs_login = true, .shows_settings = true};
const struct port_access for_metrics = {.other_names = PROGRAMS, .needs_login = true};
const struct port_access for_everybody = {.other_names = EVERYBODY};

/* ---- host names ---- */

static bool is_own_host(const struct port *p, struct slice host)
{
    uint8_t ip[IP_BYTES];
    int n_listeners, n_voters;
    const struct config_listener *listeners = config_listeners(p->net->node->config, &n_listeners);
    const struct config_voter *voters = config_voters(p->net->node->config, &n_voters);
    const struct config_list further = config_list(p->net->node->config, C_metrics_host_names);
    bool own = host.len == 0 || ip_parse(host, ip) || slice_is_caseless(host, "localhost") ||
               slice_is_caseless(host, p->machine) || slice_is_caseless(host, p->host);

    for (int i = 0; i < n_listeners; i++)
        own = own || slice_is_caseless(host, listeners[i].host) ||
              slice_is_caseless(host, listeners[i].advertised_host);
    for (int i = 0; i < n_voters; i++)
        own = own || slice_is_caseless(host, voters[i].host);
    for (int i = 0; i < further.n; i++)
        own = own || slice_is_caseless(host, further.v[i]);
    return own;
}

/* In some browsers a page may replace User-Agent, but it can't remove Accept-Language. */
static bool is_from_browser(const struct http_request *r)
{
    return slice_is(slice_head(http_header(r, "User-Agent"), 8), "Mozilla/") ||
           http_header(r, "Accept-Language").p;
}

static bool is_host_allowed(const struct port *p, const struct port_access *access,
                            const struct http_request *r)
{
    return access->other_names == EVERYBODY || is_own_host(p, http_host(r)) ||
           (access->other_names == PROGRAMS && !is_from_browser(r) && !ip_is_loopback(p->at.ip));
}

/* ---- admission ---- */

bool port_refuse_if_busy(struct http_request *r)
{
    const struct port *p = r->arg;

    if (http_count_busy(p->http) <= PORT_CONNS_MAX * 3 / 4)
        return false;
    http_respond_text(r, 503, "Too many requests are waiting. Try again.\n");
    return true;
}

/* A response has all topics and groups. */
static void admit_user(struct http_request *r, const struct principal *user)
{
    struct port *p = r->arg;
    const struct port_access *access = r->route->data;
    const struct caller_identity c = {.net = p->net,
                                      .log = &p->logins->log,
                                      .principal = user,
                                      .peer = &r->peer,
                                      .request_name = r->route->path};

    if (!caller_authorize(&c, OP_DESCRIBE, RES_CLUSTER, CLUSTER_NAME) ||
        !caller_authorize_all(&c, OP_DESCRIBE, RES_TOPIC) ||
        !caller_authorize_all(&c, OP_DESCRIBE, RES_GROUP))
        http_respond_text(r, 403,
                          "This needs the permission Describe on the cluster, all topics and all groups.\n");
    else if (access->shows_settings && !caller_authorize_all(&c, OP_DESCRIBE_CONFIGS, RES_TOPIC))
        http_respond_text(r, 403, "This needs the permission DescribeConfigs on all topics.\n");
    else
        http_admit(r);
}

static void admit(struct http_request *r)
{
    struct port *p = r->arg;
    const struct port_access *access = r->route ? r->route->data : &for_everybody;

    if (!is_host_allowed(p, access, r))
        http_respond_text(r, 403,
                          "This node doesn't know that host name. Use its IP address, or add the name "
                          "to metrics.host.names.\n");
    else if (!p->logins || !access->needs_login)
        http_admit(r);
    else if (!port_refuse_if_busy(r))
        http_login(p->logins, p->security, r, admit_user);
}

/* ---- start and end ---- */

enum err port_read_security(struct io *io, const struct config *c, char *why, size_t why_size,
                            struct listener_security **out)
{
    const struct config_listener l = config_http_listener(c, HTTP_METRICS);
    char reason[400];
    const enum err err = listener_security_new(io, c, &l, reason, sizeof(reason), out);

    if (err)
        (void)snprintf(why, why_size, "metrics.security.protocol=%s: %s", l.protocol, reason);
    return err;
}

void port_set_security(struct port *p, struct listener_security *renewed)
{
    listener_security_unref(p->security);
    p->security = listener_security_ref(renewed);
    http_set_tls(p->http, renewed ? renewed->tls : NULL);
}

void port_init(struct port *p, struct net_loop *net, const char *host, const struct addr *at,
               struct listener_security *security, const struct http_route *routes)
{
    const bool has_login = security && security->sasl;
    const struct http_options options = {
        .routes = routes,
        .admit = admit,
        .arg = p,
        .headers = has_login ? POLICY HTTP_LOGIN_HEADER : POLICY,
        .not_found = "Try /, /metrics, /metrics/clients, /health/live or /health/ready.\n",
        .conns_max = PORT_CONNS_MAX,
        .head_max = PORT_HEAD_MAX,
        .pool = net->node->pool};

    *p = (struct port){.net = net, .at = *at, .host = host};
    p->http = http_new(net->node->io, net->loop, &options);
    p->logins =
        has_login ? http_logins_new(net, config_http_listener(net->node->config, HTTP_METRICS).name) : NULL;
    port_set_security(p, security);
    host_name(net->node->io, p->machine, sizeof(p->machine));
}

enum err port_open(struct port *p)
{
    return http_listen(p->http, &p->at);
}

void port_drop(struct port *p)
{
    http_drop(p->http);
    http_logins_drop(p->logins);
    listener_security_unref(p->security);
}
