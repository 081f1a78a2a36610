/* A scan gets its rows in one of four ways:
 *
 *   fed        from the `next` of a continuous query
 *   streamed   from a reader, in constant memory, if the query scans the topic only once
 *   in slices  the same for ORDER BY offset … LIMIT: a growing slice of offsets of all partitions is copied and sorted, then the next
 *   copied     from the table's copy, which has indexes: for latest(), and if the topic is scanned repeatedly
 *
 * 1. A scan may return more rows than its conditions allow. SQLite checks all conditions again, and applies LIMIT and OFFSET itself.
 * 2. No scan reads outside `snapshot`, which is the same for all tables of a topic.
 * 3. The copy has exactly the records of `loaded`, and none is read twice.
 * 4. Conditions never restrict what latest() reads, because a record outside them may replace one inside them. */
#include "tools/sql/tables/table.h"
#include "base/text.h"
#include "tools/cli/flags.h"
#include "tools/sql/tables/copy.h"
#include <math.h>
#include <stdlib.h>
#include <sys/param.h>

enum {
    CONDITIONS_MAX = 32, /* the limit of sqlite3_vtab_in() */
    /* If the bounds change more often, they come from a join, and the whole topic is copied. */
    PARTIAL_LOADS_MAX = 4,
    FIRST_SLICE_RECORDS = 128,
    SLICE_GROWTH = 8,
    GROWING_SLICE_BYTES_MAX = 2 << 20,
    RECORD_OVERHEAD_BYTES = 32,
};

struct condition {
    int column, op;
    bool is_list;  /* the operator is IN */
    int parameter; /* of the search; 0: none */
};

/* One way to scan a table. At most one cursor uses it at a time. Its name is that of the table, a blank, and its index. */
struct plan {
    VECTOR(struct condition) conditions; /* one for each argument of start_scan() */
    struct sql_search search;
    sqlite3_stmt *rows; /* that search in the table's copy */
};

struct table {
    struct sql_table base;
    struct sql_database *database;
    struct table *sibling; /* a ring of the tables of one topic */
    bool may_sort;         /* the query may need only the first rows of an order */
    VECTOR(struct plan *) plans;
    uint64_t used_columns;
    int64_t keyless; /* records that latest() has left out */

    struct sql_ranges snapshot, loaded;
    bool needs_copy;
    struct sql_copy *copy;
    VECTOR(struct sql_bounds) loads;
};

struct virtual_table {
    sqlite3_vtab base;
    struct table *table;
};

struct cursor {
    sqlite3_vtab_cursor base;
    struct table *table;
    const struct plan *plan;
    enum sql_read state;

    /* fed or streamed */
    struct sql_decoder *decoder;
    struct sql_reader *reader;
    struct sql_record record;

    /* copied or in slices */
    sqlite3_stmt *rows;
    struct sql_copy *slice_copy;
    struct sql_ranges slice, unread;
    int64_t slice_width;
};

static struct table *table_at(const struct sql_database *d, int i)
{
    return (struct table *)d->tables.v[i];
}

/* ---- the table's copy ---- */

static struct sql_copy *open_copy(struct table *t, struct sql_error *e)
{
    return sql_copy_open(t->database, &t->base.source->schema, t->used_columns, t->base.is_latest,
                         &t->base.bad, e);
}

static bool ensure_copy(struct table *t, struct sql_error *e)
{
    return t->copy || (t->copy = open_copy(t, e));
}

bool sql_table_apply(struct sql_table *table, const struct sql_record *record, struct sql_error *e)
{
    struct table *t = (struct table *)table;

    if (table->is_latest && !record->key.p) {
        t->keyless++;
        return true;
    }
    return ensure_copy(t, e) && sql_copy_add(t->copy, record, e);
}

