/* Turns a schema's JSON into the graph of model.h: first the keywords, then the references, then a search for
 * endless loops. Imports are compiled again, because a pointer may make a schema of any part of them. */
#include "base/text/text.h"
#include "schema/json/model.h"
#include "schema/json/pattern.h"
#include "schema/json/uri.h"
#include <stdlib.h>

enum { DRAFT_DEFAULT = 7, NODE_STEPS = 10, KEYWORD_STEPS = 10 };

/* The JSON that a keyword takes. The order matters: the entries of the shapes before TEXT are values, those
 * before SCHEMA are texts, and the others are subschemas. From SCHEMAS on a keyword has many subschemas, and
 * from SCHEMA_MAP on these have names. */
enum shape {
    TYPES,
    VALUE,
    VALUES,
    NUMBER,
    DIVISOR,
    COUNT,
    FLAG,
    TEXT,
    PATTERN,
    NAMES,
    SCHEMA,
    SCHEMAS,
    SCHEMA_MAP,
    PATTERN_MAP,
    NAMES_MAP,
    MIXED_MAP /* each member is a schema or a list of names */
};

static const struct keyword {
    const char *name;
    enum js_keyword keyword; /* KW_NONE for a keyword that is checked, but makes no rule */
    enum shape shape;
    unsigned types;  /* the JSON types that the keyword restricts */
    int first, last; /* the drafts that have it */
} KEYWORDS[] = {
    {"type", KW_TYPE, TYPES, JS_ALL, 4, 2020},
    {"const", KW_CONST, VALUE, JS_ALL, 6, 2020},
    {"enum", KW_ENUM, VALUES, JS_ALL, 4, 2020},
    {"minimum", KW_MINIMUM, NUMBER, JS_NUMBER, 4, 2020},
    {"maximum", KW_MAXIMUM, NUMBER, JS_NUMBER, 4, 2020},
    {"exclusiveMinimum", KW_NONE, FLAG, JS_NUMBER, 4, 4},
    {"exclusiveMaximum", KW_NONE, FLAG, JS_NUMBER, 4, 4},
    {"exclusiveMinimum", KW_EXCLUSIVE_MINIMUM, NUMBER, JS_NUMBER, 6, 2020},
    {"exclusiveMaximum", KW_EXCLUSIVE_MAXIMUM, NUMBER, JS_NUMBER, 6, 2020},
    {"multipleOf", KW_MULTIPLE_OF, DIVISOR, JS_NUMBER, 4, 2020},
    {"minLength", KW_MIN_LENGTH, COUNT, JS_STRING, 4, 2020},
    {"maxLength", KW_MAX_LENGTH, COUNT, JS_STRING, 4, 2020},
    {"pattern", KW_PATTERN, PATTERN, JS_STRING, 4, 2020},
    {"minItems", KW_MIN_ITEMS, COUNT, JS_ARRAY, 4, 2020},
    {"maxItems", KW_MAX_ITEMS, COUNT, JS_ARRAY, 4, 2020},
    {"uniqueItems", KW_UNIQUE_ITEMS, FLAG, JS_ARRAY, 4, 2020},
    {"prefixItems", KW_PREFIX_ITEMS, SCHEMAS, JS_ARRAY, 2020, 2020},
    {"items", KW_PREFIX_ITEMS, SCHEMAS, JS_ARRAY, 4, 2019},
    {"items", KW_ITEMS, SCHEMA, JS_ARRAY, 4, 2020},
    {"additionalItems", KW_ITEMS, SCHEMA, JS_ARRAY, 4, 2019},
    {"contains", KW_CONTAINS, SCHEMA, JS_ARRAY, 6, 2020},
    {"minContains", KW_MIN_CONTAINS, COUNT, JS_ARRAY, 2019, 2020},
    {"maxContains", KW_MAX_CONTAINS, COUNT, JS_ARRAY, 2019, 2020},
    {"unevaluatedItems", KW_UNEVALUATED_ITEMS, SCHEMA, JS_ARRAY, 2019, 2020},
    {"minProperties", KW_MIN_PROPERTIES, COUNT, JS_OBJECT, 4, 2020},
    {"maxProperties", KW_MAX_PROPERTIES, COUNT, JS_OBJECT, 4, 2020},
    {"required", KW_REQUIRED, NAMES, JS_OBJECT, 4, 2020},
    {"properties", KW_PROPERTIES, SCHEMA_MAP, JS_OBJECT, 4, 2020},
    {"patternProperties", KW_PATTERN_PROPERTIES, PATTERN_MAP, JS_OBJECT, 4, 2020},
    {"additionalProperties", KW_ADDITIONAL_PROPERTIES, SCHEMA, JS_OBJECT, 4, 2020},
    {"propertyNames", KW_PROPERTY_NAMES, SCHEMA, JS_OBJECT, 6, 2020},
    {"dependencies", KW_DEPENDENT_SCHEMAS, MIXED_MAP, JS_OBJECT, 4, 7},
    {"dependentRequired", KW_DEPENDENT_REQUIRED, NAMES_MAP, JS_OBJECT, 2019, 2020},
    {"dependentSchemas", KW_DEPENDENT_SCHEMAS, SCHEMA_MAP, JS_OBJECT, 2019, 2020},
    {"unevaluatedProperties", KW_UNEVALUATED_PROPERTIES, SCHEMA, JS_OBJECT, 2019, 2020},
    {"$ref", KW_REF, TEXT, JS_ALL, 4, 2020},
    {"$recursiveRef", KW_DYNAMIC_REF, TEXT, JS_ALL, 2019, 2019},
    {"$dynamicRef", KW_DYNAMIC_REF, TEXT, JS_ALL, 2020, 2020},
    {"allOf", KW_ALL_OF, SCHEMAS, JS_ALL, 4, 2020},
    {"anyOf", KW_ANY_OF, SCHEMAS, JS_ALL, 4, 2020},
    {"oneOf", KW_ONE_OF, SCHEMAS, JS_ALL, 4, 2020},
    {"not", KW_NOT, SCHEMA, JS_ALL, 4, 2020},
    {"if", KW_IF, SCHEMA, JS_ALL, 7, 2020},
    {"then", KW_NONE, SCHEMA, JS_ALL, 7, 2020},
    {"else", KW_NONE, SCHEMA, JS_ALL, 7, 2020},
    {"definitions", KW_NONE, SCHEMA_MAP, JS_ALL, 4, 2020},
    {"$defs", KW_NONE, SCHEMA_MAP, JS_ALL, 4, 2020},
    {"$schema", KW_NONE, TEXT, JS_ALL, 4, 2020},
    {"id", KW_NONE, TEXT, JS_ALL, 4, 4},
    {"$id", KW_NONE, TEXT, JS_ALL, 6, 2020},
    {"$anchor", KW_NONE, TEXT, JS_ALL, 2019, 2020},
    {"$recursiveAnchor", KW_NONE, FLAG, JS_ALL, 2019, 2019},
    {"$dynamicAnchor", KW_NONE, TEXT, JS_ALL, 2020, 2020},
    {"title", KW_NONE, TEXT, JS_ALL, 4, 2020},
    {"description", KW_NONE, TEXT, JS_ALL, 4, 2020},
    {"format", KW_NONE, TEXT, JS_ALL, 4, 2020},
    {0},
};

