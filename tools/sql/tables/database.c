#include "tools/sql/tables/database.h"
#include "base/check.h"
#include "tools/sql/syntax/functions.h"
#include "tools/sql/tables/headers.h"

enum { PROGRESS_INTERVAL_MS = 100, INSTRUCTIONS_PER_TICK = 10000, VALUE_BYTES_MAX = 256 << 20 };

/* ---- any connection ---- */

/* VACUUM INTO attaches its file, so this refuses it too. */
static int authorize(void *arg, int action, const char *first, const char *second, const char *schema,
                     const char *trigger)
{
    if (action == SQLITE_ATTACH || action == SQLITE_DETACH || action == SQLITE_PRAGMA)
        return SQLITE_DENY;
    if (action == SQLITE_FUNCTION &&
        (sqlite3_stricmp(second, "load_extension") == 0 || sqlite3_stricmp(second, "fts3_tokenizer") == 0))
        return SQLITE_DENY;
    return SQLITE_OK;
}

static int on_progress(void *d)
{
    return !sql_database_tick(d);
}

sqlite3 *sql_connection_open(struct sql_database *d, struct sql_error *e)
{
    const char *kept_modules[] = {"json_each", "json_tree", NULL};
    sqlite3 *db = NULL;

    if (sqlite3_open_v2("", &db, SQLITE_OPEN_READWRITE | SQLITE_OPEN_CREATE | SQLITE_OPEN_NOMUTEX, NULL) ||
        sqlite3_exec(db, "PRAGMA temp_store = FILE; PRAGMA cache_size = -16384", NULL, NULL, NULL) ||
        sqlite3_db_config(db, SQLITE_DBCONFIG_DEFENSIVE, 1, NULL) ||
        sqlite3_db_config(db, SQLITE_DBCONFIG_ENABLE_LOAD_EXTENSION, 0, NULL) ||
        sqlite3_db_config(db, SQLITE_DBCONFIG_DQS_DML, 0, NULL) || /* else a misspelt "name" would be text */
        sqlite3_drop_modules(db, kept_modules) || sqlite3_set_authorizer(db, authorize, NULL)) {
        sql_connection_fail(db, e);
        sqlite3_close(db);
        return NULL;
    }
    sqlite3_limit(db, SQLITE_LIMIT_LENGTH, VALUE_BYTES_MAX);
    sqlite3_progress_handler(db, INSTRUCTIONS_PER_TICK, on_progress, d);
    return db;
}

bool sql_connection_fail(sqlite3 *db, struct sql_error *e)
{
    switch (sqlite3_errcode(db)) {
    case SQLITE_INTERRUPT:
        return sql_fail_interrupted(e);
    case SQLITE_FULL:
    case SQLITE_IOERR:
    case SQLITE_CANTOPEN:
        sql_fail(e, "the query can't use its file: %s; temporary files are in $TMPDIR, or else in /var/tmp",
                 sqlite3_errmsg(db));
        e->retriable = true;
        return false;
    default:
        return sql_fail(e, "%s", sqlite3_errmsg(db));
    }
}

bool sql_connection_run(sqlite3 *db, const char *sql, struct sql_error *e)
{
    return sqlite3_exec(db, sql, NULL, NULL, NULL) == SQLITE_OK || sql_connection_fail(db, e);
}

/* ---- the database of a statement ---- */

struct sql_database *sql_database_open(const struct sql_session *session, struct sql_error *e)
{
    struct sql_database *d = heap_alloc(session->heap, sizeof(*d));

    d->heap = session->heap;
    d->cluster = session->cluster;
    d->catalog = session->catalog;
    d->is_raw = session->is_raw;
    d->now_ms = sql_cluster_wall_ms(d->cluster);
    d->progress_due_ms = sql_cluster_monotonic_ms(d->cluster) + PROGRESS_INTERVAL_MS;
    arena_init(&d->arena, d->heap, SIZE_MAX);
    d->db = sql_connection_open(d, e);
    if (!d->db) {
        sql_database_close(d);
        return NULL;
    }
    sql_functions_register(d->db, d->heap, &d->now_ms);
    sql_headers_register(d->db, d->heap);
    return d;
}

