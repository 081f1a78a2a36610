/* Parses a schema's JSON into types, by the rules of Avro's Java library 1.12. A name may be used before its
 * definition: the first mention makes an AVRO_UNDEFINED type, and the end of the definition fills that type
 * in. A parameter `space` is the enclosing namespace. */
#include "base/containers/map.h"
#include "base/text/text.h"
#include "schema/avro/avro.h"
#include "schema/values.h"
#include <ctype.h>
#include <math.h>
#include <stdlib.h>

struct parser {
    struct schema_work *work;
    struct arena *arena;
    struct avro_schema *schema;
    struct map types; /* by full name */
    const struct avro_path *at;
    bool is_stored; /* the registry has the schema already, so its names and defaults aren't checked */
    /* While the defaults are checked: the schema's own named types that weren't visited yet, and the records
     * around the current field. */
    struct map unchecked, enclosing;
    bool default_is_circular; /* a default was tried as one of the enclosing records */
};

#define FAIL(p, ...) avro_fail((p)->work, (p)->at, __VA_ARGS__)

static const struct avro_type *parse_type(struct parser *p, const struct doc *d, const char *space);

/* ---- names ---- */

/* Each character beyond ASCII counts as a letter. */
static bool is_identifier(struct slice s)
{
    for (size_t i = 0; i < s.len; i++)
        if (s.p[i] < 0x80 && s.p[i] != '_' && !isalnum(s.p[i]))
            return false;
    return s.len > 0 && !isdigit(s.p[0]);
}

static bool check_identifier(struct parser *p, struct slice s)
{
    return p->is_stored || is_identifier(s) ||
           FAIL(p, "\"%.*s\" isn't a valid name: use letters, digits and _, and don't begin with a digit",
                STR(s));
}

/* Returns the string `d`, or NULL if it is no string or can't be a name. `what` is for the error message. */
static const char *read_name(struct parser *p, const struct doc *d, const char *what)
{
    const struct slice s = doc_string(d);

    if (!s.p)
        FAIL(p, "%s %s", what, d ? "must be a string" : "is missing");
    else if (s.len > AVRO_NAME_MAX || memchr(s.p, 0, s.len))
        FAIL(p, "%s has more than %d bytes, or a NUL", what, AVRO_NAME_MAX);
    else if (schema_step(p->work, AVRO_FIND_STEPS))
        return (const char *)s.p;
    return NULL;
}

/* Puts the namespace before a name that has no dot. Returns NULL if the result is too long. */
static const char *make_full_name(struct parser *p, const char *name, const char *space)
{
    if (*space && !strchr(name, '.'))
        name = arena_printf(p->arena, "%s.%s", space, name);
    if (strlen(name) > AVRO_NAME_MAX) {
        FAIL(p, "the full name of %s has more than %d bytes", avro_short_name(name), AVRO_NAME_MAX);
        return NULL;
    }
    return avro_pay_for_bytes(p->work, strlen(name)) ? name : NULL;
}

/* Returns true for a name like ".Name", which means a type outside of all namespaces. */
static bool has_empty_namespace(const char *name)
{
    return strrchr(name, '.') == name;
}

/* Sets the full name and the namespace of a named type. A name with dots has its own namespace, which wins
 * over the member "namespace", which in turn wins over the enclosing namespace. */
static bool parse_type_name(struct parser *p, struct avro_type *t, const char *space)
{
    const char *name = read_name(p, doc_get(t->source, "name"), "the \"name\" of a type");
    const struct doc *own_space = doc_get(t->source, "namespace");

    if (doc_is(own_space, DOC_STRING))
        space = read_name(p, own_space, "a namespace");
    if (!name || !space)
        return false;
    t->name = has_empty_namespace(name) ? name + 1 : make_full_name(p, name, space);
    if (!t->name)
        return false;
    const char *dot = strrchr(t->name, '.');

    t->space = dot ? arena_str(p->arena, slice_of(t->name, (size_t)(dot - t->name))) : "";
    for (struct slice rest = SLICE(t->name), part; slice_cut(&rest, '.', &part);)
        if (!check_identifier(p, part))
            return false;
    return avro_kind_by_name(SLICE(t->name)) > AVRO_STRING ||
           FAIL(p, "the name %s belongs to a primitive type", t->name);
}

