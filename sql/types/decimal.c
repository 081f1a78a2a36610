/* A decimal is a 128-bit integer and a scale. Doubles pass through their decimal digits, so that libc does
 * the hard rounding. */
#include "sql/types/decimal.h"
#include <ctype.h>
#include <inttypes.h>
#include <math.h>
#include <stdckdint.h>
#include <stdio.h>
#include <stdlib.h>

typedef unsigned __int128 uint128;

enum {
    DOUBLE_DIGITS = 15, /* a double holds any number with so many digits */
    TEXT_SIZE = 64,
};

/* The exponent is from 0 to SQL_DECIMAL_DIGITS. C has no literals of 128 bits, so two halves are
 * multiplied. */
static uint128 power_of_ten(int exponent)
{
    static const uint64_t powers[] = {1,    1e1,  1e2,  1e3,  1e4,  1e5,  1e6,  1e7,  1e8,  1e9,
                                      1e10, 1e11, 1e12, 1e13, 1e14, 1e15, 1e16, 1e17, 1e18, 1e19};

    return (uint128)powers[exponent / 2] * powers[exponent - exponent / 2];
}

static __int128 unscaled_of(const struct sql_value *x)
{
    return x->kind == SQL_DECIMAL ? x->unscaled : x->integer;
}

static int scale_of(const struct sql_value *x)
{
    return x->kind == SQL_DECIMAL ? x->scale : 0;
}

static uint128 magnitude_of(__int128 number)
{
    return number < 0 ? -(uint128)number : (uint128)number;
}

static bool make_decimal(__int128 unscaled, int scale, struct sql_value *out)
{
    if (magnitude_of(unscaled) >= power_of_ten(SQL_DECIMAL_DIGITS))
        return false;
    *out = SQL_DECIMAL_VALUE(unscaled, scale);
    return true;
}

static bool append_digit(uint128 *number, int digit)
{
    if (*number >= power_of_ten(SQL_DECIMAL_DIGITS - 1))
        return false;
    *number = *number * 10 + (unsigned)digit;
    return true;
}

/* Rounds the magnitude `whole` + `rest` / `unit` to an integer, which becomes the unscaled value of *out. */
static bool make_rounded(bool is_negative, uint128 whole, uint128 rest, uint128 unit, int scale,
                         enum sql_rounding rounding, struct sql_value *out)
{
    const bool goes_up[] = {
        [SQL_ROUND_FLOOR] = is_negative,
        [SQL_ROUND_CEILING] = !is_negative,
        [SQL_ROUND_HALF_UP] = rest >= unit - rest,
        [SQL_ROUND_HALF_DOWN] = rest > unit - rest,
    };

    if (rest && rounding == SQL_ROUND_EXACT)
        return false;
    whole += rest && goes_up[rounding];
    return make_decimal((__int128)(is_negative ? -whole : whole), scale, out);
}

int sql_decimal_digits(const struct sql_value *x)
{
    const uint128 magnitude = magnitude_of(unscaled_of(x));
    int digits = 0;

    while (digits <= SQL_DECIMAL_DIGITS && magnitude >= power_of_ten(digits))
        digits++;
    return digits;
}

bool sql_decimal_rescale(const struct sql_value *x, int scale, enum sql_rounding rounding,
                         struct sql_value *out)
{
    const int64_t more = (int64_t)scale - scale_of(x);
    __int128 number = unscaled_of(x);

    if (more == 0 || number == 0)
        return make_decimal(number, scale, out);
    if (more > 0)
        return more <= SQL_DECIMAL_DIGITS && !ckd_mul(&number, number, (__int128)power_of_ten((int)more)) &&
               make_decimal(number, scale, out);

    /* If more digits are dropped than a number has, any huge unit rounds the same. */
    const uint128 unit = -more <= SQL_DECIMAL_DIGITS ? power_of_ten((int)-more) : ~(uint128)0;

    return make_rounded(number < 0, magnitude_of(number) / unit, magnitude_of(number) % unit, unit, scale,
                        rounding, out);
}

