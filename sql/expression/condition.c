/* Comparisons, IN, logic and CASE.
 * As in ksqlDB, a comparison with NULL or NaN is false, so its NOT is true. NOT, AND and OR take a NULL as
 * unknown. */
#include "base/text/text.h"
#include "sql/expression/compiled.h"
#include "sql/types/calendar.h"
#include <math.h>
#include <stdlib.h>

/* How two values relate. These are bits, so that an operator such as <= is a set of them. */
enum { UNORDERED = 0, LESS = 1, EQUAL = 2, GREATER = 4 };
/* An IN with more operands than this doesn't look for equal times in different texts, because that would rule
 * out the binary search. */
enum { EQUATED_TIMES_MAX = 16 };

static bool give_boolean(struct sql_value *out, bool is_true)
{
    return sql_give(out, SQL_INTEGER_VALUE(SQL_BOOLEAN, is_true));
}

static bool set_boolean(struct sql_expression *x, sql_evaluator *evaluate)
{
    x->type = sql_type_of(SQL_BOOLEAN);
    x->evaluate = evaluate;
    return true;
}

static int relate(const struct sql_value *x, const struct sql_value *y)
{
    if (x->kind == SQL_NULL || y->kind == SQL_NULL ||
        (x->kind == SQL_DOUBLE && isunordered(x->real, y->real)))
        return UNORDERED;

    const int order = sql_value_compare(x, y);

    if (order == 0)
        return EQUAL;
    return order < 0 ? LESS : GREATER;
}

/* ---- where standard SQL differs ---- */

/* Gives the result of a comparison. `is_unknown` says that standard SQL has NULL where ksqlDB has FALSE. That
 * is noted, because a NOT around the comparison then makes the two differ. */
static bool give_comparison(struct sql_evaluation *run, struct sql_value *out, bool is_true, bool is_unknown)
{
    if (is_true || !is_unknown)
        return give_boolean(out, is_true);
    run->has_compared_null = true;
    if (run->waived == SQL_KSQL_NULL_IS_FALSE)
        return sql_give(out, SQL_NULL_VALUE);
    return give_boolean(out, false);
}

static bool parse_time(const struct sql_value *v, int64_t *ms)
{
    return v->kind == SQL_STRING && sql_timestamp_parse(slice_trim(v->bytes), ms);
}

/* Relates the first operand to operand `i`. Two different texts of the same time are unequal, as in ksqlDB.
 * That surprises users, so it is noted in `met_rules`. */
static int relate_operand(const struct sql_expression *x, struct sql_evaluation *run, int i)
{
    const int relation = relate(&x->values[0], &x->values[i]);
    int64_t first, other;

    if (!x->equates_times || relation == EQUAL || !parse_time(&x->values[0], &first) ||
        !parse_time(&x->values[i], &other) || first != other)
        return relation;
    run->context->met_rules |= 1u << SQL_KSQL_TIME_IS_TEXT;
    return run->waived == SQL_KSQL_TIME_IS_TEXT ? EQUAL : relation;
}

/* Returns true if sample records have shown timestamps in one operand's strings, and the constant strings, of
 * which there must be one, are all timestamps too. */
static bool has_texts_of_times(const struct sql_expression *x)
{
    bool has_sampled = false, has_constant = false;

    for (int i = 0; i < x->n_operands; i++) {
        const struct sql_expression *operand = x->operands[i];

        if (operand->is_constant && operand->value->kind == SQL_STRING) {
            if (!parse_time(operand->value, &(int64_t){0}))
                return false;
            has_constant = true;
        }
        has_sampled |= operand->type->holds_times;
    }
    return has_sampled && has_constant;
}

/* ---- the type in which operands are compared ---- */

static bool is_calendar(enum sql_kind kind)
{
    return kind >= SQL_DATE && kind <= SQL_TIMESTAMP;
}

/* Returns true if operand `i` takes part in the comparison. All operands do, except the results of CASE x
 * WHEN … THEN … ELSE …, whose operands are x, then pairs of WHEN and THEN, and then ELSE. */
