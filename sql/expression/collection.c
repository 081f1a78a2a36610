/* ARRAY[…], MAP(…) and STRUCT(…), and taking them apart by [] and ->. A missing element or key gives NULL. */
#include "sql/expression/compiled.h"

bool sql_make_collection(const struct sql_expression *x, struct sql_evaluation *run, struct sql_value *items,
                         int n, struct sql_value *out)
{
    *out = SQL_ITEMS_VALUE(x->type->kind, items, n);
    if (!sql_spend_on_value(x, run, sql_value_text_size(out, x->type)))
        return false;
    if (out->kind != SQL_MAP)
        return true;
    for (int i = 0; i < n; i += 2)
        if (items[i].kind == SQL_NULL)
            return sql_fail_at(run->e, x->place, "a key of the MAP is NULL");
    return sql_give(out, sql_value_map(run->context->heap, items, n));
}

static bool evaluate_constructor(const struct sql_expression *x, struct sql_evaluation *run,
                                 struct sql_value *out)
{
    struct sql_value *items = arena_array(&run->context->scratch, struct sql_value, x->n_operands);

    for (int i = 0; i < x->n_operands; i++)
        if (!sql_compute(x->operands[i], run, &items[i]) && !sql_recover(run, &items[i]))
            return false;
    return sql_make_collection(x, run, items, x->n_operands, out);
}

/* Converts every `step`th operand, from `first` on, to their common type, and sets *type to that type. */
static bool unify(struct sql_compiler *c, struct sql_expression *x, int first, int step,
                  const struct sql_type **type)
{
    *type = sql_type_of(SQL_NULL);
    for (int i = first; i < x->n_operands; i += step) {
        const struct sql_type *wider = sql_widen(c, *type, x->operands[i]);

        if (!wider)
            return sql_fail_mixed(c, *type, x->operands[i]);
        *type = wider;
    }
    for (int i = first; i < x->n_operands; i += step)
        if (!sql_convert(c, &x->operands[i], *type))
            return false;
    return true;
}

static bool list_fields(struct sql_compiler *c, const struct sql_node *node, const struct sql_expression *x,
                        struct sql_fields *fields)
{
    if (x->n_operands > SQL_ITEMS_MAX)
        return sql_fail_at(c->e, x->place, "a STRUCT can have at most %d fields", SQL_ITEMS_MAX);
    for (int i = 0; i < x->n_operands; i++) {
        const struct sql_field field = {.name = node->names.v[i].text, .type = x->operands[i]->type};

        if (sql_fields_match(fields, &field, 0) >= 0)
            return sql_fail_at(c->e, node->names.v[i].place, "the STRUCT has the field %s twice", field.name);
        *vector_add(c->arena, fields) = field;
    }
    return true;
}

bool sql_rule_constructor(struct sql_compiler *c, const struct sql_node *node, struct sql_expression *x)
{
    struct sql_type *type = arena_alloc(c->arena, sizeof(*type));

    x->type = type;
    x->evaluate = evaluate_constructor;
    switch (x->kind) {
    case SQL_NODE_ARRAY:
        type->kind = SQL_ARRAY;
        return unify(c, x, 0, 1, &type->element);
    case SQL_NODE_MAP:
        type->kind = SQL_MAP;
        return unify(c, x, 0, 2, &type->key) && unify(c, x, 1, 2, &type->element);
    default:
        type->kind = SQL_STRUCT;
        return list_fields(c, node, x, &type->fields);
    }
}

static bool evaluate_field(const struct sql_expression *x, struct sql_evaluation *run, struct sql_value *out)
{
    return sql_compute(x->operands[0], run, out) &&
           (out->kind == SQL_NULL || sql_give(out, out->items.v[x->field]));
}

bool sql_rule_field(struct sql_compiler *c, const struct sql_node *node, struct sql_expression *x)
{
    x->field = sql_find_field(c->arena, x->operands[0]->type, node, c->e);
    if (x->field < 0)
        return false;
    x->type = sql_type_of_item(x->operands[0]->type, x->field);
    x->evaluate = evaluate_field;
    return true;
}

/* Evaluates array[index]. The first element has the index 1, and the last also has -1. */
static bool evaluate_element(const struct sql_expression *x, struct sql_evaluation *run,
                             struct sql_value *out)
{
    struct sql_value array, index;

    if (!sql_compute(x->operands[0], run, &array) || !sql_compute(x->operands[1], run, &index))
        return false;
    if (array.kind == SQL_NULL || index.kind == SQL_NULL)
        return sql_give(out, SQL_NULL_VALUE);

    const int64_t at = index.integer < 0 ? array.items.n + index.integer : index.integer - 1;

    return sql_give(out, at >= 0 && at < array.items.n ? array.items.v[at] : SQL_NULL_VALUE);
}

static bool evaluate_entry(const struct sql_expression *x, struct sql_evaluation *run, struct sql_value *out)
{
    const struct sql_value *map = &x->values[0], *key = &x->values[1];

    if (!sql_compute_operands(x, run))
        return false;
    for (int i = 0; map->kind != SQL_NULL && i < map->items.n; i += 2)
        if (sql_value_compare(&map->items.v[i], key) == 0)
            return sql_give(out, map->items.v[i + 1]);
    return sql_give(out, SQL_NULL_VALUE);
}

bool sql_rule_index(struct sql_compiler *c, const struct sql_node *node, struct sql_expression *x)
{
    const struct sql_type *type = x->operands[0]->type;

    if (!type->element)
        return sql_fail_at(c->e, x->operands[0]->place, "[] needs an ARRAY or a MAP, but this is %s%s",
                           sql_kind_name(type->kind), type->kind == SQL_STRUCT ? "; write x->field" : "");
    x->type = type->element;
    x->evaluate = type->key ? evaluate_entry : evaluate_element;
    if (type->key)
        return sql_assign(c, &x->operands[1], type->key);
    return sql_require(c, &x->operands[1], SQL_BIGINT);
}