/* Adds the records to all tables of the topic. */
static bool load_ranges(struct table *t, const struct sql_ranges *ranges, struct sql_error *e)
{
    enum sql_read read = SQL_READ_FAILED;
    struct sql_reader *reader;
    struct sql_record record;
    bool ok = sql_scan_open(t->database, ranges, &reader, e);

    while (ok && (read = sql_scan_next(t->database, reader, &record, e)) == SQL_READ_RECORD) {
        ok = sql_table_apply(&t->base, &record, e);
        for (struct table *other = t->sibling; ok && other != t; other = other->sibling)
            ok = sql_table_apply(&other->base, &record, e);
    }
    sql_reader_close(reader);
    return read == SQL_READ_END;
}

/* Extends the copy until it has all records within the bounds. */
static bool load(struct table *t, struct sql_bounds bounds, struct sql_error *e)
{
    struct sql_database *d = t->database;

    for (int i = t->loads.n - 1; i >= 0; i--)
        if (sql_bounds_contain(&t->loads.v[i], &bounds))
            return true;
    if (t->base.is_latest || t->sibling != t || t->loads.n == PARTIAL_LOADS_MAX)
        bounds = SQL_NO_BOUNDS;
    *vector_add(&d->arena, &t->loads) = bounds;
    for (struct table *other = t->sibling; other != t; other = other->sibling)
        *vector_add(&d->arena, &other->loads) = bounds;

    struct sql_ranges before = sql_ranges_copy(d, &t->snapshot);
    if (!sql_ranges_narrow(d, &before, &bounds, e))
        return false;
    struct sql_ranges after = sql_ranges_copy(d, &before);
    for (int32_t i = 0; i < before.n; i++) {
        struct sql_range wanted = before.v[i], *loaded = &t->loaded.v[i];

        if (wanted.start == wanted.end)
            continue;
        if (loaded->start == loaded->end)
            loaded->start = loaded->end = wanted.start;
        before.v[i] = (struct sql_range){i, MIN(wanted.start, loaded->start), loaded->start};
        after.v[i] = (struct sql_range){i, loaded->end, MAX(wanted.end, loaded->end)};
        *loaded = (struct sql_range){i, before.v[i].start, after.v[i].end};
    }
    return load_ranges(t, &before, e) && load_ranges(t, &after, e);
}

/* ---- slices ---- */

/* Moves the highest or lowest offsets from `unread` to `slice`. */
static void cut_slice(struct cursor *c)
{
    int64_t low = INT64_MAX, high = 0, partitions = 0;

    for (struct sql_range *r = c->unread.v; r < c->unread.v + c->unread.n; r++) {
        if (r->start < r->end) {
            low = MIN(low, r->start);
            high = MAX(high, r->end);
            partitions++;
        }
    }
    c->slice_width = MIN(high - low, MAX(c->slice_width, howmany(FIRST_SLICE_RECORDS, partitions)));

    bool is_descending = c->plan->search.order.v[0].desc;
    int64_t border = is_descending ? high - c->slice_width : low + c->slice_width;
    for (int32_t i = 0; i < c->unread.n; i++) {
        struct sql_range below = c->unread.v[i], above = below;

        below.end = above.start = MAX(below.start, MIN(below.end, border));
        c->slice.v[i] = is_descending ? above : below;
        c->unread.v[i] = is_descending ? below : above;
    }
}

static bool load_slice(struct cursor *c, struct sql_error *e)
{
    struct sql_database *d = c->table->database;
    enum sql_read read = SQL_READ_FAILED;
    struct sql_reader *reader = NULL;
    struct sql_record record;
    size_t bytes = 0;

    cut_slice(c);
    sqlite3_reset(c->rows);
    bool ok = sql_copy_clear(c->slice_copy, e) && sql_scan_open(d, &c->slice, &reader, e);
    d->progress.total = sql_ranges_size(&c->table->snapshot);
    while (ok && (read = sql_scan_next(d, reader, &record, e)) == SQL_READ_RECORD) {
        bytes += RECORD_OVERHEAD_BYTES + record.key.len + record.value.len;
        ok = sql_copy_add(c->slice_copy, &record, e);
    }
    sql_reader_close(reader);
    if (bytes < GROWING_SLICE_BYTES_MAX && c->slice_width < INT64_MAX / SLICE_GROWTH)
        c->slice_width *= SLICE_GROWTH;
    return read == SQL_READ_END;
}

