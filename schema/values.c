#include "schema/values.h"
#include "base/text/calendar.h"
#include "base/text/text.h"
#include "base/time.h"
#include <float.h>
#include <inttypes.h>
#include <math.h>
#include <stdio.h>
#include <stdlib.h>

enum {
    DAY_S = 86400,
    FIRST_DAY = -719162,  /* 0001-01-01, in days since 1970 */
    LAST_DAY = 2932896,   /* 9999-12-31 */
    PLAIN_SCALE_MAX = 100 /* a decimal with a larger scale is printed with an exponent */
};

/* ---- floats and doubles ---- */

static double parse_real(const char *text, enum real_width width)
{
    return width == REAL_FLOAT ? strtof(text, NULL) : strtod(text, NULL);
}

void value_add_real(struct bytes *out, double real, enum real_width width)
{
    if (isnan(real)) {
        json_quote(out, SLICE("NaN"));
        return;
    }
    if (isinf(real)) {
        json_quote(out, SLICE(real > 0 ? "Infinity" : "-Infinity"));
        return;
    }
    /* %g drops trailing zeros, so the search can begin with the digits that the type always preserves. Only
     * subnormal numbers preserve fewer. */
    const bool is_subnormal = fabs(real) < (width == REAL_FLOAT ? FLT_MIN : DBL_MIN);
    const int preserved_digits = width == REAL_FLOAT ? FLT_DIG : DBL_DIG;
    char text[40];

    for (int digits = is_subnormal ? 1 : preserved_digits; digits <= DBL_DECIMAL_DIG; digits++) {
        snprintf(text, sizeof(text), "%.*g", digits, real);
        if (parse_real(text, width) == real)
            break;
    }
    bytes_add(out, text, strlen(text));
    if (!strpbrk(text, ".e"))
        bytes_add(out, ".0", 2);
}

bool value_read_real(const struct doc *d, enum real_width width, double *out)
{
    const struct slice word = doc_string(d);
    const bool is_special =
        slice_is(word, "NaN") || slice_is(word, "Infinity") || slice_is(word, "-Infinity");

    if (!is_special && !doc_is(d, DOC_NUMBER))
        return false;
    *out = parse_real((const char *)d->text.p, width);
    return is_special || isfinite(*out);
}

/* ---- dates and times ---- */

/* Appends an opening quote, the date, and the character `behind`. Returns false if the date is out of
 * range. */
static bool begin_date(struct bytes *out, int64_t days, char behind)
{
    if (days < FIRST_DAY || days > LAST_DAY)
        return false;

    const struct date date = date_of_days(days);

    bytes_printf(out, "\"%04d-%02d-%02d%c", date.year, date.month, date.day, behind);
    return true;
}

bool value_add_date(struct bytes *out, int64_t days)
{
    return begin_date(out, days, '"');
}

bool value_add_time(struct bytes *out, struct value_time time, enum time_form form)
{
    const int64_t days = time.seconds / DAY_S - (time.seconds % DAY_S < 0);
    const int second = (int)(time.seconds % DAY_S + DAY_S) % DAY_S;
    int fraction = time.nanos;
    int digits = 9;

    if (fraction < 0 || fraction >= NS_PER_S)
        return false;
    if (form == TIME_OF_DAY && days != 0)
        return false;
    if (form != TIME_OF_DAY && !begin_date(out, days, 'T'))
        return false;
    for (; digits > 0 && fraction % 1000 == 0; digits -= 3)
        fraction /= 1000;
    const char *opening = form == TIME_OF_DAY ? "\"" : "";
    const char *point = digits > 0 ? "." : "";
    const char *zone = form == TIME_UTC ? "Z" : "";

    /* With a precision of 0 digits, %d prints nothing for the fraction 0. */
    bytes_printf(out, "%s%02d:%02d:%02d%s%.*d%s\"", opening, second / 3600, second / 60 % 60, second % 60,
                 point, digits, fraction, zone);
    return true;
}

static bool is_in_year_0(struct slice text)
{
    return slice_starts_with(text, "0000");
}

bool value_read_date(const struct doc *d, int64_t *days)
{
    const struct slice text = doc_string(d);

    return date_parse(text, TIME_SYNTAX_RFC_3339, days) && !is_in_year_0(text);
}

bool value_read_time(const struct doc *d, enum time_form form, struct value_time *out)
{
    const struct slice text = doc_string(d);
    struct parsed_time time = {0};
    bool ok;

    if (form == TIME_OF_DAY)
        ok = time_of_day_parse(text, TIME_SYNTAX_RFC_3339, &time);
    else
        ok = timestamp_parse(text, TIME_SYNTAX_RFC_3339, &time);
    *out = (struct value_time){time.seconds, time.nanos};
    return ok && time.has_zone == (form == TIME_UTC) && !is_in_year_0(text);
}

/* ---- decimals ---- */

/* Charges the work for converting a number between binary and decimal, which takes quadratic time. The first
 * charge refuses a length whose square would overflow. */
static bool pay_for_digits(struct schema_work *w, int64_t digits)
{
    return schema_step(w, digits) && schema_step(w, digits * digits / 32);
}

