/* The aggregates that keep a few numbers: counts, sums, and moments. A row is treated as a small state that
 * is merged in. To retract a row, it is merged in with the weight -1.
 *
 * A state is empty, or has the version 1 (1 byte) and then the fields of its struct below, each as 8
 * little-endian bytes. An exact sum has 128 bits whatever its type. So it is the result that overflows, not
 * the state, and the result is right again once the sum fits. */
#include "base/libc.h"
#include "sql/functions/builtin.h"
#include <math.h>
#include <stdckdint.h>

enum { VERSION = 1 };

/* The state of SUM and AVG. A sum of DOUBLEs is in `real`; an exact sum has the halves `low` and `high`. */
struct sum {
    uint64_t count;
    union {
        uint64_t low;
        double real;
    };
    uint64_t high;
};

struct moments {
    double count, x, y; /* x and y are sums */
    double xx, yy, xy;  /* sums of products of the distances from the means */
};

static void copy_little_endian(uint8_t *to, const uint8_t *from, size_t size)
{
    for (uint64_t at = 0, word; at < size; at += sizeof(word)) {
        memcpy(&word, from + at, sizeof(word));
        word = htole64(word);
        memcpy(to + at, &word, sizeof(word));
    }
}

/* Reads a state into the struct `fields`. An empty or damaged state gives zeros. */
static void load(struct sql_computation *c, struct slice state, void *fields, size_t size)
{
    memset(fields, 0, size);
    if (state.len == 1 + size && state.p[0] == VERSION)
        copy_little_endian(fields, state.p + 1, size);
    else if (state.len > 0)
        sql_give_error(c, "its stored state is damaged");
}

static void store(struct sql_computation *c, struct bytes *state, const void *fields, size_t size)
{
    if (c->failed)
        return;
    if (state->len == 0)
        *bytes_more(state, 1 + size) = VERSION;
    copy_little_endian(state->p + 1, fields, size);
}

/* Returns a DOUBLE that notes which of ksqlDB's deviations from standard SQL has led to it. */
static struct sql_value by_rule(double real, enum sql_ksql_rule rule)
{
    return (struct sql_value){.kind = SQL_DOUBLE, .rule = rule, .real = real};
}

/* ---- COUNT: its only field is the count ---- */

static uint64_t count_load(struct sql_computation *c, struct slice state)
{
    uint64_t count;

    load(c, state, &count, sizeof(count));
    return count;
}

static void count_change(struct sql_computation *c, struct bytes *state, uint64_t change)
{
    const uint64_t count = count_load(c, bytes_slice(state)) + change;

    store(c, state, &count, sizeof(count));
}

static void count_add(struct sql_computation *c, struct bytes *state, int64_t sequence)
{
    count_change(c, state, 1);
}

static void count_retract(struct sql_computation *c, struct bytes *state)
{
    count_change(c, state, (uint64_t)-1);
}

static void count_merge(struct sql_computation *c, struct bytes *state, struct slice later)
{
    count_change(c, state, count_load(c, later));
}

static struct sql_value count_result(struct sql_computation *c, struct slice state)
{
    return SQL_INTEGER_VALUE(SQL_BIGINT, (int64_t)count_load(c, state));
}

const struct sql_aggregator sql_aggregator_count = {count_add, count_retract, count_merge, count_result};

/* ---- SUM and AVG ---- */

/* A sum has the widest type of its kind. In ksqlDB it has the type of its terms, which two of them can
 * overflow. Only an INTEGER in a topic stays as in ksqlDB, because a BIGINT would have other bytes, or a
 * schema that old consumers can't read. */
bool sql_prepare_sum(struct sql_call *call, struct sql_error *e)
{
    const struct sql_type *type = call->type;

    if (call->context->has_narrow_types)
        return true;
    if (type->kind == SQL_BIGINT || (type->kind == SQL_INTEGER && !call->context->writes_topic))
        call->type = sql_type_of(SQL_BIGINT);
    if (type->kind == SQL_DECIMAL && type->precision < SQL_DECIMAL_DIGITS)
        call->type = sql_type_decimal(call->context->arena, SQL_DECIMAL_DIGITS, type->scale);
    return true;
}