/* ---- cursors ---- */

static enum sql_read next_copied_row(struct cursor *c, struct sql_error *e)
{
    int rc;

    while ((rc = sqlite3_step(c->rows)) == SQLITE_DONE) {
        if (!c->slice_copy || sql_ranges_size(&c->unread) == 0)
            return SQL_READ_END;
        if (!load_slice(c, e))
            return SQL_READ_FAILED;
    }
    if (rc == SQLITE_ROW)
        return SQL_READ_RECORD;
    sql_connection_fail(sqlite3_db_handle(c->rows), e);
    return SQL_READ_FAILED;
}

static int next_row(sqlite3_vtab_cursor *cursor)
{
    struct cursor *c = (struct cursor *)cursor;
    struct sql_database *d = c->table->database;
    const struct sql_record *record = &c->record;

    if (c->rows) {
        c->state = next_copied_row(c, &d->failure);
    } else if (c->table->base.next) {
        record = c->table->base.next(c->table->base.arg);
        c->state = record ? SQL_READ_RECORD : SQL_READ_END;
    } else {
        c->state = sql_scan_next(d, c->reader, &c->record, &d->failure);
    }
    if (c->decoder && c->state == SQL_READ_RECORD)
        sql_decoder_load(c->decoder, record);
    if (c->reader && c->state == SQL_READ_END) { /* SQLite keeps the cursor until the query ends */
        sql_reader_close(c->reader);
        c->reader = NULL;
    }
    return c->state == SQL_READ_FAILED ? SQLITE_ERROR : SQLITE_OK;
}

static void end_scan(struct cursor *c)
{
    sqlite3_reset(c->rows);
    sql_copy_close(c->slice_copy);
    sql_reader_close(c->reader);
    sql_decoder_drop(c->decoder);
    *c = (struct cursor){.base = c->base, .table = c->table};
}

static bool start_search(struct cursor *c, struct plan *plan, const struct sql_bounds *bounds,
                         sqlite3_value **values, struct sql_error *e)
{
    struct table *t = c->table;

    if (!ensure_copy(t, e) || (t->snapshot.v && !load(t, *bounds, e)))
        return false;
    if (!plan->rows && !(plan->rows = sql_copy_search(t->copy, &plan->search, e)))
        return false;
    c->rows = plan->rows;
    for (int i = 0; i < plan->conditions.n; i++) {
        int parameter = plan->conditions.v[i].parameter;

        if (parameter > 0 && sqlite3_bind_value(c->rows, parameter, values[i]) != SQLITE_OK)
            return sql_connection_fail(sqlite3_db_handle(c->rows), e);
    }
    return true;
}

static bool start_reading(struct cursor *c, const struct sql_bounds *bounds, struct sql_error *e)
{
    struct table *t = c->table;
    struct sql_database *d = t->database;

    if (!t->snapshot.v)
        return sql_fail_unsupported(e, SLICE_NULL, "this use of a stream in a continuous query");
    t->needs_copy = true; /* for any further scan, which find_repeated_scans() hasn't foreseen */
    c->unread = sql_ranges_copy(d, &t->snapshot);
    if (!sql_ranges_narrow(d, &c->unread, bounds, e))
        return false;
    if (c->plan->search.order.n == 0)
        return sql_scan_open(d, &c->unread, &c->reader, e);
    c->slice = sql_ranges_copy(d, &c->unread);
    c->slice_copy = open_copy(t, e);
    return c->slice_copy && (c->rows = sql_copy_search(
                                 c->slice_copy, &(struct sql_search){.order = c->plan->search.order}, e));
}

