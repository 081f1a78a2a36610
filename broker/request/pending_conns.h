/* Limits a loop's pending connections: those that have been accepted but aren't authenticated or identified yet.
 *
 * They share a limited number of slots and bytes. When a limit is exceeded, a connection of the group that uses the most is closed.
 * Each address has two groups: connections that have begun to log in, and those that haven't. So a flood of connections that never
 * finish a request evicts only its own connections.
 *
 * Loop:   the connections'.
 * Memory: a struct pending_conn is part of its connection. */
#pragma once
#include "base/containers/map.h"
#include "base/io.h"

struct conn;
struct pending_group;

struct pending_conns {
    struct map groups;
    int slots, slots_max;
    size_t bytes, bytes_max;
};

struct pending_conn {
    struct conn *conn;
    struct pending_group *group; /* NULL: it isn't pending */
    struct list link;            /* in its group, the oldest first */
    int slots;                   /* its fixed cost */
    size_t bytes;                /* its additional memory */
};

void pending_conns_init(struct pending_conns *all, struct io *io, int slots_max, size_t bytes_max);
void pending_conns_drop(struct pending_conns *all);

/* This and pending_conn_set_bytes() may close any pending connection, including `g`, which is then no longer pending. */
void pending_conn_add(struct pending_conns *all, struct pending_conn *g, struct conn *c, int slots);
/* These do nothing if `g` isn't pending. */
void pending_conn_set_bytes(struct pending_conn *g, size_t bytes);
void pending_conn_set_begun(struct pending_conn *g); /* it has finished a TLS handshake or a request */
void pending_conn_remove(struct pending_conn *g);
