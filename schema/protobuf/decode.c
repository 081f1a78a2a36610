/* Converts a protobuf record to JSON. It follows proto3's JSON mapping, but keeps the fields' own names
 * instead of writing them in camel case. */
#include "base/crypto/crypto.h"
#include "base/text/utf8.h"
#include "base/time.h"
#include "schema/protobuf/stages.h"
#include "schema/protobuf/tokens.h"
#include "schema/protobuf/wire.h"
#include "schema/values.h"
#include <inttypes.h>
#include <stdlib.h>

enum { BYTES_PER_STEP = 4, FIRST_TAG = 8 /* the smallest byte with which a field can begin */ };

struct decoder {
    struct schema_work *work;
    const struct pb_file *file;
    struct bytes *out;
    size_t paid; /* the length of `out` that has been charged to the work */
};

static bool add_message(struct decoder *d, const struct pb_node *type, struct slice bytes);

/* Appends the text, and charges the work for all earlier output that is still unpaid. So add(d, "") only
 * pays. */
static bool add(struct decoder *d, const char *text)
{
    const size_t unpaid = d->out->len - d->paid;

    d->paid = d->out->len;
    bytes_add(d->out, text, strlen(text));
    return schema_step(d->work, 1 + (int64_t)unpaid / BYTES_PER_STEP);
}

static bool add_integer(struct decoder *d, struct pb_value v, bool is_quoted)
{
    const char *quote = is_quoted ? "\"" : "";

    if (v.field->field->type == PB_BOOL)
        bytes_printf(d->out, "%s%s", quote, v.number ? "true" : "false");
    else
        bytes_printf(d->out, pb_types[v.field->field->type].is_signed ? "%s%" PRId64 : "%s%" PRIu64, quote,
                     v.number);
    return add(d, quote);
}

static bool add_value(struct decoder *d, struct pb_value v)
{
    const enum pb_type type = v.field->field->type;
    const struct pb_node *constant;

    switch (type) {
    case PB_MESSAGE:
    case PB_GROUP:
        return add_message(d, v.field->type, pb_bytes(v));
    case PB_STRING:
        json_quote(d->out, pb_bytes(v));
        return utf8_ok(pb_bytes(v)) || pb_fail(d->work, v.field, "isn't valid UTF-8");
    case PB_BYTES:
        add(d, "\"");
        base64_add(d->out, pb_bytes(v));
        return add(d, "\"");
    case PB_FLOAT:
    case PB_DOUBLE:
        value_add_real(d->out, pb_real(v.number, type), type == PB_FLOAT ? REAL_FLOAT : REAL_DOUBLE);
        return schema_step(d->work, VALUE_REAL_STEPS);
    case PB_ENUM:
        constant = pb_member(d->work, v.field->type, (int32_t)v.number);
        if (!constant)
            return add_integer(d, v, false);
        if (v.field->type->form == FORM_NULL && v.number == 0)
            return add(d, "null");
        json_quote(d->out, SLICE(constant->name));
        return true;
    default: /* 64-bit integers are quoted, because JavaScript would round them */
        return add_integer(d, v, pb_types[type].bits == 64);
    }
}

/* Appends one entry of a map as "key":value. A numeric key is quoted, because JSON's keys are strings. */
static bool add_entry(struct decoder *d, struct pb_value entry)
{
    const struct pb_node *type = entry.field->type;
    struct pb_values pair;

    if (!pb_read(d->work, d->file, type, pb_bytes(entry), &pair))
        return false;
    const struct pb_value key = pb_value_of(&pair, type->members.v[0]);

    if (pb_is_numeric(key.field) && !add_integer(d, key, true))
        return false;
    if (!pb_is_numeric(key.field) && !add_value(d, key))
        return false;
    return add(d, ":") && add_value(d, pb_value_of(&pair, type->members.v[1]));
}

/* Appends the `n` values of one field: as an object for a map, as an array for a repeated field, or else as
 * one value, which is zero if `n` is 0. */
