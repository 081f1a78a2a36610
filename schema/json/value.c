#include "schema/json/value.h"
#include "base/check.h"
#include "base/reason.h"
#include "base/text/text.h"

enum {
    BYTES_PER_STEP = 16,
    DIVISOR_DIGITS_MAX = 36,
    DIVISOR_BITS = 120, /* enough for DIVISOR_DIGITS_MAX digits */
    EXCERPT_MAX = 60,
    PATH_LEN_MAX = 160,
};
#define EXPONENT_MAX (INT64_MAX / 4)

bool js_pay_for(struct schema_work *w, struct slice text)
{
    return schema_step(w, 1 + (int64_t)text.len / BYTES_PER_STEP);
}

/* ---- numbers ---- */

/* A number as sign * 0.digits * 10^exponent. Neither the first digit nor the last is 0, so equal numbers have
 * equal fields. For example, 12.50 is 0.125 * 10^2. The number 0 is all zeros. */
struct decimal {
    int sign;
    const uint8_t *digits; /* points into the number's text, so the decimal point may be among the digits */
    int64_t n;             /* the number of digits */
    int64_t exponent;
    int64_t point; /* if above 0, the text has its decimal point after so many of the digits */
};

/* Reads the text of a JSON number. An exponent is limited to EXPONENT_MAX, so that no later sum overflows. */
static struct decimal read_decimal(struct schema_work *w, struct slice s)
{
    int64_t first = -1; /* the offset of the first digit that isn't 0 */
    int64_t last = -1;  /* the offset of the last such digit */
    int64_t point = -1;
    int64_t end = 0; /* the offset of the e, or the end of the text */

    if (!js_pay_for(w, s))
        return (struct decimal){0};
    for (; end < (int64_t)s.len && s.p[end] != 'e' && s.p[end] != 'E'; end++) {
        if (s.p[end] == '.')
            point = end;
        if (s.p[end] > '0')
            last = end;
        if (first < 0)
            first = last;
    }
    if (first < 0)
        return (struct decimal){0};
    if (point < 0)
        point = end;
    int64_t exponent = 0;

    if (end < (int64_t)s.len &&
        !slice_int(slice_of(s.p + end + 1, s.len - (size_t)end - 1), -EXPONENT_MAX, EXPONENT_MAX, &exponent))
        exponent = s.p[end + 1] == '-' ? -EXPONENT_MAX : EXPONENT_MAX;
    const bool is_point_inside = first < point && point < last;
    const int64_t digits_before_point = point - first + (point < first); /* 2 for 12.5, and -1 for 0.05 */

    return (struct decimal){.sign = s.p[0] == '-' ? -1 : 1,
                            .digits = s.p + first,
                            .n = last - first + 1 - is_point_inside,
                            .exponent = exponent + digits_before_point,
                            .point = point - first};
}

/* Returns the digit at the index `i`, or 0 beyond the last digit. */
static uint8_t digit_at(const struct decimal *d, int64_t i)
{
    const bool is_behind_point = d->point > 0 && i >= d->point;

    return i < d->n ? d->digits[i + is_behind_point] - '0' : 0;
}

int js_number_cmp(struct schema_work *w, struct slice a, struct slice b)
{
    const struct decimal x = read_decimal(w, a);
    const struct decimal y = read_decimal(w, b);

    if (x.sign != y.sign)
        return x.sign - y.sign;
    if (x.exponent != y.exponent)
        return x.exponent > y.exponent ? x.sign : -x.sign;
    for (int64_t i = 0; i < x.n || i < y.n; i++)
        if (digit_at(&x, i) != digit_at(&y, i))
            return x.sign * (digit_at(&x, i) - digit_at(&y, i));
    return 0;
}

bool js_is_divisor(struct schema_work *w, struct slice number)
{
    const struct decimal d = read_decimal(w, number);

    return d.sign > 0 && d.n <= DIVISOR_DIGITS_MAX;
}

bool js_is_multiple(struct schema_work *w, struct slice number, struct slice divisor)
{
    const struct decimal x = read_decimal(w, number);
    const struct decimal y = read_decimal(w, divisor);
    /* Both numbers are scaled until the divisor is the integer of its digits. The number then has its own
     * digits and so many zeros. If that is negative, the number has a fraction, and is no multiple. */
    const int64_t zeros = (x.exponent - x.n) - (y.exponent - y.n);
    /* Each zero adds the factors 2 and 5. The divisor has fewer of these factors than it has bits, so further
     * zeros change nothing. */
    const int64_t len = x.n + min(zeros, DIVISOR_BITS);
    unsigned __int128 modulus = 0;
    unsigned __int128 rest = 0;

    if (zeros < 0 || !schema_step(w, len / 2))
        return x.sign == 0;
    for (int64_t i = 0; i < y.n; i++)
        modulus = modulus * 10 + digit_at(&y, i);
    ASSERT(modulus > 0); /* js_is_divisor() has accepted the divisor */
    for (int64_t i = 0; i < len; i++)
        rest = (rest * 10 + digit_at(&x, i)) % modulus;
    return rest == 0;
}