/* A schema resource: a document, or a part of a document that has an address ($id) of its own. */
struct resource {
    const struct js_schema *schema;
    const char *address;
    int draft;
    struct js_rule dynamic_anchors;
    struct subschema *root;
};

/* A node, with what only the compiler needs. The node comes first, so that a pointer to it can be cast. */
struct subschema {
    struct js_node node;
    const struct doc *doc;
    struct resource *resource;
    enum { UNVISITED, VISITING, VISITED } search; /* for check_for_loop() */
};

/* A $ref that waits until all subschemas have their names. */
struct reference {
    struct js_rule *rule;
    const struct resource *resource;
};

struct compiler {
    struct schema_work *work;
    struct js_patterns patterns;
    struct map by_doc;  /* subschemas, by the address of their JSON */
    struct map by_name; /* subschemas: by a schema and an address, or by a resource and an anchor */
    VECTOR(struct reference) references;
    int n_dynamic_resources;
    struct bytes key;
};

/* ---- addresses and anchors ---- */

/* Finds a subschema by an address within a js_schema, or by an anchor within a resource. Leaves the map's key
 * in c->key. */
static struct subschema *find_named(struct compiler *c, const void *scope, struct slice name)
{
    c->key.len = 0;
    bytes_add(&c->key, &scope, sizeof(scope));
    bytes_add(&c->key, name.p, name.len);
    return map_get(&c->by_name, bytes_slice(&c->key));
}