/* ---- lists ---- */

static bool begin_list(struct parser *p, const struct doc *d, const char *what, struct avro_list *list)
{
    if (!doc_is(d, DOC_ARRAY))
        return FAIL(p, "%s must be an array", what);
    list->v = arena_array(p->arena, *list->v, d->n);
    list->by_name = arena_array(p->arena, *list->by_name, d->n);
    return true;
}

static int compare_members(const void *a, const void *b)
{
    return strcmp((*(struct avro_member *const *)a)->name, (*(struct avro_member *const *)b)->name);
}

/* Sorts the list's index for avro_find(), and refuses a name that occurs twice. */
static bool end_list(struct parser *p, const char *what, struct avro_list *list)
{
    for (int i = 0; i < list->n; i++)
        list->by_name[i] = &list->v[i];
    if (list->n > 1)
        qsort(list->by_name, (size_t)list->n, sizeof(*list->by_name), compare_members);
    for (int i = 1; i < list->n; i++)
        if (compare_members(&list->by_name[i - 1], &list->by_name[i]) == 0)
            return FAIL(p, "%s have %s twice", what, list->by_name[i]->name);
    return true;
}

/* Returns an alias of a type as a full name. For a field's alias, which may be any text, `space` is NULL. The
 * dot of an alias ".Name" is ignored: Java drops that dot when it prints the schema, so the dot can have no
 * meaning. */
static const char *parse_alias(struct parser *p, const struct doc *d, const char *space)
{
    const char *name = read_name(p, d, "an alias");

    if (!name || !space)
        return name;
    if (!check_identifier(p, SLICE(avro_short_name(name))))
        return NULL;
    return make_full_name(p, has_empty_namespace(name) ? name + 1 : name, space);
}

/* Parses the "aliases" of a type or a field. An alias may be repeated, and then counts once. */
static bool parse_aliases(struct parser *p, const struct doc *owner, const char *space,
                          struct avro_list *list)
{
    const struct doc *d = doc_get(owner, "aliases");

    if (!d)
        return true;
    if (!begin_list(p, d, "\"aliases\"", list))
        return false;
    struct map seen;
    bool ok = true;

    map_init(&seen, p->arena->heap, p->work->seed);
    each (alias, *d) {
        const char *name = parse_alias(p, alias, space);

        if (!name) {
            ok = false;
            break;
        }
        if (!map_put(&seen, SLICE(name), list))
            list->v[list->n++].name = name;
    }
    map_drop(&seen);
    return ok && end_list(p, "\"aliases\"", list);
}

static bool parse_members(struct parser *p, struct avro_type *t, const struct doc *d, const char *what,
                          bool (*parse)(struct parser *, const struct doc *, const char *space,
                                        struct avro_member *))
{
    if (!begin_list(p, d, what, &t->members))
        return false;
    t->members.n = d->n;
    for (int i = 0; i < d->n; i++)
        if (!parse(p, &d->v[i], t->space, &t->members.v[i]))
            return false;
    return end_list(p, what, &t->members);
}

/* ---- fields, symbols and branches ---- */

/* The default of a float or a double may be a number in a string, such as "1.5" or "NaN". Returns that
 * default as a JSON number, or `d` itself if the string has no number. */
