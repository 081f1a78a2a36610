/* Limits the connections of a loop that are let in before it is known who they are ("guests").
 *
 * There are only so many places and bytes for guests. Beyond that, a guest is closed; never one of an address that uses
 * less than another address. Guests of one address that have begun to log in count apart from those that haven't, so
 * connections that never finish a request push out only each other.
 *
 * Loop:   the connections'.
 * Memory: a guest lives in its connection. */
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
    struct guest_group *group; /* NULL: it is no guest */
    struct list link;          /* in its group, the oldest first */
    int places;                /* for what it costs in any case */
    size_t bytes;              /* what it costs beyond that */
};

void guests_init(struct guests *all, struct io *io, int places_max, size_t bytes_max);
void guests_drop(struct guests *all);

/* May close any guest, this one too, which is no guest any more then. So may guest_set_bytes(). */
void guest_add(struct guests *all, struct guest *g, struct conn *c, int places);
/* These do nothing if `g` is no guest. */
void guest_set_bytes(struct guest *g, size_t bytes);
void guest_set_begun(struct guest *g); /* it has finished a TLS handshake or a request */
void guest_remove(struct guest *g);