/* Makes find_named() find the subschema. If two subschemas have the same name, the first one keeps it. */
static void add_name(struct compiler *c, const void *scope, struct slice name, struct subschema *s)
{
    if (name.len > 0 && js_pay_for(c->work, name) && !find_named(c, scope, name))
        map_put(&c->by_name, arena_copy(c->work->arena, bytes_slice(&c->key)), s);
}

static struct subschema *find_compiled(struct compiler *c, const struct doc *d)
{
    return map_get(&c->by_doc, slice_of(&d, sizeof(d)));
}

static const char *text_of(const struct doc *object, const char *name)
{
    const struct slice text = doc_string(doc_get(object, name));

    return text.p ? (const char *)text.p : "";
}

static int draft_of(const struct doc *d, int otherwise)
{
    static const struct {
        const char *name;
        int draft;
    } DRAFTS[] = {
        {"/draft-04/", 4}, {"/draft-06/", 6}, {"/draft-07/", 7}, {"/2019-09/", 2019}, {"/2020-12/", 2020}};
    const char *uri = text_of(d, "$schema");

    for (size_t i = 0; i < sizeof(DRAFTS) / sizeof(DRAFTS[0]); i++)
        if (strstr(uri, DRAFTS[i].name))
            return DRAFTS[i].draft;
    return otherwise;
}

/* Returns the name of the subschema's dynamic anchor, or a null slice if it has none. The $recursiveAnchor of
 * draft 2019 counts as a dynamic anchor with an empty name. */
static struct slice dynamic_anchor_of(const struct subschema *s)
{
    if (s->resource->draft == 2019 && s->resource->root == s &&
        doc_is(doc_get(s->doc, "$recursiveAnchor"), DOC_TRUE))
        return SLICE("");
    return s->resource->draft == 2020 ? doc_string(doc_get(s->doc, "$dynamicAnchor")) : SLICE_NULL;
}

/* Up to draft 7, the keywords beside a $ref mean nothing. */
static bool is_only_reference(const struct subschema *s)
{
    return s->resource->draft <= 7 && doc_is(doc_get(s->doc, "$ref"), DOC_STRING);
}

/* Registers the names by which a $ref can find the subschema: its address and its anchors. A document's root
 * begins a new resource, and so does a subschema whose $id is more than a fragment. */
static void identify(struct compiler *c, struct subschema *s)
{
    struct resource *r = s->resource;
    const bool is_document = !r->root;
    const int draft = draft_of(s->doc, r->draft);
    const char *id = "";

    if (is_document || !is_only_reference(s))
        id = text_of(s->doc, draft == 4 ? "id" : "$id");
    if (is_document || strcspn(id, "#") > 0) {
        s->resource = arena_alloc(c->work->arena, sizeof(*r));
        *s->resource =
            (struct resource){r->schema, js_uri_resolve(c->work, r->address, id), draft, .root = s};
        r = s->resource;
        add_name(c, r->schema, SLICE(r->address), s);
    }
    if (r->draft > 7)
        add_name(c, r, doc_string(doc_get(s->doc, "$anchor")), s);
    else if (*id) /* the older drafts write an anchor as "$id": "#name" */
        add_name(c, r, js_uri_fragment(c->work, id), s);
    const struct slice anchor = dynamic_anchor_of(s);

    if (anchor.p) {
        add_name(c, r, anchor, s);
        c->n_dynamic_resources += r->dynamic_anchors.n == 0;
        *vector_add(c->work->arena, &r->dynamic_anchors) =
            (struct js_entry){.name = anchor, .node = &s->node};
    }
    s->node.dynamic_anchors = &r->dynamic_anchors;
}

/* ---- checking a keyword ---- */

static bool is_schema(const struct doc *d)
{
    return doc_is(d, DOC_OBJECT) || doc_is(d, DOC_TRUE) || doc_is(d, DOC_FALSE);
}