static const struct doc *unquote_real(struct parser *p, const struct doc *d)
{
    double real;

    if (!value_read_real(d, REAL_DOUBLE, &real)) { /* of all strings, it reads only NaN and the infinities */
        char *end;

        real = strtod((const char *)d->text.p, &end);
        if (d->text.len == 0 || (uint8_t *)end != d->text.p + d->text.len || !isfinite(real))
            return d;
    }
    struct doc *number = arena_alloc(p->arena, sizeof(*number));

    *number = (struct doc){.kind = DOC_NUMBER, .text = d->text};
    if (isfinite(real)) {
        const char *text = arena_printf(p->arena, "%.17e", real);

        number->text = SLICE(text);
    }
    return number;
}

static bool parse_order(struct parser *p, const struct doc *d, const char **order)
{
    const struct slice word = doc_string(d);

    *order = NULL;
    if (slice_is_caseless(word, "descending"))
        *order = "descending";
    else if (slice_is_caseless(word, "ignore"))
        *order = "ignore";
    else if (d && !slice_is_caseless(word, "ascending"))
        return FAIL(p, "\"order\" must be ascending, descending or ignore");
    return true;
}

static bool parse_field(struct parser *p, const struct doc *d, const char *space, struct avro_member *m)
{
    const struct avro_path here = {p->at, read_name(p, doc_get(d, "name"), "the \"name\" of a field")};
    struct avro_field *f = arena_alloc(p->arena, sizeof(*f));

    if (!here.name || !check_identifier(p, SLICE(here.name)))
        return false;
    p->at = &here;
    *f = (struct avro_field){.source = d, .default_value = doc_get(d, "default")};
    *m = (struct avro_member){here.name, parse_type(p, doc_get(d, "type"), space), f};
    const bool ok =
        m->type && parse_order(p, doc_get(d, "order"), &f->order) && parse_aliases(p, d, NULL, &f->aliases);

    if (ok && doc_is(f->default_value, DOC_STRING) &&
        (m->type->kind == AVRO_FLOAT || m->type->kind == AVRO_DOUBLE))
        f->default_value = unquote_real(p, f->default_value);
    p->at = here.outer;
    return ok;
}

static bool parse_symbol(struct parser *p, const struct doc *d, const char *space, struct avro_member *m)
{
    m->name = read_name(p, d, "a symbol");
    return m->name && check_identifier(p, d->text);
}

static bool parse_branch(struct parser *p, const struct doc *d, const char *space, struct avro_member *m)
{
    if (d->kind == DOC_ARRAY)
        return FAIL(p, "a union can't be a branch of a union");
    m->type = parse_type(p, d, space);
    m->name = m->type ? m->type->name : NULL;
    return m->type;
}

/* ---- types ---- */

static const struct avro_type *add_named(struct parser *p, const struct avro_type *t)
{
    map_put(&p->types, SLICE(t->name), (void *)t);
    *vector_add(p->arena, &p->schema->named) = t;
    return t;
}

/* Registers the definition of a named type, and returns the one type that stands for the name from now on. If
 * the name was used earlier, the placeholder of that use is filled in. A name may be defined again only with
 * the same definition, as happens when two imports share a type. */
static const struct avro_type *define_type(struct parser *p, const struct avro_type *t)
{
    struct avro_type *known = map_get(&p->types, SLICE(t->name));

    if (!known)
        return add_named(p, t);
    if (known->kind == AVRO_UNDEFINED) {
        *known = *t;
    } else if (known != t && !avro_is_same_definition(p->work, known, t)) {
        FAIL(p, "the type %s has two different definitions", t->name);
        return NULL;
    }
    return known;
}

/* Returns the type that a name refers to, or a placeholder if the name is still undefined. A short name means
 * the type in the enclosing namespace, unless only a type without a namespace has been defined so far. */