static int start_scan(sqlite3_vtab_cursor *cursor, int n_matches, const char *plan_name, int n,
                      sqlite3_value **values)
{
    struct cursor *c = (struct cursor *)cursor;
    struct table *t = c->table;
    struct plan *plan = t->plans.v[atoi(plan_name + strlen(t->base.name))];
    struct sql_bounds bounds = SQL_NO_BOUNDS;
    bool ok = true;

    end_scan(c);
    c->plan = plan;
    for (int i = 0; i < n; i++) {
        const struct condition *condition = &plan->conditions.v[i];

        if (!condition->is_list)
            sql_bounds_add(&bounds, condition->column, condition->op, values[i]);
        else if (t->loads.n == 0) /* a long list costs too much for each row of a join */
            sql_bounds_add_list(&bounds, condition->column, values[i]);
    }
    if (t->base.next)
        t->base.bounds = bounds;
    else if (t->needs_copy)
        ok = start_search(c, plan, &bounds, values, &t->database->failure);
    else
        ok = start_reading(c, &bounds, &t->database->failure);
    if (!c->rows)
        c->decoder = sql_decoder_new(t->database->heap, &t->base.source->schema, &t->base.bad);
    return ok ? next_row(cursor) : SQLITE_ERROR;
}

static int is_at_end(sqlite3_vtab_cursor *cursor)
{
    return ((struct cursor *)cursor)->state != SQL_READ_RECORD;
}

static int get_column(sqlite3_vtab_cursor *cursor, sqlite3_context *context, int column)
{
    struct cursor *c = (struct cursor *)cursor;

    if (c->state != SQL_READ_RECORD)
        return SQLITE_OK;
    if (c->decoder) {
        sql_value_return(context, sql_decoder_column(c->decoder, column));
        return SQLITE_OK;
    }
    int index = sql_copy_find_column(c->slice_copy ? c->slice_copy : c->table->copy, column);
    if (index < 0)
        sqlite3_result_error(context, "SQLite reads a column that its plan doesn't name", -1);
    else
        sql_value_return(context, sql_value_of(sqlite3_column_value(c->rows, index)));
    return SQLITE_OK;
}

static int open_cursor(sqlite3_vtab *vtab, sqlite3_vtab_cursor **out)
{
    struct table *t = ((struct virtual_table *)vtab)->table;
    struct cursor *c = heap_alloc(t->database->heap, sizeof(*c));

    c->table = t;
    c->state = SQL_READ_END;
    *out = &c->base;
    return SQLITE_OK;
}

static int close_cursor(sqlite3_vtab_cursor *cursor)
{
    struct cursor *c = (struct cursor *)cursor;

    end_scan(c);
    heap_free(c->table->database->heap, c);
    return SQLITE_OK;
}

/* ---- plans ---- */

/* Adds SQLite's constraint to the plan if it bounds the scan or can use an index. True: it probably joins the table with another. */
static bool add_condition(struct table *t, struct plan *plan, sqlite3_index_info *info, int i)
{
    struct arena *a = &t->database->arena;
    struct condition c = {.column = info->aConstraint[i].iColumn,
                          .op = info->aConstraint[i].op,
                          .is_list = sqlite3_vtab_in(info, i, -1)};
    bool is_equality =
        !c.is_list && (c.op == SQLITE_INDEX_CONSTRAINT_EQ || c.op == SQLITE_INDEX_CONSTRAINT_IS);
    bool is_inequality = c.op == SQLITE_INDEX_CONSTRAINT_GT || c.op == SQLITE_INDEX_CONSTRAINT_GE ||
                         c.op == SQLITE_INDEX_CONSTRAINT_LT || c.op == SQLITE_INDEX_CONSTRAINT_LE;
    sqlite3_value *literal = NULL;

    if (is_equality) {
        sqlite3_vtab_rhs_value(info, i, &literal);
        /* A cheaper plan would let SQLite split an OR into several scans, and fed records come only once. */
        if ((t->base.next && !literal) || sqlite3_stricmp(sqlite3_vtab_collation(info, i), "BINARY") != 0)
            return false;
        *vector_add(a, &plan->search.matches) =
            (struct sql_match){c.column, c.op == SQLITE_INDEX_CONSTRAINT_IS};
        c.parameter = plan->search.matches.n;
    } else if (c.column > SQL_COLUMN_TIMESTAMP || !(c.is_list || is_inequality)) {
        return false;
    }
    sqlite3_vtab_in(info, i, c.is_list);
    *vector_add(a, &plan->conditions) = c;
    info->aConstraintUsage[i].argvIndex = plan->conditions.n;
    return is_equality && !literal;
}