static const struct sql_type *term_type(const struct sql_computation *c)
{
    const struct sql_type *type = c->call->arguments[0].type;

    return type->kind == SQL_ARRAY ? type->element : type;
}

static __int128 exact_total(struct sum sum)
{
    return (__int128)((unsigned __int128)sum.high << 64 | sum.low);
}

static void add_exact(struct sql_computation *c, struct sum *sum, __int128 term)
{
    if (ckd_add(&term, exact_total(*sum), term))
        sql_give_error(c, "the sum has more than %d digits", SQL_DECIMAL_DIGITS);
    sum->low = (uint64_t)term;
    sum->high = (uint64_t)(term >> 64);
}

static double add_real(struct sql_computation *c, double sum, double term)
{
    if (isinf(sum + term) && isfinite(sum) && isfinite(term))
        sql_give_error(c, "the sum is too large for a DOUBLE");
    return sum + term;
}

/* Adds a row to the sum, or retracts it if `weight` is -1. An ARRAY contributes all of its elements. */
static void sum_change(struct sql_computation *c, struct bytes *state, int weight)
{
    const struct sql_value terms = c->v->kind == SQL_ARRAY ? *c->v : SQL_ITEMS_VALUE(SQL_ARRAY, c->v, 1);
    double real = 0;
    struct sum sum;

    load(c, bytes_slice(state), &sum, sizeof(sum));
    sum.count += (uint64_t)weight;
    each (term, terms.items) {
        if (term->kind == SQL_DOUBLE)
            real = add_real(c, real, term->real);
        else if (term->kind != SQL_NULL)
            add_exact(c, &sum, weight * (term->kind == SQL_DECIMAL ? term->unscaled : term->integer));
    }
    /* Once the last row is retracted, the sum is exactly 0, whatever rounding errors have built up. */
    if (term_type(c)->kind == SQL_DOUBLE)
        sum.real = sum.count ? add_real(c, sum.real, weight * real) : 0;
    store(c, state, &sum, sizeof(sum));
}

static void sum_add(struct sql_computation *c, struct bytes *state, int64_t sequence)
{
    sum_change(c, state, 1);
}

static void sum_retract(struct sql_computation *c, struct bytes *state)
{
    sum_change(c, state, -1);
}

static void sum_merge(struct sql_computation *c, struct bytes *state, struct slice later)
{
    struct sum sum, other;

    load(c, bytes_slice(state), &sum, sizeof(sum));
    load(c, later, &other, sizeof(other));
    sum.count += other.count;
    if (term_type(c)->kind == SQL_DOUBLE)
        sum.real = add_real(c, sum.real, other.real);
    else
        add_exact(c, &sum, exact_total(other));
    store(c, state, &sum, sizeof(sum));
}

static struct sql_value sum_result(struct sql_computation *c, struct slice state)
{
    struct sum sum;

    load(c, state, &sum, sizeof(sum));
    if (term_type(c)->kind == SQL_DOUBLE)
        return SQL_DOUBLE_VALUE(sum.real);
    return sql_give_exact(c, exact_total(sum));
}

static struct sql_value average_result(struct sql_computation *c, struct slice state)
{
    const struct sql_type *type = term_type(c);
    struct sum sum;

    load(c, state, &sum, sizeof(sum));
    if (sum.count == 0)
        return by_rule(0, SQL_KSQL_EMPTY_IS_ZERO);
    if (type->kind == SQL_DOUBLE)
        return SQL_DOUBLE_VALUE(sum.real / (double)sum.count);
    return SQL_DOUBLE_VALUE((double)exact_total(sum) / ((double)sum.count * pow(10, type->scale)));
}

const struct sql_aggregator sql_aggregator_sum = {sum_add, sum_retract, sum_merge, sum_result};
const struct sql_aggregator sql_aggregator_average = {sum_add, sum_retract, sum_merge, average_result};