/* Negates a big-endian integer in two's complement, in place. */
static void negate(struct slice number)
{
    unsigned carry = 1;

    for (size_t i = number.len; i-- > 0; carry >>= 8) {
        carry += (uint8_t)~number.p[i];
        number.p[i] = (uint8_t)carry;
    }
}

/* Divides an unsigned big-endian integer by 10, and returns the remainder. Drops the leading zero bytes, so
 * that the number 0 becomes empty. */
static unsigned divide_by_ten(struct slice *number)
{
    unsigned rest = 0;

    for (size_t i = 0; i < number->len; i++, rest %= 10) {
        rest = rest << 8 | number->p[i];
        number->p[i] = (uint8_t)(rest / 10);
    }
    while (number->len > 0 && number->p[0] == 0)
        *number = slice_of(number->p + 1, number->len - 1);
    return rest;
}

/* Replaces a big-endian integer by number * 10 + digit. The number must have room for the result. */
static void append_digit(struct slice number, unsigned digit)
{
    for (size_t i = number.len; i-- > 0; digit >>= 8) {
        digit += number.p[i] * 10u;
        number.p[i] = (uint8_t)digit;
    }
}

bool value_add_decimal(struct schema_work *w, struct bytes *out, struct slice unscaled, int32_t scale)
{
    const int places = scale > 0 && scale <= PLAIN_SCALE_MAX ? scale : 0;
    const size_t room = unscaled.len * 3 + (size_t)places + 2; /* a byte makes at most three digits */

    if (!pay_for_digits(w, (int64_t)room))
        return false;
    struct slice number = arena_copy(w->arena, unscaled);
    char *end = (char *)arena_alloc(w->arena, room) + room;
    char *text = end;

    if (number.len > 0 && number.p[0] > INT8_MAX) {
        negate(number);
        bytes_add(out, "-", 1);
    }
    /* The digits are written from the last to the first, with at least one before the point, as in 0.05. */
    for (int n = 1; number.len > 0 || n <= places + 1; n++) {
        *--text = (char)('0' + divide_by_ten(&number));
        if (n == places)
            *--text = '.';
    }
    bytes_add(out, text, (size_t)(end - text));
    if (places != scale)
        bytes_printf(out, "e%" PRId64, -(int64_t)scale);
    return true;
}

/* If `rest` begins with one of the characters, removes and returns that character. Otherwise returns 0. */
static int take(struct slice *rest, const char *characters)
{
    if (rest->len == 0 || !memchr(characters, rest->p[0], strlen(characters)))
        return 0;
    rest->len--;
    return *rest->p++;
}

/* Splits the text of a number without a sign into its digits, from the first that isn't 0, and its scale. For
 * example, 0.0250 has the digits 2, 5, 0 and the scale 4, and 25e3 has the digits 2, 5 and the scale -3. */
static bool split_decimal(struct slice rest, struct slice *digits, int64_t *scale)
{
    bool has_point = false;
    bool has_digit = false;
    int64_t exponent = 0;

    for (int c; (c = take(&rest, has_point ? "0123456789" : "0123456789."));) {
        *scale += has_point;
        has_point |= c == '.';
        has_digit |= c != '.';
        if (c != '.' && (c != '0' || digits->len > 0))
            digits->p[digits->len++] = (uint8_t)(c - '0');
    }
    if (rest.len > 0 && !(take(&rest, "eE") && slice_int(rest, INT32_MIN, UINT32_MAX, &exponent)))
        return false;
    *scale -= exponent;
    return has_digit && *scale >= INT32_MIN && *scale <= INT32_MAX;
}

bool value_read_decimal(struct schema_work *w, const struct doc *d, const int32_t *scale,
                        struct value_decimal *out)
{
    struct slice rest = d ? d->text : SLICE_NULL;
    struct slice digits = slice_of(arena_alloc(w->arena, rest.len + 1), 0);
    const bool is_negative = take(&rest, "+-") == '-';
    int64_t written_scale = 0;

    if (!schema_step(w, (int64_t)rest.len) || !split_decimal(rest, &digits, &written_scale))
        return false;
    out->scale = scale ? *scale : (int32_t)written_scale;
    out->precision = digits.len > 0 ? (int64_t)digits.len + out->scale - written_scale : 1;
    /* A smaller scale may drop trailing zeros, but no other digits. */
    while (digits.len > 0 && digits.p[digits.len - 1] == 0)
        digits.len--;
    if (out->precision < (int64_t)digits.len || !pay_for_digits(w, out->precision))
        return false;
    const size_t len = (size_t)out->precision / 2 + 1; /* a byte holds more than two digits */
    struct slice number = slice_of(arena_alloc(w->arena, len), len);

    for (size_t i = 0; i < (size_t)out->precision; i++)
        append_digit(number, i < digits.len ? digits.p[i] : 0);
    if (is_negative)
        negate(number);
    /* Leading bytes that only repeat the sign bit are dropped. */
    while (number.len > 1 && number.p[0] == (number.p[1] > INT8_MAX ? 0xff : 0))
        number = slice_of(number.p + 1, number.len - 1);
    out->unscaled = number;
    return true;
}
