/* Resolves the names of a query, checks its types, and builds its steps. plan.c has the clauses of SELECT, plan_from.c the sources and
 * conditions, and plan_terms.c the expressions.
 *
 * Memory: all lies in the query's arena. Planning ends with an error if that, or the number of steps or slots, grows too much.
 * Always: slots are numbered in the order of planning. So a subquery's own are higher than those that it reads of outer queries. */
#pragma once
#include "sql/once/step.h"

/* Where a SELECT stands. At the top, only the first two fields are set. */
struct once_setting {
    struct once_query *query;
    struct sql_error *error;
    const struct sql_scope *outer;
    const struct once_with *with;   /* the last query of WITH that it sees */
    struct once_subquery *subquery; /* the innermost one in an expression around it */
    int outer_slots;                /* how many slots there were before that */
    int depth;                      /* of the trees of WITH that it is in */
};

struct once_with {
    const struct sql_named_query *named;
    const struct sql_scope *outer;
    const struct once_with *previous;
};

struct once_relation {
    struct once_step *step;
    VECTOR(struct sql_scope_column) columns;
};
bool once_plan(struct once_setting at, const struct sql_select *select, struct once_relation *out);

/* ---- within the planner ---- */

/* One SELECT while it is planned. */
struct once_block {
    struct sql_scope scope; /* first, for its callback */
    struct once_setting at;
    const struct sql_select *select;
    struct once_step *step;  /* the last one so far */
    struct once_slots times; /* the ROWTIME of each source that is no table */
    struct sql_items items;  /* without stars */
    int first_slot;

    struct once_step *group, *explode; /* NULL: none yet */
    int first_grouped_slot; /* of the block's slots before this one, only the keys outlast the grouping */
    /* Expressions whose values are in slots: terms of GROUP BY, and calls. */
    VECTOR(struct once_known {
        const struct sql_node *node;
        int slot;
    })
    known;
    /* What the expression that is being compiled may have. */
    struct once_clause {
        bool is_grouped, has_aliases, has_over, has_table_functions;
    } clause;
};

bool once_check_limits(const struct once_setting *at, struct slice place);
bool once_plan_from(struct once_block *b); /* and WHERE */

bool once_supply(struct sql_scope *scope, const struct sql_node *node, const struct sql_expression **out,
                 struct sql_error *e);
struct once_term once_make_term(const struct once_setting *at, const struct sql_expression *x);
bool once_compile(struct once_block *b, const struct sql_node *node, struct once_term *out);
bool once_compile_condition(struct once_block *b, const struct sql_node *node, struct once_term *out);
void once_set_order(struct once_term *key, const struct sql_order_term *order);
/* Casts both terms to one type. `place` is for the error. */
bool once_unify(const struct once_setting *at, struct once_term *x, struct once_term *y, struct slice place);
/* Sets *index to the item that has this name, or to -1. */
bool once_find_alias(const struct once_block *b, const struct sql_node *node, int *index);
