#include "broker/peer/dial.h"
#include "base/check.h"
#include "base/trace.h"
#include "base/version.h"
#include "broker/net/listener_security.h"
#include "broker/peer/client_security.h"
#include <stdio.h>

static enum err security_read(struct node *node, const struct config_peers *to, char *why, size_t room,
                              struct client_security **out)
{
    const struct listener_settings own = {.config = node->config,
                                          .listener = to->listener ? to->listener : ""};
    const struct security_settings settings = listener_settings(&own);
    const char *kind = to == config_brokers(node->config) ? "inter.broker" : "controller";
    char reason[400], choice[100] = "";
    enum err err =
        client_security_new(node->io, &settings, to->protocol, to->mechanism, reason, sizeof(reason), out);

    if (strncmp(to->protocol, "SASL", 4) == 0) /* it is GSSAPI by default, which many don't expect */
        (void)snprintf(choice, sizeof(choice), " (sasl.mechanism.%s.protocol=%s)", kind, to->mechanism);
    if (err)
        (void)snprintf(why, room, "connections to listener %s of other nodes%s: %s", own.listener, choice,
                       reason);
    return err;
}

const struct config_peers *dial_peers(const struct node *node, enum dial_to to)
{
    return to == DIAL_BROKERS ? config_brokers(node->config) : config_controllers(node->config);
}

enum err dial_security(struct node *node, char *why, size_t room)
{
    enum err err = security_read(node, dial_peers(node, DIAL_CONTROLLERS), why, room, &node->to_controllers);

    return err ? err : security_read(node, dial_peers(node, DIAL_BROKERS), why, room, &node->to_brokers);
}

void dial_renew(struct node *node, const struct config *c, enum dial_to to)
{
    const struct config_peers *peers = dial_peers(node, to);
    const struct listener_settings own = {.config = c, .listener = peers->listener ? peers->listener : ""};
    const struct security_settings settings = listener_settings(&own);
    struct client_security *s = to == DIAL_BROKERS ? node->to_brokers : node->to_controllers;
    char why[400];

    if (s && client_security_renew(node->io, &settings, s, why, sizeof(why)) != E_OK)
        TRACE(node->io, net_certificates_bad, own.listener, why);
}

struct client_options dial_options(struct net_loop *net, enum dial_to to, const char *client_id,
                                   int64_t timeout_ms)
{
    const struct config *config = net->node->config;

    return (struct client_options){
        .io = net->node->io,
        .net = net->loop,
        .names = &net->names,
        .client_id = client_id,
        .software_version = WEIR_VERSION_TEXT,
        .security = to == DIAL_BROKERS ? net->node->to_brokers : net->node->to_controllers,
        .timeout_ns = timeout_ms * NS_PER_MS,
        .setup_ns = config_int(config, C_socket_connection_setup_timeout_ms) * NS_PER_MS,
        .setup_max_ns = config_int(config, C_socket_connection_setup_timeout_max_ms) * NS_PER_MS};
}

void dial_text(char to[DIAL_TEXT_MAX], struct slice host, uint16_t port)
{
    ASSERT(host.len <= DIAL_HOST_MAX);
    (void)snprintf(to, DIAL_TEXT_MAX, memchr(host.p, ':', host.len) ? "[%.*s]:%u" : "%.*s:%u", (int)host.len,
                   (const char *)host.p, port);
}

const struct endpoint *dial_broker(const struct node *node, const struct image_broker *b)
{
    const char *name = config_brokers(node->config)->listener;

    for (int i = 0; name && i < b->reg.n_endpoints; i++)
        if (slice_eq(b->reg.endpoints[i].name, SLICE(name)))
            return &b->reg.endpoints[i];
    return b->reg.n_endpoints > 0 ? &b->reg.endpoints[0] : NULL;
}
