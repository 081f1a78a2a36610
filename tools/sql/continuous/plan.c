#include "tools/sql/continuous/plan.h"
#include "tools/sql/continuous/single_row.h"
#include "tools/sql/syntax/functions.h"
#include "tools/sql/tables/result.h"
#include <inttypes.h>
#include <stdlib.h>

/* A term of GROUP BY. */
struct key {
    struct slice expression; /* the column's, if the term is an alias or a number */
    const char *in_output;   /* what `output` has in its place */
};

/* A call of an aggregate. An absent part is null. */
struct call {
    struct slice argument, filter;
};

struct planner {
    struct sql_database *d;
    struct arena *arena;
    struct sql_rewrite *r;
    const struct sql_select *select;
    struct sql_plan *plan;
    struct sql_result_column *result_columns;
    struct sql_error *e;
    VECTOR(struct sql_select_column) aliases; /* the aliases that no column of FROM hides */
    VECTOR(struct key) keys;                  /* in the order of plan->grouping */
    VECTOR(struct call) calls;                /* also in that order */
    bool has_using; /* with USING or NATURAL, `x` and `t.x` may be different columns */
};

static const char *const aggregate_names[] = {
    [SQL_COUNT] = "count", [SQL_SUM] = "sum", [SQL_MIN] = "min", [SQL_MAX] = "max", [SQL_AVG] = "avg"};

/* ---- clauses ---- */

static bool same_name(const char *a, const char *b)
{
    return sqlite3_stricmp(a, b) == 0;
}

static bool check_from_item(const struct sql_from_item *item, bool is_first, struct sql_error *e)
{
    if (item->kind == SQL_FROM_SUBQUERY)
        return sql_fail_unsupported(e, item->text, "a subquery in the FROM clause of a continuous query");
    if (item->join != SQL_JOIN_INNER && item->join != SQL_JOIN_LEFT)
        return sql_fail_unsupported(e, item->join_text, "RIGHT and FULL joins in a continuous query");
    if (item->kind != SQL_FROM_FUNCTION)
        return true;
    if (is_first)
        return sql_fail_at(e, item->text, "the FROM clause of a continuous query must begin with a topic");
    return same_name(item->name, "hop") || same_name(item->name, "json_each") ||
           same_name(item->name, "json_tree") ||
           sql_fail_unsupported(e, item->text, "this function in the FROM clause of a continuous query");
}

static bool check_clauses(const struct sql_statement *statement, struct sql_error *e)
{
    const struct sql_select *s = &statement->select;
    const struct {
        struct slice place;
        const char *feature;
    } refused[] = {
        {s->with, "WITH in a continuous query"},
        {s->compound, "UNION, INTERSECT and EXCEPT in a continuous query"},
        {s->distinct, "DISTINCT in a continuous query (use GROUP BY)"},
        {s->order_by, "ORDER BY in a continuous query"},
        {sql_find(statement->query, "OVER ("), "window functions in a continuous query"},
        {s->window, "window functions in a continuous query"},
    };

    for (size_t i = 0; i < sizeof(refused) / sizeof(refused[0]); i++) {
        if (refused[i].place.p)
            return sql_fail_unsupported(e, refused[i].place, refused[i].feature);
    }
    if (s->from_items.n == 0)
        return sql_fail_at(e, statement->query, "a continuous query needs a FROM clause with a topic");
    for (int i = 0; i < s->from_items.n; i++) {
        if (!check_from_item(&s->from_items.v[i], i == 0, e))
            return false;
    }
    for (int i = 0; i < statement->tables.n; i++) {
        struct slice table = statement->tables.v[i].text;
        bool is_in_from = false;

        for (int j = 0; j < s->from_items.n; j++)
            is_in_from |= s->from_items.v[j].text.p == table.p;
        if (!is_in_from)
            return sql_fail_unsupported(e, table,
                                        "a subquery over a topic in a continuous query (join a table)");
    }
    return true;
}