static bool add_field(struct decoder *d, const struct pb_node *field, const struct pb_value *values, int n)
{
    const bool is_map = pb_is_map(field);

    if (!pb_is_repeated(field))
        return add_value(d, n > 0 ? values[0] : (struct pb_value){.field = field});
    if (!schema_enter(d->work))
        return false;
    bool ok = add(d, is_map ? "{" : "[");

    for (int i = 0; i < n && ok; i++) {
        if (i > 0 && !add(d, ","))
            ok = false;
        else if (is_map)
            ok = add_entry(d, values[i]);
        else
            ok = add_value(d, values[i]);
    }
    schema_leave(d->work);
    return ok && add(d, is_map ? "}" : "]");
}

/* Appends the field's name as the next key of an object. An extension has its full name, in brackets. */
static bool add_name(struct decoder *d, const struct pb_node *field)
{
    const char *comma = d->out->p[d->out->len - 1] == '{' ? "" : ",";

    if (field->extendee)
        bytes_printf(d->out, "%s\"[%s]\"", comma, field->full_name + 1);
    else
        bytes_printf(d->out, "%s\"%s\"", comma, field->name);
    return add(d, ":");
}

static bool add_members(struct decoder *d, const struct pb_node *type, const struct pb_values *values)
{
    int n_required = 0;

    for (int at = 0, end; at < values->n; at = end) {
        const struct pb_node *field = values->v[at].field;

        end = pb_run_end(values, at);
        n_required += field->field->label == PB_REQUIRED;
        if (!add_name(d, field) || !add_field(d, field, values->v + at, end - at))
            return false;
    }
    return n_required == type->n_required || pb_fail(d->work, type, "lacks a required field");
}

/* ---- well-known types ---- */

/* Appends a duration such as "-1.500s", with 0, 3, 6 or 9 digits behind the point. Returns false if the
 * duration is out of range, or its two parts have different signs. */
static bool add_duration(struct bytes *out, int64_t seconds, int32_t nanos)
{
    if (seconds < -PB_DURATION_MAX_S || seconds > PB_DURATION_MAX_S || labs(nanos) >= NS_PER_S)
        return false;
    if ((seconds < 0 && nanos > 0) || (seconds > 0 && nanos < 0))
        return false;
    const char *sign = seconds < 0 || nanos < 0 ? "-" : "";
    int digits = 9;

    for (; digits > 0 && nanos % 1000 == 0; digits -= 3)
        nanos /= 1000;
    bytes_printf(out, "\"%s%ld%s%.*ds\"", sign, labs(seconds), digits ? "." : "", digits, abs(nanos));
    return true;
}

static bool add_time(struct decoder *d, const struct pb_node *type, const struct pb_values *values)
{
    const struct value_time t = {(int64_t)pb_value_of(values, type->members.v[0]).number,
                                 (int32_t)pb_value_of(values, type->members.v[1]).number};
    bool ok;

    if (type->form == FORM_DURATION)
        ok = add_duration(d->out, t.seconds, t.nanos);
    else
        ok = t.nanos >= 0 && t.nanos < NS_PER_S && value_add_time(d->out, t, TIME_UTC);
    if (!ok)
        return pb_fail(d->work, type, "is out of range");
    return schema_step(d->work, VALUE_TIME_STEPS);
}

/* Appends a FieldMask as one string of paths in camel case, such as "id,user.firstName". A path that couldn't
 * be converted back is refused: it may have no capital letter, and each _ needs a small letter behind it. */
static bool add_field_mask(struct decoder *d, const struct pb_values *paths)
{
    add(d, "\"");
    for (int i = 0; i < paths->n; i++) {
        const char *path = arena_str(d->work->arena, pb_bytes(paths->v[i]));
        bool ok = strspn(path, "abcdefghijklmnopqrstuvwxyz0123456789_.*") == paths->v[i].len;

        for (const char *c = path; *c && ok; c++)
            ok = *c != '_' || c[1] >= 'a';
        if (!ok || !add(d, i > 0 ? "," : "") || !add(d, pb_camel_case(d->work, path)))
            return pb_fail(d->work, paths->v[i].field, "has a path that can't be written in camel case");
    }
    return add(d, "\"");
}

