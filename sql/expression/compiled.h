/* What the files of this folder share. An expression is a tree of functions that compute a value from their operands. Each kind of node
 * has a rule, which checks the types of the operands, converts them, and chooses that function. The two stand side by side. */
#pragma once
#include "sql/expression/expression.h"

/* ---- evaluation ---- */

enum {
    SQL_WORK_MAX = 1 << 30, /* of one evaluation; looking at a byte costs 1 */
    SQL_NODE_WORK = 32,
};

struct sql_evaluation {
    const struct sql_value *row;
    struct sql_context *context;
    struct sql_error *e;
    size_t work;
    bool has_reported, has_compared_null;
    enum sql_ksql_rule waived; /* standard SQL applies in its place */
};

typedef bool sql_evaluator(const struct sql_expression *x, struct sql_evaluation *run, struct sql_value *out);

struct sql_expression {
    sql_evaluator *evaluate;       /* NULL: it reads `value`, or else the slot */
    const struct sql_value *value; /* a constant, or a lambda's parameter */
    int slot;
    bool is_constant;
    bool is_conversion; /* a cast that the user didn't write */
    bool equates_times; /* an = or IN of a one-time query that has texts of times */
    const struct sql_type *type;
    const struct sql_expression **operands;
    struct sql_value *values; /* room for those of the operands, or of a lambda's parameters */
    int n_operands;
    enum sql_node_kind kind;
    struct slice place;
    struct sql_context *context;
    const struct sql_call *call;
    int field;          /* of -> */
    size_t lambda_work; /* of running a body once */
    size_t item_work;   /* of a cast, to find the fields of STRUCTs */
};

static inline bool sql_compute(const struct sql_expression *x, struct sql_evaluation *run,
                               struct sql_value *out)
{
    if (x->evaluate)
        return x->evaluate(x, run, out);
    *out = x->value ? *x->value : run->row[x->slot];
    return true;
}

/* Fails if the evaluation has used up its time or its memory. */
bool sql_spend(const struct sql_expression *x, struct sql_evaluation *run, size_t work);

/* Computes x->values[i], and pays for looking at it. */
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

/* Sets the result, and returns true. */
static inline bool sql_give(struct sql_value *out, struct sql_value value)
{
    *out = value;
    return true;
}

/* After a failure: reports it and gives NULL, if the query wants that. */
bool sql_recover(struct sql_evaluation *run, struct sql_value *out);
bool sql_spend_on_value(const struct sql_expression *x, struct sql_evaluation *run, size_t size);
/* Makes a value of x's type from its items. */
bool sql_make_collection(const struct sql_expression *x, struct sql_evaluation *run, struct sql_value *items,
                         int n, struct sql_value *out);

/* ---- compilation ---- */

enum { SQL_ITEMS_MAX = 4096 }; /* of SELECT and STRUCT() */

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
    const struct sql_parameter *parameters; /* of the lambdas around the node */
    /* The column of the latest path such as a->b[1]->c that ends in no STRUCT. */
    const struct sql_node *picked;
    size_t n_nodes; /* compiled so far */
};

/* It sets x->type, and how x is evaluated. The operands are compiled already, except those of a call. */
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
/* Copies it. */
void sql_set_constant(struct sql_expression *x, const struct sql_type *type, struct sql_value value);
const struct sql_expression *sql_compile_node(struct sql_compiler *c, const struct sql_node *node);
bool sql_check_type_size(struct sql_compiler *c, const struct sql_expression *x);
/* Makes x a constant if its operands are constants, and that is cheap. False: its evaluation fails. */
bool sql_fold(struct sql_expression *x, struct sql_error *e);

/* Puts a cast around *x, unless it has that type. A constant that doesn't fit is an error at once. */
bool sql_convert(struct sql_compiler *c, const struct sql_expression **x, const struct sql_type *type);
/* The same, but only if it widens to that kind. */
bool sql_require(struct sql_compiler *c, const struct sql_expression **x, enum sql_kind kind);
/* The same, by the rules of sql_compile_as(). */
bool sql_assign(struct sql_compiler *c, const struct sql_expression **x, const struct sql_type *type);
/* sql_type_common(), until the query has spent too much time on that. */
const struct sql_type *sql_unite(struct sql_compiler *c, const struct sql_type *x, const struct sql_type *y);
bool sql_check_typing_work(struct sql_compiler *c, struct slice place); /* fails if it has */
/* Like sql_unite(), but the literals in x adapt to `type`: '1' to a number, 1 to a STRING. */
const struct sql_type *sql_widen(struct sql_compiler *c, const struct sql_type *type,
                                 const struct sql_expression *x);
/* Says that x doesn't go with `type`, and what to do. */
bool sql_fail_mixed(struct sql_compiler *c, const struct sql_type *type, const struct sql_expression *x);

/* ---- names ---- */

/* Finds the name that the user may have meant. Begin with just `name`. */
struct sql_suggestion {
    const char *name, *best;
    int distance;
};
void sql_suggest(struct sql_suggestion *s, const char *candidate);
/* The index of the field that an SQL_NODE_FIELD names in `type`; -1: an error. */
int sql_find_field(struct arena *a, const struct sql_type *type, const struct sql_node *node,
                   struct sql_error *e);
/* The field at the end of a path such as a->b[1]->c. Its type is NULL if the node is no such path. */
struct sql_field sql_resolve_path(const struct sql_scope *scope, const struct sql_node *node);
bool sql_qualifier_fits(struct sql_name qualifier, const struct sql_scope_column *column);
