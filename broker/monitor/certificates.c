#include "broker/monitor/certificates.h"
#include "broker/peer/dial.h"
#include "broker/request/http_port.h"
#include "broker/request/listener_security.h"
#include "broker/request/net.h"
#include "net/client/client_security.h"

void certificates_add(struct certificates *all, struct arena *arena, struct certificate_numbers row)
{
    each (known, all->rows)
        if (strcmp(known->listener, row.listener) == 0)
            return;
    *vector_add(arena, &all->rows) = row;
}

static void add_listener(struct certificates *all, struct arena *arena, const char *listener,
                         const struct tls_context *tls)
{
    if (tls && listener)
        certificates_add(all, arena, (struct certificate_numbers){listener, tls_context_expiry(tls)});
}

void certificates_add_port(struct certificates *all, struct arena *arena, const struct http_port *port)
{
    if (port && port->security)
        add_listener(all, arena, port->name, port->security->tls);
}

struct certificates certificates_collect(const struct node *node, struct arena *arena)
{
    struct certificates all = {0};
    const struct tls_context *tls;
    const char *name;

    for (int i = 0; listener_tls(node->net_shared, i, &name, &tls); i++)
        add_listener(&all, arena, name, tls);
    add_listener(&all, arena, dial_peer_settings(node, DIAL_CONTROLLERS)->listener,
                 client_security_tls(node->to_controllers));
    return all;
}
