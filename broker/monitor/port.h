/* The HTTP server on metrics.listener, and who may use its routes. It checks the host name, and with a login also the password and the ACLs.
 * Loop: that of `net`. port_init() runs on the control loop. */
#pragma once
#include "broker/request/http_port.h"

enum { PORT_CONNS_MAX = 32, PORT_HEAD_MAX = 8192 };

/* The `data` of each route is one of these. */
extern const struct port_access for_page, for_metrics, for_everybody;

void port_init(struct http_port *p, struct net_loop *net, const char *host, const struct addr *at,
               struct listener_security *security, const struct http_route *routes);
/* Responds with 503 if many requests wait already, so that connections are left for health checks. */
bool port_refuse_if_busy(struct http_request *r);
