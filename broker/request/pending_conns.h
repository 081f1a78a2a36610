/* Keeps a flood of connections that never log in from locking out other clients. A connection is "pending" if
 * it has been accepted, but isn't authenticated or identified yet.
 *
 * The pending connections of a loop share a limited number of slots and bytes. They are divided into groups,
 * two for each IP address: the connections that have begun to log in, and the connections that haven't. When
 * a limit is exceeded, a connection of the group that uses the most is closed. So a flood of connections that
 * never finish a request evicts only its own connections.
 *
 * Loop:   the loop of the connections.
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
    /* The group of connections from the same IP address; NULL if the connection isn't pending (waiting to log
     * in or be identified). */
    struct pending_group *group;
    struct list link; /* in the group's list, the oldest connection first */
    /* How many of the limited slots for unauthenticated connections this connection takes; this never
     * changes. */
    int slots;
    size_t bytes; /* the memory that the connection uses beyond what its slots stand for */
};

void pending_conns_init(struct pending_conns *all, struct io *io, int slots_max, size_t bytes_max);
void pending_conns_drop(struct pending_conns *all);

/* Registers the connection `c` as pending (not yet logged in or identified). `g` is a field of `c`, and holds
 * the registration. If the limit on pending connections or on their memory is then exceeded, this function
 * closes pending connections, perhaps even `c`, which is then no longer pending. pending_conn_set_bytes() may
 * do the same. */
void pending_conn_add(struct pending_conns *all, struct pending_conn *g, struct conn *c, int slots);
/* Sets how much memory a pending connection (one that isn't logged in or identified yet) uses, and closes
 * pending connections if their memory limit is then exceeded. Like pending_conn_set_begun() and
 * pending_conn_remove(), this function does nothing if the connection of `g` isn't pending. */
void pending_conn_set_bytes(struct pending_conn *g, size_t bytes);
/* Notes that the connection has begun to log in: it has finished a TLS handshake or a request. */
void pending_conn_set_begun(struct pending_conn *g);
void pending_conn_remove(struct pending_conn *g);
