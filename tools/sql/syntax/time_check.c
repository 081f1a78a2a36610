#include "tools/sql/syntax/time_check.h"
#include "tools/sql/syntax/functions.h"
#include "tools/sql/syntax/select.h"

#define COMPARISONS "= == != <> < <= > >= IS IN BETWEEN LIKE GLOB REGEXP"

enum { TIME_NAMES_MAX = 64 };

struct operand {
    enum { OPERAND_UNKNOWN, OPERAND_TIME, OPERAND_TEXT } type;
    struct slice text;
};

struct check {
    struct arena *arena;
    /* The columns that hold times, and the aliases of times so far. */
    struct slice time_names[TIME_NAMES_MAX];
    int n_time_names;
    struct sql_error *error;
};

static bool check_operands(struct check *c, struct slice rest, struct operand *first);

static void add_time_name(struct check *c, struct slice name)
{
    if (c->n_time_names < TIME_NAMES_MAX)
        c->time_names[c->n_time_names++] = name;
}

static bool is_time_name(const struct check *c, struct slice name)
{
    for (int i = 0; i < c->n_time_names; i++)
        if (sql_same_tokens(c->time_names[i], name))
            return true;
    return false;
}

/* Checks the arguments of one of our functions: a time, except in ago(), and then intervals. */
static bool check_literals(struct check *c, struct sql_token function, struct slice inside)
{
    struct sql_parts arguments = sql_split_list(c->arena, inside);

    for (int i = 0; i < arguments.n; i++) {
        struct sql_token t = sql_token_peek(arguments.v[i]);
        bool is_time = i == 0 && !sql_token_is(function, "ago");
        int64_t ms;

        bool is_checked = t.kind == SQL_TOKEN_STRING || (t.kind == SQL_TOKEN_NUMBER && !is_time);
        if (!is_checked || t.text.len != arguments.v[i].len)
            continue;
        const char *text = sql_token_value(c->arena, t);
        if (is_time && !sql_date_parse(SLICE(text), &ms))
            return sql_fail_at(c->error, t.text,
                               "this must be a date such as '2026-12-28' or '2026-12-28T10:00:00+01:00'");
        if (!is_time && !sql_interval_parse(SLICE(text), &ms))
            return sql_fail_at(c->error, t.text, "this must be an interval " SQL_INTERVAL_ADVICE);
    }
    return true;
}

static bool check_call(struct check *c, struct sql_token function, struct slice inside,
                       struct operand *result)
{
    struct operand argument;

    if (sql_token_is(function, "ago millis iso tumble hop") && !check_literals(c, function, inside))
        return false;
    if (sql_token_is(function, "strftime") && sql_take_expression(&inside).p)
        sql_accept(&inside, ","); /* the format comes before the time */
    if (!check_operands(c, inside, &argument))
        return false;
    if (sql_token_is(function, "date time datetime strftime julianday unixepoch") &&
        argument.type == OPERAND_TIME)
        return sql_fail_at(c->error, argument.text,
                           "SQLite's date functions don't take milliseconds; put iso() around this time");
    if (sql_token_is(function, "now ago millis tumble"))
        result->type = OPERAND_TIME;
    else if (sql_token_is(function, "iso date time datetime strftime"))
        result->type = OPERAND_TEXT;
    else if (sql_token_is(function, "min max"))
        result->type = argument.type;
    return true;
}

/* Takes a literal, a column, a call or parentheses. Any other token, such as a keyword, counts as an unknown operand. */
static bool take_term(struct check *c, struct slice *rest, struct operand *term)
{
    struct sql_token t = sql_token_next_group(rest);

    term->type = OPERAND_UNKNOWN;
    if (t.kind == SQL_TOKEN_GROUP)
        return check_operands(c, sql_token_inside(t), term);
    if (sql_token_is_name(t) && !sql_token_is(t, "WHERE HAVING ON WHEN AND OR NOT") &&
        sql_token_is(sql_token_peek(*rest), "("))
        return check_call(c, t, sql_token_inside(sql_token_next_group(rest)), term);
    if (sql_accept(rest, "."))
        t = sql_token_next_group(rest);
    if (t.kind == SQL_TOKEN_STRING || sql_token_is(t, "CURRENT_DATE CURRENT_TIME CURRENT_TIMESTAMP"))
        term->type = OPERAND_TEXT;
    else if (sql_token_is_name(t) && is_time_name(c, t.text))
        term->type = OPERAND_TIME;
    return true;
}

