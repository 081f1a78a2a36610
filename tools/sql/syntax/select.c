#include "tools/sql/syntax/select.h"
#include <ctype.h>
#include <sqlite3.h>

#define JOIN_KEYWORDS "NATURAL LEFT RIGHT FULL OUTER INNER CROSS"

enum { TABLES_MAX = 1000 }; /* references in one statement */

bool sql_is_query(struct slice text)
{
    return sql_token_is(sql_token_peek(text), "SELECT WITH VALUES");
}

static bool take_expression(struct slice *rest, struct slice *out, struct sql_error *e)
{
    *out = sql_take_expression(rest);
    return out->p ||
           sql_fail_expected(e, *rest, "an expression; a name that is a keyword needs double quotes");
}

/* Takes all tokens before the first of these keywords that is outside parentheses. */
static struct slice take_until(struct slice *rest, const char *keywords)
{
    struct slice start = *rest;

    while (rest->len > 0 && !sql_token_is(sql_token_peek(*rest), keywords))
        sql_token_next_group(rest);
    return sql_taken(start, *rest);
}

/* WINDOW isn't reserved. It begins a clause only before `name AS`. */
static bool is_window_clause(struct slice rest)
{
    return sql_accept(&rest, "WINDOW") && sql_token_is_name(sql_token_next(&rest)) && sql_accept(&rest, "AS");
}

static bool take_alias(struct arena *a, struct slice *rest, const char **alias, struct sql_error *e)
{
    bool has_as = sql_accept(rest, "AS");
    struct sql_token t = sql_token_peek(*rest);

    if ((!sql_token_is_name(t) && t.kind != SQL_TOKEN_STRING) ||
        sql_token_is(t, "FROM JOIN ON USING " SQL_CLAUSE_KEYWORDS))
        return !has_as || sql_fail_expected(e, *rest, "a name; a keyword needs double quotes");
    if (has_as || (!sql_token_is(t, JOIN_KEYWORDS) && !is_window_clause(*rest)))
        *alias = sql_token_value(a, sql_token_next(rest));
    return true;
}

/* ---- FROM ---- */

static bool can_be_in_topic_name(struct sql_token t)
{
    for (size_t i = 0; i < t.text.len; i++)
        if (!isalnum(t.text.p[i]) && !memchr("._-", t.text.p[i], 3))
            return t.kind == SQL_TOKEN_WORD;
    return t.kind != SQL_TOKEN_END;
}

const char *sql_take_topic(struct arena *a, struct slice *rest, struct slice *place, struct sql_error *e)
{
    struct sql_token first = sql_token_next(rest);

    *place = first.text;
    if (first.kind == SQL_TOKEN_QUOTED || first.kind == SQL_TOKEN_STRING)
        return sql_token_value(a, first);
    /* To SQLite, shop.orders-v2 is five tokens without blanks between them. */
    while (sql_token_peek(*rest).text.p == rest->p && can_be_in_topic_name(sql_token_peek(*rest)))
        *place = sql_span(*place, sql_token_next(rest).text);
    if (!can_be_in_topic_name(first) ||
        (place->len == first.text.len && sql_token_is(first, "AS " SQL_CLAUSE_KEYWORDS))) {
        sql_fail_expected(e, first.text, "the name of a topic");
        return NULL;
    }
    return arena_str(a, *place);
}

bool sql_take_table(struct arena *a, struct slice *rest, struct sql_from_item *item, struct sql_error *e)
{
    struct slice start = *rest;

    if (!sql_token_is(sql_token_peek(*rest), "(") && !(item->name = sql_take_topic(a, rest, &item->text, e)))
        return false;
    if (!sql_token_is(sql_token_peek(*rest), "(")) {
        item->kind = SQL_FROM_NAME;
        return true;
    }
    item->kind = item->name ? SQL_FROM_FUNCTION : SQL_FROM_SUBQUERY;
    item->arguments = sql_token_inside(sql_token_next_group(rest));
    item->text = sql_taken(start, *rest);
    if (!item->name || sqlite3_stricmp(item->name, "latest") != 0)
        return true;

    struct slice arguments = item->arguments, place;
    item->kind = SQL_FROM_LATEST;
    item->name = sql_take_topic(a, &arguments, &place, e);
    if (!item->name || arguments.len > 0)
        return sql_fail_at(e, item->text, "latest() takes the name of one topic, as in latest('customers')");
    return true;
}

