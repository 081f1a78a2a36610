/* Resolves host names in the thread pool, so that a slow name server blocks no event loop. A host that is an
 * IP address needs no name server, and doesn't wait behind other lookups.
 *
 * A running lookup can't be interrupted. After pool_cancel(&l->job), a lookup that hasn't begun ends with
 * E_CANCELED.
 *
 * Loop:   any. `done` runs on the caller's loop, and never inside host_lookup_start().
 * Memory: the struct lookup, its `host` and its `v` (the buffer for the addresses) must stay valid until
 *         `done` is called. */
#pragma once
#include "base/pool.h"

/* How many jobs of one event loop's outgoing connections may run in the thread pool at a time. These jobs are
 * DNS lookups, TLS handshakes and logins, and a connection has one job at a time. So slow lookups delay other
 * connections only while this many connections are waiting for them. */
enum { DIALING_JOBS = 16 };

struct lookup {
    /* The caller fills in the fields from `io` to `done`. `v` is the buffer for at most `max` resolved
     * addresses. */
    struct io *io;
    const char *host;
    uint16_t port;
    struct addr *v;
    int max;
    void (*done)(struct lookup *l);
    /* The result: the error, and the number of addresses in `v`. */
    enum err err;
    int n;

    struct pool_job job;
};

void host_lookup_start(struct loop *here, struct pool_queue *dialing, struct lookup *l);
/* Returns true if the host may resolve to another address later. Returns false for an IP address and for
 * localhost. */
bool host_may_move(struct slice host);
