/* Limits a loop's pending connections: those that have been accepted but aren't authenticated or identified yet.
 *
 * They share a limited number of slots and bytes. When a limit is exceeded, a connection of the group that uses the most is closed.
 * Each address has two groups: connections that have begun to log in, and those that haven't. So a flood of connections that never
 * finish a request evicts only its own connections.
 *
 * Loop:   the connections'.
 * Memory: a struct pending_conn is part of its connection. */
#pragma once
#include "base/io.h"
#include "base/map.h"

struct conn;
struct guest_group;

struct guests {
    struct map groups;
    int places, places_max;
    size_t bytes, bytes_max;
};

struct guest {
    struct conn *conn;
    struct guest_group *group; /* NULL: it isn't pending */
    struct list link;          /* in its group, the oldest first */
    int places;                /* its fixed cost */
    size_t bytes;              /* its additional memory */
};

void guests_init(struct guests *all, struct io *io, int places_max, size_t bytes_max);
void guests_drop(struct guests *all);

/* This and guest_set_bytes() may close any pending connection, including `g`, which is then no longer pending. */
void guest_add(struct guests *all, struct guest *g, struct conn *c, int places);
/* These do nothing if `g` isn't pending. */
void guest_set_bytes(struct guest *g, size_t bytes);
void guest_set_begun(struct guest *g); /* it has finished a TLS handshake or a request */
void guest_remove(struct guest *g);
