/* The HTTP server on metrics.listener, and who may use its routes. It checks the host name, and with a login also the password and the ACLs.
 * Loop: that of `net`. port_init() runs on the control loop. */
#pragma once
#include "broker/request/http_login.h"

enum { PORT_CONNS_MAX = 32, PORT_HEAD_MAX = 8192 };

/* The `data` of each route is one of these. */
extern const struct port_access for_page, for_metrics, for_everybody;

struct port { /* the `arg` of its requests */
    struct net_loop *net;
    struct http *http;
    struct addr at;
    const char *host; /* of metrics.listener */
    char machine[256];
    struct listener_security *security; /* NULL: neither TLS nor a login */
    struct http_logins *logins;         /* NULL: no login */
};

/* listener_security_new() for this port. */
enum err port_read_security(struct io *io, const struct config *c, char *why, size_t why_size,
                            struct listener_security **out);
void port_init(struct port *p, struct net_loop *net, const char *host, const struct addr *at,
               struct listener_security *security, const struct http_route *routes);
/* Takes a reference, like port_init(). */
void port_set_security(struct port *p, struct listener_security *renewed);
enum err port_open(struct port *p);
void port_drop(struct port *p); /* after http_stop() has returned its call */
/* Responds with 503 if many requests wait already, so that connections are left for health checks. */
bool port_refuse_if_busy(struct http_request *r);
