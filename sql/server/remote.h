/* `weir sql --server`: runs statements on a server, and gives the same output as an engine of its own would.
 *
 * The request is like that of /ksql, and may have "readOnly".
 * The response has a line of JSON for each call of the output, and ends with "done" or "error":
 *
 *   {"begin":[[NAME,TYPE,IS_TIME,IS_KEY],…],"isContinuous":…,"isTable":…}
 *   {"row":VALUES,"group":BYTES,"isDeleted":…}        in base64; the values are in their stored form
 *   {"end":true}   {"progress":[RECORDS,TOTAL]}   {"notice":TEXT}
 *   {"keep":STATEMENT}                                a SET or DEFINE. The server has no sessions, so later requests have it in "kept"
 *   {"done":true}  {"error":MESSAGE,"start":…,"length":…,"isRetriable":…}
 *
 * A client ignores other lines and members. A change that it couldn't ignore needs a new path. */
#pragma once
#include "base/http_client.h"
#include "base/text/properties.h"
#include "sql/types/output.h"

#define SQL_REMOTE_PATH "/weir/v1/run"

struct sql_job;
void sql_remote_serve(struct sql_job *job);

struct sql_remote {
    struct io *io;
    struct http_call access; /* only its whole URL, login and TLS */
    bool read_only;
    struct properties variables;
    bool (*is_interrupted)(void);
    struct bytes kept;     /* the owner initializes and drops it */
    bool stopped_normally; /* as sql_engine_stopped_normally() */
};
/* As sql_engine_run(). It blocks. */
bool sql_remote_run(struct sql_remote *remote, struct slice text, struct sql_output *output,
                    struct sql_error *e);
