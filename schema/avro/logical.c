/* Converts the values of Avro's logical types to readable JSON, and back. A logical type that is unknown or
 * invalid is ignored, as Avro's specification demands. */
#include "base/text/text.h"
#include "base/time.h"
#include "schema/avro/avro.h"
#include "schema/values.h"
#include <math.h>

struct avro_logical {
    const char *name;
    enum avro_kind kind;
    enum { DATE, TIME, DECIMAL, BIG_DECIMAL, UUID, DURATION } meaning;
    const char *example;
    int32_t size; /* of a fixed */
    enum time_form form;
    int64_t unit_ns;
};

static const char UUID_EXAMPLE[] = "\"123e4567-e89b-12d3-a456-426614174000\"";
static const char *const DURATION_PARTS[3] = {"months", "days", "milliseconds"};

/* The table lacks the uuid that is stored in a string, because that is readable without a conversion. */
static const struct avro_logical LOGICALS[] = {
    {"date", AVRO_INT, DATE, .example = "\"2024-02-29\""},
    {"time-millis", AVRO_INT, TIME, "\"13:05:00.250\"", 0, TIME_OF_DAY, NS_PER_MS},
    {"time-micros", AVRO_LONG, TIME, "\"13:05:00.250\"", 0, TIME_OF_DAY, NS_PER_US},
    {"timestamp-millis", AVRO_LONG, TIME, "\"2024-02-29T13:05:00.250Z\"", 0, TIME_UTC, NS_PER_MS},
    {"timestamp-micros", AVRO_LONG, TIME, "\"2024-02-29T13:05:00.250Z\"", 0, TIME_UTC, NS_PER_US},
    {"timestamp-nanos", AVRO_LONG, TIME, "\"2024-02-29T13:05:00.250Z\"", 0, TIME_UTC, 1},
    {"local-timestamp-millis", AVRO_LONG, TIME, "\"2024-02-29T13:05:00.250\"", 0, TIME_LOCAL, NS_PER_MS},
    {"local-timestamp-micros", AVRO_LONG, TIME, "\"2024-02-29T13:05:00.250\"", 0, TIME_LOCAL, NS_PER_US},
    {"local-timestamp-nanos", AVRO_LONG, TIME, "\"2024-02-29T13:05:00.250\"", 0, TIME_LOCAL, 1},
    {"decimal", AVRO_BYTES, .meaning = DECIMAL},
    {"decimal", AVRO_FIXED, .meaning = DECIMAL},
    {"big-decimal", AVRO_BYTES, BIG_DECIMAL, .example = "12.50"},
    {"uuid", AVRO_FIXED, UUID, UUID_EXAMPLE, .size = 16},
    {"duration", AVRO_FIXED, DURATION, "{\"months\":1,\"days\":2,\"milliseconds\":3}", .size = 12},
    {0},
};

/* Reads a decimal's precision and scale into `t`. Returns false if they are invalid. */
static bool parse_decimal_type(struct avro_type *t)
{
    const struct doc *given_scale = doc_get(t->source, "scale");
    int64_t precision, scale = 0;

    if (!doc_int(doc_get(t->source, "precision"), 1, INT32_MAX, &precision) ||
        (given_scale && !doc_int(given_scale, 0, precision, &scale)))
        return false;
    t->precision = (int32_t)precision;
    t->scale = (int32_t)scale;
    /* A fixed must hold every number of that precision. Beside the sign it has 8 * size - 1 bits, and each
     * bit is worth log10(2) digits. */
    return t->kind == AVRO_BYTES || t->precision <= (8.0 * t->size - 1) * M_LN2 / M_LN10;
}

void avro_set_logical(struct avro_type *t)
{
    const struct slice name = doc_string(doc_get(t->source, "logicalType"));

    for (const struct avro_logical *l = LOGICALS; name.p && l->name; l++) {
        if (l->kind != t->kind || !slice_is(name, l->name))
            continue;
        if (l->meaning == DECIMAL && !parse_decimal_type(t))
            continue;
        if (l->meaning == DECIMAL || l->size == t->size)
            t->logical = l;
    }
}

const char *avro_describe_logical(struct arena *a, const struct avro_type *t)
{
    if (t->logical->meaning == DECIMAL)
        return arena_printf(a, "a decimal with at most %d digits before the point and %d after it",
                            t->precision - t->scale, t->scale);
    return arena_printf(a, "a %s like %s", t->logical->name, t->logical->example);
}

bool avro_logical_is_object(const struct avro_type *t)
{
    return t->logical && t->logical->meaning == DURATION;
}

/* ---- dates and times ---- */

bool avro_number_to_json(const struct avro_type *t, int64_t number, struct bytes *out)
{
    const struct avro_logical *l = t->logical;

    if (l->meaning == DATE)
        return value_add_date(out, number);
    const int64_t per_second = NS_PER_S / l->unit_ns;
    struct value_time time;

    /* The seconds are rounded down, so that the nanoseconds are never negative: -1 ms is -1 s + 999 ms. */
    time.seconds = number / per_second - (number % per_second < 0);
    time.nanos = (int32_t)((number % per_second + per_second) % per_second * l->unit_ns);
    return value_add_time(out, time, l->form);
}

bool avro_number_from_json(const struct avro_type *t, const struct doc *d, int64_t *out)
{
    const struct avro_logical *l = t->logical;
    struct value_time time;

    if (l->meaning == DATE)
        return value_read_date(d, out);
    if (!value_read_time(d, l->form, &time) || time.nanos % l->unit_ns != 0)
        return false;
    const __int128 number = (__int128)time.seconds * (NS_PER_S / l->unit_ns) + time.nanos / l->unit_ns;

    *out = (int64_t)number;
    return *out == number; /* nanoseconds in a long end in the year 2262 */
}

