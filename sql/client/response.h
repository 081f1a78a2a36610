/* Parses a SQL server's HTTP response to one statement, and passes the columns and rows to a `struct
 * sql_output`. The response isn't trusted, and may be any bytes. This module does no I/O. */
#pragma once
#include "base/text/json_doc.h"
#include "sql/syntax/tree.h"
#include "sql/types/output.h"

struct sql_response {
    struct arena *arena; /* memory that lasts as long as the statement */
    struct slice text;   /* the statement, as the user wrote it */
    /* The parsed statement. NULL if the client couldn't parse the text, and leaves the parsing to the
     * server. */
    const struct sql_statement *statement;
    bool is_continuous;
    struct sql_output *output;
    struct sql_error *e;
    /* ---- the sql_response_read_…() functions set the rest ---- */
    struct sql_result result;
    bool has_begun; /* the output's `begin` has been called, and its `end` not yet */
    bool has_failed;
    bool has_last_line; /* the line that closes the JSON array of a /query response has arrived */
    size_t searched;    /* how many bytes at the start of the body are already known to have no line break */
};

/* Parses the complete lines that have arrived of a response from the endpoint /query, passes their rows to
 * r->output, and removes those lines from `body`. `is_complete` says that no more bytes will arrive. */
void sql_response_read_rows(struct sql_response *r, struct bytes *body, bool is_complete);
/* Parses the whole body of a response from the endpoint /ksql, and passes the results to r->output. */
void sql_response_read_entities(struct sql_response *r, struct slice body);
/* Fails the statement with the message in the server's JSON `error`. `error` may be NULL, or JSON of an
 * unexpected form. */
void sql_response_read_error(struct sql_response *r, const struct doc *error);
/* Calls the `end` callback of r->output, if a result has begun. */
void sql_response_end(struct sql_response *r);

/* ---- for the code that reads responses ---- */

/* Parses JSON from the server into the arena. Returns NULL if the text isn't valid JSON. */
const struct doc *sql_response_parse(struct arena *a, struct slice json);
void sql_response_begin(struct sql_response *r, struct sql_result result);
/* Fails the statement because the response doesn't follow ksqlDB's REST API. */
void sql_response_refuse(struct sql_response *r);