/* Appends the members of an Any: its "@type", and then the fields of its content. Content with a JSON form of
 * its own becomes the member "value". If the schema doesn't import the content's type, the content is shown
 * in base64, as "@value". */
static bool add_any(struct decoder *d, const struct pb_node *any, const struct pb_values *values)
{
    const struct pb_value url = pb_value_of(values, any->members.v[0]);
    const struct pb_value content = pb_value_of(values, any->members.v[1]);
    const struct pb_node *type = pb_find_global(d->work, d->file, pb_bytes(url), NODE_MESSAGE);
    struct pb_values members;

    if (url.len == 0 && content.len == 0)
        return true;
    if (!add(d, "\"@type\":") || !add_value(d, url))
        return false;
    if (!type)
        return add(d, ",\"@value\":") && add_value(d, content);
    if (type->form != FORM_PLAIN)
        return add(d, ",\"value\":") && add_message(d, type, pb_bytes(content));
    return pb_read(d->work, d->file, type, pb_bytes(content), &members) && add_members(d, type, &members);
}

/* Appends a message in the JSON form of its type. */
static bool add_form(struct decoder *d, const struct pb_node *type, const struct pb_values *values)
{
    switch (type->form) {
    case FORM_ONLY_FIELD:
        return add_field(d, type->members.v[0], values->v, values->n);
    case FORM_TIMESTAMP:
    case FORM_DURATION:
        return add_time(d, type, values);
    case FORM_FIELD_MASK:
        return add_field_mask(d, values);
    case FORM_VALUE:
        if (values->n == 0 || values->v->field->field->type == PB_ENUM) /* its only enum is NullValue */
            return add(d, "null");
        return add_value(d, values->v[0]);
    case FORM_ANY:
        return add(d, "{") && add_any(d, type, values) && add(d, "}");
    default:
        return add(d, "{") && add_members(d, type, values) && add(d, "}");
    }
}

static bool add_message(struct decoder *d, const struct pb_node *type, struct slice bytes)
{
    struct pb_values values;

    if (!schema_enter(d->work))
        return false;
    const bool ok = pb_read(d->work, d->file, type, bytes, &values) && add_form(d, type, &values);

    schema_leave(d->work);
    return ok;
}

/* ---- the payload ---- */

/* A payload normally begins with the message indexes, but kafkajs writes none, and then means the first
 * message. The first byte tells the two apart: a count of up to three indexes is below FIRST_TAG. So only a
 * schema with four levels of messages leaves any doubt, and there the indexes are tried first. */
bool pb_decode(struct schema_work *w, const struct schema *s, struct slice payload, struct bytes *out)
{
    const size_t len_before = out->len;
    const int n_problems = w->problems.n;
    struct decoder d = {w, (const struct pb_file *)s, out, len_before};
    struct slice rest = payload;
    const struct pb_node *root = d.file->root;
    const struct pb_node *type = payload.len > 0 ? pb_take_indexes(w, root, &rest) : NULL;

    if (root->messages.n == 0)
        return schema_fail(w, "the schema has no message");
    if (w->problems.n > n_problems)
        return false;
    if (type && add_message(&d, type, rest))
        return add(&d, "");
    const bool surely_has_indexes = payload.len > 0 && payload.p[0] < FIRST_TAG;

    if (surely_has_indexes && type) /* add_message() has reported the problem */
        return false;
    if (surely_has_indexes)
        return schema_fail(w, "the record's message indexes name no message of the schema");

    /* Start again, with the whole payload as the first message. */
    d.paid = out->len = len_before;
    w->problems.n = n_problems;
    return add_message(&d, root->messages.v[0], payload) && add(&d, "");
}

bool pb_decode_message(struct schema_work *w, const struct pb_file *file, const struct pb_node *type,
                       struct slice bytes, struct bytes *out)
{
    struct decoder d = {w, file, out, out->len};

    return add_message(&d, type, bytes) && add(&d, "");
}
