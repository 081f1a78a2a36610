/* Computes which of a group's sorted values a percentile is. once/aggregate.c keeps and sorts the values.
 *
 * An exact percentile needs all values of its group, but the stored state of a group is bounded. So
 * continuous queries have no percentiles. */
#include "base/check.h"
#include "sql/functions/builtin.h"

/* A fraction is an integer in units of 10^-18, so that its product with any count fits 128 bits. */
enum { FRACTION_DIGITS = 18 };
#define WHOLE INT64_C(1000000000000000000)

/* Reads the fraction exactly as it is written, and returns false unless it is from 0 to 1. So 0.07 of 100
 * values is 7, although the product of the two DOUBLEs is a little more. */
static bool read_fraction(const struct sql_value *given, int64_t *out)
{
    struct sql_value exact;

    if (given->kind == SQL_DOUBLE) {
        if (!sql_decimal_from_double(given->real, FRACTION_DIGITS, SQL_ROUND_HALF_UP, &exact))
            return false;
    } else if (!sql_decimal_rescale(given, FRACTION_DIGITS, SQL_ROUND_HALF_UP, &exact)) {
        return false;
    }
    *out = (int64_t)exact.unscaled;
    return exact.unscaled >= 0 && exact.unscaled <= WHOLE;
}

bool sql_prepare_percentile(struct sql_call *call, struct sql_error *e)
{
    struct sql_bound *bound = call->bound;

    if (!call->context->runs_once)
        return sql_fail_at(
            e, call->place,
            "%s needs all values of a group, which a push or persistent query can't keep; use it in a "
            "one-time query, which may have a WINDOW too",
            call->function->name);
    bound->fraction = WHOLE / 2; /* MEDIAN has no argument for it. */
    return call->n_arguments == 1 || read_fraction(call->arguments[1].constant, &bound->fraction) ||
           sql_fail_at(e, call->arguments[1].place, "the fraction of %s must be from 0 to 1, such as 0.95",
                       call->function->name);
}

struct sql_rank sql_percentile_rank(const struct sql_call *call, int64_t count)
{
    const struct sql_bound *bound = call->bound;

    ASSERT(call->function->is_percentile && count > 0);
    if (bound->builtin->variant == SQL_DISCRETE) {
        const int64_t n = (int64_t)(((__int128)count * bound->fraction + WHOLE - 1) / WHOLE);

        return (struct sql_rank){.index = n > 0 ? n - 1 : 0};
    }
    const __int128 position = (__int128)(count - 1) * bound->fraction;

    return (struct sql_rank){(int64_t)(position / WHOLE), (double)(position % WHOLE) / (double)WHOLE};
}