/* ---- types and equality ---- */

static const struct {
    const char *name;
    unsigned types;
} TYPES[] = {{"string", JS_STRING}, {"object", JS_OBJECT}, {"array", JS_ARRAY},     {"boolean", JS_BOOLEAN},
             {"null", JS_NULL},     {"number", JS_NUMBER}, {"integer", JS_INTEGER}, {0}};

unsigned js_type_by_name(struct slice name)
{
    int i = 0;

    while (TYPES[i].name && !slice_is(name, TYPES[i].name))
        i++;
    return TYPES[i].types;
}

const char *js_type_name(unsigned types)
{
    for (int i = 0; TYPES[i].name; i++)
        if ((TYPES[i].types & types) == TYPES[i].types)
            return TYPES[i].name;
    if (types & JS_FRACTION)
        return "number";
    return types & JS_DIGITS ? "integer" : "integer written like 1.0";
}

unsigned js_type_of(struct schema_work *w, const struct doc *value)
{
    static const uint8_t OF_KIND[] = {
        [DOC_NULL] = JS_NULL,     [DOC_FALSE] = JS_BOOLEAN, [DOC_TRUE] = JS_BOOLEAN,
        [DOC_STRING] = JS_STRING, [DOC_ARRAY] = JS_ARRAY,   [DOC_OBJECT] = JS_OBJECT};

    if (value->kind != DOC_NUMBER)
        return OF_KIND[value->kind];
    const struct decimal d = read_decimal(w, value->text);

    return d.exponent >= d.n ? JS_INTEGER : JS_FRACTION;
}

static void add_text_key(struct schema_work *w, struct slice text, struct bytes *out)
{
    bytes_add(out, &text.len, sizeof(text.len));
    if (js_pay_for(w, text))
        bytes_add(out, text.p, text.len);
}

static void add_number_key(struct schema_work *w, struct slice text, struct bytes *out)
{
    const struct decimal d = read_decimal(w, text);
    const int64_t head[] = {d.sign * d.n, d.exponent};

    bytes_add(out, head, sizeof(head));
    for (int64_t i = 0; i < d.n; i++)
        *bytes_more(out, 1) = digit_at(&d, i);
}

void js_value_key(struct schema_work *w, const struct doc *value, struct bytes *out)
{
    *bytes_more(out, 1) = (uint8_t)value->kind;
    if (value->kind == DOC_NUMBER)
        add_number_key(w, value->text, out);
    else if (value->kind == DOC_STRING)
        add_text_key(w, value->text, out);
    else
        bytes_add(out, &value->n, sizeof(value->n));
    for (int i = 0; i < value->n && schema_enter(w); i++) {
        if (value->kind == DOC_OBJECT)
            add_text_key(w, value->by_name[i]->name, out);
        js_value_key(w, value->kind == DOC_OBJECT ? value->by_name[i] : &value->v[i], out);
        schema_leave(w);
    }
}

/* ---- messages ---- */

const char *js_value_excerpt(struct schema_work *w, const struct doc *value)
{
    struct bytes text = {.heap = w->arena->heap};
    const char *excerpt;

    doc_write(&(struct json){.out = &text}, NULL, value, DOC_AS_GIVEN);
    if (text.len > EXCERPT_MAX)
        excerpt = arena_printf(w->arena, "%.*s...", EXCERPT_MAX, (const char *)text.p);
    else
        excerpt = arena_str(w->arena, bytes_slice(&text));
    bytes_drop(&text);
    return excerpt;
}

bool js_is_reporting(const struct schema_work *w, const struct js_path *path)
{
    return path && !w->exceeded && w->problems.n < SCHEMA_PROBLEMS_MAX;
}

bool js_report(struct schema_work *w, const struct js_path *path, const char *fmt, ...)
{
    char reason[SCHEMA_PROBLEM_LEN_MAX];
    const char *place = "";

    for (; path->parent && strlen(place) < PATH_LEN_MAX; path = path->parent) {
        if (path->name.p)
            place = arena_printf(w->arena, ".%.*s%s", EXCERPT_MAX, (const char *)path->name.p, place);
        else if (path->index >= 0)
            place = arena_printf(w->arena, "[%d]%s", path->index, place);
        else
            place = arena_printf(w->arena, "[*]%s", place);
    }
    FORMAT_ARGUMENTS(reason, fmt);
    return schema_fail(w, "$%s%s: %s", path->parent ? ".." : "", place, reason);
}
