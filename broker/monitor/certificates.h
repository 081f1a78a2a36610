/* Finds the expiry dates of the TLS certificates that a node uses for new connections, for monitoring. */
#pragma once
#include "base/containers/vector.h"
#include "broker/node/node.h"
#include "net/tls.h"

struct certificate_numbers {
    const char *listener;
    struct tls_expiry expiry;
};

struct certificates {
    VECTOR(struct certificate_numbers) rows;
};

/* Returns a row for each TLS listener of the node, with the expiry of its certificates. The controller
 * listener gets a row even if this node only connects to it. Call it on the loop that accepts connections. */
struct certificates certificates_collect(const struct node *node, struct arena *arena);

/* Adds `row`, the expiry of one listener's certificates, to `all`, unless `all` already has a row for that
 * listener. */
void certificates_add(struct certificates *all, struct arena *arena, struct certificate_numbers row);
/* Adds the expiry of an HTTP port's certificates to `all`, if the port has TLS. `port` may be NULL. Call it
 * on the event loop that serves the port. */
struct http_port;
void certificates_add_port(struct certificates *all, struct arena *arena, const struct http_port *port);
