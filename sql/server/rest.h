/* The handlers of ksqlDB's REST API, and what the handlers share: reading the arguments in a request's body,
 * and the form of error responses.
 *
 * Loop: a function that takes a `struct sql_job` runs on that job's worker thread (workers.h). */
#pragma once
#include "sql/server/workers.h"

#define SQL_REST_DELIMITED "application/vnd.ksqlapi.delimited.v1"

enum { SQL_REST_BODY_MAX = 1 << 20 }; /* the largest request body, and the longest line of /inserts-stream */

/* ksqlDB's error codes. Each is an HTTP status, followed by two more digits. */
enum sql_rest_code {
    SQL_REST_BAD_REQUEST = 40000,
    SQL_REST_BAD_STATEMENT = 40001,
    SQL_REST_WRONG_ENDPOINT = 40002,
    SQL_REST_TOO_MANY_PUSH_QUERIES = 40003,
    SQL_REST_DENIED = 40301,
    SQL_REST_NOT_ACCEPTABLE = 40600,
    SQL_REST_ASSERTION_FAILED = 41700,
    SQL_REST_UNAVAILABLE = 50300,
    SQL_REST_CATALOG_BEHIND = 50301,
};

struct sql_rest_error {
    int code;
    const char *message;
    const char *statement; /* the statement that has failed; NULL if no single statement is to blame */
    struct slice entities; /* the JSON results of the statements before the failed one, separated by commas */
};
/* Turns a statement's error into a REST error, with the line and column in `text` if they are known. `text`
 * may be null. A denial also goes to the audit log. */
struct sql_rest_error sql_rest_describe_error(struct sql_job *job, struct sql_error *e, struct slice text);
void sql_rest_write_error(struct json *j, const char *name, struct sql_rest_error error);
/* Makes the error the HTTP response to the job's request. Always returns false. */
bool sql_rest_fail(struct sql_job *job, struct sql_rest_error error);

/* Parses the JSON body of the job's HTTP request, and sets *statements to the SQL text. Gives the job's
 * engine the request's settings and variables, and the version of the catalog that the request asks for. If
 * the function returns false, the job's response already has the error. */
bool sql_rest_read_arguments(struct sql_job *job, struct slice *statements);
/* Like sql_rest_read_arguments(), for the first line of a request to /inserts-stream. Sets *target to the
 * stream or table to write to. */
bool sql_rest_read_target(struct sql_job *job, struct slice line, struct slice *target);
/* Returns true if the request's Accept header allows the line format SQL_REST_DELIMITED: the header names
 * that format, or names no JSON type. For the endpoints that have this format as their default. */
bool sql_rest_accepts_lines(const struct sql_job *job);
/* Returns the statement's text with its semicolon. */
const char *sql_rest_statement_text(struct arena *a, struct slice text);

void sql_rest_ksql(struct sql_job *job);
void sql_rest_query(struct sql_job *job);
void sql_rest_query_stream(struct sql_job *job);
void sql_rest_inserts_stream(struct sql_job *job);
void sql_rest_close_query(struct sql_job *job);
void sql_rest_metrics(struct sql_job *job);