static int make_plan(sqlite3_vtab *vtab, sqlite3_index_info *info)
{
    struct table *t = ((struct virtual_table *)vtab)->table;
    struct arena *a = &t->database->arena;
    struct plan *plan = arena_alloc(a, sizeof(*plan));
    int joins = 0;

    for (int i = 0; i < MIN(info->nConstraint, CONDITIONS_MAX); i++)
        if (info->aConstraint[i].usable && info->aConstraint[i].iColumn >= 0)
            joins += add_condition(t, plan, info, i);
    info->orderByConsumed = t->may_sort && !t->base.next && info->nOrderBy > 0 &&
                            info->aOrderBy[0].iColumn == SQL_COLUMN_OFFSET &&
                            sqlite3_vtab_distinct(info) == 0;
    for (int i = 0; info->orderByConsumed && i < info->nOrderBy; i++)
        *vector_add(a, &plan->search.order) = info->aOrderBy[i];

    /* All full scans cost the same, so SQLite never splits an OR into several. A search costs more the more it has to copy. That makes
     * the largest stream the outer loop, where LIMIT can end it. */
    double copy_cost = t->base.is_latest ? 1 : 2 + log2(1 + (double)sql_ranges_size(&t->snapshot));
    info->estimatedRows = joins > 0 || t->base.next ? 1 : 1000000;
    info->estimatedCost = joins > 0 ? 100 * copy_cost / joins : 1000000;
    info->idxStr = arena_printf(a, "%s %d", t->base.name, t->plans.n);
    info->idxNum = plan->search.matches.n; /* 0 tells plan.c that a join would scan the whole table */
    *vector_add(a, &t->plans) = plan;
    t->used_columns |= info->colUsed;
    return SQLITE_OK;
}

/* A line of EXPLAIN QUERY PLAN. */
struct plan_step {
    int id;
    bool repeats;  /* its next child runs more than once */
    bool has_loop; /* so each further loop among its children is an inner loop */
};

/* SQLite tells a virtual table nothing about the loops around it, so this reads the plan's text. If a version of SQLite words it
 * differently, a topic may be read twice, but the result is the same. */
static bool find_repeated_scans(struct sql_database *d, sqlite3_stmt *query, struct sql_error *e)
{
    struct sql_rewrite r = {.arena = &d->arena};
    VECTOR(struct plan_step) path = {0};
    int *scans = arena_alloc(&d->arena, (size_t)d->tables.n * sizeof(*scans));

    sql_rewrite_add(&r, "EXPLAIN QUERY PLAN %s", sqlite3_sql(query));
    sqlite3_stmt *lines = sql_rewrite_prepare(&r, d->db, e);
    if (!lines)
        return false;
    *vector_add(&d->arena, &path) = (struct plan_step){0};
    while (sqlite3_step(lines) == SQLITE_ROW) {
        const char *text = (const char *)sqlite3_column_text(lines, 3), *name = strrchr(text, ':');
        struct sql_token first = sql_token_peek(SLICE(text));

        while (path.n > 1 && path.v[path.n - 1].id != sqlite3_column_int(lines, 1))
            path.n--;
        struct plan_step *parent = &path.v[path.n - 1];
        bool is_loop = sql_token_is(first, "SCAN SEARCH MULTI");
        bool repeats = parent->repeats || (is_loop && parent->has_loop) ||
                       sql_token_is(first, "CORRELATED RECURSIVE MULTI");
        parent->has_loop |= is_loop;
        *vector_add(&d->arena, &path) =
            (struct plan_step){.id = sqlite3_column_int(lines, 0), .repeats = repeats};
        for (int i = 0; name && i < d->tables.n; i++)
            if (slice_is(sql_token_peek(SLICE(name + 1)).text, d->tables.v[i]->name))
                table_at(d, i)->needs_copy |= ++scans[i] > 1 || repeats;
    }
    return sqlite3_finalize(lines) == SQLITE_OK || sql_database_fail(d, e);
}

