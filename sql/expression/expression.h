/* Resolves the names of an expression, checks its types, and evaluates it. Every kind of query uses this, so they agree.
 *
 * Memory: an expression lies in its context's arena. Its values lie in the scratch arena, or point into the row.
 * Always: an error of evaluation has the expression's place, and no value. One evaluation takes limited time and memory. */
#pragma once
#include "sql/functions/function.h"
#include "sql/syntax/tree.h"

/* What a query asks of a source's column, beyond naming it. Only then does the query miss a field that the source's types lack. */
struct sql_demand {
    bool is_in_star; /* a star stands for the column, and so for the whole record */
    bool is_whole;   /* the query takes a STRUCT of the column as a whole, and not only single fields */
};

/* A row is an array of values, and a slot is an index into it. */
struct sql_scope_column {
    const char *qualifier; /* the `text` of its source's alias or name; NULL: none */
    struct sql_field field;
    int slot;
    bool is_hidden; /* SELECT * leaves it out */
    bool is_time; /* a BIGINT such as ROWTIME, which may be compared with a TIMESTAMP or a date in a string */
    struct sql_demand *demand; /* compiling sets it; NULL: nobody wants to know */
};

struct sql_expression;
struct sql_scope {
    struct sql_context *context;
    VECTOR(struct sql_scope_column) columns;
    /* Has the names that this scope lacks, with slots of the same row; NULL: none. */
    const struct sql_scope *outer;
    /* Sees each node before its operands, except those that use a lambda's parameter. It may set *out, usually to a slot: so a query
     * supplies its aggregates, terms of GROUP BY, table functions and subqueries, which are errors otherwise. NULL: it supplies none. */
    bool (*supply)(struct sql_scope *scope, const struct sql_node *node, const struct sql_expression **out,
                   struct sql_error *e);
};

/* Finds the column that an SQL_NODE_COLUMN names. If there is none, the error suggests a similar name. */
const struct sql_scope_column *sql_scope_find(const struct sql_scope *scope, const struct sql_node *column,
                                              struct sql_error *e);
/* True for a column with `is_time`, also after MIN or MAX, or with milliseconds added or subtracted. */
bool sql_node_is_time(const struct sql_scope *scope, const struct sql_node *node);
/* True if the expressions are the same once their columns are resolved. */
bool sql_nodes_equal(const struct sql_scope *scope, const struct sql_node *x, const struct sql_node *y);
/* The first call of a function of this kind that has no OVER, outside subqueries. NULL: there is none, or `node` is NULL. */
const struct sql_node *sql_find_call(const struct sql_node *node, enum sql_function_kind kind);
/* Expands the stars of SELECT, and gives each item an alias as ksqlDB does: ID, O_ID in a join, KSQL_COL_0. */
bool sql_expand_items(const struct sql_scope *scope, const struct sql_items *items, struct sql_items *out,
                      struct sql_error *e);

const struct sql_expression *sql_compile(struct sql_scope *scope, const struct sql_node *node,
                                         struct sql_error *e);
/* The same, but it must widen to `type`, or be a literal that converts to it. */
const struct sql_expression *sql_compile_as(struct sql_scope *scope, const struct sql_node *node,
                                            const struct sql_type *type, struct sql_error *e);
const struct sql_expression *sql_expression_slot(struct sql_context *c, int slot,
                                                 const struct sql_type *type);

/* The call of an aggregate or a table function, whose arguments have the types that it wants. */
struct sql_compiled_call {
    struct sql_call call;
    const struct sql_expression **arguments;
};
const struct sql_compiled_call *sql_compile_call(struct sql_scope *scope, const struct sql_node *node,
                                                 struct sql_error *e);

const struct sql_type *sql_expression_type(const struct sql_expression *x);
const struct sql_value *sql_expression_constant(const struct sql_expression *x); /* NULL: it isn't constant */
struct slice sql_expression_place(const struct sql_expression *x);
int sql_expression_as_slot(const struct sql_expression *x); /* -1: it is more than a slot */
void sql_expression_mark_slots(const struct sql_expression *x, bool *is_used); /* sets those that it reads */
bool sql_expression_is_volatile(const struct sql_expression *x); /* the same row may give another value */
/* Of a comparison: converted to the type in which it is compared, unless both are exact numbers. */
const struct sql_expression *sql_expression_operand(const struct sql_expression *x, int index);

bool sql_evaluate(const struct sql_expression *x, const struct sql_value *row, struct sql_value *out,
                  struct sql_error *e);
/* The value that the expression would have if standard SQL applied in place of one rule. It reports nothing; a failure gives NULL. */
struct sql_value sql_evaluate_without(enum sql_ksql_rule rule, const struct sql_expression *x,
                                      const struct sql_value *row);