/* ---- expressions ---- */

/* Takes a call with its FILTER, table.column, parentheses, or else one token. */
static struct slice take_operand(struct slice *rest)
{
    struct slice start = *rest;
    struct sql_token first = sql_token_next_group(rest);

    if (!sql_token_is_name(first) || sql_token_is(first, "NOT"))
        return first.text;
    if (sql_accept(rest, ".") || sql_token_is(sql_token_peek(*rest), "("))
        sql_token_next_group(rest);
    if (sql_accept(rest, "FILTER"))
        sql_token_next_group(rest);
    return sql_taken(start, *rest);
}

static bool is_subquery(struct slice text)
{
    return sql_token_is(sql_token_peek(text), "SELECT WITH VALUES");
}

static bool has_subquery(struct slice text)
{
    return sql_find(text, "SELECT").p || sql_find(text, "VALUES").p;
}

static struct slice without_parentheses(struct slice text)
{
    for (;;) {
        struct slice rest = text;
        struct sql_token group = sql_token_next_group(&rest);

        if (group.kind != SQL_TOKEN_GROUP || rest.len > 0 || is_subquery(sql_token_inside(group)))
            return text;
        text = sql_token_inside(group);
    }
}

/* Returns the x of `x COLLATE name`, if x is a single operand. */
static struct slice without_collate(struct slice text)
{
    text = without_parentheses(text);
    struct slice rest = text, operand = take_operand(&rest);

    if (!sql_accept(&rest, "COLLATE"))
        return text;
    sql_token_next(&rest);
    return rest.len > 0 ? text : without_collate(operand);
}

enum visit { VISIT_PARTS, VISIT_DONE, VISIT_FAILED };
typedef enum visit visitor(struct planner *p, struct slice expression);

static bool walk(struct planner *p, struct slice list, visitor *visit);

static bool walk_expression(struct planner *p, struct slice expression, visitor *visit)
{
    struct slice rest = expression;
    enum visit result = visit(p, expression);

    if (result != VISIT_PARTS)
        return result == VISIT_DONE;
    bool is_operand = take_operand(&rest).len == expression.len;

    for (rest = expression; rest.len > 0;) {
        if (is_operand) {
            struct sql_token t = sql_token_next_group(&rest);

            if (t.kind == SQL_TOKEN_GROUP && !walk(p, sql_token_inside(t), visit))
                return false;
        } else if (sql_accept(&rest, "AS")) {
            break; /* the type of a CAST follows */
        } else if (sql_accept(&rest, "COLLATE")) {
            sql_token_next(&rest);
        } else if (!walk_expression(p, take_operand(&rest), visit)) {
            return false;
        }
    }
    return true;
}

/* Visits the parts that are whole expressions whatever the precedence of their neighbours is: each item of a list, and each operand.
 * So `a + b` is a part of `(a + b) * 2`, and not of `a + b * 2`. A subquery has no parts. The parser has limited the depth. */
static bool walk(struct planner *p, struct slice list, visitor *visit)
{
    if (list.len == 0)
        return true;
    if (is_subquery(list))
        return visit(p, list) != VISIT_FAILED;
    struct sql_parts items = sql_split_list(p->arena, list);

    for (int i = 0; i < items.n; i++) {
        if (!walk_expression(p, items.v[i], visit))
            return false;
    }
    return true;
}

static bool walk_columns(struct planner *p, visitor *visit)
{
    for (int i = 0; i < p->select->columns.n; i++) {
        if (!walk(p, p->select->columns.v[i].expression, visit))
            return false;
    }
    return true;
}

static enum visit refuse(struct planner *p, struct slice place, const char *feature)
{
    sql_fail_unsupported(p->e, place, feature);
    return VISIT_FAILED;
}