/* Takes terms and the operators between them that bind more tightly than a comparison. A time plus or minus something is a time. */
static bool take_operand(struct check *c, struct slice *rest, struct operand *operand)
{
    struct slice start = *rest;
    struct operand term;
    int64_t ms;

    if (!take_term(c, rest, operand))
        return false;
    while (sql_token_is(sql_token_peek(*rest), "+ - * / % || -> ->>")) {
        struct sql_token symbol = sql_token_next(rest);

        if (!take_term(c, rest, &term))
            return false;
        if (sql_token_is(symbol, "+ -") && operand->type == OPERAND_TIME && term.type == OPERAND_TEXT)
            return sql_fail_at(c->error, sql_taken(start, *rest),
                               "text can't be added to a time or subtracted from it; write ago('1 hour'), or "
                               "a number of milliseconds");
        if (sql_token_is(symbol, "||"))
            operand->type = OPERAND_TEXT;
        else if (!sql_token_is(symbol, "+ -") || operand->type != OPERAND_TIME)
            operand->type = OPERAND_UNKNOWN;
    }
    operand->text = sql_taken(start, *rest);
    if (sql_date_parse(operand->text, &ms)) /* without quotes, SQLite would subtract the month and the day */
        operand->type = OPERAND_TEXT;
    return true;
}

static bool take_right_side(struct check *c, struct slice *rest, struct operand left)
{
    struct operand right;

    if (!take_operand(c, rest, &right))
        return false;
    if (left.type == OPERAND_UNKNOWN || right.type == OPERAND_UNKNOWN || left.type == right.type)
        return true;
    return sql_fail_at(c->error, left.type == OPERAND_TEXT ? left.text : right.text,
                       "a time is a number of milliseconds, and can't be compared with text; write "
                       "millis('2026-12-28T10:00') or ago('1 hour')");
}

/* Takes the rest of a comparison, if one follows. */
static bool take_comparison(struct check *c, struct slice *rest, struct operand left)
{
    sql_accept(rest, "NOT");
    if (!sql_token_is(sql_token_peek(*rest), COMPARISONS))
        return true;
    bool is_between = sql_token_is(sql_token_next(rest), "BETWEEN");
    sql_accept(rest, "NOT");
    if (!take_right_side(c, rest, left))
        return false;
    return !is_between || !sql_accept(rest, "AND") || take_right_side(c, rest, left);
}

/* Checks a query or a list of expressions. */
static bool check_operands(struct check *c, struct slice rest, struct operand *first)
{
    bool is_query = sql_is_query(rest);
    struct operand operand;

    *first = (struct operand){0};
    sql_accept(&rest, "SELECT");
    while (rest.len > 0) {
        if (!take_operand(c, &rest, &operand))
            return false;
        if (!first->text.p)
            *first = operand;
        if (is_query && operand.type == OPERAND_TIME && sql_accept(&rest, "AS")) {
            struct slice alias = sql_token_next_group(&rest).text;

            /* After `millis(paid) AS paid`, the name still means the field. */
            if (!sql_find(operand.text, arena_str(c->arena, alias)).p)
                add_time_name(c, alias);
        } else if (!take_comparison(c, &rest, operand)) {
            return false;
        }
    }
    return true;
}

bool sql_check_times(struct arena *a, struct slice query, struct sql_error *e)
{
    struct check c = {.arena = a, .error = e};
    struct operand first;

    add_time_name(&c, SLICE("timestamp"));
    if (sql_find(query, "hop (").p) {
        add_time_name(&c, SLICE("window_start"));
        add_time_name(&c, SLICE("window_end"));
    }
    return check_operands(&c, query, &first);
}
