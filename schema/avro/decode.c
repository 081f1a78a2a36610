/* Converts a record from Avro's binary encoding to JSON. Each piece of output is charged to the work, because
 * a few bytes of input can announce a huge count of items that take no bytes, such as nulls. */
#include "schema/avro/avro.h"
#include "schema/values.h"
#include <inttypes.h>

enum { VALUE_STEPS = 4 };

struct decoder {
    struct schema_work *work;
    struct slice rest;
    struct bytes *out;
    size_t paid; /* the length of `out` that has been paid for */
    const struct avro_path *at;
};

#define FAIL(d, ...) avro_fail((d)->work, (d)->at, __VA_ARGS__)

static bool decode_value(struct decoder *d, const struct avro_type *t);

/* Charges the work for the output that was added since the last call. */
static bool pay_for_output(struct decoder *d)
{
    const size_t len = d->out->len - d->paid;

    d->paid = d->out->len;
    return avro_pay_for_bytes(d->work, len);
}

static bool add_text(struct decoder *d, const char *text)
{
    bytes_add(d->out, text, strlen(text));
    return pay_for_output(d);
}

static bool add_string(struct decoder *d, struct slice text)
{
    json_quote(d->out, text);
    return pay_for_output(d);
}

static bool take_long(struct decoder *d, int64_t min, int64_t max, const char *what, int64_t *out)
{
    if (d->rest.len == 0)
        return FAIL(d, "the data ends too early");
    return avro_take_long(&d->rest, min, max, out) || FAIL(d, "the data has an invalid %s", what);
}

static bool take_bytes(struct decoder *d, size_t len, struct slice *out)
{
    *out = slice_of(d->rest.p, len);
    if (len > d->rest.len)
        return FAIL(d, "the data ends too early");
    d->rest = slice_of(d->rest.p + len, d->rest.len - len);
    return schema_step(d->work, (int64_t)len); /* a byte may become six characters */
}

static bool take_with_length(struct decoder *d, struct slice *out)
{
    int64_t len = 0;

    return take_long(d, 0, INT32_MAX, "length", &len) && take_bytes(d, (size_t)len, out);
}

static bool decode_string(struct decoder *d)
{
    struct slice text;

    return take_with_length(d, &text) && add_string(d, text);
}

/* Decodes an int or a long. A date or a time becomes a string, unless it is out of range: then it stays a
 * number. */
static bool decode_integer(struct decoder *d, const struct avro_type *t)
{
    const int64_t max = t->kind == AVRO_INT ? INT32_MAX : INT64_MAX;
    int64_t number = 0;

    if (!take_long(d, -max - 1, max, t->name, &number) ||
        !schema_step(d->work, t->logical ? VALUE_TIME_STEPS : 1))
        return false;
    if (!t->logical || !avro_number_to_json(t, number, d->out))
        bytes_printf(d->out, "%" PRId64, number);
    return pay_for_output(d);
}

static bool decode_real(struct decoder *d, enum real_width width)
{
    struct slice data;

    if (!take_bytes(d, width == REAL_FLOAT ? sizeof(float) : sizeof(double), &data))
        return false;
    double real;

    if (width == REAL_FLOAT) {
        float narrow;

        memcpy(&narrow, data.p, sizeof(narrow));
        real = narrow;
    } else {
        memcpy(&real, data.p, sizeof(real));
    }
    value_add_real(d->out, real, width);
    return schema_step(d->work, VALUE_REAL_STEPS);
}

/* Appends the value of a `bytes` or a `fixed`. Without a logical type, that is a string in which each byte is
 * the character with the same number, as in Avro's own JSON. */
static bool add_bytes(struct decoder *d, const struct avro_type *t, struct slice data)
{
    if (t->logical)
        return avro_bytes_to_json(d->work, t, data, d->out) ||
               FAIL(d, "the data isn't %s", avro_describe_logical(d->work->arena, t));
    bytes_add(d->out, "\"", 1);
    for (size_t i = 0; i < data.len && pay_for_output(d); i++) {
        const uint8_t c = data.p[i];

        if (c == '"' || c == '\\')
            bytes_add(d->out, "\\", 1);
        if (c < ' ' || c > '~')
            bytes_printf(d->out, "\\u%04x", c);
        else
            *bytes_more(d->out, 1) = c;
    }
    return add_text(d, "\"");
}