/* ---- decimals ---- */

/* Appends a decimal. Returns false if the number has more digits than the type's precision. */
static bool decimal_to_json(struct schema_work *w, const struct avro_type *t, struct slice data,
                            struct bytes *out)
{
    size_t at = out->len;
    int digits = 0;

    if (!value_add_decimal(w, out, data, t->scale))
        return false;
    for (; at < out->len && out->p[at] != 'e'; at++) {
        const bool is_digit = out->p[at] >= '0'; /* and not the sign or the point */
        const bool is_leading_zero = digits == 0 && out->p[at] == '0';

        if (is_digit && !is_leading_zero)
            digits++;
    }
    return digits <= t->precision;
}

static bool decimal_from_json(struct schema_work *w, const struct avro_type *t, const struct doc *d,
                              struct bytes *out)
{
    struct value_decimal v;

    if (!value_read_decimal(w, d, &t->scale, &v) || v.precision > t->precision ||
        !avro_pay_for_bytes(w, (size_t)t->size))
        return false;
    /* A fixed is filled up in front with copies of the sign bit. The size of `bytes` is 0. */
    for (size_t n = v.unscaled.len; n < (size_t)t->size; n++)
        *bytes_more(out, 1) = v.unscaled.p[0] > INT8_MAX ? 0xff : 0;
    bytes_add(out, v.unscaled.p, v.unscaled.len);
    return true;
}

/* The bytes of a big-decimal hold the length of the unscaled number, that number, and then the scale. */
static bool big_decimal_to_json(struct schema_work *w, struct slice data, struct bytes *out)
{
    int64_t len;

    if (!avro_take_long(&data, 0, INT32_MAX, &len) || (size_t)len > data.len)
        return false;
    struct slice rest = slice_of(data.p + len, data.len - (size_t)len);
    int64_t scale;

    return avro_take_long(&rest, INT32_MIN, INT32_MAX, &scale) && rest.len == 0 &&
           value_add_decimal(w, out, slice_head(data, (size_t)len), (int32_t)scale);
}

static bool big_decimal_from_json(struct schema_work *w, const struct doc *d, struct bytes *out)
{
    struct value_decimal v;

    if (!value_read_decimal(w, d, NULL, &v))
        return false;
    avro_add_long(out, (int64_t)v.unscaled.len);
    bytes_add(out, v.unscaled.p, v.unscaled.len);
    avro_add_long(out, v.scale);
    return true;
}

/* ---- UUIDs and durations ---- */

/* Appends the UUID in the layout of UUID_EXAMPLE: each digit of the example is replaced by the next four
 * bits, and its quotes and dashes are copied. */
static void uuid_to_json(struct slice data, struct bytes *out)
{
    static const char DIGITS[] = "0123456789abcdef";
    int n_digits = 0;

    for (const char *shape = UUID_EXAMPLE; *shape; shape++) {
        if (hex_digit((uint8_t)*shape) < 0) {
            bytes_add(out, shape, 1);
            continue;
        }
        const uint8_t byte = data.p[n_digits / 2];

        bytes_add(out, &DIGITS[n_digits % 2 == 0 ? byte >> 4 : byte & 15], 1);
        n_digits++;
    }
}

/* Reads a UUID whose dashes are where UUID_EXAMPLE has them. Unlike the example, `text` has no quotes. */
static bool uuid_from_json(struct slice text, struct bytes *out)
{
    if (text.len != strlen(UUID_EXAMPLE) - 2)
        return false;
    for (size_t i = 0; i < text.len; i += 2) {
        if (UUID_EXAMPLE[i + 1] == '-' && text.p[i++] != '-')
            return false;
        if (hex_digit(text.p[i]) < 0 || hex_digit(text.p[i + 1]) < 0)
            return false;
        *bytes_more(out, 1) = (uint8_t)(hex_digit(text.p[i]) << 4 | hex_digit(text.p[i + 1]));
    }
    return true;
}

static void duration_to_json(struct slice data, struct bytes *out)
{
    struct json j = {.out = out};
    uint32_t parts[3];

    memcpy(parts, data.p, sizeof(parts));
    json_open(&j, NULL, '{');
    for (int i = 0; i < 3; i++)
        json_int(&j, DURATION_PARTS[i], parts[i]);
    json_close(&j, '}');
}

static bool duration_from_json(const struct doc *d, struct bytes *out)
{
    int64_t part;

    for (int i = 0; i < 3; i++) {
        if (!doc_int(doc_get(d, DURATION_PARTS[i]), 0, UINT32_MAX, &part))
            return false;
        bytes_add(out, &(uint32_t){(uint32_t)part}, sizeof(uint32_t));
    }
    return d->n == 3;
}

bool avro_bytes_to_json(struct schema_work *w, const struct avro_type *t, struct slice data,
                        struct bytes *out)
{
    if (t->logical->meaning == DECIMAL)
        return decimal_to_json(w, t, data, out);
    if (t->logical->meaning == BIG_DECIMAL)
        return big_decimal_to_json(w, data, out);
    if (t->logical->meaning == UUID)
        uuid_to_json(data, out);
    else
        duration_to_json(data, out);
    return true;
}

bool avro_bytes_from_json(struct schema_work *w, const struct avro_type *t, const struct doc *d,
                          struct bytes *out)
{
    if (t->logical->meaning == DECIMAL)
        return decimal_from_json(w, t, d, out);
    if (t->logical->meaning == BIG_DECIMAL)
        return big_decimal_from_json(w, d, out);
    if (t->logical->meaning == UUID)
        return uuid_from_json(doc_string(d), out);
    return duration_from_json(d, out);
}
