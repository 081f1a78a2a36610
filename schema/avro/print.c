/* Prints a schema as Java's Schema.toString() does, down to escapes and numbers, because Confluent's registry
 * has stored that text. */
#include "base/containers/map.h"
#include "base/text/text.h"
#include "schema/avro/avro.h"
#include <math.h>
#include <stdlib.h>

enum { DIGIT_STEPS = 30 /* to find the shortest text of a double */ };

struct printer {
    struct schema_work *work;
    struct bytes *out;
    /* named types by full name, as a parser of the text would know them at this point */
    struct map begun, defined;
    bool is_sorted;  /* properties and aliases are sorted by name, as in the normalized text */
    bool is_outline; /* for avro_is_same_definition() */
    bool needs_comma, has_failed;
};

/* The members that Avro itself defines for a type and for a field. All other members are custom
 * properties. */
static const char *const TYPE_KEYS[] = {"type",    "name",  "namespace", "doc",  "aliases", "fields",
                                        "symbols", "items", "values",    "size", NULL};
static const char *const FIELD_KEYS[] = {"type", "name", "doc", "aliases", "default", "order", NULL};

static void print_type(struct printer *p, const struct avro_type *t, const char *space);

/* ---- JSON ---- */

static void print_token(struct printer *p, const char *text)
{
    if (!avro_pay_for_bytes(p->work, strlen(text)))
        return;
    bytes_add(p->out, ",", p->needs_comma);
    bytes_add(p->out, text, strlen(text));
    p->needs_comma = true;
}

static bool open_bracket(struct printer *p, const char *bracket)
{
    print_token(p, bracket);
    p->needs_comma = false;
    return schema_enter(p->work);
}

static void close_bracket(struct printer *p, const char *bracket)
{
    p->needs_comma = false;
    print_token(p, bracket);
    schema_leave(p->work);
}

static void print_string(struct printer *p, struct slice s)
{
    static const char SPECIAL[] = "\"\\\b\f\n\r\t", LETTERS[] = "\"\\bfnrt";

    if (!schema_step(p->work, (int64_t)s.len))
        return;
    print_token(p, "\"");
    for (size_t i = 0; i < s.len; i++) {
        const char *special = memchr(SPECIAL, s.p[i], sizeof(SPECIAL) - 1);

        if (special)
            bytes_printf(p->out, "\\%c", LETTERS[special - SPECIAL]);
        else if (s.p[i] < ' ')
            bytes_printf(p->out, "\\u%04X", s.p[i]);
        else
            *bytes_more(p->out, 1) = s.p[i];
    }
    bytes_add(p->out, "\"", 1);
}

static void print_key(struct printer *p, const char *key)
{
    print_string(p, SLICE(key));
    bytes_add(p->out, ":", 1);
    p->needs_comma = false;
}

/* Prints nothing for NULL. */
static void print_pair(struct printer *p, const char *key, const char *text)
{
    if (text) {
        print_key(p, key);
        print_string(p, SLICE(text));
    }
}

/* Prints a JSON number as Java does: an integer keeps its digits, and a number with a fraction or an exponent
 * is printed as a double. NaN and Infinity become strings. */
static void print_number(struct printer *p, const char *text)
{
    if (!avro_pay_for_bytes(p->work, strlen(text)))
        return;
    if (strpbrk(text, "NI")) /* NaN or Infinity */
        print_string(p, SLICE(text));
    else if (strpbrk(text, ".eE") && schema_step(p->work, DIGIT_STEPS * (int64_t)strlen(text)) &&
             isfinite(strtod(text, NULL)))
        print_token(p, text_of_double(p->work->arena, strtod(text, NULL)));
    else
        print_token(p, strcmp(text, "-0") == 0 ? "0" : text);
}

