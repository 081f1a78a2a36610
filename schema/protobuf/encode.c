/* Converts JSON to a protobuf record. As in protobuf's libraries, fields are written in the order of their
 * numbers and without needless zeros, so that equal keys get equal bytes, and so the same partition. */
#include "base/crypto/crypto.h"
#include "base/time.h"
#include "proto/varint.h"
#include "schema/protobuf/stages.h"
#include "schema/protobuf/tokens.h"
#include "schema/protobuf/wire.h"
#include "schema/values.h"
#include <ctype.h>
#include <stdlib.h>

struct encoder {
    struct schema_work *work;
    const struct pb_file *file;
    struct bytes *out;
};

struct member {
    const struct pb_node *field;
    const struct doc *value;
};

/* An error message names `user`. That is the field which has the message, or else the message's type. */
static bool put_message(struct encoder *e, const struct pb_node *user, const struct pb_node *type,
                        const struct doc *d);

/* ---- scalars ---- */

/* Reads an integer of this type from a number or a string. Spellings like 1.0 and 1e3 are allowed too, and
 * take the slower way through a decimal. */
static bool read_integer(struct schema_work *w, const struct doc *d, enum pb_type type, uint64_t *out)
{
    struct value_decimal decimal;

    if (pb_integer_read((const char *)d->text.p, 10, type, out))
        return true;
    if (!value_read_decimal(w, d, &(int32_t){0}, &decimal) || decimal.unscaled.len > sizeof(*out) + 1)
        return false;
    const struct pb_type_info *t = &pb_types[type];
    const __int128 limit = (__int128)1 << (t->bits - t->is_signed);
    __int128 value = (int8_t)decimal.unscaled.p[0];

    for (size_t i = 1; i < decimal.unscaled.len; i++)
        value = value * 256 + decimal.unscaled.p[i];
    *out = (uint64_t)value;
    return value < limit && value >= (t->is_signed ? -limit : 0);
}

/* Reads a float or a double. The number may be in a string, such as "1.5", which is then parsed as JSON. A
 * problem of that parser is dropped, because the caller's message is clearer. */
static bool read_real(struct schema_work *w, const struct doc *d, enum pb_type type, uint64_t *out)
{
    const int n_problems = w->problems.n;
    double real;

    if (d->kind == DOC_STRING && isdigit(d->text.p[d->text.p[0] == '-']))
        d = schema_parse_json(w, d->text);
    w->problems.n = n_problems;
    if (!d || !value_read_real(d, type == PB_FLOAT ? REAL_FLOAT : REAL_DOUBLE, &real))
        return false;
    *out = pb_real_bits(real, type);
    return true;
}

/* Reads the value of a field whose type is a number, an enum or bool. An enum is given by name or by number,
 * and only proto3 allows a number that the enum doesn't declare. */
static bool read_number(struct schema_work *w, const struct pb_node *field, const struct doc *d,
                        uint64_t *out)
{
    const enum pb_type type = field->field->type;

    *out = d->kind == DOC_TRUE;
    if (type == PB_BOOL)
        return d->kind == DOC_TRUE || d->kind == DOC_FALSE;
    if (d->kind != DOC_NUMBER && d->kind != DOC_STRING)
        return d->kind == DOC_NULL && type == PB_ENUM && field->type->form == FORM_NULL;
    if (memchr(d->text.p, 0, d->text.len))
        return false;
    if (type == PB_ENUM && pb_is_word(d->text))
        return pb_literal_read(w, field, (const char *)d->text.p, out);
    if (type == PB_ENUM)
        return read_integer(w, d, type, out) &&
               (field->type->file->is_proto3 || pb_member(w, field->type, (int32_t)*out));
    if (pb_types[type].bits > 0)
        return read_integer(w, d, type, out);
    return read_real(w, d, type, out);
}

/* Appends one value of a field. A zero or an empty string is left out where a reader takes a missing field
 * for that value anyway. */