static bool is_compared(const struct sql_expression *x, int i)
{
    return x->kind != SQL_NODE_CASE_OF || i == 0 || (i % 2 == 1 && i < x->n_operands - 1);
}

/* If one operand is a BIGINT of milliseconds such as ROWTIME, converts the operands that are points in time
 * to milliseconds too. So ROWTIME > '2024-01-01' works. */
static bool convert_times(struct sql_compiler *c, const struct sql_node *node, struct sql_expression *x)
{
    bool has_time = false;

    for (int i = 0; i < x->n_operands; i++)
        has_time |= is_compared(x, i) && x->operands[i]->type->kind == SQL_BIGINT &&
                    sql_node_is_time(c->scope, node->operands.v[i]);
    for (int i = 0; has_time && i < x->n_operands; i++) {
        const enum sql_kind kind = x->operands[i]->type->kind;

        if (!is_compared(x, i) || (kind != SQL_STRING && kind != SQL_DATE && kind != SQL_TIMESTAMP &&
                                   !x->operands[i]->type->units_per_ms))
            continue;
        if (!sql_convert(c, &x->operands[i], sql_type_of(SQL_TIMESTAMP)) ||
            !sql_convert(c, &x->operands[i], sql_type_of(SQL_BIGINT)))
            return false;
    }
    return true;
}

/* Returns true if x orders strings that hold timestamps, which are then compared as TIMESTAMPs: as texts,
 * they sort wrongly if their separators or offsets differ. This applies only to inferred columns; a declared
 * STRING is text, as in ksqlDB. */
static bool orders_texts_of_times(const struct sql_expression *x)
{
    return (x->kind == SQL_NODE_BETWEEN || (x->kind >= SQL_NODE_LESS && x->kind <= SQL_NODE_GREATER_EQUAL)) &&
           has_texts_of_times(x);
}

/* Returns the type in which a string is compared with a date or time. A DATE is widened, so that the string
 * keeps its time of day. */
static const struct sql_type *type_beside_string(const struct sql_type *calendar)
{
    return calendar->kind == SQL_DATE ? sql_type_of(SQL_TIMESTAMP) : calendar;
}

static const struct sql_type *widen_for_comparison(struct sql_compiler *c, const struct sql_type *type,
                                                   const struct sql_expression *x, bool adapts_literals)
{
    if (type->kind == SQL_STRING && is_calendar(x->type->kind))
        return type_beside_string(x->type);
    if (is_calendar(type->kind) && x->type->kind == SQL_STRING)
        return type_beside_string(type);
    if (adapts_literals && !x->is_conversion)
        return sql_widen(c, type, x);
    return sql_unite(c, type, x->type);
}

/* Converts the compared operands to one type. Exact numbers stay as they are, because sql_value_compare()
 * compares them across kinds. */
static bool make_comparable(struct sql_compiler *c, const struct sql_node *node, struct sql_expression *x)
{
    const struct sql_type *type = sql_type_of(orders_texts_of_times(x) ? SQL_TIMESTAMP : SQL_NULL);

    x->equates_times =
        (x->kind == SQL_NODE_EQUAL || x->kind == SQL_NODE_NOT_EQUAL || x->kind == SQL_NODE_IN) &&
        x->context->runs_once && x->n_operands <= EQUATED_TIMES_MAX && has_texts_of_times(x);
    if (!convert_times(c, node, x))
        return false;
    for (int i = 0; i < x->n_operands; i++) {
        if (!is_compared(x, i))
            continue;
        const struct sql_type *wider = widen_for_comparison(c, type, x->operands[i], x->kind == SQL_NODE_IN);

        if (!wider)
            return sql_fail_mixed(c, type, x->operands[i]);
        type = wider;
    }
    for (int i = 0; i < x->n_operands; i++) {
        const bool compares_as_it_is = type->kind <= SQL_DECIMAL && x->operands[i]->type->kind <= SQL_DECIMAL;

        if (is_compared(x, i) && !compares_as_it_is && !sql_convert(c, &x->operands[i], type))
            return false;
    }
    return true;
}

/* ---- comparisons ---- */