/* No column has a collation, so an expression has that of its COLLATE, however deep that is. */
static bool find_collation(struct planner *p, struct slice expression, enum sql_collation *out)
{
    *out = SQL_BINARY;
    for (struct slice rest = expression; rest.len > 0;) {
        if (!sql_token_is(sql_token_next(&rest), "COLLATE"))
            continue;
        const char *name = sql_token_value(p->arena, sql_token_next(&rest));

        if (sql_find(rest, "COLLATE").p || has_subquery(expression))
            return sql_fail_unsupported(
                p->e, expression,
                "COLLATE together with another one or a subquery in a continuous aggregation");
        *out = same_name(name, "NOCASE") ? SQL_NOCASE : same_name(name, "RTRIM") ? SQL_RTRIM : SQL_BINARY;
    }
    return true;
}

/* Returns `value` with the collation that SQLite would take from the expression that it replaces. */
static const char *with_collation(struct planner *p, const char *value, struct slice replaced,
                                  enum sql_collation collation)
{
    static const char *const names[] = {
        [SQL_BINARY] = "BINARY", [SQL_NOCASE] = "NOCASE", [SQL_RTRIM] = "RTRIM"};

    if (replaced.p && sql_find(replaced, "COLLATE").p)
        return arena_printf(p->arena, "(%s COLLATE %s)", value, names[collation]);
    return arena_printf(p->arena, "(%s)", value);
}

/* True if SQLite marks each value of the expression as JSON, which json_object() then takes without quotes. The state doesn't keep
 * that mark, so `output` restores it with json(). */
static bool is_always_json(struct slice expression)
{
    struct slice rest = without_parentheses(expression), first = take_operand(&rest);
    bool is_json =
        sql_token_is(sql_token_next(&first), "json json_array json_object") && sql_accept(&first, "(");

    while (sql_token_is(sql_token_peek(rest), "-> ->>")) {
        is_json = sql_token_is(sql_token_next(&rest), "->");
        take_operand(&rest);
    }
    return is_json && rest.len == 0;
}

/* Appends the text, unless it is absent. */
static void add_between(struct planner *p, const char *before, struct slice text, const char *after)
{
    if (!text.p)
        return;
    sql_rewrite_add(p->r, "%s", before);
    sql_rewrite_copy(p->r, text);
    sql_rewrite_add(p->r, "%s", after);
}

/* ---- aggregates ---- */

/* Asks SQLite: only an aggregate makes a row out of no rows. */
static bool is_aggregate(struct planner *p, struct slice function, int n_arguments)
{
    struct sql_error ignored;

    add_between(p, "SELECT ", function, "(");
    for (int i = 0; i < n_arguments; i++)
        sql_rewrite_add(p->r, i > 0 ? ", NULL" : "NULL");
    sql_rewrite_add(p->r, ") WHERE 0");

    sqlite3_stmt *probe = sql_rewrite_prepare(p->r, p->d->db, &ignored);
    bool has_row = probe && sqlite3_step(probe) == SQLITE_ROW;
    sqlite3_finalize(probe);
    return has_row;
}

static enum visit find_aggregate(struct planner *p, struct slice expression)
{
    struct slice rest = expression;
    struct sql_token name = sql_token_next_group(&rest), parentheses = sql_token_next_group(&rest);
    struct call call = {0};

    if (!sql_token_is_name(name) || parentheses.kind != SQL_TOKEN_GROUP)
        return VISIT_PARTS;
    if (sql_accept(&rest, "FILTER")) {
        call.filter = sql_token_inside(sql_token_next_group(&rest));
        sql_accept(&call.filter, "WHERE");
    }
    struct slice arguments = sql_token_inside(parentheses);

    if (rest.len > 0 || !is_aggregate(p, name.text, sql_split_list(p->arena, arguments).n))
        return VISIT_PARTS;
    if (sql_accept(&arguments, "DISTINCT"))
        return refuse(p, expression, "an aggregate with DISTINCT in a continuous query");
    sql_accept(&arguments, "ALL");
    if (arguments.len > 0 && !sql_accept(&arguments, "*"))
        call.argument = arguments;