static bool put_value(struct encoder *e, const struct pb_node *field, const struct doc *d)
{
    struct schema_work *w = e->work;
    const bool keeps_zero =
        pb_has_presence(field) || pb_is_repeated(field) || field->parent->form == FORM_MAP_ENTRY;
    struct slice bytes = doc_string(d);
    uint64_t number;

    if (pb_is_message(field)) {
        const size_t opened = pb_open(e->out, field);

        return put_message(e, field, field->type, d) && pb_close(w, e->out, field, opened);
    }
    if (pb_is_numeric(field)) {
        if (!read_number(w, field, d, &number))
            return pb_fail(w, field, "needs a value of the type %s", pb_type_text(w, field));
        if (field->is_packed)
            pb_put_packed(e->out, field, number);
        else if (number != 0 || keeps_zero)
            pb_put_number(e->out, field, number);
    } else {
        if (bytes.p && field->field->type == PB_BYTES)
            bytes = base64_read(w->arena, bytes);
        if (!bytes.p)
            return pb_fail(w, field, "needs a string%s", field->field->type == PB_BYTES ? " in base64" : "");
        if (bytes.len > 0 || keeps_zero)
            pb_put_bytes(e->out, field, bytes);
    }
    return schema_step(w, 2);
}

/* ---- fields ---- */

/* Appends a member of a JSON object as an entry of the map `field`. */
static bool put_entry(struct encoder *e, const struct pb_node *field, const struct doc *member)
{
    struct pb_node *const *pair = field->type->members.v;
    const size_t opened = pb_open(e->out, field);
    struct doc key = {.kind = DOC_STRING, .text = member->name};

    if (pair[0]->field->type == PB_BOOL && slice_is(key.text, "true"))
        key.kind = DOC_TRUE;
    if (pair[0]->field->type == PB_BOOL && slice_is(key.text, "false"))
        key.kind = DOC_FALSE;
    return put_value(e, pair[0], &key) && put_value(e, pair[1], member) &&
           pb_close(e->work, e->out, field, opened);
}

static bool put_field(struct encoder *e, const struct pb_node *field, const struct doc *d)
{
    const bool is_map = pb_is_map(field);
    const bool is_packed = field->is_packed && d->n > 0;

    if (!pb_is_repeated(field))
        return put_value(e, field, d);
    if (d->kind != (is_map ? DOC_OBJECT : DOC_ARRAY))
        return pb_fail(e->work, field, "needs an %s", is_map ? "object" : "array");
    const size_t opened = is_packed ? pb_open(e->out, field) : 0;

    for (int i = 0; i < d->n; i++) {
        /* A map is written in the order of its keys, so that equal maps get equal bytes. */
        if (is_map && !put_entry(e, field, d->by_name[i]))
            return false;
        if (!is_map && !put_value(e, field, &d->v[i]))
            return false;
    }
    return !is_packed || pb_close(e->work, e->out, field, opened);
}

/* Finds the field for a member of a JSON object: by its own name, by its JSON name, or as an extension whose
 * full name is in brackets. */
static const struct pb_node *find_field(struct encoder *e, const struct pb_node *type, struct slice name)
{
    const struct pb_node *field = NULL;

    for (int by = BY_NAME; by <= BY_JSON_NAME && !field && name.p[0]; by++)
        field = pb_index_find(e->work, &type->index, (const char *)name.p, by);
    if (field || name.p[0] != '[' || name.p[name.len - 1] != ']')
        return field;
    field = pb_find_global(e->work, e->file, slice_of(name.p + 1, name.len - 2), NODE_EXTENSION);
    return pb_extends(e->work, e->file, field, type) ? field : NULL;
}

/* JSON's null means that the field is absent, except for the types Value and NullValue, which have a null of
 * their own. */
static bool is_present(const struct pb_node *field, const struct doc *d)
{
    if (!d)
        return false;
    if (d->kind != DOC_NULL)
        return true;
    if (!field->type || pb_is_repeated(field))
        return false;
    return field->type->form == FORM_VALUE || field->type->form == FORM_NULL;
}

static int compare_members(const void *a, const void *b)
{
    return ((const struct member *)a)->field->number - ((const struct member *)b)->field->number;
}