static const struct avro_type *parse_reference(struct parser *p, const struct doc *d, const char *space)
{
    const char *name = read_name(p, d, "\"type\"");
    const char *full = name ? make_full_name(p, name, space) : NULL;

    if (!full)
        return NULL;
    struct avro_type *t = map_get(&p->types, SLICE(full));
    const struct avro_type *bare = map_get(&p->types, SLICE(name));
    const bool is_defined = t && t->kind != AVRO_UNDEFINED;

    if (!is_defined && bare && bare->kind != AVRO_UNDEFINED)
        return bare;
    if (t)
        return t;
    t = arena_alloc(p->arena, sizeof(*t));
    *t = (struct avro_type){.kind = AVRO_UNDEFINED, .name = full};
    return add_named(p, t);
}

static bool parse_enum(struct parser *p, struct avro_type *t)
{
    const struct slice symbol = doc_string(doc_get(t->source, "default"));

    if (!parse_members(p, t, doc_get(t->source, "symbols"), "the \"symbols\" of an enum", parse_symbol))
        return false;
    t->default_symbol = (const char *)symbol.p;
    return !symbol.p || avro_find(&t->members, symbol) ||
           FAIL(p, "the default of the enum %s isn't one of its symbols", t->name);
}

static bool parse_contents(struct parser *p, struct avro_type *t)
{
    const char *items = t->kind == AVRO_ARRAY ? "items" : "values";
    int64_t size;

    switch (t->kind) {
    case AVRO_ARRAY:
    case AVRO_MAP:
        if (!doc_get(t->source, items))
            return FAIL(p, "the %s has no \"%s\"", t->name, items);
        t->items = parse_type(p, doc_get(t->source, items), t->space);
        return t->items;
    case AVRO_UNION:
        return parse_members(p, t, t->source, "the branches of a union", parse_branch);
    case AVRO_RECORD:
        return parse_members(p, t, doc_get(t->source, "fields"), "the \"fields\" of a record", parse_field);
    case AVRO_ENUM:
        return parse_enum(p, t);
    case AVRO_FIXED:
        if (!doc_int(doc_get(t->source, "size"), 0, INT32_MAX, &size))
            return FAIL(p, "the \"size\" of %s must be a number of bytes", t->name);
        t->size = (int32_t)size;
        return true;
    default:
        return true;
    }
}

static const struct avro_type *parse_definition(struct parser *p, enum avro_kind kind, const struct doc *d,
                                                const char *space)
{
    struct avro_type *t = arena_alloc(p->arena, sizeof(*t));
    const bool is_named = kind >= AVRO_RECORD;

    *t = (struct avro_type){.kind = kind, .name = avro_kind_name(kind), .space = space, .source = d};
    if (is_named && !(parse_type_name(p, t, space) && parse_aliases(p, d, t->space, &t->aliases)))
        return NULL;
    if (!schema_step(p->work, AVRO_FIND_STEPS) || !parse_contents(p, t))
        return NULL;
    avro_set_logical(t);
    return is_named ? define_type(p, t) : t;
}

/* Parses a type in any notation: a list is a union, an object is a definition, and a string names a primitive
 * or a named type. The recursion needs no schema_enter(), because it follows the JSON, whose depth is
 * limited. */
static const struct avro_type *parse_type(struct parser *p, const struct doc *d, const char *space)
{
    const bool is_object = doc_is(d, DOC_OBJECT);
    const struct doc *word = is_object ? doc_get(d, "type") : d;
    const struct slice name = doc_string(word);
    const enum avro_kind kind = slice_is(name, "error") ? AVRO_RECORD : avro_kind_by_name(name);

    if (doc_is(d, DOC_ARRAY))
        return parse_definition(p, AVRO_UNION, d, space);
    if (kind <= AVRO_STRING || (is_object && kind != AVRO_UNION && kind != AVRO_UNDEFINED))
        return parse_definition(p, kind, d, space);
    if (!is_object || !name.p || p->is_stored) /* older libraries took {"type": "Name"} as a reference */
        return parse_reference(p, word, space);
    FAIL(p, "the \"type\" in an object must be a primitive, record, enum, fixed, array or map, but it is %s",
         name.p);
    return NULL;
}

