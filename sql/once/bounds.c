#include "sql/once/bounds.h"
#include "sql/types/calendar.h"
#include "sql/types/decimal.h"
#include <math.h>

#define NO_VALUE ((struct once_bounds){.min = INT64_MAX, .max = INT64_MIN, .has_list = true})

static const struct sql_value *find_constant(const struct sql_scope *scope, const struct sql_node *node,
                                             const struct sql_type **type)
{
    struct sql_error ignored;
    const struct sql_expression *x =
        sql_compile(&(struct sql_scope){.context = scope->context}, node, &ignored);

    if (x)
        *type = sql_expression_type(x);
    return x ? sql_expression_constant(x) : NULL;
}

static void intersect(struct once_bounds *b, struct once_bounds other)
{
    b->min = max(b->min, other.min);
    b->max = min(b->max, other.max);
    if (other.has_list && (!b->has_list || other.list.n < b->list.n))
        b->list = other.list;
    b->has_list |= other.has_list;
}

static void unite(struct arena *a, struct once_bounds *b, struct once_bounds other)
{
    b->min = min(b->min, other.min);
    b->max = max(b->max, other.max);
    b->has_list &= other.has_list;
    for (int i = 0; b->has_list && i < other.list.n; i++)
        *vector_add(a, &b->list) = other.list.v[i];
}

/* Finds the integers next to a number or a time. */
static bool round_constant(const struct sql_value *value, int64_t *down, int64_t *up)
{
    if (value->kind == SQL_DECIMAL || value->kind == SQL_DOUBLE) {
        double real = value->kind == SQL_DOUBLE ? value->real : sql_decimal_to_double(value);

        if (!(fabs(real) < 0x1p53) || (value->kind == SQL_DECIMAL && sql_decimal_digits(value) > 15))
            return false;
        *down = (int64_t)floor(real);
        *up = (int64_t)ceil(real);
        return true;
    }
    if (value->kind == SQL_INTEGER || value->kind == SQL_BIGINT || value->kind == SQL_TIMESTAMP)
        *down = value->integer;
    else if (value->kind == SQL_DATE)
        *down = value->integer * SQL_DAY_MS;
    else if (value->kind != SQL_STRING || !sql_timestamp_parse(value->bytes, down))
        return false;
    *up = *down;
    return *up != INT64_MIN && *up != INT64_MAX;
}

/* True if no value of the column but the result of a CAST can equal such a constant. */
static bool cast_finds_equal(struct arena *a, const struct sql_type *constant, const struct sql_type *column)
{
    const struct sql_type *common = sql_type_common(a, constant, column);

    if (!common)
        return constant->kind == SQL_STRING && column->kind >= SQL_DATE && column->kind <= SQL_TIMESTAMP;
    return sql_type_equal(common, column) || common->kind == SQL_BIGINT || common->kind == SQL_DECIMAL;
}

static struct once_bounds compare(int slot, const struct sql_scope *scope, const struct sql_node *left,
                                  enum sql_node_kind how, const struct sql_node *right)
{
    struct arena *a = scope->context->arena;
    struct once_bounds b = ONCE_NO_BOUNDS;
    struct sql_error ignored;
    const struct sql_type *type = NULL;
    const struct sql_scope_column *column =
        left->kind == SQL_NODE_COLUMN ? sql_scope_find(scope, left, &ignored) : NULL;
    const struct sql_value *constant =
        column && column->slot == slot ? find_constant(scope, right, &type) : NULL;
    int64_t down, up;

    if (!constant)
        return b;
    if (constant->kind == SQL_NULL)
        return NO_VALUE;
    if (how == SQL_NODE_EQUAL && cast_finds_equal(a, type, column->field.type))
        b.has_list = sql_value_cast(a, constant, type, column->field.type, vector_add(a, &b.list), &ignored);
    if ((constant->kind == SQL_STRING && !column->is_time) || !round_constant(constant, &down, &up))
        return b;
    if (how != SQL_NODE_LESS && how != SQL_NODE_LESS_EQUAL)
        b.min = how == SQL_NODE_GREATER ? down + 1 : up;
    if (how != SQL_NODE_GREATER && how != SQL_NODE_GREATER_EQUAL)
        b.max = how == SQL_NODE_LESS ? up - 1 : down;
    return b;
}

void once_bounds_narrow(struct once_bounds *b, int slot, const struct sql_scope *scope,
                        const struct sql_node *condition)
{
    static const enum sql_node_kind mirrored[] = {
        [SQL_NODE_EQUAL] = SQL_NODE_EQUAL,
        [SQL_NODE_LESS] = SQL_NODE_GREATER,
        [SQL_NODE_LESS_EQUAL] = SQL_NODE_GREATER_EQUAL,
        [SQL_NODE_GREATER] = SQL_NODE_LESS,
        [SQL_NODE_GREATER_EQUAL] = SQL_NODE_LESS_EQUAL,
    };
    const struct sql_node **operands = condition->operands.v;
    struct once_bounds any = NO_VALUE;

    switch (condition->kind) {
    case SQL_NODE_EQUAL:
    case SQL_NODE_LESS ... SQL_NODE_GREATER_EQUAL:
        intersect(b, compare(slot, scope, operands[0], condition->kind, operands[1]));
        intersect(b, compare(slot, scope, operands[1], mirrored[condition->kind], operands[0]));
        break;
    case SQL_NODE_BETWEEN:
        intersect(b, compare(slot, scope, operands[0], SQL_NODE_GREATER_EQUAL, operands[1]));
        intersect(b, compare(slot, scope, operands[0], SQL_NODE_LESS_EQUAL, operands[2]));
        break;
    case SQL_NODE_IN:
        for (int i = 1; i < condition->operands.n; i++)
            unite(scope->context->arena, &any,
                  compare(slot, scope, operands[0], SQL_NODE_EQUAL, operands[i]));
        intersect(b, any);
        break;
    case SQL_NODE_AND:
        for (int i = 0; i < condition->operands.n; i++)
            once_bounds_narrow(b, slot, scope, operands[i]);
        break;
    case SQL_NODE_OR:
        for (int i = 0; i < condition->operands.n; i++) {
            struct once_bounds one = ONCE_NO_BOUNDS;

            once_bounds_narrow(&one, slot, scope, operands[i]);
            unite(scope->context->arena, &any, one);
        }
        intersect(b, any);
        break;
    default:
        break;
    }
}