/* Prints any JSON value, as the member `key`. Inside an array, `key` is NULL. */
static void print_value(struct printer *p, const char *key, const struct doc *d)
{
    const bool is_object = d->kind == DOC_OBJECT;

    if (key)
        print_key(p, key);
    if (d->kind == DOC_STRING) {
        print_string(p, d->text);
    } else if (d->kind == DOC_NUMBER) {
        print_number(p, (const char *)d->text.p);
    } else if (d->kind == DOC_NULL) {
        print_token(p, "null");
    } else if (d->kind == DOC_TRUE || d->kind == DOC_FALSE) {
        print_token(p, d->kind == DOC_TRUE ? "true" : "false");
    } else if (open_bracket(p, is_object ? "{" : "[")) {
        for (int i = 0; i < d->n; i++) {
            const struct doc *item = is_object && p->is_sorted ? d->by_name[i] : &d->v[i];

            print_value(p, (const char *)item->name.p, item);
        }
        close_bracket(p, is_object ? "}" : "]");
    }
}

/* ---- what types and fields have in common ---- */

/* Returns true if `member` is a custom property of the type `t`, or of a field if `t` is NULL. */
static bool is_property(const struct avro_type *t, const struct doc *member)
{
    for (const char *const *key = t ? TYPE_KEYS : FIELD_KEYS; *key; key++)
        if (slice_is(member->name, *key))
            return false;
    return !(t && t->kind == AVRO_ENUM && slice_is(member->name, "default"));
}

static bool has_properties(const struct avro_type *t)
{
    each (member, *t->source)
        if (is_property(t, member))
            return true;
    return false;
}

static void print_properties(struct printer *p, const struct avro_type *t, const struct doc *source)
{
    for (int i = 0; i < source->n; i++) {
        const struct doc *member = p->is_sorted ? source->by_name[i] : &source->v[i];

        if (is_property(t, member))
            print_value(p, (const char *)member->name.p, member);
    }
}

static void print_documentation(struct printer *p, const struct doc *source)
{
    const struct doc *text = doc_get(source, "doc");

    /* Confluent's normal form has no empty doc. */
    if (doc_is(text, DOC_STRING) && !p->is_outline && !(p->is_sorted && text->text.len == 0))
        print_value(p, "doc", text);
}

/* Drops the namespace from a full name if it is the enclosing namespace. A name like "shop.string" stays
 * whole, because its short form would mean Avro's own type. */
static const char *shorten_name(const char *full, const char *space)
{
    const char *name = avro_short_name(full);
    const bool is_inside =
        *space && name > full && slice_is(slice_of(full, (size_t)(name - full - 1)), space);

    return is_inside && avro_kind_by_name(SLICE(name)) == AVRO_UNDEFINED ? name : full;
}

static void print_aliases(struct printer *p, const struct avro_list *list, const char *space)
{
    if (list->n == 0 || p->is_outline)
        return;
    print_key(p, "aliases");
    if (!open_bracket(p, "["))
        return;
    for (int i = 0; i < list->n; i++) {
        const char *name = shorten_name(p->is_sorted ? list->by_name[i]->name : list->v[i].name, space);

        print_string(p, SLICE(name));
    }
    close_bracket(p, "]");
}

/* ---- types ---- */

static void print_field(struct printer *p, const struct avro_member *m, const char *space)
{
    if (!open_bracket(p, "{"))
        return;
    print_pair(p, "name", m->name);
    print_key(p, "type");
    print_type(p, m->type, space);
    print_documentation(p, m->field->source);
    if (m->field->default_value)
        print_value(p, "default", m->field->default_value);
    print_pair(p, "order", m->field->order);
    print_aliases(p, &m->field->aliases, "");
    print_properties(p, NULL, m->field->source);
    close_bracket(p, "}");
}

static void print_members(struct printer *p, const struct avro_type *t)
{
    if (!open_bracket(p, "["))
        return;
    each (m, t->members) {
        if (m->field)
            print_field(p, m, t->space);
        else if (m->type)
            print_type(p, m->type, t->space);
        else
            print_string(p, SLICE(m->name));
    }
    close_bracket(p, "]");
}

