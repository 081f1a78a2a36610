/* Converts a record from JSON to Avro's binary encoding. A plain JSON value doesn't say which branch of a
 * union it means, so the encoder chooses:
 * 1. the first branch that would be decoded to the same JSON again, so that a record keeps its value when it
 *    is decoded and encoded again;
 * 2. or else the branch that the value names, as in {"string": "x"};
 * 3. or else the first branch that accepts the value. */
#include "base/text/text.h"
#include "base/text/utf8.h"
#include "schema/avro/avro.h"
#include "schema/values.h"
#include <stdlib.h>

struct encoder {
    struct schema_work *work;
    struct bytes *out;
    struct bytes scratch; /* for one scalar */
    const struct avro_path *at;
    /* How many enclosing unions are only trying a branch. While any is, no problem is reported. */
    int trials;
};

/* Which JSON the encoder accepts for a type. */
enum mode {
    LENIENT, /* whatever a user may write for the type */
    EXACT,   /* only what the decoder prints */
    /* A field's default, as a schema writes it: without logical types or named branches. Unknown fields are
     * ignored. */
    DEFAULT
};

#define FAIL(e, ...) ((e)->trials == 0 && avro_fail((e)->work, (e)->at, __VA_ARGS__))

static bool encode_value(struct encoder *e, const struct avro_type *t, const struct doc *d, enum mode mode);

/* Says which values the type accepts, for an error message. */
static const char *describe_type(struct arena *a, const struct avro_type *t, enum mode mode)
{
    if (t->logical && mode != DEFAULT)
        return avro_describe_logical(a, t);
    switch (t->kind) {
    case AVRO_UNION:
        return "a value of any branch of the union";
    case AVRO_ENUM:
        return arena_printf(a, "a symbol of %s", t->name);
    case AVRO_BYTES:
        return "a string of characters up to \\u00ff";
    case AVRO_FIXED:
        return arena_printf(a, "a string of %d characters up to \\u00ff", t->size);
    default:
        return arena_printf(a, "a valid %s", avro_kind_name(t->kind));
    }
}

/* Reports that `d` isn't a value of the type, and returns false. The message quotes the value only if that is
 * short and printable. */
static bool refuse_value(struct encoder *e, const struct avro_type *t, const struct doc *d, enum mode mode)
{
    enum { SHOWN_MAX = 60 };
    static const char *const KINDS[] = {
        [DOC_NULL] = "null",         [DOC_FALSE] = "false",       [DOC_TRUE] = "true",
        [DOC_NUMBER] = "the number", [DOC_STRING] = "the string", [DOC_ARRAY] = "an array",
        [DOC_OBJECT] = "an object"};
    const bool is_shown = d->text.p && utf8_printable_len(slice_head(d->text, SHOWN_MAX)) == d->text.len;
    const char *quote = is_shown && d->kind == DOC_STRING ? "\"" : "";
    const char *shown = is_shown ? (const char *)d->text.p : KINDS[d->kind];

    return FAIL(e, "%s%s%s%s isn't %s", quote, shown, quote, mode == DEFAULT ? " in the default" : "",
                describe_type(e->work->arena, t, mode));
}

/* ---- scalars; these functions leave the error message to their caller ---- */

static bool add_bytes(struct encoder *e, struct slice data)
{
    bytes_add(e->out, data.p, data.len);
    return avro_pay_for_bytes(e->work, data.len);
}

static bool add_long(struct encoder *e, int64_t number)
{
    avro_add_long(e->out, number);
    return schema_step(e->work, 1);
}

static bool add_with_length(struct encoder *e, struct slice data)
{
    return add_long(e, (int64_t)data.len) && add_bytes(e, data);
}

static bool encode_integer(struct encoder *e, const struct avro_type *t, const struct doc *d)
{
    const int64_t max = t->kind == AVRO_INT ? INT32_MAX : INT64_MAX;
    int64_t number;

    return (doc_int(d, -max - 1, max, &number) || (t->logical && avro_number_from_json(t, d, &number))) &&
           add_long(e, number);
}

static bool encode_real(struct encoder *e, enum real_width width, const struct doc *d, enum mode mode)
{
    double wide;

    if (mode == DEFAULT) {
        if (d->kind != DOC_NUMBER)
            return false;
        wide = strtod((const char *)d->text.p, NULL); /* a default's text may be NaN or Infinity */
    } else if (!value_read_real(d, width, &wide)) {
        return false;
    }
    if (width == REAL_DOUBLE)
        return add_bytes(e, slice_of(&wide, sizeof(wide)));
    const float narrow = (float)wide;

    return add_bytes(e, slice_of(&narrow, sizeof(narrow)));
}

/* Converts `d` to the contents of a `bytes` or a `fixed`, and leaves them in e->scratch. Without a logical
 * type, each character of the string stands for the byte with the same number. */
