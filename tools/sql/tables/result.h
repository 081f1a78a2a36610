/* The columns and rows of a SELECT, as output.h wants them. SQLite has no times, booleans or JSON. So the type of a result comes from
 * the column that it shows, or from its outermost function. */
#pragma once
#include "tools/sql/tables/database.h"
#include "tools/sql/tables/schema.h"

/* Returns the names and types of the statement's columns, in d->arena. `select` is the user's text of it. The types are TIMESTAMP,
 * BOOLEAN, JSON, or else ANY. */
struct sql_column *sql_result_columns(struct sql_database *d, sqlite3_stmt *statement,
                                      const struct sql_select *select);
/* Makes the value SQL_BOOLEAN or SQL_JSON if its column has that type and the value fits it. */
struct sql_value sql_result_value(struct heap *heap, struct sql_value value, enum sql_column_type type);
