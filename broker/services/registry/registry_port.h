/* The schema registry's HTTP server, on schema.registry.listener. It authenticates each client, and lets the
 * users take turns, so that one user's requests can't crowd out the others.
 *
 *     a request's head ──► its host name ──► its login ──► its turn (net/http/queue.h) ──► rest/rest.h
 *
 * Loop:   the first serving loop, unless a function says otherwise.
 * Order:  registry_port_new(), http_port_open(), registry_port_serve(), registry_port_stop(). A start that
 *         fails leaves out the two middle calls. Until registry_port_serve(), each request gets a 503.
 * Memory: a request's body is read, and its schema is kept in memory, only during the request's turn. The
 *         turn lasts until the response is sent.
 * Always: 1. requests that wait for their turn don't take all connections, so new clients can connect
 *         2. look-ups that the cache can answer have their own queue, so they don't wait behind other
 *            requests while there is no coordinator */
#pragma once
#include "broker/request/http_port.h"

/* Creates the registry's port. Call it on the control loop. `host` isn't copied. After the loops have ended,
 * free the port with heap_free(). */
struct registry_port *registry_port_new(struct net_loop *net, const char *host, const struct addr *at,
                                        struct listener_security *security);
/* Returns the struct http_port inside the registry's port, or NULL if `p` is NULL. May be called on any event
 * loop. */
struct http_port *registry_http_port(struct registry_port *p);
void registry_port_serve(struct registry_port *p);
/* Stops the port. Call it on the control loop. The serving loop's calls to the registry's coordinator
 * (registry_calls.h) must be stopped at the same time, because that ends the requests that wait for a
 * coordinator. */
void registry_port_stop(struct registry_port *p, struct msg *call);

/* Returns the URL under which a client reaches this registry. broker_host is the name by which that client
 * knows this broker. Any loop may call it, once the port is open. */
const char *registry_port_url(const struct registry_port *p, struct slice broker_host, struct arena *a);
/* Returns false if the registry's URL is of no use to this client: the port listens on a loopback address,
 * and the client is on another machine. Any loop may call it, once the port is open. */
bool registry_port_is_reachable(const struct registry_port *p, const struct addr *client);