static bool check_required(struct schema_work *w, const struct pb_node *type, const struct member *members,
                           size_t n)
{
    for (int i = 0; type->n_required > 0 && i < type->members.n && schema_step(w, 1); i++) {
        const struct member key = {.field = type->members.v[i]};

        if (key.field->field->label == PB_REQUIRED &&
            !bsearch(&key, members, n, sizeof(key), compare_members))
            return pb_fail(w, key.field, "is required");
    }
    return !w->exceeded;
}

/* Appends the members of the object `d` as the fields of a message, sorted by number. `except` is a member
 * that is no field, namely the "@type" of an Any, or NULL. */
static bool put_members(struct encoder *e, const struct pb_node *type, const struct doc *d,
                        const struct doc *except)
{
    struct schema_work *w = e->work;
    struct member *members = arena_array(w->arena, struct member, d->n);
    uint8_t *oneof_counts = arena_alloc(w->arena, type->message->n_oneofs);
    size_t n = 0;

    each (value, *d) {
        if (value == except)
            continue;
        const struct pb_node *field = find_field(e, type, value->name);

        if (!field)
            return pb_fail(w, type, "has no field \"%s\"", (const char *)value->name.p);
        if (is_present(field, value))
            members[n++] = (struct member){field, value};
    }
    qsort(members, n, sizeof(*members), compare_members);
    for (size_t i = 0; i < n; i++) {
        const struct pb_node *field = members[i].field;

        if (i > 0 && members[i - 1].field == field)
            return pb_fail(w, field, "is given twice");
        if (field->oneof && ++oneof_counts[field->field->oneof_index] > 1)
            return pb_fail(w, field->oneof, "is a oneof, so only one of its fields can be given");
        if (!put_field(e, field, members[i].value))
            return false;
    }
    return check_required(w, type, members, n);
}

/* ---- well-known types ---- */

/* Reads a duration such as "-1.5s" into *out, which must be zeroed. The nanoseconds get the sign too. */
static bool read_duration(struct slice text, struct value_time *out)
{
    struct slice whole;
    int32_t unit = slice_starts_with(text, "-") ? -NS_PER_S : NS_PER_S;

    if (text.len < 2 || text.p[text.len - 1] != 's')
        return false;
    text.len--;
    if (!slice_cut(&text, '.', &whole) || text.len > 9) /* `text` now has the digits behind the point */
        return false;
    for (size_t i = 0; i < text.len; i++) {
        if (!isdigit(text.p[i]))
            return false;
        unit /= 10;
        out->nanos += (text.p[i] - '0') * unit;
    }
    return slice_int(whole, -PB_DURATION_MAX_S, PB_DURATION_MAX_S, &out->seconds);
}

static bool put_time(struct encoder *e, const struct pb_node *type, const struct doc *d)
{
    struct value_time t = {0};

    if (type->form == FORM_DURATION && !read_duration(doc_string(d), &t))
        return false;
    if (type->form != FORM_DURATION && !value_read_time(d, TIME_UTC, &t))
        return false;
    if (t.seconds != 0)
        pb_put_number(e->out, type->members.v[0], (uint64_t)t.seconds);
    if (t.nanos != 0)
        pb_put_number(e->out, type->members.v[1], (uint64_t)t.nanos);
    return true;
}

/* Appends the paths of a FieldMask, and converts them from camel case: "id,user.firstName" becomes id and
 * user.first_name. `text` is null if the JSON is no string. */
static bool put_field_mask(struct encoder *e, const struct pb_node *field, struct slice text)
{
    for (struct slice rest = text, path; text.len > 0 && slice_cut(&rest, ',', &path);) {
        const size_t opened = pb_open(e->out, field);

        for (size_t i = 0; i < path.len; i++) {
            const uint8_t c = path.p[i];

            if (c > 'z' || (!isalnum(c) && c != '.' && c != '*'))
                return false;
            if (isupper(c))
                bytes_add(e->out, "_", 1);
            *bytes_more(e->out, 1) = isupper(c) ? c - 'A' + 'a' : c;
        }
        if (!pb_close(e->work, e->out, field, opened))
            return false;
    }
    return text.p;
}