static bool evaluate_comparison(const struct sql_expression *x, struct sql_evaluation *run,
                                struct sql_value *out)
{
    static const uint8_t accepted[] = {
        [SQL_NODE_EQUAL] = EQUAL,     [SQL_NODE_NOT_EQUAL] = LESS | GREATER,
        [SQL_NODE_LESS] = LESS,       [SQL_NODE_LESS_EQUAL] = LESS | EQUAL,
        [SQL_NODE_GREATER] = GREATER, [SQL_NODE_GREATER_EQUAL] = GREATER | EQUAL,
    };
    const struct sql_value *v = x->values;

    if (!sql_compute_operands(x, run))
        return false;
    if (x->kind == SQL_NODE_DISTINCT)
        return give_boolean(out, sql_value_compare(&v[0], &v[1]) != 0);
    const int relation = relate_operand(x, run, 1);
    const bool has_null = v[0].kind == SQL_NULL || v[1].kind == SQL_NULL;

    if (x->kind != SQL_NODE_BETWEEN)
        return give_comparison(run, out, relation & accepted[x->kind], has_null);
    const int upper = relate(&v[0], &v[2]);
    const bool is_between = (relation & (GREATER | EQUAL)) && (upper & (LESS | EQUAL));
    /* A NULL leaves the result open, unless the other bound already excludes the value. */
    const bool is_unknown = (has_null || v[2].kind == SQL_NULL) && relation != LESS && upper != GREATER;

    return give_comparison(run, out, is_between, is_unknown);
}

bool sql_rule_comparison(struct sql_compiler *c, const struct sql_node *node, struct sql_expression *x)
{
    for (int i = 0; x->kind != SQL_NODE_DISTINCT && i < x->n_operands; i++) {
        const enum sql_kind kind = x->operands[i]->type->kind;

        if (node->operands.v[i]->kind == SQL_NODE_NULL)
            return sql_fail_at(c->e, x->place,
                               "a comparison with NULL is never true; use IS NULL or IS NOT NULL");
        if (kind >= SQL_ARRAY && x->kind != SQL_NODE_EQUAL && x->kind != SQL_NODE_NOT_EQUAL)
            return sql_fail_at(c->e, x->operands[i]->place, "%s can only be compared by = and <>",
                               sql_kind_name(kind));
    }
    return make_comparable(c, node, x) && set_boolean(x, evaluate_comparison);
}

static int compare_values(const void *x, const void *y)
{
    return sql_value_compare(x, y);
}

/* Evaluates IN with a list of constants, which sql_rule_in() has sorted. */
static bool evaluate_in_sorted(const struct sql_expression *x, struct sql_evaluation *run,
                               struct sql_value *out)
{
    const struct sql_value *v = x->values;

    if (!sql_compute_operand(x, run, 0))
        return false;
    const bool is_found =
        v[0].kind != SQL_NULL && bsearch(v, v + 1, (size_t)x->n_operands - 1, sizeof(*v), compare_values);
    const bool has_null = v[0].kind == SQL_NULL || v[1].kind == SQL_NULL; /* NULL sorts first. */

    return give_comparison(run, out, is_found, has_null);
}

static bool evaluate_in(const struct sql_expression *x, struct sql_evaluation *run, struct sql_value *out)
{
    bool has_null = false;

    for (int i = 0; i < x->n_operands; i++) {
        if (!sql_compute_operand(x, run, i))
            return false;
        if (i > 0 && relate_operand(x, run, i) == EQUAL)
            return give_boolean(out, true);
        has_null |= x->values[i].kind == SQL_NULL;
    }
    return give_comparison(run, out, false, has_null);
}

bool sql_rule_in(struct sql_compiler *c, const struct sql_node *node, struct sql_expression *x)
{
    if (!make_comparable(c, node, x))
        return false;
    for (int i = 1; i < x->n_operands; i++) {
        if (!x->operands[i]->is_constant || x->equates_times)
            return set_boolean(x, evaluate_in);
        x->values[i] = *x->operands[i]->value;
    }
    qsort(x->values + 1, (size_t)x->n_operands - 1, sizeof(*x->values), compare_values);
    return set_boolean(x, evaluate_in_sorted);
}

