#include "sql/once/standard.h"
#include "base/check.h"
#include <math.h>

static const char *const notices[SQL_KSQL_RULES] = {
    [SQL_KSQL_NULL_IS_FALSE] =
        "as in ksqlDB, a comparison with NULL is FALSE, so its NOT was TRUE for some rows; to leave them "
        "out, as standard SQL does, add a condition with IS NOT NULL",
    [SQL_KSQL_TIME_IS_TEXT] =
        "texts were compared, and some rows have the same time in another spelling; to compare times, "
        "use CAST(… AS TIMESTAMP)",
    [SQL_KSQL_EMPTY_IS_ZERO] =
        "as in ksqlDB, AVG of no values, or a standard deviation of fewer than two, was 0; standard SQL "
        "has NULL there. COUNT tells such groups apart",
    [SQL_KSQL_STDDEV_IS_VARIANCE] =
        "as in ksqlDB, STDDEV_SAMP gave the variance; STDDEV_SAMPLE gives the standard deviation",
};

static enum sql_ksql_rule rule_of(const struct sql_value *value)
{
    return value->kind == SQL_DOUBLE ? value->rule : SQL_KSQL_NONE;
}

/* Returns the value that standard SQL would have given, if `rule` has produced this aggregate's result. */
static struct sql_value without_rule(enum sql_ksql_rule rule, struct sql_value value)
{
    if (rule_of(&value) != rule)
        return value;
    return rule == SQL_KSQL_STDDEV_IS_VARIANCE ? SQL_DOUBLE_VALUE(sqrt(value.real)) : SQL_NULL_VALUE;
}

/* Returns true if the rule is in the set `met`, and isn't yet known to make a difference. */
static bool is_open(const struct once_query *q, enum sql_ksql_rule rule, unsigned met)
{
    return (met & ~q->standard.differing) >> rule & 1;
}

static void note_difference(struct once_query *q, enum sql_ksql_rule rule, struct slice place)
{
    ASSERT(notices[rule]);
    q->standard.differing |= 1u << rule;
    q->standard.places[rule] = place;
}

unsigned once_rules_of_reads(const struct once_query *q, const struct once_term *term)
{
    unsigned rules = 0;

    for (int i = 0; q->standard.has_aggregates && i < term->reads.n; i++)
        rules |= 1u << rule_of(&q->row[term->reads.v[i]]);
    return rules & ~(1u << SQL_KSQL_NONE);
}

/* Evaluates the term again without `rule`, which is also undone for the aggregates that the term reads. The
 * row is restored afterwards, and the result is allocated in `a`. The term's subqueries must have run. */
static struct sql_value evaluate_without(struct once_query *q, enum sql_ksql_rule rule,
                                         const struct once_term *term, struct arena *a)
{
    struct sql_value *own = arena_array(a, struct sql_value, term->reads.n);
    const struct arena scratch = q->context.scratch;
    struct sql_error ignored;

    for (int i = 0; i < term->reads.n; i++) {
        own[i] = q->row[term->reads.v[i]];
        q->row[term->reads.v[i]] = without_rule(rule, own[i]);
    }
    q->context.scratch = *a;
    struct sql_value value = sql_evaluate_without(rule, term->expression, q->row);
    *a = q->context.scratch;
    q->context.scratch = scratch;
    for (int i = 0; i < term->reads.n; i++)
        q->row[term->reads.v[i]] = own[i];
    if (term->cast &&
        !sql_value_cast(a, &value, sql_expression_type(term->expression), term->cast, &value, &ignored))
        return SQL_NULL_VALUE;
    return value;
}

/* A term that calls RANDOM() isn't checked, because its second value would differ for another reason. */
void once_check_term(struct once_query *q, const struct once_term *term, unsigned met,
                     const struct sql_value *value)
{
    struct arena a;

    arena_init(&a, q->o->heap, SIZE_MAX);
    for (enum sql_ksql_rule rule = 0; rule < SQL_KSQL_RULES; rule++) {
        if (!is_open(q, rule, met) || sql_expression_is_volatile(term->expression))
            continue;
        const struct sql_value standard = evaluate_without(q, rule, term, &a);

        if (sql_value_compare(value, &standard) != 0)
            note_difference(q, rule, sql_expression_place(term->expression));
    }
    arena_drop(&a);
}

/* Returns true if the step's conditions would all hold without `rule`. A condition can't be evaluated again
 * if it has RANDOM(), or a subquery that hasn't run. Such a condition keeps its earlier result, or counts as
 * true if it had none. */
static bool terms_hold_without(struct once_step *s, enum sql_ksql_rule rule, int n_evaluated, bool holds)
{
    for (int i = 0; i < s->terms.n; i++) {
        const struct once_term *term = &s->terms.v[i];
        struct sql_value value = SQL_INTEGER_VALUE(SQL_BOOLEAN, holds || i != n_evaluated - 1);

        if (!sql_expression_is_volatile(term->expression) && (i < n_evaluated || term->subqueries.n == 0))
            value = evaluate_without(s->query, rule, term, &s->values);
        if (value.kind == SQL_NULL || !value.integer)
            return false;
    }
    return true;
}

void once_check_conditions(struct once_step *s, int n_evaluated, const struct once_term *first, unsigned met,
                           bool holds)
{
    ASSERT(n_evaluated <= s->terms.n && (!holds || n_evaluated == s->terms.n));
    for (enum sql_ksql_rule rule = 0; rule < SQL_KSQL_RULES; rule++)
        if (is_open(s->query, rule, met) && terms_hold_without(s, rule, n_evaluated, holds) != holds)
            note_difference(s->query, rule, sql_expression_place(first->expression));
}

void once_check_value(struct once_query *q, const struct sql_value *value)
{
    const enum sql_ksql_rule rule = rule_of(value);

    if (rule == SQL_KSQL_NONE || !is_open(q, rule, 1u << rule))
        return;
    const struct sql_value standard = without_rule(rule, *value);

    if (sql_value_compare(value, &standard) != 0)
        note_difference(q, rule, SLICE_NULL);
}

void once_report_rules(struct once_query *q)
{
    struct sql_output *output = q->o->output;

    for (enum sql_ksql_rule rule = 0; rule < SQL_KSQL_RULES; rule++) {
        const struct slice place = q->standard.places[rule];

        if (!(q->standard.differing >> rule & 1))
            continue;

        const char *text = notices[rule];
        if (place.p)
            text = arena_printf(q->arena, "%s: %s", arena_str(q->arena, place), text);
        sql_output_hint(output, text);
    }
}
