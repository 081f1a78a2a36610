/* Resolves host names in the pool. An IP address needs no name server, so it waits for no other lookup.
 * Loop:   any; `done` runs on the caller's, and never inside host_lookup_start().
 * Memory: the caller keeps the lookup, its `host` and its `v` (the buffer for the addresses) until `done` is called.
 * Ends:   the system can't interrupt a lookup. After pool_cancel(&l->job), one that hasn't begun ends with E_CANCELED. */
#pragma once
#include "base/pool.h"

/* The size of a loop's queue for the connections that it opens: their lookups, TLS handshakes and logins. A connection has one such job
 * at a time. So names that are slow to resolve delay other connections only while this many wait for them. */
enum { DIALING_JOBS = 16 };

struct lookup {
    /* filled by the caller */
    struct io *io;
    const char *host;
    uint16_t port;
    struct addr *v;
    int max;
    void (*done)(struct lookup *l);
    /* the result */
    enum err err;
    int n;

    struct pool_job job;
};

void host_lookup_start(struct loop *here, struct pool_queue *dialing, struct lookup *l);
bool host_may_move(struct slice host); /* false for an IP address and for localhost */
