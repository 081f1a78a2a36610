/* A virtual table whose rows come from callbacks. It shows SQLite the new records of a stream, or one group.
 *
 * Always: it uses no condition of a query, so a statement that has it as its outermost table scans it at most once. */
#pragma once
#include <sqlite3.h>
#include <stdbool.h>

struct sql_row_source {
    const char *columns;                         /* as in CREATE TABLE, without the parentheses */
    bool (*next)(struct sql_row_source *source); /* moves to the next row; false ends the scan */
    void (*column)(struct sql_row_source *source, sqlite3_context *result, int column);

    /* sql_row_source_add() sets these fields. */
    sqlite3 *db;
    char name[40]; /* unique; it needs no quotes */
};

void sql_row_source_add(struct sql_row_source *source, sqlite3 *db);
/* Finalize the statements that use the table first. A source that was never added is fine. */
void sql_row_source_remove(struct sql_row_source *source);
