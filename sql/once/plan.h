/* The planner of one-time queries: resolves a query's names, checks its types, and builds its tree of steps
 * (step.h). plan.c handles the clauses of SELECT, plan_from.c the sources and conditions, and plan_terms.c
 * the expressions. A *slot* is an index into the one row that all steps share.
 *
 * Memory: everything is allocated in the query's arena. Planning fails if that arena, or the number of steps
 *         or slots, grows too large.
 * Always: slots are numbered in the order of planning. So a subquery's own slots have higher numbers than the
 *         slots of outer queries that the subquery reads. */
#pragma once
#include "sql/once/step.h"

/* The surroundings of a SELECT within the whole query. For the outermost SELECT, only the first two fields
 * are set. */
struct once_setting {
    struct once_query *query;
    struct sql_error *error;
    const struct sql_scope *outer;
    const struct once_with *with;   /* the last query of a WITH clause that this SELECT can refer to */
    struct once_subquery *subquery; /* the innermost subquery of an expression that contains this SELECT */
    /* The length of the query's row, in values, before the planning of `subquery` began. The values at lower
     * indexes belong to outer queries. */
    int outer_slots;
    /* The summed depths of the syntax trees of the WITH queries that contain this SELECT. */
    int depth;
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

/* The state of one SELECT while it is planned. */
struct once_block {
    struct sql_scope scope; /* must be the first field, so that the scope's callback can find the block */
    struct once_setting at;
    const struct sql_select *select;
    struct once_step *step;  /* the last step that has been planned so far */
    struct once_slots times; /* the row's indexes of the ROWTIME of each source that isn't a table */
    struct sql_items items;  /* the SELECT list, with its stars expanded */
    int first_slot;

    /* The steps for GROUP BY and for table functions; NULL until they are needed. */
    struct once_step *group, *explode;
    /* The index in the row at which the values that are computed after GROUP BY begin. Of this SELECT's
     * values at lower indexes, only the group's keys remain readable. */
    int first_grouped_slot;
    /* Expressions whose values some step already stores in the row, each with its index there: the terms of
     * GROUP BY, and function calls. */
    VECTOR(struct once_known {
        const struct sql_node *node;
        int slot;
    })
    known;
    /* Which constructs are allowed in the expression that is being compiled. */
    struct once_clause {
        bool is_grouped, has_aliases, has_over, has_table_functions;
    } clause;
};

bool once_check_limits(const struct once_setting *at, struct slice place);
bool once_plan_from(struct once_block *b); /* Plans the FROM clause and the WHERE clause. */

bool once_supply(struct sql_scope *scope, const struct sql_node *node, const struct sql_expression **out,
                 struct sql_error *e);
struct once_term once_make_term(const struct once_setting *at, const struct sql_expression *x);
bool once_compile(struct once_block *b, const struct sql_node *node, struct once_term *out);
bool once_compile_condition(struct once_block *b, const struct sql_node *node, struct once_term *out);
void once_set_order(struct once_term *key, const struct sql_order_term *order);
/* Casts the compiled expressions x and y to their common type. `place` is the text that an error points
 * to. */
bool once_unify(const struct once_setting *at, struct once_term *x, struct once_term *y, struct slice place);
/* Sets *index to the item of the SELECT list whose alias `node` names, or to -1. Fails if the name is
 * ambiguous. */
bool once_find_alias(const struct once_block *b, const struct sql_node *node, int *index);