/* ---- defaults ---- */

static bool is_valid_default(struct parser *p, const struct avro_type *t, const struct doc *d);

/* Returns a record's key for a map. The key is the address of the record's name, which is cheap to hash
 * however long the name is. */
static struct slice identity_of(const struct avro_type *record)
{
    return slice_of(&record->name, sizeof(record->name));
}

/* Returns true if `d` is a valid default for an array, a map or a record. A field that `d` leaves out must
 * have a valid default of its own. */
static bool are_valid_defaults(struct parser *p, const struct avro_type *t, const struct doc *d)
{
    bool ok = true;

    if (d->kind != (t->kind == AVRO_ARRAY ? DOC_ARRAY : DOC_OBJECT) || !schema_enter(p->work))
        return false;
    if (t->kind == AVRO_RECORD && map_get(&p->enclosing, identity_of(t)))
        p->default_is_circular = true;
    for (int i = 0; ok && t->items && i < d->n; i++)
        ok = is_valid_default(p, t->items, &d->v[i]);
    for (int i = 0; ok && i < t->members.n; i++) {
        const struct avro_member *m = &t->members.v[i];
        const struct doc *given = doc_get(d, m->name);

        ok = is_valid_default(p, m->type, given ? given : m->field->default_value);
    }
    schema_leave(p->work);
    return ok;
}

/* Returns true if `d` is a valid default for the type. Like Java, this accepts any string for an enum or a
 * fixed. */
static bool is_valid_default(struct parser *p, const struct avro_type *t, const struct doc *d)
{
    int64_t number;

    if (!d || p->default_is_circular || !schema_step(p->work, AVRO_FIND_STEPS))
        return false;
    switch (t->kind) {
    case AVRO_NULL:
        return d->kind == DOC_NULL;
    case AVRO_BOOLEAN:
        return d->kind == DOC_TRUE || d->kind == DOC_FALSE;
    case AVRO_INT:
        return doc_int(d, INT32_MIN, INT32_MAX, &number);
    case AVRO_LONG:
        return doc_int(d, INT64_MIN, INT64_MAX, &number);
    case AVRO_FLOAT:
    case AVRO_DOUBLE:
        return d->kind == DOC_NUMBER;
    case AVRO_ARRAY:
    case AVRO_MAP:
    case AVRO_RECORD:
        return are_valid_defaults(p, t, d);
    case AVRO_UNION:
        each (member, t->members)
            if (is_valid_default(p, member->type, d))
                return true;
        return false;
    default:
        return d->kind == DOC_STRING;
    }
}

/* Checks the default of one field. Java can't parse a default that has to be tried as a record which encloses
 * the field, so such a default is refused even if it is valid. */
static bool check_default(struct parser *p, const struct avro_type *record, const struct avro_member *m)
{
    const bool ok = !m->field->default_value || is_valid_default(p, m->type, m->field->default_value);

    if (p->default_is_circular)
        return FAIL(p, "field %s of %s: the default can't contain a record that encloses the field", m->name,
                    record->name);
    return ok || FAIL(p, "field %s of %s: the default isn't a valid %s", m->name, record->name,
                      m->type->kind == AVRO_UNION ? "value of any branch" : m->type->name);
}

/* Checks the defaults of all fields within the type. Each of the schema's own records is visited once, at the
 * place where the canonical text defines it, so that the same records enclose a field as when Java parses
 * that text. */
static bool check_defaults(struct parser *p, const struct avro_type *t)
{
    const bool is_record = t->kind == AVRO_RECORD;
    bool ok;

    if (t->kind == AVRO_ENUM || (is_record && !map_remove(&p->unchecked, identity_of(t))))
        return true;
    if (!schema_enter(p->work))
        return false;
    if (is_record)
        map_put(&p->enclosing, identity_of(t), p);
    ok = !t->items || check_defaults(p, t->items);
    for (int i = 0; ok && i < t->members.n; i++)
        ok = check_defaults(p, t->members.v[i].type);
    for (int i = 0; ok && is_record && i < t->members.n; i++)
        ok = check_default(p, t, &t->members.v[i]);
    map_remove(&p->enclosing, identity_of(t));
    schema_leave(p->work);
    return ok;
}

