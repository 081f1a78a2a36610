/* The functions on numbers. */
#include "sql/functions/builtin.h"
#include <math.h>
#include <stdlib.h>

#define RADIANS_PER_DEGREE (M_PI / 180)
enum { EARTH_RADIUS_KM = 6371, EARTH_RADIUS_MILES = 3959 };

struct sql_value sql_scalar_math(struct sql_computation *c)
{
    return SQL_DOUBLE_VALUE(c->bound->builtin->math(c->v[0].real));
}

struct sql_value sql_scalar_atan2(struct sql_computation *c)
{
    return SQL_DOUBLE_VALUE(atan2(c->v[0].real, c->v[1].real));
}

/* This computes with a long double, because glibc's cbrt() misses the exact roots of some cubes, such as
 * 27. */
struct sql_value sql_scalar_cbrt(struct sql_computation *c)
{
    return SQL_DOUBLE_VALUE((double)cbrtl(c->v[0].real));
}

struct sql_value sql_scalar_cot(struct sql_computation *c)
{
    return SQL_DOUBLE_VALUE(1 / tan(c->v[0].real));
}

struct sql_value sql_scalar_degrees(struct sql_computation *c)
{
    return SQL_DOUBLE_VALUE(c->v[0].real * (180 / M_PI));
}

struct sql_value sql_scalar_radians(struct sql_computation *c)
{
    return SQL_DOUBLE_VALUE(c->v[0].real * RADIANS_PER_DEGREE);
}

struct sql_value sql_scalar_log(struct sql_computation *c)
{
    const double base = c->n == 2 ? c->v[0].real : M_E;

    return SQL_DOUBLE_VALUE(base > 0 && base != 1 ? log(c->v[c->n - 1].real) / log(base) : NAN);
}

struct sql_value sql_scalar_pi(struct sql_computation *c)
{
    return SQL_DOUBLE_VALUE(M_PI);
}

struct sql_value sql_scalar_power(struct sql_computation *c)
{
    return SQL_DOUBLE_VALUE(pow(c->v[0].real, c->v[1].real));
}

/* A double has 53 significant bits, so that many random bits give an even spread from 0 to just below 1. */
struct sql_value sql_scalar_random(struct sql_computation *c)
{
    return SQL_DOUBLE_VALUE((double)(sql_next_random(c) >> 11) * 0x1p-53);
}

struct sql_value sql_scalar_sign(struct sql_computation *c)
{
    return sql_give_exact(c, (c->v[0].real > 0) - (c->v[0].real < 0));
}

struct sql_value sql_scalar_abs(struct sql_computation *c)
{
    if (c->v->kind == SQL_DOUBLE)
        return SQL_DOUBLE_VALUE(fabs(c->v->real));
    const __int128 exact = c->v->kind == SQL_DECIMAL ? c->v->unscaled : c->v->integer;

    return sql_give_exact(c, exact < 0 ? -exact : exact);
}

/* Computes the distance along a great circle, by the haversine formula. */
struct sql_value sql_scalar_geo_distance(struct sql_computation *c)
{
    const double lat1 = c->v[0].real, lon1 = c->v[1].real, lat2 = c->v[2].real, lon2 = c->v[3].real;
    const double north = sin((lat2 - lat1) * RADIANS_PER_DEGREE / 2);
    const double east = sin((lon2 - lon1) * RADIANS_PER_DEGREE / 2);
    const double half_chord =
        sqrt(north * north + east * east * cos(lat1 * RADIANS_PER_DEGREE) * cos(lat2 * RADIANS_PER_DEGREE));
    const struct slice unit = c->n == 5 && c->v[4].kind != SQL_NULL ? slice_trim(c->v[4].bytes) : SLICE("");
    const bool in_miles = sql_word_index(unit, "mi mile miles") >= 0;

    if (!(fabs(lat1) <= 90 && fabs(lat2) <= 90 && fabs(lon1) <= 180 && fabs(lon2) <= 180))
        return sql_give_error(c, "a latitude must be within 90 degrees of 0, and a longitude within 180");
    if (unit.len && !in_miles && sql_word_index(unit, "km kilometer kilometers kilometre kilometres") < 0)
        return sql_give_error(c, "the unit must be 'km' or 'miles'");
    return SQL_DOUBLE_VALUE(2 * asin(fmin(half_chord, 1)) *
                            (in_miles ? EARTH_RADIUS_MILES : EARTH_RADIUS_KM));
}