bool sql_decimal_fit(const struct sql_value *x, const struct sql_type *type, enum sql_rounding rounding,
                     struct sql_value *out)
{
    return sql_decimal_rescale(x, type->scale, rounding, out) &&
           (type->precision >= SQL_DECIMAL_DIGITS ||
            magnitude_of(out->unscaled) < power_of_ten(type->precision));
}

/* ---- arithmetic ---- */

static bool align_scales(const struct sql_value *x, const struct sql_value *y, struct sql_value aligned[2])
{
    const int scale = max(scale_of(x), scale_of(y));

    return sql_decimal_rescale(x, scale, SQL_ROUND_EXACT, &aligned[0]) &&
           sql_decimal_rescale(y, scale, SQL_ROUND_EXACT, &aligned[1]);
}

int sql_decimal_compare(const struct sql_value *x, const struct sql_value *y)
{
    struct sql_value v[2];

    if (align_scales(x, y, v))
        return (v[0].unscaled > v[1].unscaled) - (v[0].unscaled < v[1].unscaled);
    /* The number with the smaller scale has overflowed, so it is farther from zero, and its sign decides. */
    if (scale_of(x) < scale_of(y))
        return unscaled_of(x) > 0 ? 1 : -1;
    return unscaled_of(y) < 0 ? 1 : -1;
}

bool sql_decimal_add(const struct sql_value *x, const struct sql_value *y, struct sql_value *out)
{
    struct sql_value v[2];
    __int128 sum;

    return align_scales(x, y, v) && !ckd_add(&sum, v[0].unscaled, v[1].unscaled) &&
           make_decimal(sum, v[0].scale, out);
}

bool sql_decimal_subtract(const struct sql_value *x, const struct sql_value *y, struct sql_value *out)
{
    return sql_decimal_add(x, &SQL_DECIMAL_VALUE(-unscaled_of(y), scale_of(y)), out);
}

bool sql_decimal_multiply(const struct sql_value *x, const struct sql_value *y, struct sql_value *out)
{
    __int128 product;

    return !ckd_mul(&product, unscaled_of(x), unscaled_of(y)) &&
           make_decimal(product, scale_of(x) + scale_of(y), out);
}

bool sql_decimal_modulo(const struct sql_value *x, const struct sql_value *y, struct sql_value *out)
{
    struct sql_value v[2];

    return align_scales(x, y, v) && v[1].unscaled &&
           make_decimal(v[0].unscaled % v[1].unscaled, v[0].scale, out);
}

/* Does one step of long division: returns 10 * rest / divisor, and leaves the remainder in *rest. It adds ten
 * times, because the product may not fit into 128 bits. */
static int next_quotient_digit(uint128 *rest, uint128 divisor)
{
    uint128 sum = 0;
    int digit = 0;

    for (int i = 0; i < 10; i++) {
        sum += *rest;
        if (sum >= divisor) {
            sum -= divisor;
            digit++;
        }
    }
    *rest = sum;
    return digit;
}

bool sql_decimal_divide(const struct sql_value *x, const struct sql_value *y, int scale,
                        struct sql_value *out)
{
    const uint128 divisor = magnitude_of(unscaled_of(y));
    uint128 dividend = magnitude_of(unscaled_of(x));
    int missing = dividend ? scale + scale_of(y) - scale_of(x) : 0; /* zeros to append to the dividend */

    if (divisor == 0)
        return false;
    /* The dividend takes as many zeros as fit, and long division does the others. */
    while (missing > 0 && append_digit(&dividend, 0))
        missing--;

    uint128 quotient = dividend / divisor;
    uint128 rest = dividend % divisor;

    for (; missing > 0; missing--)
        if (!append_digit(&quotient, next_quotient_digit(&rest, divisor)))
            return false;
    return make_rounded((unscaled_of(x) < 0) != (unscaled_of(y) < 0), quotient, rest, divisor, scale,
                        SQL_ROUND_HALF_UP, out);
}

/* ---- reading ---- */

/* A number as it is written. Its value is that of its digits, divided by 10^scale. */
struct numeral {
    bool is_negative;
    const uint8_t *digits; /* with the point among them */
    int64_t n_digits, n_before_point, scale;
};