static bool decode_fields(struct decoder *d, const struct avro_type *t)
{
    bool ok = true;

    for (int i = 0; ok && i < t->members.n; i++) {
        const struct avro_path here = {d->at, t->members.v[i].name};

        d->at = &here;
        ok = add_text(d, i > 0 ? "," : "") && add_string(d, SLICE(here.name)) && add_text(d, ":") &&
             decode_value(d, t->members.v[i].type);
        d->at = here.outer;
    }
    return ok;
}

/* Decodes the items of an array or a map. Items come in blocks, each of which begins with its count, and an
 * empty block ends the list. A negative count -n means n items, and is followed by the block's size in bytes,
 * which only a reader that skips the block needs. */
static bool decode_items(struct decoder *d, const struct avro_type *t)
{
    const char *comma = "";
    int64_t count = 0;
    int64_t size;

    while (take_long(d, -INT64_MAX, INT64_MAX, "count", &count)) {
        if (count == 0)
            return true;
        if (count < 0 && !take_long(d, 0, INT64_MAX, "length", &size))
            return false;
        for (int64_t left = count < 0 ? -count : count; left > 0; left--) {
            if (!add_text(d, comma))
                return false;
            if (t->kind == AVRO_MAP && !(decode_string(d) && add_text(d, ":")))
                return false;
            if (!decode_value(d, t->items))
                return false;
            comma = ",";
        }
    }
    return false;
}

static bool decode_container(struct decoder *d, const struct avro_type *t)
{
    if (!add_text(d, t->kind == AVRO_ARRAY ? "[" : "{") || !schema_enter(d->work))
        return false;
    bool ok;

    if (t->items)
        ok = decode_items(d, t);
    else
        ok = decode_fields(d, t);
    schema_leave(d->work);
    return ok && add_text(d, t->kind == AVRO_ARRAY ? "]" : "}");
}

static bool decode_scalar(struct decoder *d, const struct avro_type *t)
{
    struct slice data;
    int64_t index = 0;

    switch (t->kind) {
    case AVRO_BOOLEAN:
        if (!take_bytes(d, 1, &data))
            return false;
        if (data.p[0] > 1)
            return FAIL(d, "the data has an invalid boolean");
        return add_text(d, data.p[0] ? "true" : "false");
    case AVRO_INT:
    case AVRO_LONG:
        return decode_integer(d, t);
    case AVRO_FLOAT:
    case AVRO_DOUBLE:
        return decode_real(d, t->kind == AVRO_FLOAT ? REAL_FLOAT : REAL_DOUBLE);
    case AVRO_BYTES:
        return take_with_length(d, &data) && add_bytes(d, t, data);
    case AVRO_FIXED:
        return take_bytes(d, (size_t)t->size, &data) && add_bytes(d, t, data);
    case AVRO_STRING:
        return decode_string(d);
    case AVRO_ENUM:
        return take_long(d, 0, t->members.n - 1, "symbol", &index) &&
               add_string(d, SLICE(t->members.v[index].name));
    default:
        return add_text(d, "null");
    }
}

static bool decode_value(struct decoder *d, const struct avro_type *t)
{
    int64_t index = 0;

    if (!schema_step(d->work, VALUE_STEPS))
        return false;
    if (t->kind == AVRO_UNION) { /* the JSON has the plain value, and doesn't name the branch */
        if (!take_long(d, 0, t->members.n - 1, "branch of a union", &index))
            return false;
        t = t->members.v[index].type;
    }
    if (t->items || t->kind == AVRO_RECORD)
        return decode_container(d, t);
    return decode_scalar(d, t);
}

bool avro_decode_type(struct schema_work *w, const struct avro_type *t, struct slice data, struct bytes *out)
{
    struct decoder d = {.work = w, .rest = data.p ? data : SLICE(""), .out = out, .paid = out->len};

    if (!decode_value(&d, t))
        return false;
    if (d.rest.len > 0)
        return FAIL(&d, "the value ends after %zu of %zu bytes", data.len - d.rest.len, data.len);
    return true;
}

bool avro_decode(struct schema_work *w, const struct schema *s, struct slice payload, struct bytes *out)
{
    const struct avro_type *t = avro_root(s);

    /* If the whole schema is `bytes`, Confluent's serializers leave out the length. */
    if (t->kind == AVRO_BYTES)
        return add_bytes(&(struct decoder){.work = w, .out = out, .paid = out->len}, t, payload);
    return avro_decode_type(w, t, payload, out);
}