/* Leaves item->join_text null if no join follows. */
static bool take_join(struct slice *rest, struct sql_from_item *item, struct sql_error *e)
{
    struct slice start = *rest;
    bool left = false, right = false;

    if (sql_token_is(sql_token_peek(*rest), ",")) {
        item->join_text = sql_token_next(rest).text;
        return true;
    }
    if (!sql_token_is(sql_token_peek(*rest), "JOIN " JOIN_KEYWORDS))
        return true;
    while (sql_token_is(sql_token_peek(*rest), JOIN_KEYWORDS)) {
        struct sql_token t = sql_token_next(rest);

        item->is_natural |= sql_token_is(t, "NATURAL");
        left |= sql_token_is(t, "LEFT FULL");
        right |= sql_token_is(t, "RIGHT FULL");
    }
    if (!sql_accept(rest, "JOIN"))
        return sql_fail_expected(e, *rest, "JOIN");
    item->join = left && right ? SQL_JOIN_FULL
                 : left        ? SQL_JOIN_LEFT
                 : right       ? SQL_JOIN_RIGHT
                               : SQL_JOIN_INNER;
    item->join_text = sql_taken(start, *rest);
    return true;
}

static bool take_from_items(struct arena *a, struct slice *rest, struct sql_from_items *items,
                            struct sql_error *e)
{
    struct sql_from_item item = {0};

    do {
        if (!sql_take_table(a, rest, &item, e) || !take_alias(a, rest, &item.alias, e))
            return false;
        if (sql_accept(rest, "ON") && !take_expression(rest, &item.on, e))
            return false;
        if (!item.on.p && sql_accept(rest, "USING")) {
            if (!sql_token_is(sql_token_peek(*rest), "("))
                return sql_fail_expected(e, *rest, "columns in parentheses");
            item.using = sql_token_inside(sql_token_next_group(rest));
        }
        *vector_add(a, items) = item;
        item = (struct sql_from_item){0};
        if (!take_join(rest, &item, e))
            return false;
    } while (item.join_text.p);
    if (rest->len > 0 && !sql_token_is(sql_token_peek(*rest), "WINDOW " SQL_CLAUSE_KEYWORDS))
        return sql_fail_expected(e, *rest, "a join or a clause such as WHERE");
    return true;
}

/* ---- SELECT ---- */

static bool take_column(struct arena *a, struct slice *rest, struct sql_select_column *column,
                        struct sql_error *e)
{
    struct slice start = *rest;

    if (!take_expression(rest, &column->expression, e))
        return false;
    struct slice star = column->expression;
    if (sql_token_is(sql_token_next(&star), "*") || sql_accept(&star, ". *"))
        column->is_star = star.len == 0;
    if (!column->is_star && !take_alias(a, rest, &column->alias, e))
        return false;
    column->text = sql_taken(start, *rest);
    return true;
}

/* Takes what follows the keyword SELECT, up to a compound operator or ORDER BY. */
static bool take_core(struct arena *a, struct slice *rest, struct sql_select *s, struct sql_error *e)
{
    if (!sql_accept(rest, "ALL") && sql_token_is(sql_token_peek(*rest), "DISTINCT"))
        s->distinct = sql_token_next(rest).text;
    do {
        if (!take_column(a, rest, vector_add(a, &s->columns), e))
            return false;
    } while (sql_accept(rest, ","));
    if (sql_accept(rest, "FROM")) {
        struct slice start = *rest;

        if (!take_from_items(a, rest, &s->from_items, e))
            return false;
        s->from = sql_taken(start, *rest);
    }
    if (sql_accept(rest, "WHERE") && !take_expression(rest, &s->where, e))
        return false;
    for (bool more = sql_accept(rest, "GROUP BY"); more; more = sql_accept(rest, ","))
        if (!take_expression(rest, vector_add(a, &s->group_by), e))
            return false;
    if (sql_accept(rest, "HAVING") && !take_expression(rest, &s->having, e))
        return false;
    if (sql_accept(rest, "WINDOW"))
        s->window = take_until(rest, SQL_CLAUSE_KEYWORDS);
    return true;
}

static struct slice take_with(struct slice *rest)
{
    if (!sql_accept(rest, "WITH"))
        return SLICE_NULL;
    sql_accept(rest, "RECURSIVE");
    return take_until(rest, "SELECT VALUES INSERT INTO UPDATE DELETE");
}

