#include "broker/request/http_port.h"
#include "base/reason.h"
#include "base/text/text.h"
#include "broker/request/internal.h"

/* ---- host names ---- */

/* Returns true if `host`, from a request's Host header, is an address or a name of this node or of a voter. A
 * web page could point any other name at this node (DNS rebinding). */
static bool is_own_host(const struct http_port *p, struct slice host, struct config_list further)
{
    uint8_t ip[IP_BYTES];
    int n_listeners, n_voters;
    const struct config_listener *listeners = config_listeners(p->net->node->config, &n_listeners);
    const struct config_voter *voters = config_voters(p->net->node->config, &n_voters);
    const struct config_list certified = config_list(p->net->node->config, C_secure_host_names);
    bool own = host.len == 0 || ip_parse(host, ip) || slice_is_caseless(host, "localhost") ||
               slice_is_caseless(host, p->machine) || slice_is_caseless(host, p->host);

    for (int i = 0; i < n_listeners; i++)
        own = own || slice_is_caseless(host, listeners[i].host) ||
              slice_is_caseless(host, listeners[i].advertised_host);
    for (int i = 0; i < n_voters; i++)
        own = own || slice_is_caseless(host, voters[i].host);
    each_value (name, certified)
        own = own || slice_is_caseless(host, name);
    each_value (name, further)
        own = own || slice_is_caseless(host, name);
    return own;
}

bool http_port_allows_host(const struct http_request *r, enum other_names others,
                           struct config_list further_names)
{
    const struct http_port *p = r->arg;

    if (others == OTHER_NAMES_EVERYBODY || is_own_host(p, http_host(r), further_names))
        return true;
    return others == OTHER_NAMES_PROGRAMS && !http_is_from_browser(r) && !ip_is_loopback(p->at.ip);
}

/* ---- certificates and keys ---- */

enum err http_port_read_security(struct io *io, const struct config *c, enum http_listener which, char *why,
                                 size_t why_size, struct listener_security **out)
{
    const struct config_listener l = config_http_listener(c, which);
    char reason[400];
    const enum err err = listener_security_new(io, c, &l, reason, sizeof(reason), out);

    if (err)
        return error_because(err, why, why_size, "%s=%s: %s", config_http_protocol_name(which), l.protocol,
                             reason);
    return E_OK;
}

static void use_security(struct http_port *p)
{
    if (!p->security)
        return;
    http_set_tls(p->http, p->security->tls);
    if (p->holds_net)
        p->keys = key_fetch_renew(p->net->net, p->keys, &p->security->keys, p->name);
}

/* The message that takes new certificates and keys to the port's loop. */
struct renewal {
    struct msg msg;
    struct http_port *port;
    struct listener_security *security;
};

static void apply_renewal(struct msg *msg)
{
    struct renewal *r = container_of(msg, struct renewal, msg);
    struct http_port *p = r->port;

    listener_security_unref(p->security);
    p->security = r->security;
    use_security(p);
    heap_free(p->net->node->heap, r);
}

void http_port_renew_security(struct http_port *p, struct listener_security *renewed)
{
    struct renewal *r = heap_alloc(p->net->node->heap, sizeof(*r));

    *r = (struct renewal){.port = p, .security = renewed};
    loop_post(p->net->loop, &r->msg, apply_renewal);
}

/* ---- start and end ---- */

void http_port_init(struct http_port *p, enum http_listener which, struct http_options options)
{
    const struct node *node = p->net->node;

    options.arg = p;
    options.pool = node->pool;
    p->name = config_http_listener(node->config, which).name;
    p->http = http_new(node->io, p->net->loop, &options);
    listener_security_ref(p->security);
    if (p->security && p->security->sasl)
        p->logins = http_logins_new(p->net, p->name, options.conns_max);
    host_name(node->io, p->machine, sizeof(p->machine));
}

enum err http_port_open(struct http_port *p)
{
    p->holds_net = p->net->serving != NULL;
    if (p->holds_net)
        p->net->net->n_http_ports++;
    use_security(p);
    return http_listen(p->http, &p->at);
}

static void on_requests_ended(struct msg *call)
{
    struct http_port *p = container_of(call, struct http_port, stop);

    if (p->holds_net) {
        p->net->net->n_http_ports--;
        net_finish_stop_if_idle(p->net->net);
    }
    loop_return(p->stopped);
}

void http_port_stop(struct http_port *p, struct msg *call)
{
    p->stopped = call;
    key_fetch_stop(p->keys);
    if (p->logins)
        login_gate_stop(&p->logins->gate);
    http_stop(p->http, call_begin(p->net->loop, &p->stop, on_requests_ended));
}

void http_port_drop(struct http_port *p)
{
    http_drop(p->http);
    http_logins_drop(p->logins);
    listener_security_unref(p->security);
    p->security = NULL; /* the monitor may still ask for the certificate */
}
