/* `weir sql server`: serves ksqlDB's REST API, and runs this server's share of the persistent queries of a
 * service id.
 *
 * Loop:   the main thread keeps the server's copy of the ACLs up to date. The tool's NET loop has the HTTP
 *         connections, worker threads run the statements, and the persistent queries have threads of their
 *         own.
 * Errors: reported by tool_fail(). */
#pragma once
#include "sql/engine.h"
#include "tools/cli/tool.h"

struct sql_server_options {
    struct heap *heap;
    struct sql_cluster *cluster;
    const char *service_id, *state_dir;
    struct properties defaults; /* for sql_options.defaults */
    /* Persistent queries from a file. With these, the server accepts no statements. If NULL, the server runs
     * the catalog's queries. */
    const struct sql_definition *const *definitions;
    int n_definitions;
    void (*log)(void *unused, const char *text); /* may be called on any thread */
};

/* Runs the server until options->cluster is interrupted. The server takes its address, TLS and login from the
 * tool's flags and settings, and prints its URL. */
void sql_server_run(struct tool *t, const struct sql_server_options *options);