static bool is_list_of_names(const struct doc *d)
{
    each (item, *d)
        if (item->kind != DOC_STRING)
            return false;
    return d->kind == DOC_ARRAY;
}

/* Returns the JS_* bits for the value of "type", which is a name or a list of names. Returns 0 if a name is
 * unknown. */
static unsigned read_types(const struct doc *d)
{
    unsigned types = 0;

    if (!is_list_of_names(d))
        return js_type_by_name(doc_string(d));
    each (name, *d) {
        if (!js_type_by_name(name->text))
            return 0;
        types |= js_type_by_name(name->text);
    }
    return types;
}

/* Returns NULL if `d` has the shape, or else says what `d` should be. The subschemas within `d` are checked
 * later, when they are compiled. */
static const char *find_flaw(struct schema_work *w, enum shape shape, const struct doc *d)
{
    switch (shape) {
    case TYPES:
        if (read_types(d))
            return NULL;
        return "null, boolean, integer, number, string, array or object in quotes, or a list of these";
    case VALUES:
        return d->kind == DOC_ARRAY ? NULL : "a list";
    case NUMBER:
        return d->kind == DOC_NUMBER ? NULL : "a number";
    case DIVISOR:
        if (d->kind == DOC_NUMBER && js_is_divisor(w, d->text))
            return NULL;
        return "a number above 0, with at most 36 digits";
    case COUNT:
        if (js_type_of(w, d) == JS_INTEGER && js_number_cmp(w, d->text, SLICE("0")) >= 0)
            return NULL;
        return "an integer of at least 0";
    case FLAG:
        return js_type_of(w, d) == JS_BOOLEAN ? NULL : "true or false";
    case TEXT:
    case PATTERN:
        return d->kind == DOC_STRING ? NULL : "a string";
    case NAMES:
        return is_list_of_names(d) ? NULL : "a list of names";
    case SCHEMAS:
        return d->kind == DOC_ARRAY && d->n > 0 ? NULL : "a list of at least one schema";
    case SCHEMA:
        return is_schema(d) ? NULL : "a schema: an object, true or false";
    case VALUE:
        return NULL;
    default:
        return d->kind == DOC_OBJECT ? NULL : "an object";
    }
}

static bool check_shape(struct compiler *c, enum shape shape, const struct doc *d, const struct js_path *path)
{
    const char *expected = find_flaw(c->work, shape, d);

    return !expected ||
           js_fail(c->work, path, "it is %s, but must be %s", js_value_excerpt(c->work, d), expected);
}

/* ---- keywords. A stored schema has no path, so its flawed keywords are left out without a report. ---- */

static struct subschema *compile_subschema(struct compiler *c, struct resource *r, const struct doc *d,
                                           const struct js_path *path);
static void compile_keyword(struct compiler *c, struct subschema *s, const struct keyword *k,
                            const struct doc *d, const struct js_path *path);

static struct subschema *new_subschema(struct compiler *c, struct resource *r, const struct doc *d)
{
    struct subschema *s = arena_alloc(c->work->arena, sizeof(*s));

    *s =
        (struct subschema){.node = {doc_is(d, DOC_FALSE) ? 0 : JS_ALL, .source = d}, .doc = d, .resource = r};
    return s;
}

/* Gives an entry its name and its node, from e->value. A list of names in a dependency becomes a subschema
 * with "required", so that all dependencies are subschemas. */
static void compile_entry(struct compiler *c, struct resource *r, enum shape shape, struct js_entry *e,
                          const struct js_path *path)
{
    static const struct keyword REQUIRED = {.keyword = KW_REQUIRED, .shape = NAMES, .types = JS_OBJECT};
    const struct doc *d = e->value;

    if (shape < TEXT) {
        c->key.len = 0;
        js_value_key(c->work, d, &c->key);
        e->name = arena_copy(c->work->arena, bytes_slice(&c->key));
    } else if (shape < SCHEMA) {
        e->name = d->text;
    } else if (shape == NAMES_MAP || (shape == MIXED_MAP && d->kind == DOC_ARRAY)) {
        struct subschema *s = new_subschema(c, r, d);

        compile_keyword(c, s, &REQUIRED, d, path);
        e->node = &s->node;
    } else {
        e->node = &compile_subschema(c, r, d, path)->node;
    }
    if (shape >= SCHEMA_MAP)
        e->name = d->name;
    if ((shape == PATTERN || shape == PATTERN_MAP) && path && !js_pattern_is_valid(&c->patterns, e->name))
        (void)js_fail(c->work, path, "the regular expression is invalid, too large, or not supported");
}

