/* Compiles SQL expressions (resolves their names and checks their types), and evaluates them. Every kind of
 * query uses this module, so all kinds compute the same values.
 * A row is an array of values, and a *slot* is an index into that array. A *scope* lists the columns that an
 * expression may name.
 *
 * Memory: a compiled expression is allocated in the arena of its `struct sql_context`. Computed values are in
 *         the context's scratch arena, or point into the row.
 * Always: the error of a failed evaluation points to the expression in the SQL text, and contains no data.
 *         One evaluation takes limited time and memory. */
#pragma once
#include "sql/functions/function.h"
#include "sql/syntax/tree.h"

/* Says whether a query needs all fields of a column, or only the fields that it names. That matters if the
 * columns were inferred, because a later record may have a field that they lack. Such a field counts as
 * missing from the query's result only if one of these flags is set. */
struct sql_demand {
    bool is_in_star; /* the column is selected by a star, so the query wants every field of the record */
    bool is_whole;   /* the query takes a STRUCT of the column as a whole, and not only single fields */
};

/* A column that an expression may name. `slot` is the index of the column's value in the row. */
struct sql_scope_column {
    /* The alias or name of the column's stream or table, as in `sql_name.text`; NULL if there is none. */
    const char *qualifier;
    struct sql_field field;
    int slot;
    bool is_hidden; /* SELECT * leaves this column out */
    bool is_time; /* a BIGINT such as ROWTIME, which may be compared with a TIMESTAMP or a date in a string */
    /* The compiler notes here whether the query uses the column as a whole; NULL if nobody needs to know. */
    struct sql_demand *demand;
    /* The column's topic, if that has no records from which to infer its real columns; otherwise NULL. */
    const char *empty_topic;
};

struct sql_expression;
struct sql_scope {
    struct sql_context *context;
    VECTOR(struct sql_scope_column) columns;
    /* The enclosing scope, which is searched for names that this scope lacks. Both scopes have slots of the
     * same row. NULL if there is no enclosing scope. */
    const struct sql_scope *outer;
    /* An optional hook with which a query supplies the values of its aggregates, GROUP BY terms, table
     * functions and subqueries. Without the hook, those nodes are errors.
     * The compiler calls the hook for each node before compiling the node's operands, except for nodes that
     * use a lambda's parameter. The hook may set *out to the node's compiled form, which usually just reads a
     * slot. */
    bool (*supply)(struct sql_scope *scope, const struct sql_node *node, const struct sql_expression **out,
                   struct sql_error *e);
};

/* Finds the column that an SQL_NODE_COLUMN names. If there is none, the error suggests a similar name. */
const struct sql_scope_column *sql_scope_find(const struct sql_scope *scope, const struct sql_node *column,
                                              struct sql_error *e);
/* Returns true if the node is a column with `is_time`, such as ROWTIME, or MIN or MAX of such a column, or
 * such a column plus or minus milliseconds. */
bool sql_node_is_time(const struct sql_scope *scope, const struct sql_node *node);
/* True if the expressions are the same once their columns are resolved. */
bool sql_nodes_equal(const struct sql_scope *scope, const struct sql_node *x, const struct sql_node *y);
/* Returns the first call, within `node`, of a function of this kind. Calls with OVER and calls in subqueries
 * don't count. Returns NULL if there is no such call, or if `node` is NULL. */
const struct sql_node *sql_find_call(const struct sql_node *node, enum sql_function_kind kind);
/* Expands the stars of a SELECT list, and names each item as ksqlDB does: for example ID for a column, O_ID
 * for a column in a join, and KSQL_COL_0 for an expression. */
bool sql_expand_items(const struct sql_scope *scope, const struct sql_items *items, struct sql_items *out,
                      struct sql_error *e);

const struct sql_expression *sql_compile(struct sql_scope *scope, const struct sql_node *node,
                                         struct sql_error *e);
/* Like sql_compile(), but converts the result to `type`. Fails unless the expression widens to that type, or
 * is a literal that converts to it. */
const struct sql_expression *sql_compile_as(struct sql_scope *scope, const struct sql_node *node,
                                            const struct sql_type *type, struct sql_error *e);
const struct sql_expression *sql_expression_slot(struct sql_context *c, int slot,
                                                 const struct sql_type *type);

/* A compiled call of an aggregate or a table function. The arguments are already converted to the types that
 * the function takes. */
struct sql_compiled_call {
    struct sql_call call;
    const struct sql_expression **arguments;
};
const struct sql_compiled_call *sql_compile_call(struct sql_scope *scope, const struct sql_node *node,
                                                 struct sql_error *e);

const struct sql_type *sql_expression_type(const struct sql_expression *x);
/* Returns the expression's value if that is constant, and otherwise NULL. */
const struct sql_value *sql_expression_constant(const struct sql_expression *x);
struct slice sql_expression_place(const struct sql_expression *x);
/* If the expression only reads one value of the input row, returns that value's index in the row. Otherwise
 * returns -1. */
int sql_expression_as_slot(const struct sql_expression *x);
/* Sets is_used[i] to true for each index i of the input row that the expression reads. */
void sql_expression_mark_slots(const struct sql_expression *x, bool *is_used);
/* Returns true if evaluating the expression twice on the same row may give different values. */
bool sql_expression_is_volatile(const struct sql_expression *x);
/* Returns an operand of the comparison x. The operand is already converted to the type in which the two sides
 * are compared, unless both sides are exact numbers. */
const struct sql_expression *sql_expression_operand(const struct sql_expression *x, int index);

bool sql_evaluate(const struct sql_expression *x, const struct sql_value *row, struct sql_value *out,
                  struct sql_error *e);
/* Evaluates the expression on `row` with `rule`, one of ksqlDB's deviations from standard SQL, turned off. So
 * the result is what standard SQL would give. Reports no errors: a failed evaluation gives SQL's NULL. */
struct sql_value sql_evaluate_without(enum sql_ksql_rule rule, const struct sql_expression *x,
                                      const struct sql_value *row);
