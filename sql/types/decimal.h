/* Exact arithmetic for SQL's DECIMAL, and the conversion of decimals and doubles to and from text.
 *
 * Always: an operand is a DECIMAL, an INTEGER or a BIGINT. A result is a DECIMAL, and `out` may point to an
 *         operand. A function returns false if its result would have more than SQL_DECIMAL_DIGITS digits. A
 *         scale is between 0 and SQL_PRECISION_MAX. */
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

/* A `scale` that keeps as many decimal places as the text has. sql_decimal_parse() reads texts of any length,
 * such as 1, -1.50, .5 or 1e3. It returns false if the text is no number, or the result has too many
 * digits. */
enum { SQL_SCALE_AS_WRITTEN = -1 };
bool sql_decimal_parse(struct slice text, int scale, enum sql_rounding rounding, struct sql_value *out);
/* Appends the decimal as text, always without an exponent. */
void sql_decimal_print(struct bytes *out, const struct sql_value *x);

/* Returns the smallest precision that can hold x, which is 0 for zero. */
int sql_decimal_digits(const struct sql_value *x);
/* Rounds x to `scale` decimal places. Here the scale may be negative: -2 rounds to hundreds. A result with a
 * negative scale may only be passed to this function again. */
bool sql_decimal_rescale(const struct sql_value *x, int scale, enum sql_rounding rounding,
                         struct sql_value *out);
/* Rounds x to the type's scale, and returns false if the result exceeds the type's precision. */
bool sql_decimal_fit(const struct sql_value *x, const struct sql_type *type, enum sql_rounding rounding,
                     struct sql_value *out);
int sql_decimal_compare(const struct sql_value *x, const struct sql_value *y);

/* sql_decimal_add(), …_subtract(), …_multiply() and …_modulo() compute exactly, without rounding. A product's
 * scale is the sum of the operands' scales, and the other results have the larger of the two scales. A modulo
 * by zero returns false. */
bool sql_decimal_add(const struct sql_value *x, const struct sql_value *y, struct sql_value *out);
bool sql_decimal_subtract(const struct sql_value *x, const struct sql_value *y, struct sql_value *out);
bool sql_decimal_multiply(const struct sql_value *x, const struct sql_value *y, struct sql_value *out);
bool sql_decimal_modulo(const struct sql_value *x, const struct sql_value *y, struct sql_value *out);
/* Divides x by y, and rounds half up to `scale` decimal places. `scale` must be at least the scale of x. */
bool sql_decimal_divide(const struct sql_value *x, const struct sql_value *y, int scale,
                        struct sql_value *out);

double sql_decimal_to_double(const struct sql_value *x); /* Returns the double that is nearest to x. */
/* Converts a double by the digits with which it prints, so 0.1 becomes exactly 0.1. `scale` may be
 * SQL_SCALE_AS_WRITTEN. Returns false for NaN, or if the result has too many digits. */
bool sql_decimal_from_double(double real, int scale, enum sql_rounding rounding, struct sql_value *out);

/* Parses the same texts as sql_decimal_parse(). Returns false if the text is no number, or is too large for a
 * double. */
bool sql_double_parse(struct slice text, double *out);
/* Appends the double as Java prints it: 0.5, 100.0, 1.0E7, NaN, -Infinity. */
void sql_double_print(struct bytes *out, double real);
