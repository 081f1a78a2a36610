/* Compiles a tree by the rules of its nodes, folds constants, and keeps an evaluation within its limits. */
#include "sql/expression/compiled.h"

enum {
    SCRATCH_BYTES_MAX = 256 << 20,
    FOLDING_WORK_MAX = 32 << 20, /* for a whole query; this also limits the memory of its constants */
    ERROR_WORK = 1024,           /* what formatting the message of a recovered error costs */
};

bool sql_spend(const struct sql_expression *x, struct sql_evaluation *run, size_t work)
{
    run->work += work;
    if (run->work > SQL_WORK_MAX)
        return sql_fail_at(run->e, x->place, "the expression takes too many steps for one row");
    if (run->context->scratch.used > SCRATCH_BYTES_MAX)
        return sql_fail_at(run->e, x->place, "the expressions need more than %d MiB for one row",
                           SCRATCH_BYTES_MAX >> 20);
    return true;
}

bool sql_spend_on_value(const struct sql_expression *x, struct sql_evaluation *run, size_t size)
{
    return sql_spend(x, run, size) &&
           (size <= SQL_VALUE_BYTES_MAX ||
            sql_fail_at(run->e, x->place, "the value has more than %d MiB", SQL_VALUE_BYTES_MAX >> 20));
}

bool sql_recover(struct sql_evaluation *run, struct sql_value *out)
{
    run->work += ERROR_WORK;
    if (!run->context->report || run->work > SQL_WORK_MAX || run->context->scratch.used > SCRATCH_BYTES_MAX)
        return false;
    if (!run->has_reported)
        run->context->report(run->context, run->e);
    run->has_reported = true;
    return sql_give(out, SQL_NULL_VALUE);
}

bool sql_evaluate(const struct sql_expression *x, const struct sql_value *row, struct sql_value *out,
                  struct sql_error *e)
{
    struct sql_evaluation run = {.row = row, .context = x->context, .e = e};
    struct sql_value value; /* `out` may be in the row */
    const bool ok = sql_compute(x, &run, &value);

    *out = ok ? value : SQL_NULL_VALUE;
    return ok;
}

struct sql_value sql_evaluate_without(enum sql_ksql_rule rule, const struct sql_expression *x,
                                      const struct sql_value *row)
{
    struct sql_error ignored;
    struct sql_evaluation run = {row, x->context, &ignored, .has_reported = true, .waived = rule};
    struct sql_value value;

    return sql_compute(x, &run, &value) ? value : SQL_NULL_VALUE;
}

/* ---- expressions ---- */

struct sql_expression *sql_expression_new(struct sql_context *c, enum sql_node_kind kind, struct slice place,
                                          int n_operands)
{
    struct sql_expression *x = arena_alloc(c->arena, sizeof(*x));

    *x = (struct sql_expression){
        .slot = -1, .n_operands = n_operands, .kind = kind, .place = place, .context = c};
    x->operands = arena_array(c->arena, *x->operands, n_operands);
    x->values = arena_array(c->arena, *x->values, n_operands);
    return x;
}

const struct sql_expression *sql_expression_slot(struct sql_context *c, int slot, const struct sql_type *type)
{
    struct sql_expression *x = sql_expression_new(c, SQL_NODE_COLUMN, SLICE_NULL, 0);

    x->slot = slot;
    x->type = type;
    return x;
}

void sql_set_constant(struct sql_expression *x, const struct sql_type *type, struct sql_value value)
{
    struct sql_value *copy = arena_alloc(x->context->arena, sizeof(*copy));

    *copy = sql_value_copy(x->context->arena, &value);
    x->evaluate = NULL;
    x->value = copy;
    x->is_constant = true;
    x->type = type;
}

const struct sql_type *sql_expression_type(const struct sql_expression *x)
{
    return x->type;
}

const struct sql_value *sql_expression_constant(const struct sql_expression *x)
{
    return x->is_constant ? x->value : NULL;
}

struct slice sql_expression_place(const struct sql_expression *x)
{
    return x->place;
}

int sql_expression_as_slot(const struct sql_expression *x)
{
    return x->slot;
}