/* ---- deviation and correlation ---- */

static struct moments moments_load(struct sql_computation *c, struct slice state)
{
    struct moments m;

    load(c, state, &m, sizeof(m));
    return m;
}

static bool is_finite(struct moments m)
{
    return isfinite(m.x) && isfinite(m.y) && isfinite(m.xx) && isfinite(m.yy) && isfinite(m.xy);
}

/* Merges `b` into the state, by the pairwise update of Chan, Golub and LeVeque. Plain sums of squares would
 * lose all digits of a small spread around a large mean. */
static void moments_change(struct sql_computation *c, struct bytes *state, struct moments b)
{
    const struct moments a = moments_load(c, bytes_slice(state));
    const double count = a.count + b.count;
    const double divisor = a.count * b.count * count ?: 1;
    const double dx = b.x * count - (a.x + b.x) * b.count;
    const double dy = b.y * count - (a.y + b.y) * b.count;
    struct moments both = {0};

    if (count > 0)
        both = (struct moments){.count = count, .x = a.x + b.x, .y = a.y + b.y};
    if (count > 1) {
        both.xx = a.xx + b.xx + dx * dx / divisor;
        both.yy = a.yy + b.yy + dy * dy / divisor;
        both.xy = a.xy + b.xy + dx * dy / divisor;
    }
    if (!is_finite(both) && is_finite(a) && is_finite(b))
        sql_give_error(c, "the sum of squares is too large for a DOUBLE");
    store(c, state, &both, sizeof(both));
}

static void moments_add(struct sql_computation *c, struct bytes *state, int64_t sequence)
{
    moments_change(c, state, (struct moments){.count = 1, .x = c->v[0].real, .y = c->v[c->n - 1].real});
}

static void moments_retract(struct sql_computation *c, struct bytes *state)
{
    moments_change(c, state, (struct moments){.count = -1, .x = -c->v[0].real, .y = -c->v[c->n - 1].real});
}

static void moments_merge(struct sql_computation *c, struct bytes *state, struct slice later)
{
    moments_change(c, state, moments_load(c, later));
}

static struct sql_value variance_result(struct sql_computation *c, struct slice state)
{
    const struct moments m = moments_load(c, state);

    if (m.count < 2)
        return by_rule(0, SQL_KSQL_EMPTY_IS_ZERO);
    return by_rule(m.xx < 0 ? 0 : m.xx / (m.count - 1), SQL_KSQL_STDDEV_IS_VARIANCE);
}

static struct sql_value deviation_result(struct sql_computation *c, struct slice state)
{
    const struct sql_value variance = variance_result(c, state);

    return variance.rule == SQL_KSQL_EMPTY_IS_ZERO ? variance : SQL_DOUBLE_VALUE(sqrt(variance.real));
}

/* Returns sqrt(x * y). On a Mac with arm64, a long double is no wider than a double, so the product may
 * overflow or underflow; the two roots are then taken separately. */
static double root_of_product(double x, double y)
{
    const long double product = (long double)x * y;

    return isnormal(product) ? (double)sqrtl(product) : sqrt(x) * sqrt(y);
}

static struct sql_value correlation_result(struct sql_computation *c, struct slice state)
{
    const struct moments m = moments_load(c, state);
    const double r = m.xx > 0 && m.yy > 0 ? m.xy / root_of_product(m.xx, m.yy) : NAN;

    return SQL_DOUBLE_VALUE(fabs(r) > 1 ? copysign(1, r) : r);
}

const struct sql_aggregator sql_aggregator_variance = {moments_add, moments_retract, moments_merge,
                                                       variance_result};
const struct sql_aggregator sql_aggregator_deviation = {moments_add, moments_retract, moments_merge,
                                                        deviation_result};
const struct sql_aggregator sql_aggregator_correlation = {moments_add, moments_retract, moments_merge,
                                                          correlation_result};
