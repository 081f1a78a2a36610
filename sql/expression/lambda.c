/* TRANSFORM, FILTER and REDUCE. The operands are the collection, the first state of REDUCE, and the bodies of
 * the lambdas. The bodies read their parameters from the call's `values`: the state, and then the element, or
 * the key and its value. */
#include "sql/expression/compiled.h"

enum { STATE, ENTRY, PARAMETERS_MAX = 3 }; /* the indexes in the call's `values`, and their number */

/* Returns how many items one entry of the collection has: 1 in an ARRAY, and 2 in a MAP. */
static int width_of(const struct sql_expression *x)
{
    return x->operands[0]->type->kind == SQL_MAP ? 2 : 1;
}

/* Evaluates the lambda in operand `body` for one entry of the collection. */
static bool run_body(const struct sql_expression *x, struct sql_evaluation *run, int body,
                     const struct sql_value *entry, struct sql_value *out)
{
    memcpy(&x->values[ENTRY], entry, (size_t)width_of(x) * sizeof(*entry));
    return sql_spend(x, run, x->lambda_work) && sql_compute(x->operands[body], run, out);
}

/* For a MAP, TRANSFORM has two lambdas, for the new key and the new value. Both get the whole entry. */
static bool evaluate_transform(const struct sql_expression *x, struct sql_evaluation *run,
                               struct sql_value *out)
{
    if (!sql_compute(x->operands[0], run, out))
        return false;
    if (out->kind == SQL_NULL)
        return true;

    const int n = out->items.n, width = width_of(x);
    struct sql_value *items = arena_array(&run->context->scratch, struct sql_value, n);

    for (int i = 0; i < n; i++)
        if (!run_body(x, run, 1 + i % width, &out->items.v[i - i % width], &items[i]))
            return false;
    return sql_make_collection(x, run, items, n, out) &&
           (out->items.n == n || sql_fail_at(run->e, x->place, "TRANSFORM gives the same key twice"));
}

static bool evaluate_filter(const struct sql_expression *x, struct sql_evaluation *run, struct sql_value *out)
{
    if (!sql_compute(x->operands[0], run, out))
        return false;
    if (out->kind == SQL_NULL)
        return true;

    struct sql_value *items = arena_array(&run->context->scratch, struct sql_value, out->items.n);
    struct sql_value keeps;
    int n = 0;

    for (int i = 0; i < out->items.n; i += width_of(x)) {
        if (!run_body(x, run, 1, &out->items.v[i], &keeps))
            return false;
        for (int j = 0; keeps.kind != SQL_NULL && keeps.integer && j < width_of(x); j++)
            items[n++] = out->items.v[i + j];
    }
    return sql_give(out, SQL_ITEMS_VALUE(out->kind, items, n));
}

static bool evaluate_reduce(const struct sql_expression *x, struct sql_evaluation *run, struct sql_value *out)
{
    struct sql_value collection;

    if (!sql_compute(x->operands[0], run, &collection) || !sql_compute(x->operands[1], run, out))
        return false;
    if (collection.kind == SQL_NULL || out->kind == SQL_NULL)
        return true;
    for (int i = 0; i < collection.items.n; i += width_of(x)) {
        x->values[STATE] = *out;
        if (!run_body(x, run, 2, &collection.items.v[i], out))
            return false;
    }
    return true;
}

/* Compiles a lambda's body into operand `body` of x. The lambda's parameters are x->values from the index
 * `first` on: STATE for REDUCE, and otherwise ENTRY. */
static bool compile_body(struct sql_compiler *c, const struct sql_node *lambda, struct sql_expression *x,
                         int body, int first)
{
    const struct sql_parameter *outer = c->parameters;
    struct sql_parameter parameters[PARAMETERS_MAX];
    const size_t n_nodes = c->n_nodes;
    const int n = ENTRY + width_of(x) - first;

    if (lambda->kind != SQL_NODE_LAMBDA || lambda->names.n != n)
        return sql_fail_at(c->e, lambda->place, "expected a lambda such as (%s%s) => …",
                           first == STATE ? "state, " : "", width_of(x) == 2 ? "k, v" : "x");
    for (int i = 0; i < n; i++) {
        for (int j = 0; j < i; j++)
            if (strcmp(lambda->names.v[i].text, parameters[j].name) == 0)
                return sql_fail_at(c->e, lambda->names.v[i].place, "the lambda has this parameter twice");
        parameters[i] = (struct sql_parameter){
            .name = lambda->names.v[i].text,
            .type = first + i == STATE ? x->operands[1]->type
                                       : sql_type_of_item(x->operands[0]->type, first + i - ENTRY),
            .value = &x->values[first + i],
            .outer = i ? &parameters[i - 1] : outer,
        };
    }
    c->parameters = &parameters[n - 1];
    x->operands[body] = sql_compile_node(c, lambda->operands.v[0]);
    c->parameters = outer;
    x->lambda_work += (c->n_nodes - n_nodes) * SQL_NODE_WORK;
    return x->operands[body];
}

static bool check_transform(struct sql_compiler *c, struct sql_expression *x)
{
    const struct sql_type *first = x->operands[1]->type;

    x->evaluate = evaluate_transform;
    if (width_of(x) == 2)
        x->type = sql_type_map(c->arena, first, x->operands[2]->type);
    else
        x->type = sql_type_array(c->arena, first);
    return true;
}

static bool check_filter(struct sql_compiler *c, struct sql_expression *x)
{
    x->evaluate = evaluate_filter;
    x->type = x->operands[0]->type;
    return sql_require(c, &x->operands[1], SQL_BOOLEAN);
}

static bool check_reduce(struct sql_compiler *c, struct sql_expression *x)
{
    const struct sql_type *state = x->operands[1]->type, *next = x->operands[2]->type;
    /* The type of a sum always has more digits than its operands, so each value is checked instead. */
    const bool may_fit =
        state->kind == SQL_DECIMAL && next->kind == SQL_DECIMAL && next->scale <= state->scale;

    x->evaluate = evaluate_reduce;
    x->type = state;
    if (!may_fit && !sql_type_equal(sql_type_common(c->arena, state, next), state))
        return sql_fail_mixed(c, next, x->operands[1]);
    return sql_convert(c, &x->operands[2], state);
}

bool sql_rule_lambda_call(struct sql_compiler *c, const struct sql_node *node, struct sql_expression *x)
{
    const char *name = node->name.text;
    const bool reduces = strcmp(name, "REDUCE") == 0;
    const bool filters = strcmp(name, "FILTER") == 0;
    const int first_body = 1 + reduces;

    for (int i = 0; i < first_body && i < x->n_operands; i++) {
        x->operands[i] = sql_compile_node(c, node->operands.v[i]);
        if (!x->operands[i])
            return false;
    }
    if (x->n_operands == 0 || !x->operands[0]->type->element)
        return sql_fail_at(c->e, x->place, "the first argument of %s must be an ARRAY or a MAP", name);
    if (x->n_operands != first_body + (reduces || filters ? 1 : width_of(x)))
        return sql_fail_at(c->e, x->place, "wrong number of arguments; write %s",
                           sql_function_find(name)->usage);
    x->values = arena_array(c->arena, *x->values, PARAMETERS_MAX);
    for (int i = first_body; i < x->n_operands; i++)
        if (!compile_body(c, node->operands.v[i], x, i, reduces ? STATE : ENTRY))
            return false;
    if (reduces)
        return check_reduce(c, x);
    if (filters)
        return check_filter(c, x);
    return check_transform(c, x);
}
