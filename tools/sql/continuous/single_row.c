#include "tools/sql/continuous/single_row.h"

struct single_row {
    sqlite3_vtab base;
    const char *schema;
    sqlite3_vtab_cursor cursor; /* there is one scan at a time */
    bool is_at_end;
    struct sql_value values[];
};

static struct single_row *row_of(sqlite3_vtab_cursor *cursor)
{
    return (struct single_row *)cursor->pVtab;
}

static int row_connect(sqlite3 *db, void *arg, int argc, const char *const *argv, sqlite3_vtab **out,
                       char **error)
{
    struct single_row *row = arg;

    *out = &row->base;
    return sqlite3_declare_vtab(db, row->schema);
}

static int row_disconnect(sqlite3_vtab *table)
{
    return SQLITE_OK;
}

static int row_best_index(sqlite3_vtab *table, sqlite3_index_info *info)
{
    return SQLITE_OK;
}

static int row_open(sqlite3_vtab *table, sqlite3_vtab_cursor **out)
{
    *out = &((struct single_row *)table)->cursor;
    return SQLITE_OK;
}

static int row_filter(sqlite3_vtab_cursor *cursor, int plan, const char *plan_text, int argc,
                      sqlite3_value **argv)
{
    row_of(cursor)->is_at_end = false;
    return SQLITE_OK;
}

static int row_end_scan(sqlite3_vtab_cursor *cursor)
{
    row_of(cursor)->is_at_end = true;
    return SQLITE_OK;
}

static int row_eof(sqlite3_vtab_cursor *cursor)
{
    return row_of(cursor)->is_at_end;
}

static int row_column(sqlite3_vtab_cursor *cursor, sqlite3_context *result, int column)
{
    sql_value_return(result, row_of(cursor)->values[column]);
    return SQLITE_OK;
}

static const sqlite3_module row_module = {
    .xConnect = row_connect,
    .xDisconnect = row_disconnect,
    .xBestIndex = row_best_index,
    .xOpen = row_open,
    .xClose = row_end_scan,
    .xFilter = row_filter,
    .xNext = row_end_scan,
    .xEof = row_eof,
    .xColumn = row_column,
};

struct sql_value *sql_single_row_add(struct sql_database *d, const char *name, const char *columns,
                                     int n_columns)
{
    struct single_row *row =
        arena_alloc(&d->arena, sizeof(*row) + ((size_t)n_columns + 1) * sizeof(*row->values));

    /* A table without a rowid must have a primary key. */
    row->schema = arena_printf(&d->arena, "CREATE TABLE x(%s, unused$ PRIMARY KEY) WITHOUT ROWID", columns);
    sqlite3_create_module(d->db, name, &row_module, row);
    return row->values;
}
