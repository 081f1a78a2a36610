/* + - * / % and the minus sign. A NULL operand gives NULL. Overflow and division by zero are errors. */
#include "base/check.h"
#include "sql/expression/compiled.h"
#include "sql/types/decimal.h"
#include <math.h>
#include <stdckdint.h>

enum { QUOTIENT_SCALE_MIN = 6, QUOTIENT_SCALE_MAX = 24 };

/* Returns false for an overflow or a division by zero. -1 as the divisor is special, because INT64_MIN / -1
 * and INT64_MIN % -1 trap. */
static bool calculate_integer(enum sql_node_kind kind, int64_t x, int64_t y, int64_t *out)
{
    switch (kind) {
    case SQL_NODE_ADD:
        return !ckd_add(out, x, y);
    case SQL_NODE_SUBTRACT:
        return !ckd_sub(out, x, y);
    case SQL_NODE_DIVIDE:
        if (y == 0 || (x == INT64_MIN && y == -1))
            return false;
        *out = x / y;
        return true;
    case SQL_NODE_MODULO:
        *out = y == 0 || y == -1 ? 0 : x % y;
        return y != 0;
    default: /* a product, or the minus sign */
        return !ckd_mul(out, x, kind == SQL_NODE_NEGATE ? -1 : y);
    }
}

static double calculate_double(enum sql_node_kind kind, double x, double y)
{
    switch (kind) {
    case SQL_NODE_ADD:
        return x + y;
    case SQL_NODE_SUBTRACT:
        return x - y;
    case SQL_NODE_MULTIPLY:
        return x * y;
    case SQL_NODE_DIVIDE:
        return x / y;
    case SQL_NODE_MODULO:
        return fmod(x, y);
    default:
        return -x;
    }
}

static bool calculate_decimal(enum sql_node_kind kind, const struct sql_value *x, const struct sql_value *y,
                              int scale, struct sql_value *out)
{
    switch (kind) {
    case SQL_NODE_ADD:
        return sql_decimal_add(x, y, out);
    case SQL_NODE_SUBTRACT:
        return sql_decimal_subtract(x, y, out);
    case SQL_NODE_MULTIPLY:
        return sql_decimal_multiply(x, y, out);
    case SQL_NODE_DIVIDE:
        return sql_decimal_divide(x, y, scale, out);
    case SQL_NODE_MODULO:
        return sql_decimal_modulo(x, y, out);
    default:
        return sql_give(out, SQL_DECIMAL_VALUE(-x->unscaled, scale));
    }
}

/* Says why a calculation has failed: a division or a modulo by zero, or else an overflow. Returns false. */
static bool fail_calculation(const struct sql_expression *x, const struct sql_value *right,
                             struct sql_error *e)
{
    static const char *const overflows[] = {
        [SQL_INTEGER] = "an INTEGER; cast an operand to BIGINT",
        [SQL_BIGINT] = "a BIGINT; cast an operand to DECIMAL or DOUBLE",
        [SQL_DECIMAL] = "the 38 digits of a DECIMAL; cast the operands to fewer digits, or to DOUBLE",
        [SQL_DOUBLE] = "a DOUBLE",
    };

    if (x->kind >= SQL_NODE_DIVIDE &&
        (right->kind == SQL_DOUBLE ? right->real == 0 : sql_decimal_digits(right) == 0))
        return sql_fail_at(e, x->place, "division by zero");
    return sql_fail_at(e, x->place, "overflow: the result doesn't fit into %s", overflows[x->type->kind]);
}

static bool join_strings(const struct sql_expression *x, struct sql_evaluation *run, struct slice *out)
{
    const struct slice left = x->values[0].bytes;
    const struct slice right = x->values[1].bytes;

    out->len = left.len + right.len;
    if (!sql_spend_on_value(x, run, out->len))
        return false;
    out->p = arena_alloc(&run->context->scratch, out->len);
    slice_copy_to(out->p, left);
    slice_copy_to(out->p + left.len, right);
    return true;
}

static bool evaluate_arithmetic(const struct sql_expression *x, struct sql_evaluation *run,
                                struct sql_value *out)
{
    const struct sql_value *left = &x->values[0];
    const struct sql_value *right = &x->values[x->n_operands - 1]; /* the same as `left` for the minus sign */
    bool ok;

