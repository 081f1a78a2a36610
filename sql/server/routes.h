/* Routes the HTTP requests to `weir sql server`: decides which handler serves a request, or refuses the
 * request.
 *
 * Loop:   the HTTP server's loop.
 * Always: 1. No web page in a browser can send a statement, or learn about topics and queries.
 *         2. If the server requires logins, a request without a login can get only /healthcheck, and gets no
 *            memory for a body. */
#pragma once
#include "sql/server/logins.h"
#include "sql/server/workers.h"

struct sql_routes {
    struct sql_shared shared;
    struct sql_workers *workers;
    struct sql_logins *logins; /* NULL if the server has no logins; every caller is then User:ANONYMOUS */
    const char *cluster_id;
    bool is_on_loopback, is_headless;
    atomic_bool reaches_cluster, runs_queries; /* any thread may set these two flags */
};

/* Returns the options for the HTTP server. `routes` and `pool` must outlive that server. */
struct http_options sql_routes_http_options(struct sql_routes *routes, struct pool *pool);