/* ---- rounding ---- */

/* Chooses the type of a rounded DECIMAL. ROUND and TRUNC without places drop the fraction; the other calls
 * keep the scale. ksqlDB's type has no room for a carry, as from 9.9 to 10. weir adds a digit for that,
 * unless a topic stores the result, whose type must then be ksqlDB's. */
bool sql_prepare_round(struct sql_call *call, struct sql_error *e)
{
    const struct sql_type *type = call->type;
    const int rounding = ((const struct sql_bound *)call->bound)->builtin->variant;
    const bool keeps_scale =
        call->n_arguments == 2 || rounding == SQL_ROUND_FLOOR || rounding == SQL_ROUND_CEILING;
    const int scale = keeps_scale ? type->scale : 0;
    const int precision = type->precision - type->scale + scale;
    const bool adds_digit =
        precision == 0 || (!call->context->writes_topic && precision < SQL_DECIMAL_DIGITS);

    if (type->kind == SQL_DECIMAL)
        call->type = sql_type_decimal(call->context->arena, precision + adds_digit, scale);
    return true;
}

/* Rounds x to `places`, which may be negative. ROUND takes a half upwards, so -2.5 goes towards zero. */
static struct sql_value round_decimal(struct sql_computation *c, struct sql_value x, int64_t places)
{
    const enum sql_rounding rounding =
        c->variant == SQL_ROUND_HALF_UP && x.unscaled < 0 ? SQL_ROUND_HALF_DOWN : c->variant;

    if (places < x.scale - SQL_DECIMAL_DIGITS && c->n == 2)
        return SQL_DECIMAL_VALUE(0, 0);
    if (places < x.scale && !sql_decimal_rescale(&x, (int)places, rounding, &x))
        sql_give_overflow(c);
    return x;
}

/* Rounds the digits with which the double prints, so 1.005 becomes 1.01 although the double is a little less.
 * NaN and the infinities stay as they are. */
static double round_to_places(struct sql_computation *c, double real, int64_t places)
{
    sql_double_print(c->text, real);
    struct slice exponent_text = bytes_slice(c->text);
    struct slice digits;
    int64_t exponent = 0;
    struct sql_value x;

    slice_cut(&exponent_text, 'E', &digits);
    if (!sql_decimal_parse(digits, SQL_SCALE_AS_WRITTEN, SQL_ROUND_EXACT, &x) ||
        (exponent_text.len && !slice_int(exponent_text, INT16_MIN, INT16_MAX, &exponent)))
        return real;
    x = round_decimal(c, x, places + exponent);
    return strtod(arena_printf(c->arena, "%llde%d", (long long)x.unscaled, (int)exponent - x.scale), NULL);
}

static double round_to_whole(double real, enum sql_rounding rounding)
{
    switch (rounding) {
    case SQL_ROUND_HALF_UP:
        return floor(real) + (real - floor(real) >= 0.5);
    case SQL_ROUND_FLOOR:
        return floor(real);
    case SQL_ROUND_CEILING:
        return ceil(real);
    default:
        return trunc(real);
    }
}

/* ROUND, TRUNC, FLOOR and CEIL. The variant is their enum sql_rounding. */
struct sql_value sql_scalar_round(struct sql_computation *c)
{
    struct sql_value x = c->v[0];

    if (x.kind == SQL_DECIMAL) {
        x = round_decimal(c, x, c->n == 2 ? c->v[1].integer : 0);
        if (!sql_decimal_rescale(&x, c->call->type->scale, SQL_ROUND_EXACT, &x))
            return sql_give_overflow(c);
        return sql_give_exact(c, x.unscaled);
    }
    if (x.kind != SQL_DOUBLE)
        return sql_give_exact(c, x.integer);
    if (c->n == 2)
        x.real = round_to_places(c, x.real, c->v[1].integer);
    else
        x.real = round_to_whole(x.real, c->variant);
    if (c->call->type->kind == SQL_DOUBLE)
        return x;
    if (fabs(x.real) < 0x1p64) /* Converting NaN or a huge double would be undefined. */
        return sql_give_exact(c, (__int128)x.real);
    return sql_give_overflow(c);
}