/* ---- the whole schema ---- */

/* Returns the length of the comment with which `s` begins. Returns 0 if `s` begins with no comment, or with a
 * block comment that doesn't end. */
static size_t measure_comment(struct slice s)
{
    if (slice_starts_with(s, "/*")) {
        for (size_t i = 3; i < s.len; i++)
            if (s.p[i - 1] == '*' && s.p[i] == '/')
                return i + 1;
        return 0;
    }
    if (!slice_starts_with(s, "//"))
        return 0;
    for (size_t i = 2; i < s.len; i++)
        if (s.p[i] == '\n' || s.p[i] == '\r')
            return i + 1;
    return s.len;
}

/* Overwrites the comments with blanks, because Java allows comments in a schema and JSON doesn't. Newlines
 * stay, so that error messages have the right line. Any other slash outside of a string stays too, and the
 * JSON parser then refuses it. */
static void blank_comments(struct slice s)
{
    bool in_string = false;

    for (size_t i = 0; i < s.len; i++) {
        if (s.p[i] == '/' && !in_string) {
            const size_t len = measure_comment(slice_of(s.p + i, s.len - i));

            if (len == 0)
                return;
            for (size_t k = i; k < i + len; k++)
                s.p[k] = s.p[k] == '\n' ? '\n' : ' ';
        }
        if (s.p[i] == '"')
            in_string = !in_string;
        else if (s.p[i] == '\\')
            i++; /* an escaped quote doesn't end the string */
    }
}

static bool import_types(struct parser *p, const struct schema_source *source)
{
    for (int i = 0; i < source->n_imports; i++) {
        const struct avro_schema *s = (const struct avro_schema *)source->imports[i].schema;

        each_value (t, s->named)
            if (!avro_pay_for_bytes(p->work, strlen(t->name)) || !define_type(p, t))
                return false;
    }
    p->schema->n_imported = p->schema->named.n;
    return true;
}

/* Runs the checks that need the whole schema: each name that is used must be defined, and the defaults must
 * be valid. */
static bool check_named_types(struct parser *p)
{
    const struct avro_schema *s = p->schema;

    for (int i = s->n_imported; i < s->named.n; i++)
        if (s->named.v[i]->kind == AVRO_UNDEFINED)
            return FAIL(p, "the type %s isn't defined in the schema or its references", s->named.v[i]->name);
    map_init(&p->unchecked, p->arena->heap, p->work->seed);
    map_init(&p->enclosing, p->arena->heap, p->work->seed);
    for (int i = s->n_imported; i < s->named.n; i++)
        map_put(&p->unchecked, identity_of(s->named.v[i]), p);
    const bool ok = p->is_stored || check_defaults(p, s->root);

    map_drop(&p->unchecked);
    map_drop(&p->enclosing);
    return ok;
}

const struct schema *avro_parse(struct schema_work *w, const struct schema_source *source)
{
    struct avro_schema *s = arena_alloc(w->arena, sizeof(*s));
    struct parser p = {.work = w, .arena = w->arena, .schema = s, .is_stored = source->is_stored};
    const struct slice text = heap_copy(w->arena->heap, source->text);

    blank_comments(text);
    const struct doc *d = schema_parse_json(w, text);

    heap_free(w->arena->heap, text.p);
    map_init(&p.types, w->arena->heap, w->seed);
    s->schema.format = &avro_format;
    if (d && import_types(&p, source))
        s->root = parse_type(&p, d, "");
    map_drop(&p.types);
    return s->root && check_named_types(&p) ? &s->schema : NULL;
}
