#include "sql/once/database.h"
#include "base/libc.h"
#include <stdarg.h>

enum { STATEMENT_BYTES_MAX = 1024 };

bool once_database_fail(struct once_database *d, const struct sql_error *e)
{
    if (!d->has_failed)
        d->error = *e;
    d->has_failed = true;
    return false;
}

bool once_database_check(struct once_database *d, int code)
{
    if (d->has_failed || code == SQLITE_OK || code == SQLITE_ROW || code == SQLITE_DONE)
        return !d->has_failed;
    d->has_failed = true;
    d->code = code;
    sql_fail(&d->error,
             "the query can't store its rows: %s; temporary files are in $TMPDIR, or else in /var/tmp",
             sqlite3_errstr(code));
    d->error.retriable = code == SQLITE_FULL || code == SQLITE_IOERR || code == SQLITE_CANTOPEN;
    return false;
}

void once_database_open(struct once_database *d, int memory_kib)
{
    once_database_check(
        d, sqlite3_open_v2("", &d->connection, SQLITE_OPEN_READWRITE | SQLITE_OPEN_NOMUTEX, NULL));
    once_execute(d,
                 "PRAGMA journal_mode = OFF; PRAGMA synchronous = OFF; PRAGMA secure_delete = OFF; "
                 "PRAGMA temp_store = FILE; PRAGMA cache_size = -%d; BEGIN",
                 memory_kib);
}

void once_database_close(struct once_database *d)
{
    for (sqlite3_stmt *statement; d->connection && (statement = sqlite3_next_stmt(d->connection, NULL));)
        sqlite3_finalize(statement);
    sqlite3_close(d->connection);
    d->connection = NULL;
}

void once_execute(struct once_database *d, const char *fmt, ...)
{
    char sql[STATEMENT_BYTES_MAX];
    va_list arguments;

    va_start(arguments, fmt);
    sqlite3_vsnprintf(sizeof(sql), sql, fmt, arguments);
    va_end(arguments);
    if (!d->has_failed)
        once_database_check(d, sqlite3_exec(d->connection, sql, NULL, NULL, NULL));
}

sqlite3_stmt *once_prepare(struct once_database *d, const char *fmt, ...)
{
    char sql[STATEMENT_BYTES_MAX];
    sqlite3_stmt *statement = NULL;
    va_list arguments;

    va_start(arguments, fmt);
    sqlite3_vsnprintf(sizeof(sql), sql, fmt, arguments);
    va_end(arguments);
    if (!d->has_failed)
        once_database_check(d, sqlite3_prepare_v2(d->connection, sql, -1, &statement, NULL));
    return statement;
}

void once_bind(struct once_database *d, sqlite3_stmt *statement, int index, struct slice bytes)
{
    once_database_check(d, sqlite3_bind_blob64(statement, index, bytes.p ? (void *)bytes.p : "", bytes.len,
                                               SQLITE_TRANSIENT));
}

bool once_fetch(struct once_database *d, sqlite3_stmt *statement)
{
    int code = d->has_failed ? SQLITE_DONE : sqlite3_step(statement);

    if (code != SQLITE_ROW)
        sqlite3_reset(statement);
    return once_database_check(d, code) && code == SQLITE_ROW;
}

struct slice once_column(sqlite3_stmt *statement, int index)
{
    const void *bytes = sqlite3_column_blob(statement, index);

    return bytes ? slice_of(bytes, (size_t)sqlite3_column_bytes(statement, index)) : SLICE("");
}

void once_pack_number(struct bytes *out, int64_t number)
{
    /* With the sign bit flipped, negative numbers sort before positive ones. */
    uint64_t packed = htobe64((uint64_t)number ^ UINT64_C(1) << 63);

    bytes_add(out, &packed, sizeof(packed));
}