    for (enum sql_aggregate_function f = SQL_COUNT; f <= SQL_AVG; f++) {
        if (!sql_same_tokens(name.text, SLICE(aggregate_names[f])))
            continue;
        struct sql_aggregate *aggregate = vector_add(p->arena, &p->plan->grouping.aggregates);

        *aggregate = (struct sql_aggregate){.function = f, .place = expression};
        *vector_add(p->arena, &p->calls) = call;
        return find_collation(p, call.argument, &aggregate->collation) ? VISIT_DONE : VISIT_FAILED;
    }
    return refuse(p, name.text, "aggregates other than count, sum, min, max and avg in a continuous query");
}

/* ---- aliases ---- */

/* In WHERE, GROUP BY and HAVING, SQLite takes a name for an alias only if no table has such a column. */
static void find_aliases(struct planner *p)
{
    for (int i = 0; i < p->select->columns.n; i++) {
        struct sql_select_column column = p->select->columns.v[i];
        struct sql_error ignored;

        if (!column.alias)
            continue;
        sql_rewrite_add(p->r, "SELECT %s FROM ", sql_quote_name(p->arena, column.alias));
        sql_rewrite_copy(p->r, p->select->from);

        sqlite3_stmt *probe = sql_rewrite_prepare(p->r, p->d->db, &ignored);
        if (!probe)
            *vector_add(p->arena, &p->aliases) = column;
        sqlite3_finalize(probe);
    }
}

/* Returns the expression that an alias stands for. Null: the text is no alias. */
static struct slice resolve_alias(struct planner *p, struct slice text)
{
    const char *table, *name;

    if (!sql_parse_column(p->arena, text, &table, &name) || table)
        return SLICE_NULL;
    for (int i = 0; i < p->aliases.n; i++) {
        if (same_name(p->aliases.v[i].alias, name))
            return p->aliases.v[i].expression;
    }
    return SLICE_NULL;
}

static enum visit expand_alias(struct planner *p, struct slice expression)
{
    struct slice meaning = resolve_alias(p, expression);

    if (!meaning.p)
        return VISIT_PARTS;
    /* SQLite doesn't pass the collation of an alias on to the expression around it. */
    if (sql_find(meaning, "COLLATE").p)
        return refuse(p, expression, "the alias of a column with COLLATE here in a continuous aggregation");
    add_between(p, "(", meaning, ")");
    sql_rewrite_replace(p->r, expression, sql_rewrite_finish(p->r));
    return VISIT_DONE;
}

/* ---- keys ---- */

/* Sets *column to the expression that a term of GROUP BY names by its number or alias, or to null. */
static bool resolve_term(struct planner *p, struct slice term, struct slice *column)
{
    struct slice rest = term;
    struct sql_token t;

    *column = resolve_alias(p, term);
    do
        t = sql_token_next(&rest);
    while (t.kind == SQL_TOKEN_NUMBER || sql_token_is(t, "+ - ( )"));
    if (t.kind != SQL_TOKEN_END && !sql_token_is(t, "COLLATE"))
        return true;

    char *end;
    long number = strtol(arena_str(p->arena, term), &end, 10);

    if (*end || number < 1 || number > p->select->columns.n)
        return sql_fail_at(p->e, term, "a number in GROUP BY must be that of a column, such as 1");
    *column = p->select->columns.v[number - 1].expression;
    return true;
}

/* A key keeps the affinity of its expression. A column has that of its type, a CAST is repeated, and `+` says that there is none. */
static const char *key_with_affinity(struct planner *p, int i, struct slice expression)
{
    const char *table, *column;
    struct sql_parts cast;

    if (sql_parse_column(p->arena, expression, &table, &column))
        return arena_printf(p->arena, "key$%d", i);
    if (!sql_parse_call(p->arena, expression, "CAST", &cast))
        return arena_printf(p->arena, is_always_json(expression) ? "json(key$%d)" : "+key$%d", i);
    sql_take_expression(&cast.v[0]);
    return arena_printf(p->arena, "CAST(key$%d %s)", i, arena_str(p->arena, cast.v[0]));
}