static bool read_bytes(struct encoder *e, const struct avro_type *t, const struct doc *d, enum mode mode)
{
    e->scratch.len = 0;
    if (t->logical && mode != DEFAULT)
        return avro_bytes_from_json(e->work, t, d, &e->scratch);
    for (struct slice rest = doc_string(d); rest.len > 0;) {
        const uint32_t c = utf8_next(&rest);

        if (c > UINT8_MAX)
            return false;
        *bytes_more(&e->scratch, 1) = (uint8_t)c;
    }
    return d->kind == DOC_STRING;
}

static bool add_scalar(struct encoder *e, const struct avro_type *t, const struct doc *d, enum mode mode)
{
    const struct avro_member *symbol;

    switch (t->kind) {
    case AVRO_BOOLEAN:
        *bytes_more(e->out, 1) = d->kind == DOC_TRUE;
        return d->kind == DOC_TRUE || d->kind == DOC_FALSE;
    case AVRO_INT:
    case AVRO_LONG:
        return (mode != DEFAULT || d->kind == DOC_NUMBER) && encode_integer(e, t, d);
    case AVRO_FLOAT:
    case AVRO_DOUBLE:
        return encode_real(e, t->kind == AVRO_FLOAT ? REAL_FLOAT : REAL_DOUBLE, d, mode);
    case AVRO_BYTES:
        return read_bytes(e, t, d, mode) && add_with_length(e, bytes_slice(&e->scratch));
    case AVRO_FIXED:
        return read_bytes(e, t, d, mode) && e->scratch.len == (size_t)t->size &&
               add_bytes(e, bytes_slice(&e->scratch));
    case AVRO_STRING:
        return d->kind == DOC_STRING && add_with_length(e, d->text);
    case AVRO_ENUM:
        symbol = avro_find(&t->members, doc_string(d));
        return symbol && add_long(e, symbol - t->members.v);
    default:
        return d->kind == DOC_NULL;
    }
}

/* Returns true if the scalar that was just encoded, at the offset `start` of the output, is decoded to `d`
 * again. Only numbers and logical types can come back changed. Their texts need no escapes, so the texts can
 * be compared without parsing the JSON. */
static bool is_exact(struct encoder *e, const struct avro_type *t, const struct doc *d, size_t start)
{
    const bool is_string = d->kind == DOC_STRING;
    const bool may_change = d->kind == DOC_NUMBER || (is_string && t->logical);

    if (!may_change)
        return true;
    e->scratch.len = 0;
    if (!avro_decode_type(e->work, t, slice_of(e->out->p + start, e->out->len - start), &e->scratch))
        return false;
    const bool is_quoted = e->scratch.p[0] == '"';
    const size_t quote_len = is_quoted ? 1 : 0;

    return is_quoted == is_string &&
           slice_eq(d->text, slice_of(e->scratch.p + quote_len, e->scratch.len - 2 * quote_len));
}

/* ---- values ---- */

static bool encode_scalar(struct encoder *e, const struct avro_type *t, const struct doc *d, enum mode mode)
{
    const size_t start = e->out->len;

    if (!avro_pay_for_bytes(e->work, d->text.len) || !add_scalar(e, t, d, mode))
        return refuse_value(e, t, d, mode);
    return mode != EXACT || is_exact(e, t, d, start);
}

/* Encodes a record's fields in the order of the schema. A field that the object lacks gets its default. */
static bool encode_fields(struct encoder *e, const struct avro_type *t, const struct doc *d, enum mode mode)
{
    if (mode == EXACT && d->n != t->members.n) /* the decoder prints every field */
        return false;
    if (mode != DEFAULT)
        each (given, *d)
            if (!schema_step(e->work, AVRO_FIND_STEPS) || !avro_find(&t->members, given->name))
                return FAIL(e, "the record %s has no field %s", t->name, given->name.p);
    bool ok = true;

    for (int i = 0; ok && i < t->members.n; i++) {
        const struct avro_member *m = &t->members.v[i];
        const struct doc *given = doc_get(d, m->name);
        const struct avro_path here = {e->at, m->name};

        e->at = &here;
        if (given)
            ok = encode_value(e, m->type, given, mode);
        else if (m->field->default_value)
            ok = encode_value(e, m->type, m->field->default_value, DEFAULT);
        else
            ok = FAIL(e, "it is missing, and has no default");
        e->at = here.outer;
    }
    return ok;
}

/* Encodes an array or a map as one block with all items, and the empty block that ends the list. */
static bool encode_items(struct encoder *e, const struct avro_type *t, const struct doc *d, enum mode mode)
{
    bool ok = d->n == 0 || add_long(e, d->n);

    for (int i = 0; ok && i < d->n; i++)
        ok = (t->kind == AVRO_ARRAY || add_with_length(e, d->v[i].name)) &&
             encode_value(e, t->items, &d->v[i], mode);
    return ok && add_long(e, 0);
}

