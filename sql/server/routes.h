/* Decides what a request to `weir sql server` gets.
 *
 * Loop:   the server's.
 * Always: 1. no page in a browser can send a statement or learn of topics and queries
 *         2. with logins, a request without one gets only /healthcheck, and no memory for a body */
#pragma once
#include "sql/server/logins.h"
#include "sql/server/workers.h"

struct sql_routes {
    struct sql_shared shared;
    struct sql_workers *workers;
    struct sql_logins *logins; /* NULL: every caller is User:ANONYMOUS */
    const char *cluster_id;
    bool is_on_loopback, is_headless;
    atomic_bool reaches_cluster, runs_queries; /* any thread sets these */
};

struct http_options sql_routes_http_options(struct sql_routes *routes, struct pool *pool); /* borrows both */
