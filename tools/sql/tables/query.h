/* A one-time query: it sees the topics as they were when it began.
 *
 * Memory: from the database, which serves only this query. */
#pragma once
#include "tools/sql/tables/result.h"

/* Runs statement->query. */
bool sql_query_run(struct sql_database *d, const struct sql_statement *statement, struct sql_output *output,
                   struct sql_error *e);

/* ---- row by row ---- */

struct sql_query {
    struct sql_database *database;
    sqlite3_stmt *statement;
    const struct sql_column *columns;
    struct sql_result result;
    struct sql_value *values; /* of the current row */
};

/* `output` gets only progress and notices. Close the query even if this fails. */
bool sql_query_open(struct sql_query *q, struct sql_database *d, const struct sql_statement *statement,
                    struct sql_output *output, struct sql_error *e);
enum sql_read sql_query_next(struct sql_query *q, struct sql_error *e); /* RECORD is a row; END; FAILED */
void sql_query_close(struct sql_query *q);