static bool add_key(struct planner *p, struct slice term)
{
    enum sql_collation *collation = vector_add(p->arena, &p->plan->grouping.keys);
    struct slice column;

    if (!resolve_term(p, without_collate(term), &column) || (!column.p && !walk(p, term, expand_alias)))
        return false;
    struct key key = {.expression = without_collate(column.p ? column : term)};
    enum sql_collation inner;

    if (has_subquery(key.expression))
        return sql_fail_unsupported(p->e, term, "a subquery in the GROUP BY of a continuous query");
    if (!find_collation(p, sql_find(term, "COLLATE").p ? term : column, collation) ||
        !find_collation(p, key.expression, &inner))
        return false;
    key.in_output = with_collation(p, key_with_affinity(p, p->keys.n, key.expression), key.expression, inner);
    *vector_add(p->arena, &p->keys) = key;
    return true;
}

/* A column without its table is the same as with it, because SQLite hasn't found it ambiguous. */
static bool same_expression(struct planner *p, struct slice a, struct slice b)
{
    while (a.len > 0 && b.len > 0) {
        struct sql_token x = sql_token_next(&a), y = sql_token_next(&b);
        bool a_has_table = sql_accept(&a, "."), b_has_table = sql_accept(&b, ".");

        if (a_has_table != b_has_table && p->has_using)
            return false;
        if (a_has_table && !b_has_table)
            x = sql_token_next(&a);
        if (b_has_table && !a_has_table)
            y = sql_token_next(&b);
        if (!sql_same_tokens(x.text, y.text))
            return false;
    }
    return a.len == b.len;
}

static const struct key *find_key(struct planner *p, struct slice expression)
{
    for (int i = 0; i < p->keys.n; i++) {
        if (same_expression(p, p->keys.v[i].expression, expression))
            return &p->keys.v[i];
    }
    return NULL;
}

/* ---- windows ---- */

static bool parse_size(struct planner *p, struct slice text, int64_t *ms)
{
    struct sql_token t = sql_token_next(&text);

    return t.kind == SQL_TOKEN_STRING && text.len == 0 &&
           sql_interval_parse(SLICE(sql_token_value(p->arena, t)), ms);
}

/* Finds the arguments of the hop() that a column belongs to. */
static bool find_hop(struct planner *p, const char *table, const char *column, struct sql_parts *arguments)
{
    if (!same_name(column, "window_start") && !same_name(column, "window_end"))
        return false;
    for (int i = 0; i < p->select->from_items.n; i++) {
        const struct sql_from_item *item = &p->select->from_items.v[i];

        if (sql_parse_call(p->arena, item->text, "hop", arguments) &&
            (!table || same_name(table, item->alias ? item->alias : "hop")))
            return arguments->n == 3;
    }
    return false;
}

/* If the key is a window, appends two columns: its end, and the row's time. Only iso() may surround the window, because other
 * expressions, such as the hour of the day, can put many windows into one group. */
static bool add_window(struct planner *p, struct slice key)
{
    struct sql_parts arguments;
    const char *table, *column = "";
    int64_t size_ms;

    if (sql_parse_call(p->arena, key, "iso", &arguments))
        key = arguments.v[0];
    bool is_window = sql_parse_column(p->arena, key, &table, &column)
                         ? find_hop(p, table, column, &arguments)
                         : sql_parse_call(p->arena, key, "tumble", &arguments);
    if (!is_window || !parse_size(p, arguments.v[1], &size_ms))
        return false;
    add_between(p, ", ", key, "");
    sql_rewrite_add(p->r, " + %" PRId64, same_name(column, "window_end") ? 0 : size_ms);
    add_between(p, ", tumble(", arguments.v[0], ", '1 ms')"); /* millis() would fail on an invalid time */
    return true;
}

