/* `weir sql --server`: runs statements on a server, through ksqlDB's REST API. SELECT and PRINT go to /query, and all others to /ksql.
 * The API has no sessions, so the client itself runs SET and DEFINE, and sends their values with each statement.
 *
 * Loop:   one thread, which blocks.
 * Always: 1. no response, however wrong, breaks the order or the types that an output relies on (types/output.h)
 *         2. with `read_only`, no statement that could change anything is sent */
#pragma once
#include "base/http_client.h"
#include "base/text/properties.h"
#include "sql/types/output.h"

struct sql_client {
    struct io *io;
    struct heap *heap;
    struct http_call access; /* only its URL, which has no slash at its end, its login and its TLS */
    bool read_only;
    bool (*is_interrupted)(void);
    /* ---- the client sets the rest ---- */
    struct properties settings, variables;
    bool stopped_normally; /* as sql_engine_stopped_normally() */
};
void sql_client_drop(struct sql_client *client);

/* As sql_engine_run() and sql_engine_define(). */
bool sql_client_run(struct sql_client *client, struct slice text, struct sql_output *output,
                    struct sql_error *e);
bool sql_client_define(struct sql_client *client, const char *name, const char *value, struct sql_error *e);
