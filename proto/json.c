/* Prints any message as JSON, as Kafka's JSON converters do. */
#include "base/text/json.h"
#include "base/crypto/crypto.h"
#include "proto/field.h"
#include <inttypes.h>
#include <math.h>
#include <stdio.h>
#include <stdlib.h>

static void write_struct(const struct proto_type *t, int version, const void *msg, struct bytes *out);

static void write_base64(struct slice s, struct bytes *out)
{
    bytes_add(out, "\"", 1);
    base64_add(out, s);
    bytes_add(out, "\"", 1);
}

static void write_uuid(const struct uuid *u, struct bytes *out)
{
    char text[UUID_TEXT_LEN + 1];

    uuid_text(*u, text);
    bytes_printf(out, "\"%s\"", text);
}

/* Prints the fewest digits that parse back to the same number, always with a decimal point or an exponent. */
static void write_finite_double(double v, struct bytes *out)
{
    char text[40];

    for (int digits = 15; digits <= 17; digits++) {
        (void)snprintf(text, sizeof text, "%.*g", digits, v);
        if (strtod(text, NULL) == v)
            break;
    }
    bytes_printf(out, "%s%s", text, strpbrk(text, ".e") ? "" : ".0");
}

/* JSON has no NaN or infinity, so these are printed as strings, as Kafka's converter does. */
static void write_double(double v, struct bytes *out)
{
    if (isnan(v))
        bytes_printf(out, "\"NaN\"");
    else if (isinf(v))
        bytes_printf(out, "\"%sInfinity\"", v < 0 ? "-" : "");
    else
        write_finite_double(v, out);
}

/* Records are shown only by their size. */
static void write_slice(enum proto_kind kind, struct slice s, struct bytes *out)
{
    if (!s.p)
        bytes_add(out, "null", 4);
    else if (kind == PROTO_STRING)
        json_quote(out, s);
    else if (kind == PROTO_BYTES)
        write_base64(s, out);
    else
        bytes_printf(out, "%zu", s.len);
}

static void write_value(const struct proto_field *f, int version, const void *at, struct bytes *out)
{
    switch ((enum proto_kind)f->kind) {
    case PROTO_BOOL:
        bytes_printf(out, "%s", *(const bool *)at ? "true" : "false");
        break;
    case PROTO_INT8:
        bytes_printf(out, "%d", *(const int8_t *)at);
        break;
    case PROTO_INT16:
        bytes_printf(out, "%d", *(const int16_t *)at);
        break;
    case PROTO_UINT16:
        bytes_printf(out, "%u", *(const uint16_t *)at);
        break;
    case PROTO_INT32:
        bytes_printf(out, "%" PRId32, *(const int32_t *)at);
        break;
    case PROTO_UINT32:
        bytes_printf(out, "%" PRIu32, *(const uint32_t *)at);
        break;
    case PROTO_INT64:
        bytes_printf(out, "%" PRId64, *(const int64_t *)at);
        break;
    case PROTO_FLOAT64:
        write_double(*(const double *)at, out);
        break;
    case PROTO_UUID:
        write_uuid(at, out);
        break;
    case PROTO_STRING:
    case PROTO_BYTES:
    case PROTO_RECORDS:
        write_slice(f->kind, *(const struct slice *)at, out);
        break;
    case PROTO_STRUCT:
        write_struct(f->sub, version, at, out);
        break;
    }
}

static void write_array(const struct proto_field *f, int version, const struct proto_array *a,
                        struct bytes *out)
{
    const size_t size = proto_item_size(f);

    if (a->n < 0) {
        bytes_add(out, "null", 4);
        return;
    }
    bytes_add(out, "[", 1);
    for (int32_t i = 0; i < a->n; i++) {
        if (i > 0)
            bytes_add(out, ",", 1);
        write_value(f, version, (char *)a->v + (size_t)i * size, out);
    }
    bytes_add(out, "]", 1);
}

static void write_field(const struct proto_field *f, int version, const void *at, struct bytes *out)
{
    if (f->flags & PROTO_ARRAY)
        write_array(f, version, at, out);
    else if (!(f->flags & PROTO_POINTER))
        write_value(f, version, at, out);
    else if (*(const proto_pointer *)at)
        write_value(f, version, *(const proto_pointer *)at, out);
    else
        bytes_add(out, "null", 4);
}

static void write_struct(const struct proto_type *t, int version, const void *msg, struct bytes *out)
{
    const char *comma = "";

    bytes_add(out, "{", 1);
    for (int i = 0; i < t->n_fields; i++) {
        const struct proto_field *f = &t->fields[i];
        const void *at = (const char *)msg + f->offset;
        bool sized = f->kind == PROTO_RECORDS && ((const struct slice *)at)->p;

        if (!proto_in(f->versions, version) ||
            (proto_in(f->tagged, version) && proto_field_is_default(f, at)))
            continue;
        bytes_printf(out, "%s\"%s%s\":", comma, f->name, sized ? "SizeInBytes" : "");
        write_field(f, version, at, out);
        comma = ",";
    }
    bytes_add(out, "}", 1);
}

void proto_json(const struct proto_type *t, int version, const void *msg, struct bytes *out)
{
    write_struct(t, version, msg, out);
}