static int digit_at(const struct numeral *n, int64_t index)
{
    return n->digits[index + (index >= n->n_before_point)] - '0';
}

/* Skips a + or a -, and returns true for a -. */
static bool skip_sign(const uint8_t **p, const uint8_t *end)
{
    if (*p == end || (**p != '-' && **p != '+'))
        return false;
    return *(*p)++ == '-';
}

static bool read_numeral(struct slice text, struct numeral *n)
{
    if (text.len == 0)
        return false;

    const uint8_t *p = text.p;
    const uint8_t *end = p + text.len;
    int64_t exponent = 0;

    *n = (struct numeral){.is_negative = skip_sign(&p, end)};
    for (n->digits = p; p < end && isdigit(*p); p++)
        n->n_before_point++;
    if (p < end && *p == '.')
        for (p++; p < end && isdigit(*p); p++)
            n->scale++;
    n->n_digits = n->n_before_point + n->scale;
    if (p < end && (*p == 'e' || *p == 'E')) {
        p++;

        const bool is_negative = skip_sign(&p, end);

        if (p == end)
            return false;
        for (; p < end && isdigit(*p) && exponent < INT32_MAX; p++)
            exponent = exponent * 10 + (*p - '0');
        n->scale += is_negative ? exponent : -exponent;
    }
    return p == end && n->n_digits > 0;
}

bool sql_decimal_parse(struct slice text, int scale, enum sql_rounding rounding, struct sql_value *out)
{
    struct numeral n;
    uint128 whole = 0;
    /* What rounding needs to know of the dropped digits: ten times the first, plus 1 if any later one isn't
     * 0. */
    unsigned hundredths = 0;

    if (!read_numeral(text, &n) || (scale == SQL_SCALE_AS_WRITTEN && n.scale > SQL_PRECISION_MAX))
        return false;
    if (scale == SQL_SCALE_AS_WRITTEN)
        scale = n.scale > 0 ? (int)n.scale : 0;

    const int64_t n_kept = n.n_digits - n.scale + scale;

    /* If more digits are kept than the text has, zeros follow. Zero itself needs none, whatever its
     * exponent. */
    for (int64_t i = 0; i < n.n_digits || (i < n_kept && whole); i++) {
        const int digit = i < n.n_digits ? digit_at(&n, i) : 0;

        if (i >= n_kept)
            hundredths |= i == n_kept ? digit * 10 : digit > 0;
        else if (!append_digit(&whole, digit))
            return false;
    }
    return make_rounded(n.is_negative, whole, hundredths, 100, scale, rounding, out);
}

/* A short number is converted exactly by one division. Any other goes to strtod(), as digits and an exponent
 * of bounded length. One more digit there, 1 or 0, says whether anything was cut off. */
bool sql_double_parse(struct slice text, double *out)
{
    enum { DECIDING_DIGITS = 800 }; /* Of further digits, it only matters whether they are all 0. */
    char digits[DECIDING_DIGITS + TEXT_SIZE];
    struct numeral n;
    int64_t whole = 0, i = 0;
    int len = 0;

    if (!read_numeral(text, &n))
        return false;
    if (n.n_digits <= DOUBLE_DIGITS && n.scale >= 0 && n.scale <= DOUBLE_DIGITS) {
        while (i < n.n_digits)
            whole = whole * 10 + digit_at(&n, i++);
        *out = sql_decimal_to_double(&SQL_DECIMAL_VALUE(whole, (int)n.scale));
    } else {
        for (; i < n.n_digits && len < DECIDING_DIGITS; i++)
            if (len || digit_at(&n, i))
                digits[len++] = (char)('0' + digit_at(&n, i));

        const int64_t exponent = n.n_digits - i - n.scale - 1;

        while (i < n.n_digits && digit_at(&n, i) == 0)
            i++;
        snprintf(digits + len, TEXT_SIZE, "%de%" PRId64, i < n.n_digits, exponent);
        *out = strtod(digits, NULL);
    }
    *out = n.is_negative ? -*out : *out;
    return isfinite(*out);
}

/* ---- printing ---- */

