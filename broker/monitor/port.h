/* The HTTP server on metrics.listener, and its access control. The server checks each request's host name. If
 * the port requires a login, the server also checks the password and the ACLs.
 * Loop: the loop of `net`, but port_init() runs on the control loop. */
#pragma once
#include "broker/request/http_port.h"

enum { PORT_CONNS_MAX = 32, PORT_HEAD_MAX = 8192 };

/* The access rules for the status page, for the metrics, and for paths that everybody may use. The `data` of
 * each HTTP route points to one of these rules. */
extern const struct port_access for_page, for_metrics, for_everybody;

void port_init(struct http_port *p, struct net_loop *net, const char *host, const struct addr *at,
               struct listener_security *security, const struct http_route *routes);
/* If many requests are waiting already, responds with 503 and returns true. That leaves connections free for
 * health checks. */
bool port_refuse_if_busy(struct http_request *r);
