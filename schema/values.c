#include "schema/values.h"
#include "base/text/calendar.h"
#include "base/text/text.h"
#include "base/time.h"
#include <float.h>
#include <inttypes.h>
#include <math.h>
#include <stdio.h>
#include <stdlib.h>

enum { DAY_S = 86400, FIRST_DAY = -719162, LAST_DAY = 2932896, PLAIN_SCALE_MAX = 100 };

/* ---- floats and doubles ---- */

static double parse_real(const char *text, enum real_width width)
{
    return width == REAL_FLOAT ? strtof(text, NULL) : strtod(text, NULL);
}

void value_add_real(struct bytes *out, double real, enum real_width width)
{
    const bool is_subnormal = fabs(real) < (width == REAL_FLOAT ? FLT_MIN : DBL_MIN);
    char text[40];

    if (!isfinite(real)) {
        json_quote(out, SLICE(isnan(real) ? "NaN" : real > 0 ? "Infinity" : "-Infinity"));
        return;
    }
    for (int digits = is_subnormal ? 1 : width == REAL_FLOAT ? FLT_DIG : DBL_DIG; digits <= 17; digits++) {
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
    int fraction = time.nanos, digits = 9;

    if (fraction < 0 || fraction >= NS_PER_S ||
        (form == TIME_OF_DAY ? days != 0 : !begin_date(out, days, 'T')))
        return false;
    for (; digits > 0 && fraction % 1000 == 0; digits -= 3)
        fraction /= 1000;
    bytes_printf(out, "%s%02d:%02d:%02d%s%.*d%s\"", form == TIME_OF_DAY ? "\"" : "", second / 3600,
                 second / 60 % 60, second % 60, digits > 0 ? "." : "", digits, fraction,
                 form == TIME_UTC ? "Z" : "");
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
    const bool ok = form == TIME_OF_DAY ? time_of_day_parse(text, TIME_SYNTAX_RFC_3339, &time)
                                        : timestamp_parse(text, TIME_SYNTAX_RFC_3339, &time);

    *out = (struct value_time){time.seconds, time.nanos};
    return ok && time.has_zone == (form == TIME_UTC) && !is_in_year_0(text);
}

/* ---- decimals ---- */

/* Converting between the bases takes quadratic time. */
static bool pay_for_digits(struct schema_work *w, int64_t digits)
{
    return schema_step(w, digits) && schema_step(w, digits * digits / 32);
}

static void negate(struct slice number)
{
    unsigned carry = 1;

    for (size_t i = number.len; i-- > 0; carry >>= 8) {
        carry += (uint8_t)~number.p[i];
        number.p[i] = (uint8_t)carry;
    }
}

/* Returns the remainder. Drops leading zeros, so that zero is empty. */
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
    const size_t room = unscaled.len * 3 + (size_t)places + 2;
    struct slice number;
    char *end, *text;

    if (!pay_for_digits(w, (int64_t)room))
        return false;
    number = arena_copy(w->arena, unscaled);
    text = end = (char *)arena_alloc(w->arena, room) + room;
    if (number.len > 0 && number.p[0] > INT8_MAX) {
        negate(number);
        bytes_add(out, "-", 1);
    }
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

/* Takes one of the characters, and returns it. 0: none of them is next. */
static int take(struct slice *rest, const char *characters)
{
    if (rest->len == 0 || !memchr(characters, rest->p[0], strlen(characters)))
        return 0;
    rest->len--;
    return *rest->p++;
}

/* Collects the digits of a number without a sign, from the first that isn't zero. */
static bool split_decimal(struct slice rest, struct slice *digits, int64_t *scale)
{
    bool has_point = false, has_digit = false;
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
    struct slice rest = d ? d->text : SLICE_NULL, number;
    struct slice digits = slice_of(arena_alloc(w->arena, rest.len + 1), 0);
    const bool is_negative = take(&rest, "+-") == '-';
    int64_t written_scale = 0;

    if (!schema_step(w, (int64_t)rest.len) || !split_decimal(rest, &digits, &written_scale))
        return false;
    out->scale = scale ? *scale : (int32_t)written_scale;
    out->precision = digits.len > 0 ? (int64_t)digits.len + out->scale - written_scale : 1;
    while (digits.len > 0 && digits.p[digits.len - 1] == 0)
        digits.len--;
    if (out->precision < (int64_t)digits.len || !pay_for_digits(w, out->precision))
        return false;
    number.len = (size_t)out->precision / 2 + 1;
    number.p = arena_alloc(w->arena, number.len);
    for (size_t i = 0; i < (size_t)out->precision; i++)
        append_digit(number, i < digits.len ? digits.p[i] : 0);
    if (is_negative)
        negate(number);
    while (number.len > 1 && number.p[0] == (number.p[1] > INT8_MAX ? 0xff : 0))
        number = slice_of(number.p + 1, number.len - 1);
    out->unscaled = number;
    return true;
}