/* Makes the rule for a keyword with the value `d`. A list or a map gets an entry for each element, and most
 * other keywords get one entry. "if" gets three, because it includes the "then" and the "else" beside it. */
static struct js_rule *compile_rule(struct compiler *c, struct subschema *s, const struct keyword *k,
                                    const struct doc *d, const struct js_path *path)
{
    static const char *const BRANCHES[] = {"if", "then", "else"};
    const bool has_many = k->shape == VALUES || k->shape == NAMES || k->shape >= SCHEMAS;
    const struct js_path *parent = path && !has_many ? path->parent : path;
    struct js_rule *rule = arena_alloc(c->work->arena, sizeof(*rule));
    int n = 1;

    if (has_many)
        n = d->n;
    else if (k->keyword == KW_IF)
        n = 3;
    *rule = (struct js_rule){.types = k->types, .source = d, .v = arena_array(c->work->arena, *rule->v, n)};
    for (; rule->n < n && schema_step(c->work, KEYWORD_STEPS); rule->n++) {
        struct js_entry *e = &rule->v[rule->n];

        if (has_many)
            e->value = &d->v[rule->n];
        else if (k->keyword == KW_IF)
            e->value = doc_get(s->doc, BRANCHES[rule->n]);
        else
            e->value = d;
        if (!e->value) { /* a missing "then" or "else" allows anything */
            e->node = &new_subschema(c, s->resource, NULL)->node;
            continue;
        }
        const struct js_path here = {parent, e->value->name, rule->n};

        compile_entry(c, s->resource, k->shape, e, path ? &here : NULL);
    }
    if (has_many && k->shape != SCHEMAS)
        js_sort_entries(rule);
    if (k->shape == COUNT) {
        const double count = strtod((const char *)d->text.p, NULL);

        rule->count = count < (double)INT64_MAX ? (int64_t)count : INT64_MAX;
    }
    return rule;
}

/* Returns what a keyword means beside the other keywords of its subschema, or KW_NONE if it has no effect
 * there. For example, "additionalItems" counts only beside a list of "items", and draft 4 makes a "minimum"
 * exclusive by a flag. */
static enum js_keyword meaning_of(const struct subschema *s, enum js_keyword keyword, const struct doc *d)
{
    if ((is_only_reference(s) && keyword != KW_REF) || (keyword == KW_UNIQUE_ITEMS && d->kind == DOC_FALSE))
        return KW_NONE;
    if (keyword == KW_ITEMS && !slice_is(d->name, "items") && !doc_is(doc_get(s->doc, "items"), DOC_ARRAY))
        return KW_NONE;
    if (keyword == KW_MINIMUM && doc_is(doc_get(s->doc, "exclusiveMinimum"), DOC_TRUE))
        return KW_EXCLUSIVE_MINIMUM;
    if (keyword == KW_MAXIMUM && doc_is(doc_get(s->doc, "exclusiveMaximum"), DOC_TRUE))
        return KW_EXCLUSIVE_MAXIMUM;
    return keyword;
}

/* Checks a keyword's value, and adds its rule to the node, whose rules are sorted by keyword. A keyword
 * without a rule, such as "$defs", is still compiled if it has subschemas, because a $ref may point to
 * them. */
static void compile_keyword(struct compiler *c, struct subschema *s, const struct keyword *k,
                            const struct doc *d, const struct js_path *path)
{
    const enum js_keyword keyword = meaning_of(s, k->keyword, d);

    if (!check_shape(c, k->shape, d, path) || (keyword == KW_NONE && k->shape < SCHEMA))
        return;
    if (keyword == KW_TYPE) {
        s->node.types = read_types(d);
        /* In draft 4, 1.0 is a number but no integer. */
        if (s->resource->draft == 4 && !(s->node.types & JS_FRACTION))
            s->node.types &= ~(unsigned)JS_WHOLE;
        return;
    }
    struct js_rule *rule = compile_rule(c, s, k, d, path);

    if (keyword == KW_NONE)
        return;
    if (keyword == KW_REF || keyword == KW_DYNAMIC_REF)
        *vector_add(c->work->arena, &c->references) = (struct reference){rule, s->resource};
    struct js_rule **link = &s->node.rules;

    while (*link && (*link)->keyword < keyword)
        link = &(*link)->next;
    rule->keyword = keyword;
    rule->next = *link;
    *link = rule;
}

