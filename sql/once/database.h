/* An SQLite database whose file nobody else opens.
 *
 * Errors: the first failure stays in `error`, and all later calls do nothing. So a caller checks `has_failed` once, after its work.
 * Always: statements are made of our own words and of numbers. A user's text reaches SQLite only as a bound value. */
#pragma once
#include "sql/common/error.h"
#include <sqlite3.h>

struct once_database {
    sqlite3 *connection; /* NULL: it isn't open */
    bool has_failed;
    struct sql_error error;
    int code; /* SQLite's, if SQLite has failed */
};

/* It is a temporary file. The cache of pages takes up to `memory_kib`, and so does each sort. */
void once_database_open(struct once_database *d, int memory_kib);
void once_database_close(struct once_database *d);
bool once_database_fail(struct once_database *d, const struct sql_error *e); /* returns false */
bool once_database_check(struct once_database *d, int result_code);

void once_execute(struct once_database *d, const char *fmt, ...) __attribute__((format(printf, 2, 3)));
/* The statement lasts as long as the database. After a failure it is NULL, which SQLite tolerates. */
sqlite3_stmt *once_prepare(struct once_database *d, const char *fmt, ...)
    __attribute__((format(printf, 2, 3)));
/* Copies the bytes. Null is bound as empty. */
void once_bind(struct once_database *d, sqlite3_stmt *statement, int index, struct slice bytes);
/* Steps to the next row. If there is none, it resets the statement. */
bool once_fetch(struct once_database *d, sqlite3_stmt *statement);
struct slice once_column(sqlite3_stmt *statement, int index);

void once_pack_number(struct bytes *out, int64_t number); /* in eight bytes that sort as the numbers do */
