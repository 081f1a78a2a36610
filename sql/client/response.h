/* Turns the response to one statement into calls of an output. The response may be any bytes. Pure. */
#pragma once
#include "base/text/json_doc.h"
#include "sql/syntax/tree.h"
#include "sql/types/output.h"

struct sql_response {
    struct arena *arena;                   /* of the statement */
    struct slice text;                     /* the statement, as the user wrote it */
    const struct sql_statement *statement; /* NULL: only the server can parse it */
    bool is_continuous;
    struct sql_output *output;
    struct sql_error *e;
    /* ---- the readers set the rest ---- */
    struct sql_result result;
    bool has_begun; /* the output has a result that hasn't ended */
    bool has_failed;
    bool has_last_line; /* of /query: the array is closed */
    size_t searched;    /* bytes of the body that have no line break */
};

/* Of /query. Reads the whole lines, and removes them from the body. `is_complete`: nothing more will come. */
void sql_response_read_rows(struct sql_response *r, struct bytes *body, bool is_complete);
/* Of /ksql. */
void sql_response_read_entities(struct sql_response *r, struct slice body);
/* Fails with the server's message. `error` may be NULL, or anything else. */
void sql_response_read_error(struct sql_response *r, const struct doc *error);
void sql_response_end(struct sql_response *r); /* ends the result, if one has begun */

/* ---- for the readers ---- */

const struct doc *sql_response_parse(struct arena *a, struct slice json); /* NULL: it is invalid */
void sql_response_begin(struct sql_response *r, struct sql_result result);
void sql_response_refuse(struct sql_response *r); /* fails, because the response isn't one of the API */
