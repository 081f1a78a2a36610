/* Shows topics to SQLite as virtual tables. `SELECT *` has partition, offset, timestamp, key, and the fields, or `value` if there are none.
 *
 * Order:  add the tables, prepare all statements, and then run them. A one-time query takes a snapshot before it prepares, and its
 *         tables read for themselves. A continuous query gives them their records.
 * Memory: the tables end with the database. */
#pragma once
#include "tools/sql/syntax/rewrite.h"
#include "tools/sql/tables/catalog.h"
#include "tools/sql/tables/decoder.h"
#include "tools/sql/tables/scan.h"

struct sql_table {
    const char *name; /* in SQLite; it needs no quotes */
    const struct sql_source *source;
    bool is_latest; /* latest(), or declared as a table */
    struct sql_bad_values bad;

    /* Set this before a statement is prepared, and a scan gets its records from here, up to NULL. The table must be the outermost loop. */
    const struct sql_record *(*next)(void *arg);
    void *arg;
    struct sql_bounds bounds; /* of the last such scan: its conditions refuse all other records */
};

/* Adds a table for each item of statement->tables, and makes `rewrite` replace the item. Call it once for a database. d->tables.v[i] is
 * the table of item i, and equal items share one. Samples are taken only if the statement may use a field. */
bool sql_tables_add(struct sql_database *d, const struct sql_statement *statement,
                    struct sql_rewrite *rewrite, struct sql_error *e);
/* The same as sql_rewrite_prepare(), with advice if a column is unknown. */
sqlite3_stmt *sql_tables_prepare(struct sql_database *d, struct sql_rewrite *rewrite, struct sql_error *e);
/* Fixes the offsets up to which a one-time query reads. */
bool sql_tables_take_snapshot(struct sql_database *d, struct sql_error *e);
/* Gives notice of the values that couldn't be decoded since the last call. */
void sql_tables_report(struct sql_database *d, struct sql_output *output);

/* Adds a record to a table that `is_latest`. The table makes the indexes that its joins need. */
bool sql_table_apply(struct sql_table *table, const struct sql_record *record, struct sql_error *e);
