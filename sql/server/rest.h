/* The handlers of ksqlDB's REST API, and what they share: the arguments in a request's body, and the form of errors.
 *
 * Loop: a worker's thread, unless a function has no job. */
#pragma once
#include "sql/server/workers.h"

#define SQL_REST_DELIMITED "application/vnd.ksqlapi.delimited.v1"

enum { SQL_REST_BODY_MAX = 1 << 20 }; /* also of one line of /inserts-stream */

/* A code is the status of HTTP, and two more digits. */
enum sql_rest_code {
    SQL_REST_BAD_REQUEST = 40000,
    SQL_REST_BAD_STATEMENT = 40001,
    SQL_REST_WRONG_ENDPOINT = 40002,
    SQL_REST_TOO_MANY_PUSH_QUERIES = 40003,
    SQL_REST_DENIED = 40301,
    SQL_REST_NOT_ACCEPTABLE = 40600,
    SQL_REST_UNAVAILABLE = 50300,
    SQL_REST_CATALOG_BEHIND = 50301,
};

struct sql_rest_error {
    int code;
    const char *message;
    const char *statement; /* NULL: no single one is to blame */
    struct slice entities; /* the JSON of the statements before it, with commas between them */
};
/* Describes the failure of a statement, with the line and column if they are known. `text` may be null. */
struct sql_rest_error sql_rest_describe_error(struct sql_job *job, struct sql_error *e, struct slice text);
void sql_rest_write_error(struct json *j, const char *name, struct sql_rest_error error);
/* Makes it the response; returns false. */
bool sql_rest_fail(struct sql_job *job, struct sql_rest_error error);

/* Gives the engine the request's settings and variables, and the catalog that it asks for. False: the response has an error. */
bool sql_rest_read_arguments(struct sql_job *job, struct slice *statements);
/* The same for the first line of /inserts-stream. */
bool sql_rest_read_target(struct sql_job *job, struct slice line, struct slice *target);
/* For the endpoints whose default is SQL_REST_DELIMITED. */
bool sql_rest_accepts_lines(const struct sql_job *job);
const char *sql_rest_statement_text(struct arena *a, struct slice text); /* with its semicolon */

void sql_rest_ksql(struct sql_job *job);
void sql_rest_query(struct sql_job *job);
void sql_rest_query_stream(struct sql_job *job);
void sql_rest_inserts_stream(struct sql_job *job);
void sql_rest_close_query(struct sql_job *job);
void sql_rest_metrics(struct sql_job *job);
