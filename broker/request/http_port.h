/* What a node's HTTP ports share: the server, its certificates, its logins, and the names under which it is known.
 * Loop:  that of `net`, unless a function says otherwise.
 * Order: init, open, stop, drop. Opening may fail, or be left out. */
#pragma once
#include "broker/request/http_login.h"

struct http_port { /* the `arg` of its requests */
    struct net_loop *net;
    const char *host; /* as its setting has it */
    struct addr at;
    struct listener_security *security; /* NULL: neither TLS nor a login */
    /* ---- http_port_init() sets the rest ---- */
    const char *name;
    struct http *http;
    struct http_logins *logins; /* NULL: no login by the header Authorization */
    struct key_fetch *keys;
    bool holds_net; /* net_stop() waits for this port */
    char machine[256];
    struct msg stop, *stopped;
};

/* listener_security_new() for such a port. */
enum err http_port_read_security(struct io *io, const struct config *c, enum http_listener which, char *why,
                                 size_t why_size, struct listener_security **out);
/* The schema registry's share of the node's connections (limits.c). 0: the node serves no registry. */
int registry_connections_max(struct io *io, const struct config *c);

/* On the control loop. Takes a reference to p->security, and sets `arg` and `pool` of the options. */
void http_port_init(struct http_port *p, enum http_listener which, struct http_options options);
/* On the control loop, before it asks for the stop. Takes over the reference. */
void http_port_renew_security(struct http_port *p, struct listener_security *renewed);
enum err http_port_open(struct http_port *p);
void http_port_stop(struct http_port *p, struct msg *call); /* like http_stop() */
void http_port_drop(struct http_port *p);

/* A web page can make its own host name resolve to this node (DNS rebinding), and the browser then lets it read the responses. Such a
 * request has that name in its Host header. So a port says which clients it serves if the Host header has an unknown name. */
enum other_names {
    OTHER_NAMES_NOBODY,
    OTHER_NAMES_PROGRAMS, /* anything but a browser, if the port is open to other machines: a program may know this node by any name */
    OTHER_NAMES_EVERYBODY
};
bool http_port_allows_host(const struct http_request *r, enum other_names others,
                           struct config_list further_names);
