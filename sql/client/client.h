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
    /* ---- the caller sets the fields above; the sql_client_…() functions set those below ---- */
    struct properties settings, variables;
    /* The last sql_client_run() was interrupted, but that was its normal end, as for a push query that is
     * stopped with Ctrl-C. See sql_engine_stopped_normally(). */
    bool stopped_normally;
};
void sql_client_drop(struct sql_client *client);

/* sql_client_run() runs the statements of `text` on the remote SQL server, in order, and stops at the first
 * error. sql_client_define() sets a variable for later statements, as DEFINE does. */
bool sql_client_run(struct sql_client *client, struct slice text, struct sql_output *output,
                    struct sql_error *e);
bool sql_client_define(struct sql_client *client, const char *name, const char *value, struct sql_error *e);
