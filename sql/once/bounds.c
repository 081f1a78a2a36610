#include "sql/once/bounds.h"
#include "sql/types/calendar.h"
#include "sql/types/decimal.h"
#include <math.h>

/* The bounds that allow no value at all. A union of bounds starts from these. */
#define NO_VALUE ((struct once_bounds){.min = INT64_MAX, .max = INT64_MIN, .has_list = true})

/* Returns the value of `node` and sets *type, if `node` is a constant expression. Otherwise returns NULL. */
static const struct sql_value *find_constant(const struct sql_scope *scope, const struct sql_node *node,
                                             const struct sql_type **type)
{
    struct sql_error ignored;
    const struct sql_expression *x =
        sql_compile(&(struct sql_scope){.context = scope->context}, node, &ignored);

    if (!x)
        return NULL;
    *type = sql_expression_type(x);
    return sql_expression_constant(x);
}

/* Narrows `b` for an AND. Of two lists, the shorter one is simply kept, because bounds may allow too many
 * values. */
static void intersect(struct once_bounds *b, struct once_bounds other)
{
    b->min = max(b->min, other.min);
    b->max = min(b->max, other.max);
    if (other.has_list && (!b->has_list || other.list.n < b->list.n))
        b->list = other.list;
    b->has_list |= other.has_list;
}

/* Widens `b` for an OR. A list survives only if both sides have one. */
static void unite(struct arena *a, struct once_bounds *b, struct once_bounds other)
{
    b->min = min(b->min, other.min);
    b->max = max(b->max, other.max);
    b->has_list &= other.has_list;
    if (b->has_list)
        each_value (value, other.list)
            *vector_add(a, &b->list) = value;
}

/* Rounds a number or a time down and up to an integer: 2.5 gives 2 and 3. Returns false if that can't be done
 * exactly, or if the caller couldn't add or subtract 1 without an overflow. */
static bool round_constant(const struct sql_value *value, int64_t *down, int64_t *up)
{
    if (value->kind == SQL_DECIMAL || value->kind == SQL_DOUBLE) {
        double real = value->kind == SQL_DOUBLE ? value->real : sql_decimal_to_double(value);

        /* A double holds all integers up to 2^53, and 15 decimal digits. The first test also refuses NaN. */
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

/* Returns true if a constant of this type can equal only one value of the column: the constant, cast to the
 * column's type. Only then can the scan look that value up. */
static bool cast_finds_equal(struct arena *a, const struct sql_type *constant, const struct sql_type *column)
{
    const struct sql_type *common = sql_type_common(a, constant, column);

    if (!common)
        return constant->kind == SQL_STRING && column->kind >= SQL_DATE && column->kind <= SQL_TIMESTAMP;
    return sql_type_equal(common, column) || common->kind == SQL_BIGINT || common->kind == SQL_DECIMAL;
}

/* Returns the bounds that the comparison `left how right` sets for the column at `slot`. There are bounds
 * only if `left` is that column and `right` is a constant. */
static struct once_bounds compare(int slot, const struct sql_scope *scope, const struct sql_node *left,
                                  enum sql_node_kind how, const struct sql_node *right)
{
    struct arena *a = scope->context->arena;
    struct once_bounds b = ONCE_NO_BOUNDS;
    struct sql_error ignored;

    if (left->kind != SQL_NODE_COLUMN)
        return b;
    const struct sql_scope_column *column = sql_scope_find(scope, left, &ignored);
    if (!column || column->slot != slot)
        return b;

    const struct sql_type *type = NULL;
    const struct sql_value *constant = find_constant(scope, right, &type);
    if (!constant)
        return b;
    if (constant->kind == SQL_NULL) /* A comparison with NULL is never true. */
        return NO_VALUE;
    if (how == SQL_NODE_EQUAL && cast_finds_equal(a, type, column->field.type))
        b.has_list = sql_value_cast(a, constant, type, column->field.type, vector_add(a, &b.list), &ignored);

    /* A string gives a range only for a column of times, with which it is compared as a timestamp. */
    int64_t down, up;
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