void sql_expression_mark_slots(const struct sql_expression *x, bool *is_used)
{
    if (x->slot >= 0)
        is_used[x->slot] = true;
    for (int i = 0; i < x->n_operands; i++)
        sql_expression_mark_slots(x->operands[i], is_used);
}

bool sql_expression_is_volatile(const struct sql_expression *x)
{
    for (int i = 0; i < x->n_operands; i++)
        if (sql_expression_is_volatile(x->operands[i]))
            return true;
    return x->call && x->call->is_volatile;
}

const struct sql_expression *sql_expression_operand(const struct sql_expression *x, int index)
{
    return x->operands[index];
}

bool sql_fold(struct sql_expression *x, struct sql_error *e)
{
    struct sql_context *c = x->context;
    struct sql_evaluation run = {.context = c, .e = e};
    struct sql_value value;

    if (!x->evaluate || c->folding_work > FOLDING_WORK_MAX || (x->call && x->call->is_volatile))
        return true;
    for (int i = 0; i < x->n_operands; i++)
        if (!x->operands[i]->is_constant)
            return true;

    /* Folding gets a scratch arena of its own, which is freed at once. Without `report`, no error turns into
     * a constant NULL, which would hide that error from the rows. */
    const struct sql_context before = *c;

    c->report = NULL;
    arena_init(&c->scratch, c->heap, SIZE_MAX);

    const bool ok = sql_compute(x, &run, &value);

    if (ok)
        sql_set_constant(x, x->type, value);
    c->folding_work += run.work + (ok ? sql_value_size(&value) : c->scratch.used);
    arena_drop(&c->scratch);
    c->scratch = before.scratch;
    c->report = before.report;
    return ok;
}

/* ---- compilation ---- */

/* Returns the parameter of an enclosing lambda that the node names, or NULL. */
static const struct sql_parameter *find_parameter(const struct sql_compiler *c, const struct sql_node *node)
{
    if (node->kind == SQL_NODE_COLUMN && !node->qualifier.text)
        for (const struct sql_parameter *p = c->parameters; p; p = p->outer)
            if (strcmp(p->name, node->name.text) == 0)
                return p;
    return NULL;
}

static bool uses_parameter(const struct sql_compiler *c, const struct sql_node *node)
{
    for (int i = 0; c->parameters && i < node->operands.n; i++)
        if (uses_parameter(c, node->operands.v[i]))
            return true;
    return find_parameter(c, node);
}

static bool rule_column(struct sql_compiler *c, const struct sql_node *node, struct sql_expression *x)
{
    const struct sql_parameter *parameter = find_parameter(c, node);

    if (parameter) {
        x->value = parameter->value;
        x->type = parameter->type;
        return true;
    }
    const struct sql_scope_column *column = sql_scope_find(c->scope, node, c->e);

    if (!column)
        return false;
    x->slot = column->slot;
    x->type = column->field.type;
    if (column->demand && node != c->picked)
        column->demand->is_whole = true;
    return true;
}

/* Sets c->picked to the column at the start of a path such as a->b[1]->c, unless the path gives whole
 * STRUCTs. rule_column() then doesn't count the column as used whole. */
static void note_path(struct sql_compiler *c, const struct sql_node *node)
{
    const struct sql_type *type = sql_resolve_path(c->scope, node).type;

    while (type && type->element)
        type = type->element;
    if (!type || type->kind == SQL_STRUCT)
        return;
    for (c->picked = node; c->picked->kind != SQL_NODE_COLUMN;)
        c->picked = c->picked->operands.v[0];
}