/* ---- the statements ---- */

static bool prepare_input(struct planner *p)
{
    const char *separator = "SELECT ";

    for (int i = 0; i < p->keys.n; i++, separator = ", ")
        add_between(p, separator, p->keys.v[i].expression, "");
    for (int i = 0; i < p->calls.n; i++, separator = ", ") {
        struct call call = p->calls.v[i];

        sql_rewrite_add(p->r, "%s", separator);
        add_between(p, "CASE WHEN ", call.filter, " THEN ");
        add_between(p, "", call.argument, "");
        sql_rewrite_add(p->r, "%s%s", call.argument.p ? "" : "1", call.filter.p ? " END" : "");
    }
    for (int i = 0; i < p->keys.n && !p->plan->has_window; i++) {
        p->plan->has_window = add_window(p, p->keys.v[i].expression);
        p->plan->window_key = i;
    }
    add_between(p, " FROM ", p->select->from, "");
    add_between(p, " WHERE ", p->select->where, "");
    p->plan->input = sql_rewrite_prepare(p->r, p->d->db, p->e);
    return p->plan->input != NULL;
}

static void add_group_table(struct planner *p)
{
    const char *separator = "";

    for (int i = 0; i < p->keys.n; i++, separator = ", ") {
        const char *type = sqlite3_column_decltype(p->plan->input, i);

        sql_rewrite_add(p->r, "%skey$%d %s", separator, i, type ? type : "");
    }
    for (int i = 0; i < p->calls.n; i++, separator = ", ")
        sql_rewrite_add(p->r, "%saggregate$%d", separator, i);
    p->plan->group = sql_single_row_add(p->d, "group$", sql_rewrite_finish(p->r), p->keys.n + p->calls.n);
}

static enum visit replace_with_group(struct planner *p, struct slice expression)
{
    const struct key *key = find_key(p, expression);

    if (key) {
        sql_rewrite_replace(p->r, expression, key->in_output);
        return VISIT_DONE;
    }
    for (int i = 0; i < p->calls.n; i++) {
        const struct sql_aggregate *aggregate = &p->plan->grouping.aggregates.v[i];

        if (aggregate->place.p != expression.p || aggregate->place.len != expression.len)
            continue;
        bool is_json = (aggregate->function == SQL_MIN || aggregate->function == SQL_MAX) &&
                       is_always_json(p->calls.v[i].argument);
        const char *column = arena_printf(p->arena, is_json ? "json(aggregate$%d)" : "+aggregate$%d", i);

        sql_rewrite_replace(p->r, expression,
                            with_collation(p, column, p->calls.v[i].argument, aggregate->collation));
        return VISIT_DONE;
    }
    return is_subquery(expression)
               ? refuse(p, expression, "a subquery in the result of a continuous aggregation")
               : VISIT_PARTS;
}

/* walk() doesn't find the term `a + b` in `a + b > 1`, so the user may have to add parentheses. */
static bool fail_ungrouped_column(struct planner *p)
{
    struct slice column = p->e->place;
    const char *table, *name = NULL;
    bool has_name = column.p && sql_parse_column(p->arena, column, &table, &name);

    for (int i = 0; has_name && i < p->keys.n; i++) {
        struct slice term = p->keys.v[i].expression, rest = term;

        if (take_operand(&rest).len < term.len && sql_find(term, name).p)
            return sql_fail_at(p->e, column,
                               "a continuous query needs parentheses around a term of GROUP BY in a longer "
                               "expression: write (%s). If you mean this column alone, add it to GROUP BY",
                               arena_str(p->arena, term));
    }
    return sql_fail_unsupported(
        p->e, column,
        "a column outside GROUP BY and the aggregates in a continuous query (add it to GROUP BY)");
}