/* Appends an Any, whose content is written in one of three ways: as fields beside the "@type", as "value" if
 * the type has a JSON form of its own, or in base64 as "@value" if the schema doesn't import the type. */
static bool put_any(struct encoder *e, const struct pb_node *user, const struct pb_node *any,
                    const struct doc *d)
{
    const struct doc *url = doc_get(d, "@type");
    const struct pb_node *content = any->members.v[1];

    if (!doc_is(url, DOC_STRING))
        return d->n == 0 || pb_fail(e->work, user, "needs a \"@type\"");
    const struct pb_node *type = pb_find_global(e->work, e->file, url->text, NODE_MESSAGE);
    const char *value_name = type ? "value" : "@value";
    const struct doc *value = d->n == 2 ? doc_get(d, value_name) : NULL;

    pb_put_bytes(e->out, any->members.v[0], url->text);
    if (!type && !value)
        return pb_fail(e->work, user, "has a \"@type\" that the schema doesn't import");
    if (!type)
        return put_value(e, content, value);
    if (type->form != FORM_PLAIN && !value)
        return pb_fail(e->work, user, "needs just a \"value\" beside its \"@type\"");
    const size_t opened = pb_open(e->out, content);
    bool ok;

    if (type->form == FORM_PLAIN)
        ok = put_members(e, type, d, url);
    else
        ok = put_message(e, user, type, value);
    return ok && pb_close(e->work, e->out, content, opened);
}

/* Appends a message from the JSON form of its type. */
static bool put_form(struct encoder *e, const struct pb_node *user, const struct pb_node *type,
                     const struct doc *d)
{
    /* Which field of google.protobuf.Value holds each kind of JSON value. */
    static const int VALUE_MEMBERS[] = {[DOC_NULL] = 0, [DOC_NUMBER] = 1, [DOC_STRING] = 2, [DOC_FALSE] = 3,
                                        [DOC_TRUE] = 3, [DOC_OBJECT] = 4, [DOC_ARRAY] = 5};

    switch (type->form) {
    case FORM_ONLY_FIELD:
        return put_field(e, type->members.v[0], d) || pb_fail(e->work, user, "needs a %s", type->name);
    case FORM_VALUE:
        return put_field(e, type->members.v[VALUE_MEMBERS[d->kind]], d);
    case FORM_TIMESTAMP:
        return put_time(e, type, d) ||
               pb_fail(e->work, user, "needs a time such as \"2024-02-29T13:05:00Z\"");
    case FORM_DURATION:
        return put_time(e, type, d) || pb_fail(e->work, user, "needs a duration such as \"1.5s\"");
    case FORM_FIELD_MASK:
        return put_field_mask(e, type->members.v[0], doc_string(d)) ||
               pb_fail(e->work, user, "needs paths such as \"id,user.firstName\"");
    default:
        if (d->kind != DOC_OBJECT)
            return pb_fail(e->work, user, "needs an object");
        if (type->form == FORM_ANY)
            return put_any(e, user, type, d);
        return put_members(e, type, d, NULL);
    }
}

static bool put_message(struct encoder *e, const struct pb_node *user, const struct pb_node *type,
                        const struct doc *d)
{
    if (!schema_enter(e->work))
        return false;
    const bool ok = put_form(e, user, type, d);

    schema_leave(e->work);
    return ok;
}

/* ---- the payload ---- */

bool pb_encode(struct schema_work *w, const struct schema *s, struct slice message, struct slice json,
               struct bytes *out)
{
    struct encoder e = {w, (const struct pb_file *)s, out};
    const struct pb_node *root = e.file->root;

    if (root->messages.n == 0)
        return schema_fail(w, "the schema has no message");
    const char *name = message.p ? arena_str(w->arena, message) : root->messages.v[0]->full_name;
    const struct pb_node *type = pb_resolve(w, root, name, true);

    if (!type || type->kind != NODE_MESSAGE || type->file != e.file)
        return schema_fail(w, "the schema has no message %s", name);
    const struct doc *d = schema_parse_json(w, json);

    return d && pb_put_indexes(w, type, out) && put_message(&e, type, type, d);
}
