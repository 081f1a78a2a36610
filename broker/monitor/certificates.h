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

/* Adds the row, unless its listener has one. */
void certificates_add(struct certificates *all, struct arena *arena, struct certificate_numbers row);
/* On the port's loop. Adds a row if the port has TLS. `port` may be NULL. */
struct http_port;
void certificates_add_port(struct certificates *all, struct arena *arena, const struct http_port *port);
