/* The internals of compiled SQL expressions, which the files of this folder share.
 * A compiled expression is a tree. Each node has an *evaluator*: a C function that computes the node's value
 * from its operands. Each kind of syntax node has a *rule*: a C function that checks the types of the
 * operands, converts the operands, and chooses the evaluator. A rule and its evaluators are in the same file.
 * *Work* is an estimate of CPU time, which is counted so that no expression runs for too long. */
#pragma once
#include "sql/expression/expression.h"

/* ---- evaluation ---- */

enum {
    /* The limit on the estimated CPU cost of evaluating one expression for one row. Looking at one byte costs
     * 1. */
    SQL_WORK_MAX = 1 << 30,
    SQL_NODE_WORK = 32,
};

struct sql_evaluation {
    const struct sql_value *row;
    struct sql_context *context;
    struct sql_error *e;
    size_t work;
    bool has_reported, has_compared_null;
    /* One of ksqlDB's deviations from standard SQL that this evaluation turns off, to find out what standard
     * SQL would give. SQL_KSQL_NONE in a normal evaluation. */
    enum sql_ksql_rule waived;
};

typedef bool sql_evaluator(const struct sql_expression *x, struct sql_evaluation *run, struct sql_value *out);

struct sql_expression {
    /* The function that computes this node's value. NULL if there is nothing to compute. The node is then a
     * constant or a lambda's parameter, whose current value is in `*value`. Or, if `value` is NULL too, the
     * node just reads the input row's value at index `slot`, as for a column. */
    sql_evaluator *evaluate;
    /* Points to the value of a constant, or to the current value of a lambda's parameter; NULL for other
     * nodes. */
    const struct sql_value *value;
    int slot;
    bool is_constant;
    bool is_conversion; /* the node is an implicit cast, which the user didn't write */
    /* The node is an =, <> or IN of a one-time query, and compares strings that hold timestamps. */
    bool equates_times;
    const struct sql_type *type;
    const struct sql_expression **operands;
    struct sql_value *values; /* room for the values of the operands, or of a lambda's parameters */
    int n_operands;
    enum sql_node_kind kind;
    struct slice place;
    struct sql_context *context;
    const struct sql_call *call;
    int field;          /* for the operator ->: the index of the STRUCT's field */
    size_t lambda_work; /* the estimated cost of running the bodies of this call's lambdas once */
    /* For a cast: the estimated cost, for each item of the value, of finding the fields of STRUCTs by
     * name. */
    size_t item_work;
};

static inline bool sql_compute(const struct sql_expression *x, struct sql_evaluation *run,
                               struct sql_value *out)
{
    if (x->evaluate)
        return x->evaluate(x, run, out);
    *out = x->value ? *x->value : run->row[x->slot];
    return true;
}

/* Adds `work`, an estimate of CPU time, to the cost of the current evaluation. Fails if the evaluation has
 * exceeded its limit on that cost or on memory. */
bool sql_spend(const struct sql_expression *x, struct sql_evaluation *run, size_t work);

/* Evaluates operand `i` into x->values[i], and adds the size of that value to the evaluation's cost. */
static inline bool sql_compute_operand(const struct sql_expression *x, struct sql_evaluation *run, int i)
{
    return sql_compute(x->operands[i], run, &x->values[i]) &&
           (x->values[i].kind < SQL_STRING || sql_spend(x, run, sql_value_size(&x->values[i])));
}

static inline bool sql_compute_operands(const struct sql_expression *x, struct sql_evaluation *run)
{
    for (int i = 0; i < x->n_operands; i++)
        if (!sql_compute_operand(x, run, i))
            return false;
    return true;
}

/* Sets *out to `value`, and returns true, so that an evaluator can end with `return sql_give(…)`. */
static inline bool sql_give(struct sql_value *out, struct sql_value value)
{
    *out = value;
    return true;
}

/* Lets an evaluation continue after a part of the expression has failed, by using SQL's NULL for that part,
 * as ksqlDB does. Passes the evaluation's first error to the context's `report` callback, sets *out to NULL,
 * and returns true. Returns false, so that the whole evaluation fails, if the context has no such callback,
 * or if the evaluation is out of time or memory. */
bool sql_recover(struct sql_evaluation *run, struct sql_value *out);
bool sql_spend_on_value(const struct sql_expression *x, struct sql_evaluation *run, size_t size);
/* Builds an ARRAY, MAP or STRUCT of x's type from `n` items. */
bool sql_make_collection(const struct sql_expression *x, struct sql_evaluation *run, struct sql_value *items,
                         int n, struct sql_value *out);

/* ---- compilation ---- */

enum { SQL_ITEMS_MAX = 4096 }; /* the most items in a SELECT list or in STRUCT() */

