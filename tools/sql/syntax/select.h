/* Splits a SELECT into its clauses, and finds the tables that a statement reads. Expressions stay text, and SQLite checks them.
 *
 * Memory: names are in the arena and have no quotes. Slices point into the user's text, are trimmed, and leave out the keywords of
 *         their clause. An absent part is null.
 * Always: the text must come from sql_statement_parse(), which checks its tokens and limits its length and depth. */
#pragma once
#include "tools/sql/syntax/token.h"

/* An item of a FROM clause, or the table of `x IN table`. */
struct sql_from_item {
    enum sql_from_kind {
        SQL_FROM_NAME,     /* orders, "my-topic", or my-topic.v1, which SQLite understands only in quotes */
        SQL_FROM_LATEST,   /* latest('orders'); `name` is the topic */
        SQL_FROM_FUNCTION, /* hop(…), json_each(…) */
        SQL_FROM_SUBQUERY, /* a SELECT or a join in parentheses; `name` is NULL */
    } kind;
    const char *name;
    const char *alias;      /* NULL: none */
    struct slice text;      /* without the alias */
    struct slice arguments; /* the text in the parentheses */
    bool follows_in;        /* `x IN table`: it can't be given an alias */

    enum sql_join {
        SQL_JOIN_INNER,
        SQL_JOIN_LEFT,
        SQL_JOIN_RIGHT,
        SQL_JOIN_FULL
    } join; /* a comma and CROSS are inner */
    bool is_natural;
    struct slice join_text; /* such as "LEFT JOIN" or ","; null for the first item */
    struct slice on;
    struct slice using; /* without the parentheses */
};
struct sql_from_items {
    VECTOR(struct sql_from_item);
};

struct sql_select_column {
    struct slice text;       /* with the alias */
    struct slice expression; /* without it */
    const char *alias;       /* NULL: none */
    bool is_star;            /* * or table.* */
};

struct sql_select {
    struct slice with;     /* the common table expressions */
    struct slice values;   /* the rows of VALUES; there are no columns then */
    struct slice distinct; /* that keyword */
    VECTOR(struct sql_select_column) columns;
    struct slice from;
    struct sql_from_items from_items;
    struct slice where;
    struct sql_parts group_by;
    struct slice having, window;
    /* The first UNION, INTERSECT or EXCEPT. The fields above describe the SELECT before it. */
    struct slice compound;
    struct slice order_by;
    struct slice limit; /* with its OFFSET */
};

bool sql_is_query(struct slice text); /* it begins with SELECT, WITH or VALUES */
/* Takes the name of a topic, with or without quotes. `place` gets its text. */
const char *sql_take_topic(struct arena *a, struct slice *rest, struct slice *place, struct sql_error *e);
/* Takes an item up to its alias. */
bool sql_take_table(struct arena *a, struct slice *rest, struct sql_from_item *item, struct sql_error *e);

/* Success doesn't mean that SQLite accepts the query. */
bool sql_select_parse(struct arena *a, struct slice query, struct sql_select *out, struct sql_error *e);
/* Adds the items of the kinds NAME and LATEST at any depth, in the order of the text, except those that name a common table expression. */
bool sql_find_tables(struct arena *a, struct slice query, struct sql_from_items *out, struct sql_error *e);