/* Returns true if `d` has the rough shape of the type's values: null, an array, an object, or a scalar. For
 * most unions, that leaves only one branch. */
static bool has_shape(const struct avro_type *t, const struct doc *d)
{
    if (d->kind == DOC_OBJECT)
        return t->kind == AVRO_RECORD || t->kind == AVRO_MAP || avro_logical_is_object(t);
    if (t->kind == AVRO_RECORD || t->kind == AVRO_MAP)
        return false;
    return (t->kind == AVRO_NULL) == (d->kind == DOC_NULL) &&
           (t->kind == AVRO_ARRAY) == (d->kind == DOC_ARRAY);
}

static bool encode_container(struct encoder *e, const struct avro_type *t, const struct doc *d,
                             enum mode mode)
{
    if (!has_shape(t, d) || !schema_enter(e->work))
        return refuse_value(e, t, d, mode);
    bool ok;

    if (t->items)
        ok = encode_items(e, t, d, mode);
    else
        ok = encode_fields(e, t, d, mode);
    schema_leave(e->work);
    return ok;
}

static bool encode_branch(struct encoder *e, const struct avro_type *t, const struct avro_member *branch,
                          const struct doc *d, enum mode mode)
{
    return add_long(e, branch - t->members.v) && encode_value(e, branch->type, d, mode);
}

/* Returns true if a branch of this type is tried only after all other branches. A date or a time is decoded
 * to a number only if it is out of range, and readers may refuse such a value. A float rounds a number more
 * than any other type does. */
static bool is_last_resort(const struct avro_type *t, const struct doc *d, enum mode mode)
{
    if (mode == EXACT)
        return t->logical && t->kind <= AVRO_LONG && d->kind == DOC_NUMBER;
    return mode == LENIENT && t->kind == AVRO_FLOAT;
}

/* Encodes `d` with the first branch of the union that accepts it, and reports no problems. The loop goes
 * through the branches twice, and tries the last resorts only the second time. */
static bool try_branches(struct encoder *e, const struct avro_type *t, const struct doc *d, enum mode mode)
{
    const size_t start = e->out->len;
    const int n = t->members.n;
    bool ok = false;

    e->trials++;
    for (int i = 0; !ok && i < 2 * n && !e->work->exceeded; i++) {
        const struct avro_member *branch = &t->members.v[i % n];
        const bool wants_last_resort = i >= n;

        ok = is_last_resort(branch->type, d, mode) == wants_last_resort &&
             encode_branch(e, t, branch, d, mode);
        if (!ok)
            e->out->len = start;
    }
    e->trials--;
    return ok;
}

/* Chooses a branch by the rules at the top of this file, and encodes `d` with that branch. */
static bool encode_union(struct encoder *e, const struct avro_type *t, const struct doc *d, enum mode mode)
{
    const struct avro_member *named =
        mode == LENIENT && d->n == 1 ? avro_find(&t->members, d->v[0].name) : NULL;
    const struct avro_member *candidate = NULL;
    int n_candidates = 0;

    for (int i = 0; i < t->members.n && schema_step(e->work, 1); i++) {
        if (has_shape(t->members.v[i].type, d)) {
            candidate = &t->members.v[i];
            n_candidates++;
        }
    }
    if (n_candidates == 1 && !named) /* the usual case, which gets a precise message */
        return encode_branch(e, t, candidate, d, mode);
    if (mode == LENIENT && try_branches(e, t, d, EXACT))
        return true;
    if (named)
        return encode_branch(e, t, named, &d->v[0], mode);
    return try_branches(e, t, d, mode) || refuse_value(e, t, d, mode);
}

static bool encode_value(struct encoder *e, const struct avro_type *t, const struct doc *d, enum mode mode)
{
    if (!schema_step(e->work, AVRO_FIND_STEPS))
        return false;
    if (t->kind == AVRO_UNION)
        return encode_union(e, t, d, mode);
    if (t->items || t->kind == AVRO_RECORD)
        return encode_container(e, t, d, mode);
    return encode_scalar(e, t, d, mode);
}

bool avro_encode(struct schema_work *w, const struct schema *s, struct slice message, struct slice json,
                 struct bytes *out)
{
    struct encoder e = {.work = w, .out = out, .scratch.heap = w->arena->heap};
    const struct avro_type *t = avro_root(s);
    const struct doc *d = schema_parse_json(w, json);
    bool ok;

    if (!d)
        return false;
    /* If the whole schema is `bytes`, Confluent's serializers leave out the length. */
    if (t->kind != AVRO_BYTES)
        ok = encode_value(&e, t, d, LENIENT);
    else if (read_bytes(&e, t, d, LENIENT))
        ok = add_bytes(&e, bytes_slice(&e.scratch));
    else
        ok = refuse_value(&e, t, d, LENIENT);
    bytes_drop(&e.scratch);
    return ok && !w->exceeded;
}
