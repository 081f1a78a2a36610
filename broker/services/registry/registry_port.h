/* The HTTP server on schema.registry.listener. It finds out who the client is, and lets the users take turns.
 *
 *   a request's head ──► its host name ──► its login ──► its turn (net/http/queue.h) ──► rest/rest.h
 *
 * Loop:   the first serving loop, unless a function says otherwise.
 * Order:  new, open, serve, stop. A start that fails leaves out the middle ones. Until it serves, each request gets a 503.
 * Memory: only a request that has a turn has a body or a schema. The turn lasts until the response has left.
 * Always: 1. waiting requests leave connections for new clients
 *         2. cached look-ups have a queue of their own, so they don't wait behind other requests while there is no coordinator */
#pragma once
#include "broker/request/http_port.h"

/* On the control loop. `host` is lent. After the loops have ended, heap_free() frees the port. */
struct registry_port *registry_port_new(struct net_loop *net, const char *host, const struct addr *at,
                                        struct listener_security *security);
struct http_port *registry_http_port(struct registry_port *p); /* any loop; NULL for NULL */
void registry_port_serve(struct registry_port *p);
/* On the control loop, while the loop's registry_calls stop too: that ends the waits for a coordinator. */
void registry_port_stop(struct registry_port *p, struct msg *call);

/* Any loop, once it is open. broker_host: by which the client knows this broker. */
const char *registry_port_url(const struct registry_port *p, struct slice broker_host, struct arena *a);
/* The same. False: to this client, that URL would mean its own machine, which is another one. */
bool registry_port_is_reachable(const struct registry_port *p, const struct addr *client);
