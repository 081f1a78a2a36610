#include "tools/sql/row_source.h"
#include <stdio.h>

struct source_table {
    sqlite3_vtab base;
    struct sql_row_source *source;
    sqlite3_vtab_cursor cursor; /* there is one scan at a time */
    bool has_row;
};

static int source_connect(sqlite3 *db, void *arg, int argc, const char *const *argv, sqlite3_vtab **out,
                          char **error)
{
    struct sql_row_source *source = arg;
    char *schema = sqlite3_mprintf("CREATE TABLE x(%s)", source->columns);
    struct source_table *table = sqlite3_malloc(sizeof(*table));
    int rc = schema && table ? sqlite3_declare_vtab(db, schema) : SQLITE_NOMEM;

    sqlite3_free(schema);
    if (rc != SQLITE_OK) {
        sqlite3_free(table);
        return rc;
    }
    *table = (struct source_table){.source = source};
    *out = &table->base;
    return SQLITE_OK;
}

static int source_disconnect(sqlite3_vtab *table)
{
    sqlite3_free(table);
    return SQLITE_OK;
}

/* If SQLite expects a single row, it builds no Bloom filter or index over a joined table, which it would do again for each scan. */
static int source_best_index(sqlite3_vtab *table, sqlite3_index_info *info)
{
    info->estimatedCost = 1;
    info->estimatedRows = 1;
    return SQLITE_OK;
}

static int source_open(sqlite3_vtab *table, sqlite3_vtab_cursor **out)
{
    *out = &((struct source_table *)table)->cursor;
    return SQLITE_OK;
}

static int source_close(sqlite3_vtab_cursor *cursor)
{
    return SQLITE_OK;
}

static int source_next(sqlite3_vtab_cursor *cursor)
{
    struct source_table *table = (struct source_table *)cursor->pVtab;

    table->has_row = table->source->next(table->source);
    return SQLITE_OK;
}

static int source_filter(sqlite3_vtab_cursor *cursor, int plan, const char *plan_text, int argc,
                         sqlite3_value **argv)
{
    return source_next(cursor);
}

static int source_eof(sqlite3_vtab_cursor *cursor)
{
    return !((struct source_table *)cursor->pVtab)->has_row;
}

static int source_column(sqlite3_vtab_cursor *cursor, sqlite3_context *result, int column)
{
    struct sql_row_source *source = ((struct source_table *)cursor->pVtab)->source;

    source->column(source, result, column);
    return SQLITE_OK;
}

static int source_rowid(sqlite3_vtab_cursor *cursor, sqlite3_int64 *rowid)
{
    cursor->pVtab->zErrMsg = sqlite3_mprintf("a stream has no rowid; use partition and offset");
    return SQLITE_ERROR;
}

static const sqlite3_module source_module = {
    .xConnect = source_connect,
    .xDisconnect = source_disconnect,
    .xBestIndex = source_best_index,
    .xOpen = source_open,
    .xClose = source_close,
    .xFilter = source_filter,
    .xNext = source_next,
    .xEof = source_eof,
    .xColumn = source_column,
    .xRowid = source_rowid,
};

void sql_row_source_add(struct sql_row_source *source, sqlite3 *db)
{
    source->db = db;
    snprintf(source->name, sizeof(source->name), "rows$%p", (void *)source);
    sqlite3_create_module(db, source->name, &source_module, source);
}

void sql_row_source_remove(struct sql_row_source *source)
{
    if (source->db)
        sqlite3_create_module(source->db, source->name, NULL, NULL);
}
