#include "broker/monitor/port.h"
#include "broker/request/caller.h"

/* Keeps the page from loading foreign content, and from running names in the cluster as scripts. */
#define POLICY "Content-Security-Policy: default-src 'self'; img-src 'self' data:; frame-ancestors 'none'\r\n"

struct port_access {
    enum other_names other_names;
    bool needs_login; /* applies only if the port has logins */
    bool shows_settings;
};

const struct port_access for_page = {
    .other_names = OTHER_NAMES_NOBODY, .needs_login = true, .shows_settings = true};
const struct port_access for_metrics = {.other_names = OTHER_NAMES_PROGRAMS, .needs_login = true};
const struct port_access for_everybody = {.other_names = OTHER_NAMES_EVERYBODY};

bool port_refuse_if_busy(struct http_request *r)
{
    const struct http_port *p = r->arg;

    if (http_count_busy(p->http) <= PORT_CONNS_MAX * 3 / 4)
        return false;
    http_respond_text(r, 503, "Too many requests are waiting. Try again.\n");
    return true;
}

/* Checks the ACLs of a user who has logged in. A response shows all topics and groups, so the user needs
 * Describe on all of them. */
static void admit_user(struct http_request *r, const struct principal *user)
{
    struct http_port *p = r->arg;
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

/* Decides whether a request may reach its route: first by the host name that the request names, and then by
 * its login. */
static void admit(struct http_request *r)
{
    struct http_port *p = r->arg;
    const struct port_access *access = r->route ? r->route->data : &for_everybody;

    if (!http_port_allows_host(r, access->other_names,
                               config_list(p->net->node->config, C_metrics_host_names)))
        http_respond_text(r, 403,
                          "This node doesn't know that host name. Use its IP address, or add the name "
                          "to metrics.host.names.\n");
    else if (!p->logins || !access->needs_login)
        http_admit(r);
    else if (!port_refuse_if_busy(r))
        http_login(r, LOGIN_BY_PASSWORD, admit_user);
}

void port_init(struct http_port *p, struct net_loop *net, const char *host, const struct addr *at,
               struct listener_security *security, const struct http_route *routes)
{
    const bool has_login = security && security->sasl;
    const struct http_options options = {
        .routes = routes,
        .admit = admit,
        .headers = has_login ? POLICY HTTP_LOGIN_HEADER : POLICY,
        .not_found = "Try /, /metrics, /metrics/clients, /health/live or /health/ready.\n",
        .conns_max = PORT_CONNS_MAX,
        .head_max = PORT_HEAD_MAX};

    *p = (struct http_port){.net = net, .at = *at, .host = host, .security = security};
    http_port_init(p, HTTP_METRICS, options);
}