bool sql_tables_take_snapshot(struct sql_database *d, struct sql_error *e)
{
    for (int i = 0; i < d->tables.n; i++) {
        struct table *first = table_at(d, i);
        struct sql_ranges ranges;

        if (first->snapshot.v)
            continue;
        if (!sql_ranges_find(d, first->base.source->topic, &ranges, e))
            return false;
        for (struct table *t = first; !t->snapshot.v; t = t->sibling) {
            t->snapshot = t->loaded = ranges;
            t->loaded.v = arena_alloc(&d->arena, (size_t)ranges.n * sizeof(*ranges.v));
            t->needs_copy |= t->sibling != t;
        }
    }
    return true;
}

/* ---- the module ---- */

static bool is_shown_by_star(const struct sql_table *table, int column)
{
    return column == SQL_COLUMN_VALUE ? table->source->schema.n == SQL_BUILT_IN_COLUMNS
                                      : column != SQL_COLUMN_HEADERS;
}

/* The type gives a column its affinity, by which the key '42' equals the integer 42. But SQLite also converts the values that it sorts
 * or stores, such as '007' to 7 and 5 to 5.0. So a field that may have several types is a BLOB, which converts nothing. */
static const char *declared_type(const struct sql_column *column)
{
    if (column->type == SQL_TYPE_ANY || (column->is_sampled && column->type == SQL_TYPE_REAL))
        return "BLOB";
    return column->type == SQL_TYPE_JSON ? "JSON TEXT" : sql_type_name(column->type);
}

static int connect_table(sqlite3 *db, void *table, int argc, const char *const *argv, sqlite3_vtab **out,
                         char **error)
{
    struct table *t = table;
    const struct sql_schema *schema = &t->base.source->schema;
    struct sql_rewrite r = {.arena = &t->database->arena};
    struct virtual_table *vtab = arena_alloc(r.arena, sizeof(*vtab));

    sql_rewrite_add(&r, "CREATE TABLE topic(");
    for (int i = 0; i < schema->n; i++)
        sql_rewrite_add(&r, "%s %s%s, ", sql_quote_name(r.arena, schema->v[i].name),
                        declared_type(&schema->v[i]), is_shown_by_star(&t->base, i) ? "" : " HIDDEN");
    sql_rewrite_add(&r, "PRIMARY KEY(partition, offset)) WITHOUT ROWID");
    vtab->table = t;
    *out = &vtab->base;
    return sqlite3_declare_vtab(db, sql_rewrite_finish(&r));
}

static int disconnect_table(sqlite3_vtab *vtab)
{
    return SQLITE_OK;
}

static void drop_table(void *table)
{
    sql_copy_close(((struct table *)table)->copy);
}

static const sqlite3_module module = {
    .xConnect = connect_table,
    .xDisconnect = disconnect_table,
    .xBestIndex = make_plan,
    .xOpen = open_cursor,
    .xClose = close_cursor,
    .xFilter = start_scan,
    .xNext = next_row,
    .xEof = is_at_end,
    .xColumn = get_column,
};

/* ---- the tables of a statement ---- */

/* Tables get numbers, because SQLite's names ignore the case and can't begin with sqlite_. */
static struct table *find_or_create_table(struct sql_database *d, const struct sql_source *source,
                                          bool is_latest, struct sql_error *e)
{
    struct table *t = arena_alloc(&d->arena, sizeof(*t)), *sibling = t;

    for (int i = 0; i < d->tables.n; i++) {
        if (d->tables.v[i]->source == source && d->tables.v[i]->is_latest == is_latest)
            return table_at(d, i);
        if (strcmp(d->tables.v[i]->source->topic, source->topic) == 0)
            sibling = table_at(d, i);
    }
    t->base = (struct sql_table){.name = arena_printf(&d->arena, "weir_table_%d", d->tables.n),
                                 .source = source,
                                 .is_latest = is_latest,
                                 .bounds = SQL_NO_BOUNDS};
    t->database = d;
    t->needs_copy = is_latest;
    t->sibling = sibling->sibling;
    sibling->sibling = t;
    if (sqlite3_create_module_v2(d->db, t->base.name, &module, t, drop_table) == SQLITE_OK)
        return t;
    sql_connection_fail(d->db, e);
    return NULL;
}