static const struct keyword *find_keyword(const struct doc *member, int draft)
{
    for (const struct keyword *k = KEYWORDS; k->name; k++) {
        const bool needs_list = k->keyword == KW_PREFIX_ITEMS && draft < 2020; /* "items" has two meanings */

        if (draft >= k->first && draft <= k->last && slice_is(member->name, k->name) &&
            (!needs_list || member->kind == DOC_ARRAY))
            return k;
    }
    return NULL;
}

static struct subschema *compile_subschema(struct compiler *c, struct resource *r, const struct doc *d,
                                           const struct js_path *path)
{
    struct subschema *s = find_compiled(c, d);

    if (s)
        return s;
    s = new_subschema(c, r, d);
    map_put(&c->by_doc, slice_of(&s->doc, sizeof(s->doc)), s);
    identify(c, s);
    if (!check_shape(c, SCHEMA, d, path) || !schema_step(c->work, NODE_STEPS + d->n * KEYWORD_STEPS))
        return s;
    /* The members are compiled in sorted order. So if two subschemas have the same $id or anchor, the same
     * one wins as in the normalized schema. */
    for (int i = 0; i < d->n && schema_enter(c->work); i++) {
        const struct doc *member = d->by_name[i];
        const struct keyword *k = find_keyword(member, s->resource->draft);

        if (k)
            compile_keyword(c, s, k, member, JS_MEMBER(path, member->name));
        schema_leave(c->work);
    }
    return s;
}

/* ---- references ---- */

/* Returns NULL for a stored schema, so that its flaws aren't reported. */
static const struct js_path *root_path(const struct js_schema *schema)
{
    static const struct js_path ROOT = {0};

    return schema->is_stored ? NULL : &ROOT;
}

/* Compiles a schema and its imports. A $ref can name an import by the name under which it is imported, or by
 * the import's own $id. The $ids are registered last, so that they never hide the name of another import. */
static struct subschema *compile_document(struct compiler *c, const struct js_schema *schema)
{
    struct resource outside = {.schema = schema, .address = "", .draft = DRAFT_DEFAULT};
    struct subschema *root = find_compiled(c, schema->doc);

    if (root)
        return root;
    root = compile_subschema(c, &outside, schema->doc, root_path(schema));
    for (int i = 0; i < schema->imports.n && schema_enter(c->work); i++) {
        const struct schema_import *import = &schema->imports.v[i];
        struct subschema *imported = compile_document(c, (const struct js_schema *)import->schema);
        const char *address = js_uri_resolve(c->work, root->resource->address, (const char *)import->name.p);

        add_name(c, schema, SLICE(address), imported);
        add_name(c, schema, import->name, imported);
        schema_leave(c->work);
    }
    for (int i = 0; i < schema->imports.n && !c->work->exceeded; i++) {
        struct subschema *imported =
            compile_document(c, (const struct js_schema *)schema->imports.v[i].schema);

        add_name(c, schema, SLICE(imported->resource->address), imported);
    }
    return root;
}

/* Returns the subschema at a JSON pointer, such as /$defs/price, or NULL. The pointer begins at `nearest`. It
 * may lead into JSON that wasn't compiled yet, which then belongs to the resource of the last subschema on
 * the way. */
static struct subschema *follow_pointer(struct compiler *c, struct subschema *nearest, struct slice pointer)
{
    const struct js_path *path = root_path(nearest->resource->schema);
    const struct doc *d = nearest->doc;