struct sql_parameter {
    const char *name;
    const struct sql_type *type;
    const struct sql_value *value;
    const struct sql_parameter *outer;
};

struct sql_compiler {
    struct sql_scope *scope;
    struct arena *arena;
    struct sql_error *e;
    /* The parameters of the lambdas that enclose the node being compiled. */
    const struct sql_parameter *parameters;
    /* The column at the start of the path that was compiled last, such as `a` in a->b[1]->c, if that path
     * doesn't end in a STRUCT. The query needs only one field of that column, so this mention doesn't count
     * as a use of the whole column (struct sql_demand). */
    const struct sql_node *picked;
    size_t n_nodes; /* the number of nodes that are compiled so far */
};

/* A rule compiles one kind of syntax node: it sets x->type, and chooses how x is evaluated. The operands are
 * compiled before the rule runs, except for the arguments of a function call. */
typedef bool sql_rule(struct sql_compiler *c, const struct sql_node *node, struct sql_expression *x);
sql_rule sql_rule_literal, sql_rule_cast;                                                   /* convert.c */
sql_rule sql_rule_arithmetic;                                                               /* arithmetic.c */
sql_rule sql_rule_comparison, sql_rule_in, sql_rule_is_null, sql_rule_logic, sql_rule_case; /* condition.c */
sql_rule sql_rule_like;                                                                     /* like.c */
sql_rule sql_rule_constructor, sql_rule_field, sql_rule_index;                              /* collection.c */
sql_rule sql_rule_call, sql_rule_concat;                                                    /* call.c */
sql_rule sql_rule_lambda_call;                                                              /* lambda.c */

struct sql_expression *sql_expression_new(struct sql_context *c, enum sql_node_kind kind, struct slice place,
                                          int n_operands);
/* Turns x into a constant with a copy of `value`. */
void sql_set_constant(struct sql_expression *x, const struct sql_type *type, struct sql_value value);
const struct sql_expression *sql_compile_node(struct sql_compiler *c, const struct sql_node *node);
bool sql_check_type_size(struct sql_compiler *c, const struct sql_expression *x);
/* Constant folding: replaces x by its value, if all its operands are constants and the query hasn't spent too
 * much time on folding. Returns false if evaluating x fails. */
bool sql_fold(struct sql_expression *x, struct sql_error *e);

/* Wraps *x in a cast to `type`, unless *x has that type already. If *x is a constant that doesn't fit the
 * type, the function fails at once. */
bool sql_convert(struct sql_compiler *c, const struct sql_expression **x, const struct sql_type *type);
/* Converts *x to `kind`, like sql_convert(), but fails unless the conversion is an implicit widening, such as
 * INTEGER to BIGINT. */
bool sql_require(struct sql_compiler *c, const struct sql_expression **x, enum sql_kind kind);
/* Converts *x to `type`, like sql_convert(), but fails unless *x widens to the type or is a literal that
 * converts to it. */
bool sql_assign(struct sql_compiler *c, const struct sql_expression **x, const struct sql_type *type);
/* Returns the narrowest type to which both x and y convert without a CAST. Returns NULL if there is no such
 * type, or once compiling the query has spent too much time on finding such common types. */
const struct sql_type *sql_unite(struct sql_compiler *c, const struct sql_type *x, const struct sql_type *y);
/* Fails if the query has spent too much time on finding common types. */
bool sql_check_typing_work(struct sql_compiler *c, struct slice place);
/* Returns a type that can hold both the values of `type` and the value of the expression x, or NULL if there
 * is none. Unlike with sql_unite(), the literals in x adapt to `type`: '1' may become a number, and 1 a
 * STRING. */
const struct sql_type *sql_widen(struct sql_compiler *c, const struct sql_type *type,
                                 const struct sql_expression *x);
/* Fails with a message that says that x is incompatible with `type`, and what the user can do. */
bool sql_fail_mixed(struct sql_compiler *c, const struct sql_type *type, const struct sql_expression *x);

/* ---- names ---- */

/* The search for the name that a user may have meant by a misspelled `name`. Set only `name`, and call
 * sql_suggest() for each candidate. */
struct sql_suggestion {
    const char *name, *best;
    int distance;
};
void sql_suggest(struct sql_suggestion *s, const char *candidate);
/* Returns the index of the field of the STRUCT `type` that an SQL_NODE_FIELD names. Returns -1 after an
 * error. */
int sql_find_field(struct arena *a, const struct sql_type *type, const struct sql_node *node,
                   struct sql_error *e);
/* Returns the field at the end of a path such as a->b[1]->c. The field's type is NULL if the node is no such
 * path. */
struct sql_field sql_resolve_path(const struct sql_scope *scope, const struct sql_node *node);
bool sql_qualifier_fits(struct sql_name qualifier, const struct sql_scope_column *column);