/* Prints a type as a JSON object, with the members in Java's order. */
static void print_definition(struct printer *p, const struct avro_type *t, const char *space)
{
    if (!open_bracket(p, "{"))
        return;
    print_value(p, "type", doc_get(t->source, "type"));
    if (t->kind >= AVRO_RECORD) {
        print_pair(p, "name", avro_short_name(t->name));
        print_pair(p, "namespace", strcmp(t->space, space) != 0 ? t->space : NULL);
        print_documentation(p, t->source);
    }
    if (t->items) {
        print_key(p, t->kind == AVRO_ARRAY ? "items" : "values");
        print_type(p, t->items, space);
    } else if (t->kind == AVRO_FIXED) {
        print_value(p, "size", doc_get(t->source, "size"));
    } else if (t->kind >= AVRO_RECORD) {
        print_key(p, t->kind == AVRO_RECORD ? "fields" : "symbols");
        print_members(p, t);
        print_pair(p, "default", p->is_outline ? NULL : t->default_symbol);
    }
    print_properties(p, t, t->source);
    print_aliases(p, &t->aliases, t->space);
    close_bracket(p, "}");
}

/* Prints the name of a type whose definition is elsewhere. Java always prints the short name, even where a
 * parser would take that for another type. This function prints the full name there. A type without a
 * namespace has no longer name, so then the schema can't be printed. */
static void print_reference(struct printer *p, const struct avro_type *t, const char *space)
{
    const bool is_defined = map_get(&p->defined, SLICE(t->name));
    const char *name = shorten_name(t->name, space);

    if (*space && !*t->space) {
        const char *rival = arena_printf(p->work->arena, "%s.%s", space, name);

        if (!is_defined || map_get(&p->defined, SLICE(rival))) {
            schema_fail(p->work, "the type %s needs a namespace, or it would be taken for %s", name, rival);
            p->has_failed = true;
        }
    } else if (!is_defined && map_get(&p->defined, SLICE(name))) {
        name = t->name;
    }
    print_string(p, SLICE(name));
}

/* A named type is defined where it first occurs, and is referred to by its name afterwards. */
static void print_type(struct printer *p, const struct avro_type *t, const char *space)
{
    const struct slice name = SLICE(t->name);
    const bool is_named = t->kind >= AVRO_RECORD;

    if (!avro_pay_for_bytes(p->work, name.len))
        return;
    if (t->kind == AVRO_UNION) {
        print_members(p, t);
    } else if (is_named && p->is_outline) {
        print_string(p, name);
    } else if (!is_named && !t->items && !has_properties(t)) { /* a plain primitive */
        print_string(p, name);
    } else if (!is_named) {
        print_definition(p, t, space);
    } else if (map_get(&p->defined, name) || map_put(&p->begun, name, (void *)t)) {
        print_reference(p, t, space);
    } else {
        print_definition(p, t, space);
        map_put(&p->defined, name, (void *)t);
    }
}

bool avro_print(struct schema_work *w, const struct schema *s, enum schema_style style, struct bytes *out)
{
    const struct avro_schema *schema = (const struct avro_schema *)s;
    struct printer p = {
        .work = w, .out = out, .is_sorted = style == SCHEMA_NORMALIZED || style == SCHEMA_INLINED};
    const int n_known = style == SCHEMA_INLINED ? 0 : schema->n_imported;

    map_init(&p.begun, w->arena->heap, w->seed);
    map_init(&p.defined, w->arena->heap, w->seed);
    /* The imported types count as defined, so that only their names are printed. */
    for (int i = 0; i < n_known && avro_pay_for_bytes(w, strlen(schema->named.v[i]->name)); i++)
        map_put(&p.defined, SLICE(schema->named.v[i]->name), (void *)schema->named.v[i]);
    print_type(&p, schema->root, "");
    map_drop(&p.begun);
    map_drop(&p.defined);
    return !p.has_failed && !w->exceeded;
}

/* Returns a text of the type that has only what avro_is_same_definition() compares. */
static struct bytes print_outline(struct schema_work *w, const struct avro_type *t)
{
    struct bytes text = {.heap = w->arena->heap};

    print_definition(&(struct printer){.work = w, .out = &text, .is_sorted = true, .is_outline = true}, t,
                     "");
    return text;
}

bool avro_is_same_definition(struct schema_work *w, const struct avro_type *a, const struct avro_type *b)
{
    struct bytes first = print_outline(w, a);
    struct bytes second = print_outline(w, b);
    const bool is_same = slice_eq(bytes_slice(&first), bytes_slice(&second));

    bytes_drop(&first);
    bytes_drop(&second);
    return is_same && !w->exceeded;
}