bool sql_select_parse(struct arena *a, struct slice query, struct sql_select *out, struct sql_error *e)
{
    struct slice rest = sql_trim(query);

    *out = (struct sql_select){.with = take_with(&rest)};
    if (sql_accept(&rest, "VALUES"))
        out->values = take_until(&rest, SQL_CLAUSE_KEYWORDS);
    else if (!sql_accept(&rest, "SELECT"))
        return sql_fail_expected(e, rest, "SELECT or VALUES");
    else if (!take_core(a, &rest, out, e))
        return false;
    if (sql_token_is(sql_token_peek(rest), "UNION INTERSECT EXCEPT")) {
        out->compound = sql_token_next(&rest).text;
        take_until(&rest, "ORDER LIMIT");
    }
    if (sql_accept(&rest, "ORDER BY"))
        out->order_by = take_until(&rest, "LIMIT");
    if (sql_accept(&rest, "LIMIT"))
        out->limit = take_until(&rest, SQL_CLAUSE_KEYWORDS);
    return rest.len == 0 || sql_fail_expected(e, rest, "the next clause, or the end of the query");
}

/* ---- the tables at any depth ---- */

struct search {
    struct arena *arena;
    VECTOR(const char *) common_tables; /* those that are visible at the current depth */
    int references;
    struct sql_from_items *found;
    struct sql_error *error;
};

static bool search_text(struct search *s, struct slice text);
static bool search_from(struct search *s, struct slice *rest);

static bool is_common_table(const struct search *s, const char *name)
{
    for (int i = 0; i < s->common_tables.n; i++)
        if (sqlite3_stricmp(s->common_tables.v[i], name) == 0)
            return true;
    return false;
}

static bool search_item(struct search *s, const struct sql_from_item *item)
{
    struct slice inside = item->arguments;

    if (++s->references > TABLES_MAX)
        return sql_fail_at(s->error, item->text, "a statement can name at most %d tables", TABLES_MAX);
    if (item->kind == SQL_FROM_LATEST || (item->kind == SQL_FROM_NAME && !is_common_table(s, item->name))) {
        *vector_add(s->arena, s->found) = *item;
        return true;
    }
    return item->kind == SQL_FROM_SUBQUERY && !sql_is_query(inside) ? search_from(s, &inside)
                                                                    : search_text(s, inside);
}

static bool search_from(struct search *s, struct slice *rest)
{
    struct sql_from_items items = {0};

    if (!take_from_items(s->arena, rest, &items, s->error))
        return false;
    for (int i = 0; i < items.n; i++)
        if (!search_item(s, &items.v[i]) || !search_text(s, items.v[i].on))
            return false;
    return true;
}

/* Searches a query or a list of expressions. In SQLite, all names of a WITH are visible in all of its query, even without RECURSIVE. */
static bool search_text(struct search *s, struct slice text)
{
    struct slice after_with = text;
    struct sql_parts with = sql_split_list(s->arena, take_with(&after_with));
    bool is_query = sql_is_query(text), ok = true;

    for (int i = 0; i < with.n; i++)
        *vector_add(s->arena, &s->common_tables) = sql_token_value(s->arena, sql_token_peek(with.v[i]));
    for (struct sql_token t; ok && (t = sql_token_next_group(&text)).kind != SQL_TOKEN_END;) {
        if (t.kind == SQL_TOKEN_GROUP) {
            ok = search_text(s, sql_token_inside(t));
        } else if (sql_token_is(t, "DISTINCT")) {
            sql_accept(&text, "FROM"); /* IS DISTINCT FROM is an operator */
        } else if (sql_token_is(t, "FROM") && is_query) {
            ok = search_from(s, &text);
        } else if (sql_token_is(t, "IN") && !sql_token_is(sql_token_peek(text), "(")) {
            struct sql_from_item item = {.follows_in = true};

            ok = sql_take_table(s->arena, &text, &item, s->error) && search_item(s, &item);
        }
    }
    s->common_tables.n -= with.n;
    return ok;
}

bool sql_find_tables(struct arena *a, struct slice query, struct sql_from_items *out, struct sql_error *e)
{
    return search_text(&(struct search){.arena = a, .found = out, .error = e}, sql_trim(query));
}
