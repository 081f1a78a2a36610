/* Parses a SQL server's HTTP response to one statement, and passes the columns and rows to a `struct
 * sql_output`. The response isn't trusted, and may be any bytes. This module does no I/O. */
#pragma once
#include "base/text/json_doc.h"
#include "sql/syntax/tree.h"
#include "sql/types/output.h"

struct sql_response {
    struct arena *arena; /* memory that lasts as long as the statement */
    struct slice text;   /* the statement, as the user wrote it */
    /* NULL if the client couldn't parse the statement, and leaves that to the server. */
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

/* Reads the complete lines of a response from /query, and removes those lines from `body`. `is_complete` says
 * that no more bytes will arrive. */
void sql_response_read_rows(struct sql_response *r, struct bytes *body, bool is_complete);
/* Reads the whole body of a response from /ksql. */
void sql_response_read_entities(struct sql_response *r, struct slice body);
/* Fails the statement with the message in the server's JSON `error`. `error` may be NULL, or JSON of an
 * unexpected form. */
void sql_response_read_error(struct sql_response *r, const struct doc *error);
void sql_response_end(struct sql_response *r); /* ends the result, if one has begun */

/* ---- for the code that reads responses ---- */

/* Returns NULL if the text isn't valid JSON. */
const struct doc *sql_response_parse(struct arena *a, struct slice json);
void sql_response_begin(struct sql_response *r, struct sql_result result);
/* Fails the statement because the response doesn't follow ksqlDB's REST API. */
void sql_response_refuse(struct sql_response *r);