void sql_database_close(struct sql_database *d)
{
    if (!d)
        return;
    int rc = sqlite3_close(d->db);
    ASSERT(rc == SQLITE_OK);
    arena_drop(&d->arena);
    heap_free(d->heap, d);
}

bool sql_database_tick(struct sql_database *d)
{
    int64_t now_ms = sql_cluster_monotonic_ms(d->cluster);

    if (d->output && now_ms >= d->progress_due_ms) {
        d->progress_due_ms = now_ms + PROGRESS_INTERVAL_MS;
        d->output->progress(d->output, &d->progress);
    }
    return !sql_cluster_is_interrupted(d->cluster);
}

bool sql_database_fail(struct sql_database *d, struct sql_error *e)
{
    if (d->failure.message[0]) {
        *e = d->failure;
        d->failure = (struct sql_error){0};
        return false;
    }
    if (strcmp(sqlite3_errmsg(d->db), "malformed JSON") == 0)
        return sql_fail(
            e, "malformed JSON; to skip such values, write iif(json_valid(value), value ->> 'name', NULL)");
    return sql_connection_fail(d->db, e);
}

/* ---- values ---- */

/* To SQLite and to a slice, a null pointer is NULL and not empty. */
static const char *or_empty(const void *bytes)
{
    return bytes ? bytes : "";
}

struct sql_value sql_value_of(sqlite3_value *value)
{
    int type = sqlite3_value_type(value);

    if (type == SQLITE_NULL)
        return (struct sql_value){.type = SQL_NULL};
    if (type == SQLITE_INTEGER)
        return (struct sql_value){.type = SQL_INTEGER, .integer = sqlite3_value_int64(value)};
    if (type == SQLITE_FLOAT)
        return (struct sql_value){.type = SQL_REAL, .real = sqlite3_value_double(value)};

    const void *bytes = type == SQLITE_TEXT ? sqlite3_value_text(value) : sqlite3_value_blob(value);
    return (struct sql_value){.type = type == SQLITE_TEXT ? SQL_TEXT : SQL_BLOB,
                              .bytes =
                                  slice_of(or_empty(bytes), bytes ? (size_t)sqlite3_value_bytes(value) : 0)};
}

int sql_value_bind(sqlite3_stmt *statement, int index, struct sql_value value)
{
    switch (value.type) {
    case SQL_INTEGER:
    case SQL_BOOLEAN:
        return sqlite3_bind_int64(statement, index, value.integer);
    case SQL_REAL:
        return sqlite3_bind_double(statement, index, value.real);
    case SQL_TEXT:
    case SQL_JSON:
        return sqlite3_bind_text64(statement, index, or_empty(value.bytes.p), value.bytes.len, SQLITE_STATIC,
                                   SQLITE_UTF8);
    case SQL_BLOB:
        return sqlite3_bind_blob64(statement, index, or_empty(value.bytes.p), value.bytes.len, SQLITE_STATIC);
    default:
        return sqlite3_bind_null(statement, index);
    }
}

void sql_value_return(sqlite3_context *context, struct sql_value value)
{
    switch (value.type) {
    case SQL_INTEGER:
    case SQL_BOOLEAN:
        sqlite3_result_int64(context, value.integer);
        break;
    case SQL_REAL:
        sqlite3_result_double(context, value.real);
        break;
    case SQL_TEXT:
    case SQL_JSON:
        sqlite3_result_text64(context, or_empty(value.bytes.p), value.bytes.len, SQLITE_TRANSIENT,
                              SQLITE_UTF8);
        break;
    case SQL_BLOB:
        sqlite3_result_blob64(context, or_empty(value.bytes.p), value.bytes.len, SQLITE_TRANSIENT);
        break;
    default:
        sqlite3_result_null(context);
    }
}