    if (!sql_compute_operands(x, run))
        return false;
    if (left->kind == SQL_NULL || right->kind == SQL_NULL)
        return sql_give(out, SQL_NULL_VALUE);
    *out = (struct sql_value){.kind = x->type->kind};
    switch (out->kind) {
    case SQL_STRING:
        return join_strings(x, run, &out->bytes);
    case SQL_DOUBLE:
        out->real = calculate_double(x->kind, left->real, right->real);
        /* An infinity or NaN is an error only if this calculation has made it. */
        ok = isfinite(out->real) || !isfinite(left->real) || !isfinite(right->real);
        break;
    case SQL_DECIMAL:
        ok = calculate_decimal(x->kind, left, right, x->type->scale, out);
        break;
    default:
        ok = calculate_integer(x->kind, left->integer, right->integer, &out->integer) &&
             (out->kind == SQL_BIGINT || out->integer == (int32_t)out->integer);
    }
    return ok || fail_calculation(x, right, run->e);
}

/* Returns the digits after the point of x / y. That is ksqlDB's scale, up to a limit: ksqlDB's scale grows
 * with the divisor's precision, and for a SUM as the divisor would exceed the digits that a value can
 * have. */
static int quotient_scale(const struct sql_context *c, const struct sql_type *x, const struct sql_type *y)
{
    const int scale = max(QUOTIENT_SCALE_MIN, x->scale + y->precision + 1);

    return c->has_narrow_types ? scale : min(scale, max(QUOTIENT_SCALE_MAX, x->scale));
}

/* Returns the DECIMAL type that has room for every result of the operator on these two types. */
static const struct sql_type *decimal_result(const struct sql_context *c, enum sql_node_kind kind,
                                             const struct sql_type *x, const struct sql_type *y)
{
    const int x_whole = x->precision - x->scale, y_whole = y->precision - y->scale;
    const struct {
        int whole, scale; /* the digits before and after the point */
    } digits[] = {
        [SQL_NODE_NEGATE] = {x_whole, x->scale},
        [SQL_NODE_ADD... SQL_NODE_SUBTRACT] = {max(x_whole, y_whole) + 1, max(x->scale, y->scale)},
        [SQL_NODE_MULTIPLY] = {x_whole + y_whole + 1, x->scale + y->scale},
        [SQL_NODE_DIVIDE] = {x_whole + y->scale, quotient_scale(c, x, y)},
        [SQL_NODE_MODULO] = {min(x_whole, y_whole), max(x->scale, y->scale)},
    };

    return sql_type_decimal(c->arena, digits[kind].whole + digits[kind].scale, digits[kind].scale);
}

static bool check_number(struct sql_compiler *c, const struct sql_expression *x)
{
    static const char *const advice[SQL_KINDS] = {
        [SQL_STRING] = "; use CAST(… AS DOUBLE), or join texts with CONCAT()",
        [SQL_DATE] = "; use DATEADD() or DATESUB()",
        [SQL_TIME] = "; use TIMEADD() or TIMESUB()",
        [SQL_TIMESTAMP] = "; use TIMESTAMPADD(), TIMESTAMPSUB() or UNIX_TIMESTAMP()",
    };
    const enum sql_kind kind = x->type->kind;

    return kind == SQL_NULL || sql_kind_is_number(kind) ||
           sql_fail_at(c->e, x->place, "expected a number, but this is %s%s", sql_kind_name(kind),
                       advice[kind] ?: "");
}

bool sql_rule_arithmetic(struct sql_compiler *c, const struct sql_node *node, struct sql_expression *x)
{
    const struct sql_expression **left = &x->operands[0];
    const struct sql_expression **right = &x->operands[x->n_operands - 1];

    x->evaluate = evaluate_arithmetic;
    x->type = sql_type_common(c->arena, (*left)->type, (*right)->type);
    if (x->kind == SQL_NODE_ADD && x->type && x->type->kind == SQL_STRING) {
        x->type = sql_type_of(SQL_STRING); /* without `holds_times` */
        return true;
    }
    if (!check_number(c, *left) || !check_number(c, *right))
        return false;
    ASSERT(x->type); /* any two numbers have a common type */
    if (x->type->kind == SQL_DECIMAL)
        x->type = decimal_result(x->context, x->kind, sql_type_as_decimal((*left)->type),
                                 sql_type_as_decimal((*right)->type));
    else
        x->type = sql_type_of(x->type->kind); /* without `units_per_ms` */
    return x->type->kind != SQL_DOUBLE || (sql_convert(c, left, x->type) && sql_convert(c, right, x->type));
}