/* False only if the query has no star, and no name in the place of an operand except those of built-in columns. */
static bool may_use_fields(const struct sql_statement *s)
{
    struct slice rest = s->query;
    bool expects_operand = false;
    int table = 0;

    for (struct sql_token t; (t = sql_token_next(&rest)).kind != SQL_TOKEN_END;) {
        struct sql_token next = sql_token_peek(rest);
        bool is_built_in = sql_token_is(t, "partition offset timestamp key value headers");
        bool is_keyword = !is_built_in && sqlite3_keyword_check((const char *)t.text.p, (int)t.text.len);

        if (table < s->tables.n && t.text.p == s->tables.v[table].text.p) {
            size_t more = s->tables.v[table++].text.len - t.text.len;

            rest = slice_of(rest.p + more, rest.len - more);
            expects_operand = false;
            continue;
        }
        if (sql_token_is(t, "NATURAL") ||
            (expects_operand && sql_token_is(t, "*") && !sql_token_is(next, ")")))
            return true;
        if (expects_operand && sql_token_is_name(t) && !is_built_in && !sql_token_is(next, "( .") &&
            !sql_token_is(t, "SELECT DISTINCT ALL FROM JOIN NOT NULL AND OR AS CASE WHEN THEN ELSE "
                             "BETWEEN " SQL_CLAUSE_KEYWORDS))
            return true;
        expects_operand = (t.kind == SQL_TOKEN_SYMBOL || is_keyword) && !sql_token_is(t, ") AS GROUP ORDER");
    }
    return false;
}

/* SQLite shows `(a, b) IN list` to a virtual table as equalities, scans once for each element, and then compares with the wrong
 * affinity. `(a, b) IN list = 1` means the same, and stays a plain filter. */
static void hide_row_value_lists(struct sql_rewrite *r, struct slice query)
{
    for (; query.len > 0; sql_token_next(&query)) {
        struct slice rest = query;
        struct sql_token row = sql_token_next_group(&rest);

        if (row.kind != SQL_TOKEN_GROUP || !sql_accept(&rest, "IN") ||
            sql_split_list(r->arena, sql_token_inside(row)).n < 2)
            continue;
        struct sql_token list = sql_token_next_group(&rest), next = sql_token_peek(rest);
        struct slice last =
            list.kind == SQL_TOKEN_GROUP ? slice_of(list.text.p + list.text.len - 1, 1) : list.text;
        if (last.len > 0 && (next.kind != SQL_TOKEN_SYMBOL || sql_token_is(next, ") ,")))
            sql_rewrite_replace(r, last, arena_printf(r->arena, "%.*s = 1", (int)last.len, last.p));
    }
}

bool sql_tables_add(struct sql_database *d, const struct sql_statement *statement,
                    struct sql_rewrite *rewrite, struct sql_error *e)
{
    bool needs_fields = statement->tables.n > 0 && may_use_fields(statement);

    hide_row_value_lists(rewrite, statement->query);
    for (int i = 0; i < statement->tables.n; i++) {
        const struct sql_from_item *item = &statement->tables.v[i];
        struct sql_source *source = sql_source_find(d, item->name, item->text, e);

        if (!source || (needs_fields && !sql_source_sample(d, source, e)))
            return false;
        struct table *t =
            find_or_create_table(d, source, source->is_table || item->kind == SQL_FROM_LATEST, e);
        if (!t)
            return false;
        t->may_sort = statement->tables.n == 1 && !t->base.is_latest && sql_find(statement->query, "LIMIT").p;
        *vector_add(&d->arena, &d->tables) = &t->base;

        const char *alias = item->alias || item->follows_in ? "" : sql_quote_name(&d->arena, item->name);
        sql_rewrite_replace(rewrite, item->text, arena_printf(&d->arena, "main.%s %s", t->base.name, alias));
    }
    return true;
}

