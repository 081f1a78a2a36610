/* When the certificates expire that a node uses for new connections. */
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

/* On the acceptor's loop. There is a row for each of the node's listeners that has TLS, and for each one that it only connects to. */
struct certificates certificates_collect(const struct node *node, struct arena *arena);