static bool evaluate_is_null(const struct sql_expression *x, struct sql_evaluation *run,
                             struct sql_value *out)
{
    return sql_compute(x->operands[0], run, out) && give_boolean(out, out->kind == SQL_NULL);
}

bool sql_rule_is_null(struct sql_compiler *c, const struct sql_node *node, struct sql_expression *x)
{
    return set_boolean(x, evaluate_is_null);
}

/* ---- logic ---- */

static bool evaluate_not(const struct sql_expression *x, struct sql_evaluation *run, struct sql_value *out)
{
    if (!sql_compute(x->operands[0], run, out))
        return false;
    if (run->has_compared_null)
        run->context->met_rules |= 1u << SQL_KSQL_NULL_IS_FALSE;
    return out->kind == SQL_NULL || give_boolean(out, !out->integer);
}

/* Stops at the first operand that decides: FALSE for AND, TRUE for OR. If none does, a NULL makes the result
 * NULL. */
static bool evaluate_and_or(const struct sql_expression *x, struct sql_evaluation *run, struct sql_value *out)
{
    bool is_known = true;

    for (int i = 0; i < x->n_operands; i++) {
        if (!sql_compute(x->operands[i], run, out))
            return false;
        if (out->kind == SQL_NULL)
            is_known = false;
        else if (out->integer == (x->kind == SQL_NODE_OR))
            return true;
    }
    return is_known || sql_give(out, SQL_NULL_VALUE);
}

bool sql_rule_logic(struct sql_compiler *c, const struct sql_node *node, struct sql_expression *x)
{
    for (int i = 0; i < x->n_operands; i++)
        if (!sql_require(c, &x->operands[i], SQL_BOOLEAN))
            return false;
    return set_boolean(x, x->kind == SQL_NODE_NOT ? evaluate_not : evaluate_and_or);
}

/* ---- CASE ---- */

/* The operands are the value after CASE if there is one, then pairs of WHEN and THEN, and then ELSE if there
 * is one. Without a value, each WHEN is compared with TRUE. */
static bool evaluate_case(const struct sql_expression *x, struct sql_evaluation *run, struct sql_value *out)
{
    static const struct sql_value yes = {.kind = SQL_BOOLEAN, .integer = true};
    const bool has_value = x->kind == SQL_NODE_CASE_OF;
    int i = has_value;

    if (has_value && !sql_compute_operand(x, run, 0))
        return false;
    for (; i + 1 < x->n_operands; i += 2) {
        if (!sql_compute_operand(x, run, i))
            return false;
        if (relate(has_value ? &x->values[0] : &yes, &x->values[i]) == EQUAL)
            return sql_compute(x->operands[i + 1], run, out);
    }
    if (i < x->n_operands)
        return sql_compute(x->operands[i], run, out);
    return sql_give(out, SQL_NULL_VALUE);
}

/* Returns true if operand `i` of a CASE follows a THEN or the ELSE. */
static bool is_result(const struct sql_expression *x, int i)
{
    return x->kind == SQL_NODE_CASE_OF ? !is_compared(x, i) : i % 2 == 1 || i == x->n_operands - 1;
}

bool sql_rule_case(struct sql_compiler *c, const struct sql_node *node, struct sql_expression *x)
{
    x->evaluate = evaluate_case;
    x->type = sql_type_of(SQL_NULL);
    for (int i = 0; i < x->n_operands; i++) {
        if (!is_result(x, i))
            continue;
        const struct sql_type *wider = sql_unite(c, x->type, x->operands[i]->type);

        if (!wider)
            return sql_fail_mixed(c, x->type, x->operands[i]);
        x->type = wider;
    }
    for (int i = 0; i < x->n_operands; i++) {
        if (is_result(x, i) && !sql_convert(c, &x->operands[i], x->type))
            return false;
        if (!is_result(x, i) && x->kind == SQL_NODE_CASE && !sql_require(c, &x->operands[i], SQL_BOOLEAN))
            return false;
    }
    return x->kind == SQL_NODE_CASE || make_comparable(c, node, x);
}
