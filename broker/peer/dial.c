#include "broker/peer/dial.h"
#include "base/check.h"
#include "base/reason.h"
#include "base/trace.h"
#include "broker/request/listener_security.h"
#include "net/client/client_security.h"
#include <stdio.h>

enum err dial_read_credentials(const struct node *node, const struct config *c, enum dial_to to, char *why,
                               size_t why_size, struct client_security **out)
{
    const struct config_peers *peers = dial_peer_settings(node, to);
    const struct listener_settings own = {.config = c, .listener = peers->listener ? peers->listener : ""};
    const struct security_settings settings = listener_settings(&own);
    const char *mechanism = config_str(c, peers->mechanism);
    char reason[400], choice[100] = "";
    enum err err =
        client_security_new(node->io, &settings, peers->protocol, mechanism, reason, sizeof(reason), out);

    if (strstr(peers->protocol, "SASL")) /* the default mechanism, GSSAPI, surprises many operators */
        (void)snprintf(choice, sizeof(choice), " (%s=%s)", config_row(peers->mechanism)->name, mechanism);
    if (err)
        return error_because(err, why, why_size, "connections to listener %s of other nodes%s: %s",
                             own.listener, choice, reason);
    return E_OK;
}

const struct config_peers *dial_peer_settings(const struct node *node, enum dial_to to)
{
    return to == DIAL_BROKERS ? config_brokers(node->config) : config_controllers(node->config);
}

enum err dial_load_credentials(struct node *node, const struct config *c, char *why, size_t why_size)
{
    enum err err = dial_read_credentials(node, c, DIAL_CONTROLLERS, why, why_size, &node->to_controllers);

    if (err)
        return err;
    err = dial_read_credentials(node, c, DIAL_BROKERS, why, why_size, &node->to_brokers);
    /* A node that is only a controller can do its main work without calling brokers. */
    if (!err || config_is_broker(c))
        return err;
    TRACE(node->io, controller_lacks_login, why);
    return E_OK;
}

void dial_renew_credentials(struct node *node, const struct config *c, enum dial_to to)
{
    const struct config_peers *peers = dial_peer_settings(node, to);
    const struct listener_settings own = {.config = c, .listener = peers->listener ? peers->listener : ""};
    const struct security_settings settings = listener_settings(&own);
    struct client_security *s = to == DIAL_BROKERS ? node->to_brokers : node->to_controllers;
    char why[400];

    if (s && client_security_renew(node->io, &settings, config_str(c, peers->mechanism), s, why,
                                   sizeof(why)) != E_OK)
        TRACE(node->io, net_certificates_bad, own.listener, why);
}

void dial_format_address(char to[DIAL_TEXT_MAX], struct slice host, uint16_t port)
{
    ASSERT(host.len <= DIAL_HOST_MAX);
    const bool is_ipv6 = memchr(host.p, ':', host.len) != NULL;

    (void)snprintf(to, DIAL_TEXT_MAX, is_ipv6 ? "[%.*s]:%u" : "%.*s:%u", STR(host), port);
}

const struct endpoint *dial_broker_endpoint(const struct node *node, const struct image_broker *b)
{
    const char *name = config_brokers(node->config)->listener;

    for (int i = 0; name && i < b->reg.n_endpoints; i++)
        if (slice_eq(b->reg.endpoints[i].name, SLICE(name)))
            return &b->reg.endpoints[i];
    return b->reg.n_endpoints > 0 ? &b->reg.endpoints[0] : NULL;
}

/* Returns the controller's registered endpoint for the first of controller.listener.names, or NULL. */
static const struct endpoint *controller_endpoint(const struct net_loop *net, int32_t id)
{
    const struct config_list names = config_list(net->node->config, C_controller_listener_names);
    const struct image_controller *c = net->image ? image_controller(net->image, id) : NULL;

    for (int i = 0; c && names.n > 0 && i < c->reg.n_endpoints; i++)
        if (slice_eq(c->reg.endpoints[i].name, SLICE(names.v[0])))
            return &c->reg.endpoints[i];
    return NULL;
}

static const struct endpoint *broker_endpoint(const struct net_loop *net, int32_t id)
{
    const struct image_broker *b = net->image ? image_broker(net->image, id) : NULL;

    return b ? dial_broker_endpoint(net->node, b) : NULL;
}

bool dial_find_address(const struct net_loop *net, enum dial_to to, int32_t id, struct slice *host,
                       uint16_t *port)
{
    int n;
    const struct config_voter *voters = config_voters(net->node->config, &n);
    const struct endpoint *e = to == DIAL_BROKERS ? broker_endpoint(net, id) : controller_endpoint(net, id);

    /* controller.quorum.voters counts before the controller's registration. */
    for (int i = 0; to == DIAL_CONTROLLERS && i < n; i++)
        if (voters[i].id == id) {
            *host = SLICE(voters[i].host);
            *port = voters[i].port;
            return true;
        }
    if (e) {
        *host = e->host;
        *port = e->port;
    }
    return e != NULL;
}
