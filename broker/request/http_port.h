/* The code that all HTTP ports of a node share, such as the status page's and the schema registry's: the HTTP
 * server, its TLS certificates, its logins, and the check of the Host header.
 * Loop:  the loop of `net`, unless a function says otherwise.
 * Order: http_port_init(), http_port_open(), http_port_stop(), http_port_drop(). Opening may fail, or may be
 *        left out. */
#pragma once
#include "broker/request/http_login.h"

struct http_port { /* One HTTP port. The `arg` of each of the port's requests points to this struct. */
    struct net_loop *net;
    const char *host; /* the host, as written in the port's setting */
    struct addr at;
    struct listener_security *security; /* NULL if the port has neither TLS nor a login */
    /* ---- http_port_init() sets the rest ---- */
    const char *name;
    struct http *http;
    struct http_logins *logins; /* NULL if clients don't log in by the Authorization header */
    struct key_fetch *keys;
    bool holds_net; /* true while net_stop() must wait for this port before the event loop stops */
    char machine[256];
    struct msg stop, *stopped;
};

/* Reads the TLS and login settings of the HTTP port `which`, as listener_security_new() does for a Kafka
 * listener. */
enum err http_port_read_security(struct io *io, const struct config *c, enum http_listener which, char *why,
                                 size_t why_size, struct listener_security **out);
/* Returns how many of the node's connections the schema registry may have (limits.c). Returns 0 if the node
 * serves no registry. */
int registry_connections_max(struct io *io, const struct config *c);

/* Creates the port's HTTP server. Call it on the control loop. Takes a reference to p->security, and sets the
 * fields `arg` and `pool` of `options` itself. */
void http_port_init(struct http_port *p, enum http_listener which, struct http_options options);
/* Replaces the port's certificates and login settings, and takes over the reference to `renewed`. Call it on
 * the control loop, and only before that loop has asked the port to stop. */
void http_port_renew_security(struct http_port *p, struct listener_security *renewed);
enum err http_port_open(struct http_port *p);
/* Closes the port's listener and all its connections. Completes `call` (base/call.h) when every request has
 * ended. */
void http_port_stop(struct http_port *p, struct msg *call);
void http_port_drop(struct http_port *p);

/* Which clients a port serves if a request's Host header isn't one of this node's names. The check protects
 * against DNS rebinding: a web page can make its own host name resolve to this node, and the browser then
 * lets the page read the responses. Such a request has the page's host name in its Host header. */
enum other_names {
    OTHER_NAMES_NOBODY,
    /* Under a host name that isn't this node's, the port serves any client but a browser, provided that the
     * port is open to other machines. The reason is that a program may know this node by any name. */
    OTHER_NAMES_PROGRAMS,
    OTHER_NAMES_EVERYBODY
};
bool http_port_allows_host(const struct http_request *r, enum other_names others,
                           struct config_list further_names);