static bool prepare_output(struct planner *p)
{
    const struct sql_select *s = p->select;

    /* The aliases in HAVING are expanded again, now that their columns read the group. */
    if (!walk_columns(p, replace_with_group) || !walk(p, s->having, replace_with_group) ||
        !walk(p, s->having, expand_alias))
        return false;
    sql_rewrite_add(p->r, "SELECT ");
    for (int i = 0; i < s->columns.n; i++) {
        add_between(p, "", s->columns.v[i].expression, ", ");
        p->result_columns[i].is_key = find_key(p, without_collate(s->columns.v[i].expression)) != NULL;
    }
    add_between(p, "(", s->having, ") AND ");
    sql_rewrite_add(p->r, "1 FROM group$");
    p->plan->output = sql_rewrite_prepare(p->r, p->d->db, p->e);
    if (!p->plan->output && strstr(p->e->message, "no such column"))
        return fail_ungrouped_column(p);
    return p->plan->output != NULL;
}

static bool plan_aggregation(struct planner *p)
{
    const struct sql_select *s = p->select;

    for (int i = 0; i < s->columns.n; i++) {
        if (s->columns.v[i].is_star)
            return sql_fail_unsupported(p->e, s->columns.v[i].text,
                                        "* in a continuous aggregation (name the columns)");
    }
    find_aliases(p);
    for (int i = 0; i < s->group_by.n; i++) {
        if (!add_key(p, s->group_by.v[i]))
            return false;
    }
    if (!walk(p, s->where, expand_alias) || !walk(p, s->having, expand_alias) || !prepare_input(p))
        return false;
    add_group_table(p);
    return prepare_output(p);
}

static bool plan_projection(struct planner *p, struct slice query)
{
    /* An aggregate in a subquery can belong to the query around it, as in SELECT (SELECT sum(total)) FROM orders. */
    add_between(p, "", sql_span(query, p->select->from), " WHERE 0");

    sqlite3_stmt *probe = sql_rewrite_prepare(p->r, p->d->db, p->e);
    if (!probe)
        return false;
    bool aggregates = sqlite3_step(probe) != SQLITE_DONE;

    sqlite3_finalize(probe);
    if (aggregates)
        return sql_fail_unsupported(p->e, query,
                                    "a subquery that aggregates the stream of a continuous query");
    sql_rewrite_copy(p->r, query);
    p->plan->input = sql_rewrite_prepare(p->r, p->d->db, p->e);
    return p->plan->input != NULL;
}

/* Lets SQLite check the query as it is written, and takes the columns of the result from it. */
static bool describe_result(struct planner *p, struct slice query)
{
    sql_rewrite_copy(p->r, query);
    sqlite3_stmt *written = sql_tables_prepare(p->d, p->r, p->e);

    if (!written)
        return false;
    int n = sqlite3_column_count(written);
    const struct sql_column *columns = sql_result_columns(p->d, written, p->select);

    sqlite3_finalize(written);
    p->result_columns = arena_alloc(p->arena, (size_t)n * sizeof(*p->result_columns));
    for (int i = 0; i < n; i++)
        p->result_columns[i] = (struct sql_result_column){.name = columns[i].name,
                                                          .is_time = columns[i].type == SQL_TYPE_TIMESTAMP};
    p->plan->columns = columns;
    p->plan->result =
        (struct sql_result){.columns = p->result_columns, .n_columns = n, .is_continuous = true};
    return true;
}

/* ---- joins ---- */

static bool check_tables(struct sql_database *d, const struct sql_from_items *items, struct sql_error *e)
{
    const struct sql_table *first = d->tables.v[0];

    for (int i = 1; i < items->n; i++) {
        if (!d->tables.v[i]->is_latest && first->is_latest)
            return sql_fail_at(e, items->v[i].text,
                               "a continuous query must name its stream first, and then join tables");
        if (!d->tables.v[i]->is_latest)
            return sql_fail_unsupported(e, items->v[i].text,
                                        "a continuous join of two streams (join latest('topic') or a table)");
    }
    return !first->is_latest ||
           sql_fail_unsupported(e, items->v[0].text,
                                arena_printf(&d->arena,
                                             "a continuous query of a table (its changes are a stream: "
                                             "CREATE STREAM changes WITH (kafka_topic = '%s'))",
                                             first->source->topic));
}