/* Writes the digits to the end of `text`, and returns them. */
static const char *format_digits(char text[TEXT_SIZE], uint128 number)
{
    char *p = text + TEXT_SIZE - 1;

    *p = '\0';
    do {
        *--p = (char)('0' + number % 10);
        number /= 10;
    } while (number);
    return p;
}

void sql_decimal_print(struct bytes *out, const struct sql_value *x)
{
    char text[TEXT_SIZE];
    const char *digits = format_digits(text, magnitude_of(unscaled_of(x)));
    const int len = (int)strlen(digits);
    const int scale = scale_of(x);
    const int width = max(len, scale + 1); /* with the leading zeros of 0.05 */
    uint8_t *p = bytes_more(out, (size_t)((unscaled_of(x) < 0) + width + (scale > 0)));

    if (unscaled_of(x) < 0)
        *p++ = '-';
    for (int left = width; left > 0; left--) {
        if (left == scale)
            *p++ = '.';
        *p++ = left > len ? '0' : (uint8_t)digits[len - left];
    }
}

double sql_decimal_to_double(const struct sql_value *x)
{
    const __int128 number = unscaled_of(x);
    char digits[TEXT_SIZE], text[2 * TEXT_SIZE];

    /* Both operands are exact, so the quotient is rounded only once. */
    if (magnitude_of(number) < power_of_ten(DOUBLE_DIGITS) && scale_of(x) <= DOUBLE_DIGITS)
        return (double)(int64_t)number / (double)(int64_t)power_of_ten(scale_of(x));
    snprintf(text, sizeof(text), "%s%se-%d", number < 0 ? "-" : "",
             format_digits(digits, magnitude_of(number)), scale_of(x));
    return strtod(text, NULL);
}

/* Returns the decimal with the fewest digits that reads back as this finite double. Its scale may be
 * negative. */
static struct sql_value shortest_decimal(double real)
{
    const double millionths = rint(real * 1e6);
    int64_t number = 0;
    int scale = 6;

    if (fabs(millionths) < 1e15 && millionths / 1e6 == real) { /* a shortcut for prices and measurements */
        number = (int64_t)fabs(millionths);
    } else {
        char text[TEXT_SIZE], *p;

        /* More and more digits are tried, up to the 17 that always suffice. A normal double starts at 15,
         * because fewer would only drop trailing zeros, which the last loop does anyway. */
        scale = isnormal(real) ? DOUBLE_DIGITS - 2 : 0;
        do
            snprintf(text, sizeof(text), "%.*e", ++scale, real);
        while (scale <= DOUBLE_DIGITS && strtod(text, NULL) != real);
        for (p = text; *p != 'e'; p++)
            if (isdigit(*p))
                number = number * 10 + (*p - '0');
        scale -= atoi(p + 1);
    }
    for (; number && number % 10 == 0; number /= 10)
        scale--;
    return SQL_DECIMAL_VALUE(real < 0 ? -number : number, number ? scale : 0);
}

bool sql_decimal_from_double(double real, int scale, enum sql_rounding rounding, struct sql_value *out)
{
    if (!isfinite(real))
        return false;

    const struct sql_value x = shortest_decimal(real);

    if (scale == SQL_SCALE_AS_WRITTEN)
        scale = max(x.scale, 0);
    return sql_decimal_rescale(&x, scale, rounding, out);
}

void sql_double_print(struct bytes *out, double real)
{
    if (signbit(real) && !isnan(real))
        bytes_add(out, "-", 1);
    real = fabs(real);
    if (!isfinite(real)) {
        bytes_printf(out, isnan(real) ? "NaN" : "Infinity");
        return;
    }

    struct sql_value x = shortest_decimal(real);
    /* Java prints an exponent only outside of this range, and always a digit after the point. */
    const bool is_plain = real == 0 || (real >= 1e-3 && real < 1e7);
    const int exponent = is_plain ? 0 : sql_decimal_digits(&x) - 1 - x.scale;

    for (x.scale += exponent; x.scale < 1; x.scale++)
        x.unscaled *= 10;
    sql_decimal_print(out, &x);
    if (exponent)
        bytes_printf(out, "E%d", exponent);
}
