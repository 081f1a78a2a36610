#include "tools/sql/tables/copy.h"
#include "tools/sql/syntax/rewrite.h"
#include <math.h>
#include <stdlib.h>
#include <sys/param.h>

/* The copy has a connection of its own, because it changes its schema while the user's statement runs. */
struct sql_copy {
    struct arena *arena;
    const struct sql_schema *schema;
    bool is_latest;
    VECTOR(int) columns; /* of the schema */
    int *indexes;        /* for each column of the schema: its index in `columns`, or -1 */
    struct sql_decoder *decoder;
    sqlite3 *db;
    sqlite3_stmt *insert;
};

/* comparable(x) is the same for all values that SQLite may convert into each other before it compares them. */
static void call_comparable(sqlite3_context *context, int argc, sqlite3_value **argv)
{
    double real = sqlite3_value_numeric_type(argv[0]) == SQLITE_FLOAT ? sqlite3_value_double(argv[0]) : 0;
    char text[32];

    if (real == floor(real))
        sqlite3_result_value(context, argv[0]);
    else /* as text, a real has only 15 digits */
        sqlite3_result_double(context, strtod(sqlite3_snprintf(sizeof(text), text, "%!.15g", real), NULL));
}

/* Fields get numbers, so that none can have a name that this file uses. */
static const char *column_name(const struct sql_copy *c, int column)
{
    return column < SQL_BUILT_IN_COLUMNS ? c->schema->v[column].name
                                         : arena_printf(c->arena, "field%d", column);
}

static bool create_table(struct sql_copy *c, struct sql_error *e)
{
    struct sql_rewrite create = {.arena = c->arena}, insert = {.arena = c->arena};

    if (sqlite3_create_function(c->db, "comparable", 1, SQLITE_UTF8 | SQLITE_DETERMINISTIC | SQLITE_INNOCUOUS,
                                NULL, call_comparable, NULL, NULL))
        return sql_connection_fail(c->db, e);
    sql_rewrite_add(&create, "BEGIN; CREATE TABLE records(");
    sql_rewrite_add(&insert, "REPLACE INTO records VALUES (");
    for (int i = 0; i < c->columns.n; i++) {
        sql_rewrite_add(&create, "%s, ", column_name(c, c->columns.v[i]));
        sql_rewrite_add(&insert, "?, ");
    }
    sql_rewrite_add(&create, "is_tombstone%s)", c->is_latest ? ", UNIQUE(key, partition)" : "");
    sql_rewrite_add(&insert, "?)");
    return sql_connection_run(c->db, sql_rewrite_finish(&create), e) &&
           (c->insert = sql_rewrite_prepare(&insert, c->db, e));
}

struct sql_copy *sql_copy_open(struct sql_database *d, const struct sql_schema *schema, uint64_t columns,
                               bool is_latest, struct sql_bad_values *bad, struct sql_error *e)
{
    struct sql_copy *c = arena_alloc(&d->arena, sizeof(*c));

    *c = (struct sql_copy){.arena = &d->arena, .schema = schema, .is_latest = is_latest};
    columns |= 1 << SQL_COLUMN_PARTITION | 1 << SQL_COLUMN_OFFSET;
    if (is_latest)
        columns |= 1 << SQL_COLUMN_TIMESTAMP | 1 << SQL_COLUMN_KEY;
    c->indexes = arena_alloc(c->arena, (size_t)schema->n * sizeof(*c->indexes));
    for (int i = 0; i < schema->n; i++) {
        c->indexes[i] = columns >> MIN(i, 63) & 1 ? c->columns.n : -1;
        if (c->indexes[i] >= 0)
            *vector_add(c->arena, &c->columns) = i;
    }
    c->db = sql_connection_open(d, e);
    if (!c->db)
        return NULL;
    c->decoder = sql_decoder_new(d->heap, schema, bad);
    if (create_table(c, e))
        return c;
    sql_copy_close(c);
    return NULL;
}

void sql_copy_close(struct sql_copy *c)
{
    if (!c)
        return;
    for (sqlite3_stmt *statement; (statement = sqlite3_next_stmt(c->db, NULL));)
        sqlite3_finalize(statement);
    sqlite3_close(c->db);
    sql_decoder_drop(c->decoder);
}

bool sql_copy_add(struct sql_copy *c, const struct sql_record *record, struct sql_error *e)
{
    int rc = sqlite3_bind_int(c->insert, c->columns.n + 1, record->value.p == NULL);

    sql_decoder_load(c->decoder, record);
    for (int i = 0; rc == SQLITE_OK && i < c->columns.n; i++)
        rc = sql_value_bind(c->insert, i + 1, sql_decoder_column(c->decoder, c->columns.v[i]));
    bool ok = (rc == SQLITE_OK && sqlite3_step(c->insert) == SQLITE_DONE) || sql_connection_fail(c->db, e);
    sqlite3_reset(c->insert);
    return ok;
}

bool sql_copy_clear(struct sql_copy *c, struct sql_error *e)
{
    return sql_connection_run(c->db, "DELETE FROM records", e);
}

static bool create_index(struct sql_copy *c, const struct sql_search *search, struct sql_error *e)
{
    struct sql_rewrite r = {.arena = c->arena};

    for (int i = 0; i < search->matches.n; i++)
        sql_rewrite_add(&r, "%scomparable(%s)", i > 0 ? ", " : "",
                        column_name(c, search->matches.v[i].column));
    const char *terms = sql_rewrite_finish(&r);
    return sql_connection_run(
        c->db, arena_printf(c->arena, "CREATE INDEX IF NOT EXISTS \"%s\" ON records(%s)", terms, terms), e);
}

sqlite3_stmt *sql_copy_search(struct sql_copy *c, const struct sql_search *search, struct sql_error *e)
{
    /* A tombstone stays in the copy, because it hides the key's older records in other partitions. */
    static const char is_newest[] =
        "NOT is_tombstone AND NOT EXISTS (SELECT 1 FROM records other "
        "WHERE other.key = r.key AND other.partition != r.partition AND "
        "(ifnull(other.timestamp, -1), other.partition) > (ifnull(r.timestamp, -1), r.partition))";
    struct sql_rewrite r = {.arena = c->arena};

    if (search->matches.n > 0 && !create_index(c, search, e))
        return NULL;
    sql_rewrite_add(&r, "SELECT * FROM records r WHERE %s", c->is_latest ? is_newest : "true");
    for (int i = 0; i < search->matches.n; i++)
        sql_rewrite_add(&r, " AND comparable(%s) %s comparable(?)",
                        column_name(c, search->matches.v[i].column),
                        search->matches.v[i].matches_null ? "IS" : "=");
    for (int i = 0; i < search->order.n; i++)
        sql_rewrite_add(&r, "%s %s %s", i == 0 ? " ORDER BY" : ",",
                        column_name(c, search->order.v[i].iColumn), search->order.v[i].desc ? "DESC" : "ASC");
    if (search->order.n > 0)
        sql_rewrite_add(&r, ", partition"); /* the same query gives the same rows */
    return sql_rewrite_prepare(&r, c->db, e);
}

int sql_copy_find_column(const struct sql_copy *c, int column)
{
    return c->indexes[column];
}