/* For each kind of syntax node: its rule, or else why such a node can't stand in an ordinary expression. */
static const struct {
    sql_rule *apply;
    const char *refusal;
} rules[] = {
    [SQL_NODE_NULL... SQL_NODE_STRING] = {.apply = sql_rule_literal},
    [SQL_NODE_COLUMN] = {.apply = rule_column},
    [SQL_NODE_STAR] = {.refusal = "* can only be a whole item of SELECT"},
    [SQL_NODE_FIELD] = {.apply = sql_rule_field},
    [SQL_NODE_INDEX] = {.apply = sql_rule_index},
    [SQL_NODE_CALL] = {.apply = sql_rule_call},
    [SQL_NODE_LAMBDA] = {.refusal = "a lambda can only come last in TRANSFORM, FILTER and REDUCE"},
    [SQL_NODE_CAST] = {.apply = sql_rule_cast},
    [SQL_NODE_ARRAY... SQL_NODE_STRUCT] = {.apply = sql_rule_constructor},
    [SQL_NODE_CASE... SQL_NODE_CASE_OF] = {.apply = sql_rule_case},
    [SQL_NODE_NEGATE... SQL_NODE_MODULO] = {.apply = sql_rule_arithmetic},
    [SQL_NODE_CONCAT] = {.apply = sql_rule_concat},
    [SQL_NODE_EQUAL... SQL_NODE_DISTINCT] = {.apply = sql_rule_comparison},
    [SQL_NODE_IS_NULL] = {.apply = sql_rule_is_null},
    [SQL_NODE_BETWEEN] = {.apply = sql_rule_comparison},
    [SQL_NODE_LIKE] = {.apply = sql_rule_like},
    [SQL_NODE_IN] = {.apply = sql_rule_in},
    [SQL_NODE_NOT... SQL_NODE_OR] = {.apply = sql_rule_logic},
    [SQL_NODE_IN_QUERY...
        SQL_NODE_QUERY] = {.refusal =
                               "a subquery isn't allowed here; only a query that runs once can have one"},
};

bool sql_check_type_size(struct sql_compiler *c, const struct sql_expression *x)
{
    return sql_type_is_within_limits(x->type) ||
           sql_fail_at(c->e, x->place, "the type of this expression has too many levels, fields or digits");
}

static bool apply_rule(struct sql_compiler *c, const struct sql_node *node, struct sql_expression *x)
{
    if (!rules[node->kind].apply)
        return sql_fail_at(c->e, node->place, "%s", rules[node->kind].refusal);
    if (node->kind == SQL_NODE_FIELD)
        note_path(c, node);
    for (int i = 0; node->kind != SQL_NODE_CALL && i < x->n_operands; i++) {
        x->operands[i] = sql_compile_node(c, node->operands.v[i]);
        if (!x->operands[i])
            return false;
    }
    if (!rules[node->kind].apply(c, node, x))
        return false;
    if (x->evaluate && !sql_check_type_size(c, x))
        return false;
    /* If a constant fails, as 1 / 0 does, only the rows that reach it get the error. A CASE may avoid it. */
    sql_fold(x, &(struct sql_error){0});
    return true;
}

const struct sql_expression *sql_compile_node(struct sql_compiler *c, const struct sql_node *node)
{
    struct sql_expression *x =
        sql_expression_new(c->scope->context, node->kind, node->place, node->operands.n);
    const struct sql_expression *supplied = NULL;

    c->n_nodes++;
    /* A subquery or OVER is computed outside of the lambda, and wouldn't see the lambda's parameters. */
    if (c->parameters && (node->query || node->over)) {
        sql_fail_at(c->e, node->place,
                    "a lambda can't have a subquery or OVER; compute that in a subquery of FROM");
        return NULL;
    }
    if (c->scope->supply && !uses_parameter(c, node) && !c->scope->supply(c->scope, node, &supplied, c->e))
        return NULL;
    if (!supplied)
        return apply_rule(c, node, x) ? x : NULL;
    *x = *supplied;
    x->place = node->place;
    return x;
}

const struct sql_expression *sql_compile(struct sql_scope *scope, const struct sql_node *node,
                                         struct sql_error *e)
{
    return sql_compile_node(&(struct sql_compiler){.scope = scope, .arena = scope->context->arena, .e = e},
                            node);
}

const struct sql_expression *sql_compile_as(struct sql_scope *scope, const struct sql_node *node,
                                            const struct sql_type *type, struct sql_error *e)
{
    struct sql_compiler c = {.scope = scope, .arena = scope->context->arena, .e = e};
    const struct sql_expression *x = sql_compile_node(&c, node);

    return x && sql_assign(&c, &x, type) ? x : NULL;
}