    while (d && pointer.len > 0 && schema_step(c->work, 2)) {
        const uint8_t *end = memchr(pointer.p + 1, '/', pointer.len - 1);
        const size_t len = end ? (size_t)(end - pointer.p) : pointer.len;

        d = js_pointer_step(d, slice_of(pointer.p + 1, len - 1));
        nearest = find_compiled(c, d) ?: nearest;
        pointer = slice_of(pointer.p + len, pointer.len - len);
    }
    if (!d || !is_schema(d))
        return NULL;
    return compile_subschema(c, nearest->resource, d, JS_MEMBER(path, d->name));
}

/* Points the rule of a $ref or a $dynamicRef to its target. The part before the # selects a resource, and the
 * fragment behind it is a JSON pointer or an anchor within that resource. */
static void resolve_reference(struct compiler *c, struct js_rule *rule, const struct resource *from)
{
    const char *text = (const char *)rule->source->text.p;
    const struct slice address = slice_of(text, strcspn(text, "#"));
    const struct slice fragment = js_uri_fragment(c->work, text);
    struct subschema *root = from->root;

    if (address.len > 0) {
        const char *resolved = js_uri_resolve(c->work, from->address, text);

        root = find_named(c, from->schema, SLICE(resolved));
        if (!root)
            root = find_named(c, from->schema, address);
    }
    struct subschema *target;

    if (!root || fragment.len == 0)
        target = root;
    else if (fragment.p[0] == '/')
        target = follow_pointer(c, root, fragment);
    else
        target = find_named(c, root->resource, fragment);
    if (!target) {
        rule->keyword = KW_UNRESOLVED;
        if (!from->schema->is_stored)
            schema_fail(c->work, "the reference \"%.200s\" %s", text,
                        root ? "points to no schema"
                             : "names an unknown document. Nothing is fetched: register that document, and "
                               "list it in \"references\"");
        return;
    }
    rule->v[0].node = &target->node;
    rule->v[0].name = dynamic_anchor_of(target);
    /* A $dynamicRef is dynamic only if its target has the dynamic anchor that it names. Otherwise it is a
     * plain $ref. */
    if (rule->keyword == KW_REF || !rule->v[0].name.p || !slice_eq(rule->v[0].name, fragment)) {
        rule->keyword = KW_REF;
        rule->v[0].name = SLICE_NULL;
    }
}

/* Refuses a subschema that applies itself to the same value again, because validation would never end.
 * `reference` is the last $ref on the way here, for the error message. */
static bool check_for_loop(struct schema_work *w, struct subschema *s, const struct js_rule *reference)
{
    bool ok = true;

    if (s->search == VISITING)
        return schema_fail(w, "%s leads back to itself, with no property or item in between",
                           js_rule_excerpt(w, reference));
    if (s->search == VISITED || !schema_enter(w))
        return !w->exceeded;
    s->search = VISITING;
    for (const struct js_rule *rule = s->node.rules; rule; rule = rule->next)
        for (int i = 0; ok && js_is_in_place(rule) && i < rule->n; i++)
            ok = check_for_loop(w, (struct subschema *)rule->v[i].node,
                                rule->keyword < KW_ALL_OF ? rule : reference);
    s->search = VISITED;
    schema_leave(w);
    return ok;
}

bool js_compile(struct schema_work *w, struct js_schema *s)
{
    struct compiler c = {.work = w, .patterns.work = w, .key.heap = w->arena->heap};
    const int n_problems = w->problems.n;
    bool ok = check_shape(&c, SCHEMA, s->doc, &(struct js_path){0}) && n_problems < SCHEMA_PROBLEMS_MAX;

    map_init(&c.by_doc, w->arena->heap, w->seed);
    map_init(&c.by_name, w->arena->heap, w->seed);
    s->root = ok ? &compile_document(&c, s)->node : NULL;
    /* Resolving a reference may compile further subschemas, and so add references to this list. */
    for (int i = 0; i < c.references.n && schema_step(w, KEYWORD_STEPS); i++)
        resolve_reference(&c, c.references.v[i].rule, c.references.v[i].resource);
    map_each (struct subschema, subschema, &c.by_doc)
        ok = ok && check_for_loop(w, subschema, NULL);
    s->is_dynamic = c.n_dynamic_resources > 1;
    map_drop(&c.by_doc);
    map_drop(&c.by_name);
    bytes_drop(&c.key);
    js_patterns_drop(&c.patterns);
    return ok && w->problems.n == n_problems;
}