/* Adds advice to SQLite's "no such column". */
static void explain_unknown_column(struct sql_database *d, const char *name, struct sql_error *e)
{
    VECTOR(const char *) columns = {0};
    bool has_sample = false;

    name = strrchr(name, '.') ? strrchr(name, '.') + 1 : name;
    for (int i = 0; i < d->sources.n; i++) {
        const struct sql_schema *schema = &d->sources.v[i]->schema;

        has_sample |= schema->n == SQL_BUILT_IN_COLUMNS || schema->v[schema->n - 1].is_sampled;
        for (int j = 0; j < schema->n; j++)
            *vector_add(&d->arena, &columns) = schema->v[j].name;
    }
    const char *similar = closest_spelling(name, columns.v, columns.n);
    if (d->undecoded.message[0])
        sql_fail_at(e, e->place, "%s; %s", e->message, d->undecoded.message);
    else if (similar && sqlite3_stricmp(similar, name) == 0)
        sql_fail_at(e, e->place, "%s; check the name before the dot, and the columns that a subquery selects",
                    e->message);
    else if (similar)
        sql_fail_at(e, e->place, "%s; did you mean %s?", e->message, similar);
    else if (has_sample)
        sql_fail_at(e, e->place,
                    "%s; no record of the sample has this field, so write value ->> '%s', or declare it with "
                    "CREATE STREAM",
                    e->message, name);
    if (e->place.len > 0 && e->place.p[0] == '"')
        sql_fail_at(e, e->place, "%s (text needs 'single quotes')", e->message);
}

sqlite3_stmt *sql_tables_prepare(struct sql_database *d, struct sql_rewrite *rewrite, struct sql_error *e)
{
    static const char unknown[] = "no such column: ";
    sqlite3_stmt *statement = sql_rewrite_prepare(rewrite, d->db, e);

    if (!statement && strncmp(e->message, unknown, strlen(unknown)) == 0)
        explain_unknown_column(d, e->message + strlen(unknown), e);
    if (statement && d->tables.n > 0 && table_at(d, 0)->snapshot.v && !find_repeated_scans(d, statement, e)) {
        sqlite3_finalize(statement);
        return NULL;
    }
    return statement;
}

static void report_count(struct sql_output *output, const struct table *t, int64_t *count, const char *noun,
                         const char *singular, const char *plural)
{
    char text[512];

    if (*count == 0)
        return;
    sqlite3_snprintf(sizeof(text), text, "%lld %s%s of %s %s", (long long)*count, noun,
                     *count == 1 ? "" : "s", t->base.source->name, *count == 1 ? singular : plural);
    output->notice(output, text);
    *count = 0;
}

void sql_tables_report(struct sql_database *d, struct sql_output *output)
{
    if (d->undecoded.message[0])
        output->notice(output, d->undecoded.message);
    d->undecoded.message[0] = 0;
    for (int i = 0; i < d->tables.n; i++) {
        struct table *t = table_at(d, i);

        if (t->base.source->schema.delimiter)
            report_count(output, t, &t->base.bad.malformed, "value",
                         "doesn't have the declared number of fields; its fields are NULL",
                         "don't have the declared number of fields; their fields are NULL");
        else
            report_count(output, t, &t->base.bad.malformed, "value", "isn't JSON; its fields are NULL",
                         "aren't JSON; their fields are NULL");
        report_count(output, t, &t->base.bad.mistyped, "record",
                     "has a field that doesn't fit its declared type, and is read as NULL",
                     "have a field that doesn't fit its declared type, and is read as NULL");
        report_count(output, t, &t->keyless, "record", "has no key, and isn't in the table",
                     "have no key, and aren't in the table");
    }
}
