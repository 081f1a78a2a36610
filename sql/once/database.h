/* A thin wrapper for an SQLite database whose file no one else opens. One-time queries keep their rows in
 * such a database.
 *
 * Errors: the first failure stays in `error`, and all later calls do nothing. So a caller checks `has_failed`
 *         only once, after its work.
 * Always: SQLite's statements consist only of weir's own text and of numbers. A user's text reaches SQLite
 *         only as a bound parameter. */
#pragma once
#include "sql/common/error.h"
#include <sqlite3.h>

struct once_database {
    sqlite3 *connection; /* NULL if the database isn't open */
    bool has_failed;
    struct sql_error error;
    int code; /* SQLite's result code, if the failure came from SQLite */
};

/* Opens a database in a temporary file. SQLite's page cache takes up to `memory_kib`, and so does each
 * sort. */
void once_database_open(struct once_database *d, int memory_kib);
void once_database_close(struct once_database *d);
bool once_database_fail(struct once_database *d, const struct sql_error *e); /* always returns false */
bool once_database_check(struct once_database *d, int result_code);

void once_execute(struct once_database *d, const char *fmt, ...) __attribute__((format(printf, 2, 3)));
/* Prepares a statement, which lasts as long as the database. Returns NULL after a failure; SQLite's functions
 * tolerate a NULL statement. */
sqlite3_stmt *once_prepare(struct once_database *d, const char *fmt, ...)
    __attribute__((format(printf, 2, 3)));
/* Binds a copy of the bytes to a parameter. A null slice is bound as an empty value. */
void once_bind(struct once_database *d, sqlite3_stmt *statement, int index, struct slice bytes);
/* Steps the statement to its next row. If there is no further row, resets the statement and returns false. */
bool once_fetch(struct once_database *d, sqlite3_stmt *statement);
struct slice once_column(sqlite3_stmt *statement, int index);

/* Appends the number as eight bytes whose bytewise order is the order of the numbers. */
void once_pack_number(struct bytes *out, int64_t number);
