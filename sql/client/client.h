/* The client behind `weir sql --server`: runs statements on a SQL server, through ksqlDB's REST API. SELECT
 * and PRINT go to the endpoint /query, and all other statements to /ksql. The API has no sessions, so the
 * client runs SET and DEFINE itself, and sends their values with each statement.
 *
 * Loop:   one thread, which blocks.
 * Always: 1. Even if the server's response is malformed, a `struct sql_output` gets its calls in the order,
 *            and with the types, that types/output.h promises.
 *         2. With `read_only`, the client sends no statement that could change anything. */
#pragma once
#include "base/http_client.h"
#include "base/text/properties.h"
#include "sql/types/output.h"

struct sql_client {
    struct io *io;
    struct heap *heap;
    /* How to reach the server; only the URL (without a slash at its end), the login and the TLS settings are
     * used. */
    struct http_call access;
    bool read_only;
    bool (*is_interrupted)(void);
    /* ---- the client sets the rest ---- */
    struct properties settings, variables;
    /* Whether the last run was ended in the normal way; see sql_engine_stopped_normally(). */
    bool stopped_normally;
};
void sql_client_drop(struct sql_client *client);

/* These two functions run statements and define a variable, as sql_engine_run() and sql_engine_define() do,
 * but for a remote server. */
bool sql_client_run(struct sql_client *client, struct slice text, struct sql_output *output,
                    struct sql_error *e);
bool sql_client_define(struct sql_client *client, const char *name, const char *value, struct sql_error *e);
