/* `weir sql server`: ksqlDB's REST API, and a share of the persistent queries of a service id.
 *
 * Loop:   the main thread keeps the copy of the ACLs current. The tool's NET loop has the connections, workers run statements, and the
 *         service has threads of its own.
 * Errors: by tool_fail(). */
#pragma once
#include "sql/engine.h"
#include "tools/cli/tool.h"

struct sql_server_options {
    struct heap *heap;
    struct sql_cluster *cluster;
    const char *service_id, *state_dir;
    /* The queries of a file; the server then takes no statements. NULL: it runs those of the catalog. */
    const struct sql_definition *const *definitions;
    int n_definitions;
    void (*log)(void *unused, const char *text); /* on any thread */
};

/* Takes its address, TLS and login from the tool's flags and settings, prints its URL, and serves until the cluster is interrupted. */
void sql_server_run(struct tool *t, const struct sql_server_options *options);
