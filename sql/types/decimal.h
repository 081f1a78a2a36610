/* Exact numbers, and the text of doubles.
 *
 * Always: an operand is a DECIMAL, an INTEGER or a BIGINT. A result is a DECIMAL, and `out` may be an operand. A function returns false
 *         if its result would have more than SQL_DECIMAL_DIGITS digits. A scale is 0 to SQL_PRECISION_MAX. */
#pragma once
#include "sql/types/value.h"

#define SQL_DECIMAL_VALUE(number, of_scale)                                                                  \
    ((struct sql_value){.kind = SQL_DECIMAL, .scale = (of_scale), .unscaled = (number)})

enum sql_rounding {
    SQL_ROUND_EXACT, /* fails if a digit would be lost */
    SQL_ROUND_DOWN,  /* towards zero */
    SQL_ROUND_FLOOR,
    SQL_ROUND_CEILING,
    SQL_ROUND_HALF_UP,   /* a half goes away from zero */
    SQL_ROUND_HALF_DOWN, /* a half goes towards zero */
};

/* Reads 1, -1.50, .5 or 1e3, of any length. False also if it is no number. */
enum { SQL_SCALE_AS_WRITTEN = -1 };
bool sql_decimal_parse(struct slice text, int scale, enum sql_rounding rounding, struct sql_value *out);
void sql_decimal_print(struct bytes *out, const struct sql_value *x); /* without an exponent */

int sql_decimal_digits(const struct sql_value *x); /* the least precision that holds it; 0 for zero */
/* The scale may be negative here: -2 rounds to hundreds. Such a result is good only for another call of this function. */
bool sql_decimal_rescale(const struct sql_value *x, int scale, enum sql_rounding rounding,
                         struct sql_value *out);
/* Rescales, and also checks the type's precision. */
bool sql_decimal_fit(const struct sql_value *x, const struct sql_type *type, enum sql_rounding rounding,
                     struct sql_value *out);
int sql_decimal_compare(const struct sql_value *x, const struct sql_value *y);

/* These are exact. A product has the sum of the scales, and the others have the larger scale. A divisor of zero gives false. */
bool sql_decimal_add(const struct sql_value *x, const struct sql_value *y, struct sql_value *out);
bool sql_decimal_subtract(const struct sql_value *x, const struct sql_value *y, struct sql_value *out);
bool sql_decimal_multiply(const struct sql_value *x, const struct sql_value *y, struct sql_value *out);
bool sql_decimal_modulo(const struct sql_value *x, const struct sql_value *y, struct sql_value *out);
/* It rounds half up. `scale` is at least that of x. */
bool sql_decimal_divide(const struct sql_value *x, const struct sql_value *y, int scale,
                        struct sql_value *out);

double sql_decimal_to_double(const struct sql_value *x); /* the nearest one */
/* Takes the digits that the double prints with, so 0.1 is exactly 0.1. The scale may be SQL_SCALE_AS_WRITTEN. False also for NaN. */
bool sql_decimal_from_double(double real, int scale, enum sql_rounding rounding, struct sql_value *out);

/* Reads the same texts as sql_decimal_parse(). False also if the number is too large for a double. */
bool sql_double_parse(struct slice text, double *out);
void sql_double_print(struct bytes *out, double real); /* as Java does: 0.5, 100.0, 1.0E7, NaN, -Infinity */
