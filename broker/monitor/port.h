/* The HTTP server on metrics.listener, and who may use its routes.
 * Loop: that of `net`. port_init() runs on the control loop. */
#pragma once
#include "broker/node/node.h"
#include "net/http/server.h"

enum { PORT_CONNS_MAX = 32, PORT_HEAD_MAX = 8192 };

/* The `data` of each route is one of these. */
extern const struct port_access for_page, for_metrics, for_everybody;

struct port { /* the `arg` of its requests */
    struct net_loop *net;
    struct http *http;
    struct addr at;
    const char *host; /* of metrics.listener */
    char machine[256];
};

void port_init(struct port *p, struct net_loop *net, const char *host, const struct addr *at,
               const struct http_route *routes);
enum err port_open(struct port *p);
void port_drop(struct port *p); /* after http_stop() has returned its call */
/* Responds with 503 if many requests wait already, so that connections are left for health checks. */
bool port_refuse_if_busy(struct http_request *r);
