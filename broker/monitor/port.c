#include "broker/monitor/port.h"
#include "base/ip.h"
#include "base/text.h"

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
};

const struct port_access for_page = {NOBODY};
const struct port_access for_metrics = {PROGRAMS};
const struct port_access for_everybody = {EVERYBODY};

/* ---- host names ---- */

static bool is_own_host(const struct port *p, struct slice host)
{
    uint8_t ip[IP_BYTES];
    int n_listeners, n_voters;
    const struct config_listener *listeners = config_listeners(p->net->node->config, &n_listeners);
    const struct config_voter *voters = config_voters(p->net->node->config, &n_voters);
    bool own = host.len == 0 || ip_parse(host, ip) || slice_is_caseless(host, "localhost") ||
               slice_is_caseless(host, p->machine) || slice_is_caseless(host, p->host);

    for (int i = 0; i < n_listeners; i++)
        own = own || slice_is_caseless(host, listeners[i].host) ||
              slice_is_caseless(host, listeners[i].advertised_host);
    for (int i = 0; i < n_voters; i++)
        own = own || slice_is_caseless(host, voters[i].host);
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

static void admit(struct http_request *r)
{
    struct port *p = r->arg;
    const struct port_access *access = r->route ? r->route->data : &for_everybody;

    if (!is_host_allowed(p, access, r))
        http_respond_text(r, 403,
                          "This node doesn't know that host name. Use its IP address, or the name "
                          "in metrics.listener or advertised.listeners.\n");
    else
        http_admit(r);
}

/* ---- start and end ---- */

void port_init(struct port *p, struct net_loop *net, const char *host, const struct addr *at,
               const struct http_route *routes)
{
    const struct http_options options = {
        .routes = routes,
        .admit = admit,
        .arg = p,
        .headers = POLICY,
        .not_found = "Try /, /metrics, /metrics/clients, /health/live or /health/ready.\n",
        .conns_max = PORT_CONNS_MAX,
        .head_max = PORT_HEAD_MAX,
        .pool = net->node->pool};

    *p = (struct port){.net = net, .at = *at, .host = host};
    p->http = http_new(net->node->io, net->loop, &options);
    host_name(net->node->io, p->machine, sizeof(p->machine));
}

enum err port_open(struct port *p)
{
    return http_listen(p->http, &p->at);
}

void port_drop(struct port *p)
{
    http_drop(p->http);
}
