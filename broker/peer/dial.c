#include "broker/peer/dial.h"
#include "base/check.h"
#include "base/reason.h"
#include "base/trace.h"
#include "broker/request/listener_security.h"
#include "net/client/client_security.h"
#include "net/seen_addresses.h"
#include <stdio.h>
#include <strings.h>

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
static const struct endpoint *controller_endpoint(const struct config *config, const struct image *image,
                                                  int32_t id)
{
    const struct config_list names = config_list(config, C_controller_listener_names);
    const struct image_controller *c = image ? image_controller(image, id) : NULL;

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
    const struct config_voter *listed = to == DIAL_CONTROLLERS ? dial_find_listed_voter(net->node, id) : NULL;
    const struct endpoint *e = to == DIAL_BROKERS ? broker_endpoint(net, id)
                                                  : controller_endpoint(net->node->config, net->image, id);

    if (listed) {
        *host = SLICE(listed->host);
        *port = listed->port;
        return true;
    }
    if (e) {
        *host = e->host;
        *port = e->port;
    }
    return e != NULL;
}

/* ---- voters that move to another machine ---- */

bool dial_voters_may_move(const struct config *c)
{
    return config_list(c, C_cluster_nodes).n > 0;
}

/* Returns the node's bit in seen_addresses.moved_nodes. An id from cluster.nodes has one digit. */
static uint64_t moved_bit(int32_t id)
{
    return id >= 0 && id < 64 ? UINT64_C(1) << id : 0;
}

void dial_note_voter_moved(const struct node *node, int32_t id)
{
    atomic_fetch_or(&node->seen_addresses->moved_nodes, moved_bit(id));
}

const struct config_voter *dial_find_listed_voter(const struct node *node, int32_t id)
{
    int n;
    const struct config_voter *voters = config_voters(node->config, &n);

    if (node->seen_addresses && (atomic_load(&node->seen_addresses->moved_nodes) & moved_bit(id)))
        return NULL;
    for (int i = 0; i < n; i++)
        if (voters[i].id == id)
            return &voters[i];
    return NULL;
}

bool dial_registered_controller(const struct config *c, const struct image *image, int32_t id,
                                char to[DIAL_TEXT_MAX])
{
    const struct endpoint *e = controller_endpoint(c, image, id);

    if (!e || e->host.len > DIAL_HOST_MAX)
        return false;
    dial_format_address(to, e->host, e->port);
    return true;
}

void dial_own_controller(const struct config *c, char to[DIAL_TEXT_MAX])
{
    int n;
    const struct config_listener *l = config_listeners(c, &n);

    to[0] = '\0';
    for (int i = 0; i < n; i++) {
        const struct slice host = SLICE(config_advertised_host(c, &l[i]));

        if (strcasecmp(l[i].name, config_controller_listener(c)) == 0 && host.len <= DIAL_HOST_MAX)
            dial_format_address(to, host, l[i].advertised_port ?: l[i].port);
    }
}
