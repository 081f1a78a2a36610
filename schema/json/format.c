/* Implements the interface of schema/schema.h for JSON Schema. A record's payload is plain JSON, so
 * converting a record only removes its blanks. */
#include "schema/json/compare.h"
#include "schema/json/validate.h"

static const struct js_schema *as_json(const struct schema *s)
{
    return (const struct js_schema *)s;
}

static bool write_compactly(struct schema_work *w, const struct doc *d, enum doc_order order,
                            struct bytes *out)
{
    const size_t start = out->len;

    doc_write(&(struct json){.out = out}, NULL, d, order);
    return js_pay_for(w, slice_of(out->p + start, out->len - start));
}

static const struct schema *parse(struct schema_work *w, const struct schema_source *source)
{
    struct js_schema *s = arena_alloc(w->arena, sizeof(*s));

    s->base.format = &json_schema_format;
    s->doc = schema_parse_json(w, source->text);
    s->is_stored = source->is_stored;
    for (int i = 0; i < source->n_imports; i++) {
        const char *name = arena_str(w->arena, source->imports[i].name);

        *vector_add(w->arena, &s->imports) = (struct schema_import){SLICE(name), source->imports[i].schema};
    }
    return s->doc && js_compile(w, s) ? &s->base : NULL;
}

static bool print(struct schema_work *w, const struct schema *s, enum schema_style style, struct bytes *out)
{
    return write_compactly(w, as_json(s)->doc, style == SCHEMA_NORMALIZED ? DOC_SORTED : DOC_AS_GIVEN, out);
}

static bool can_read(struct schema_work *w, const struct schema *reader, const struct schema *writer)
{
    return js_can_read(w, as_json(reader), as_json(writer));
}

/* Decoding doesn't validate the record. Many producers don't validate either, and their records should still
 * be shown. */
static bool decode(struct schema_work *w, const struct schema *s, struct slice payload, struct bytes *out)
{
    const struct doc *d = schema_parse_json(w, payload);

    return d && write_compactly(w, d, DOC_AS_GIVEN, out);
}

static bool encode(struct schema_work *w, const struct schema *s, struct slice message, struct slice json,
                   struct bytes *out)
{
    struct js_patterns patterns = {.work = w};
    const struct doc *d = schema_parse_json(w, json);
    const bool is_valid = d && js_validate(&patterns, as_json(s)->root, d);

    js_patterns_drop(&patterns);
    return is_valid && write_compactly(w, d, DOC_AS_GIVEN, out);
}

static bool is_written_as_integer(struct slice number)
{
    return !memchr(number.p, '.', number.len) && !memchr(number.p, 'e', number.len) &&
           !memchr(number.p, 'E', number.len);
}

/* Compares two JSON values. Numbers are compared by value, because each library spells them in its own way:
 * Python posts 1e-07 where Confluent has stored 1E-7. But 1 differs from 1.0. */
static bool are_same_values(struct schema_work *w, const struct doc *a, const struct doc *b,
                            bool ignores_order)
{
    const bool by_name = ignores_order && a->kind == DOC_OBJECT;

    if (a->kind != b->kind || a->n != b->n || !js_pay_for(w, a->text) || !schema_enter(w))
        return false;
    bool same;

    if (a->kind == DOC_NUMBER)
        same = js_number_cmp(w, a->text, b->text) == 0 &&
               is_written_as_integer(a->text) == is_written_as_integer(b->text);
    else
        same = slice_eq(a->text, b->text);
    for (int i = 0; same && i < a->n; i++) {
        const struct doc *x = by_name ? a->by_name[i] : &a->v[i];
        const struct doc *y = by_name ? b->by_name[i] : &b->v[i];

        same = slice_eq(x->name, y->name) && are_same_values(w, x, y, ignores_order);
    }
    schema_leave(w);
    return same;
}

static bool is_same(struct schema_work *w, const struct schema *posted, const struct schema *stored,
                    bool normalizes)
{
    return are_same_values(w, as_json(posted)->doc, as_json(stored)->doc, normalizes);
}

const struct schema_format json_schema_format = {parse, print, can_read, decode, encode, is_same};