/* Checks a line of EXPLAIN QUERY PLAN, such as "SCAN c VIRTUAL TABLE INDEX 4:". Index 0 reads the whole table. */
static bool is_cheap_loop(struct planner *p, const struct sql_from_item *item, const char *line)
{
    if (item == &p->select->from_items.v[0]) {
        const char *scan = arena_printf(p->arena, "SCAN %s VIRTUAL", item->alias ? item->alias : item->name);

        return strncmp(line, scan, strlen(scan)) == 0;
    }
    return item->kind == SQL_FROM_FUNCTION || !strstr(line, " INDEX 0:");
}

static bool check_joins(struct planner *p)
{
    const struct sql_from_item *item = p->select->from_items.v, *end = item + p->select->from_items.n;

    sql_rewrite_add(p->r, "EXPLAIN QUERY PLAN %s", sqlite3_sql(p->plan->input));
    sqlite3_stmt *explain = sql_rewrite_prepare(p->r, p->d->db, p->e);
    bool ok = explain != NULL;

    while (ok && item < end && sqlite3_step(explain) == SQLITE_ROW) {
        const char *line = (const char *)sqlite3_column_text(explain, 3);
        bool is_in_subquery = sqlite3_column_int(explain, 1) != 0;

        if (is_in_subquery || !sql_token_is(sql_token_peek(SLICE(line)), "SCAN MULTI"))
            continue;
        ok = is_cheap_loop(p, item, line) ||
             sql_fail_unsupported(
                 p->e, item->text,
                 "a continuous join without a condition such as table.column = stream.column");
        item++;
    }
    sqlite3_finalize(explain);
    return ok;
}

bool sql_plan_make(struct sql_plan *plan, struct sql_database *d, const struct sql_statement *statement,
                   const struct sql_record *(*next)(void *arg), void *arg, struct sql_error *e)
{
    const struct sql_select *s = &statement->select;
    struct sql_rewrite r = {.arena = &d->arena};
    struct planner p = {.d = d, .arena = &d->arena, .r = &r, .select = s, .plan = plan, .e = e};

    *plan = (struct sql_plan){0};
    if (!check_clauses(statement, e) || !sql_tables_add(d, statement, &r, e) ||
        !check_tables(d, &statement->tables, e))
        return false;
    plan->stream = d->tables.v[0];
    plan->stream->next = next;
    plan->stream->arg = arg;
    for (int i = 1; i < s->from_items.n; i++) {
        const struct sql_from_item *item = &s->from_items.v[i];

        if (item->join == SQL_JOIN_INNER) /* SQLite never reorders a CROSS JOIN */
            sql_rewrite_replace(&r, item->join_text,
                                item->is_natural ? " NATURAL CROSS JOIN" : " CROSS JOIN");
        p.has_using |= item->is_natural || item->using.p;
    }
    if (!describe_result(&p, statement->query) || !walk_columns(&p, find_aggregate) ||
        !walk(&p, s->having, find_aggregate))
        return false;
    bool is_aggregation = p.calls.n > 0 || s->group_by.n > 0;

    if (!(is_aggregation ? plan_aggregation(&p) : plan_projection(&p, statement->query)) || !check_joins(&p))
        return false;
    if (statement->grace.p && !plan->has_window)
        return sql_fail_at(
            e, statement->grace,
            "GRACE PERIOD needs a time window in GROUP BY, such as tumble(timestamp, '1 minute')");
    return true;
}

void sql_plan_drop(struct sql_plan *plan)
{
    sqlite3_finalize(plan->input);
    sqlite3_finalize(plan->output);
}
