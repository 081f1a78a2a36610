#include "schema/json/validate.h"

enum { UNIQUE_ITEM_STEPS = 4 };

/* One node that is applied to one value. */
struct visit {
    struct schema_work *work;
    struct js_patterns *patterns;
    struct js_listed *listed;  /* for js_allows(); NULL while a record is validated */
    const struct visit *outer; /* the visit that has led to this one */
    const struct js_node *node;
    const struct doc *value;
    const struct js_path *path;
    /* Says for each member or item whether a keyword has evaluated it. NULL if no unevaluatedProperties or
     * unevaluatedItems will ask. */
    bool *evaluated;
};

static bool check_node(const struct visit *outer, const struct js_node *node, const struct doc *value,
                       const struct js_path *path);

/* Returns `holds`. If that is false, reports that the value breaks the rule. */
static bool require(const struct visit *v, const struct js_rule *rule, bool holds)
{
    return holds || js_fail(v->work, v->path, "%s doesn't satisfy %s", js_value_excerpt(v->work, v->value),
                            js_rule_excerpt(v->work, rule));
}

/* ---- the value as a whole ---- */

static bool is_listed(const struct visit *v, const struct js_rule *rule)
{
    struct bytes key = {.heap = v->work->arena->heap};

    js_value_key(v->work, v->value, &key);
    const bool found = js_find(v->work, rule, bytes_slice(&key));

    bytes_drop(&key);
    return found;
}

/* Returns the number of a string's characters, an array's items, or an object's members. */
static int64_t size_of(const struct visit *v)
{
    int64_t n = v->value->n;

    if (js_pay_for(v->work, v->value->text))
        for (size_t i = 0; i < v->value->text.len; i++)
            n += (v->value->text.p[i] & 0xc0) != 0x80; /* UTF-8's continuation bytes don't count */
    return n;
}

static bool has_unique_items(const struct visit *v)
{
    struct bytes key = {.heap = v->work->arena->heap};
    struct map seen;
    bool unique = true;

    map_init(&seen, key.heap, v->work->seed);
    for (int i = 0; unique && i < v->value->n && schema_step(v->work, UNIQUE_ITEM_STEPS); i++) {
        key.len = 0;
        js_value_key(v->work, &v->value->v[i], &key);
        unique = !map_put(&seen, arena_copy(v->work->arena, bytes_slice(&key)), &v->value->v[i]);
    }
    map_drop(&seen);
    bytes_drop(&key);
    return unique;
}

static bool has_member(const struct visit *v, struct slice name)
{
    return js_pay_for(v->work, name) && doc_find(v->value, name);
}

static bool check_required(const struct visit *v, const struct js_rule *rule)
{
    each (required, *rule)
        if (!has_member(v, required->name))
            return js_fail(v->work, JS_MEMBER(v->path, required->name), "it is required, but missing");
    return true;
}

/* ---- members and items ---- */

bool js_declares(struct js_patterns *patterns, const struct js_node *node, struct slice name)
{
    const struct js_rule *rule = js_rule_of(node, KW_PATTERN_PROPERTIES);

    for (int i = 0; rule && i < rule->n && !patterns->work->exceeded; i++)
        if (js_pattern_finds(patterns, rule->v[i].name, name))
            return true;
    return js_find(patterns->work, js_rule_of(node, KW_PROPERTIES), name);
}

/* Checks the value's member or item at the index `i` against `node`. If it is valid, it counts as
 * evaluated. */
static bool evaluate_part(const struct visit *v, const struct js_node *node, int i,
                          const struct js_path *path)
{
    const struct doc *part = &v->value->v[i];
    const bool ok = check_node(v, node, part, path ? &(struct js_path){path, part->name, i} : NULL);

    if (ok && v->evaluated)
        v->evaluated[i] = true;
    return ok;
}

/* Applies a rule to the value's member or item at the index `i`. A part that the rule doesn't cover
 * passes. */
static bool check_part(const struct visit *v, const struct js_rule *rule, int i)
{
    const struct slice name = v->value->v[i].name;
    const struct js_entry *e = rule->v;

    switch (rule->keyword) {
    case KW_PROPERTY_NAMES:
        return check_node(v, e->node, &(struct doc){.kind = DOC_STRING, .text = name},
                          JS_MEMBER(v->path, name));
    case KW_PATTERN_PROPERTIES:
        for (int k = 0; k < rule->n; k++)
            if (js_pattern_finds(v->patterns, e[k].name, name) && !evaluate_part(v, e[k].node, i, v->path))
                return false;
        return true;
    case KW_PROPERTIES:
        e = js_find(v->work, rule, name);
        return !e || evaluate_part(v, e->node, i, v->path);
    case KW_ADDITIONAL_PROPERTIES:
        return js_declares(v->patterns, v->node, name) || evaluate_part(v, e->node, i, v->path);
    case KW_PREFIX_ITEMS:
        return i >= rule->n || evaluate_part(v, e[i].node, i, v->path);
    case KW_ITEMS:
        return i < js_prefix_len(v->node) || evaluate_part(v, e->node, i, v->path);
    default: /* unevaluatedProperties and unevaluatedItems */
        return v->evaluated[i] || evaluate_part(v, e->node, i, v->path);
    }
}

static bool check_parts(const struct visit *v, const struct js_rule *rule)
{
    for (int i = 0; i < v->value->n; i++)
        if (!schema_step(v->work, 1) || !check_part(v, rule, i))
            return false;
    return true;
}

static bool check_contains(const struct visit *v, const struct js_rule *rule)
{
    const int64_t min = js_count(v->node, KW_MIN_CONTAINS, 1);
    const int64_t max = js_count(v->node, KW_MAX_CONTAINS, INT64_MAX);
    int n = 0;

    for (int i = 0; i < v->value->n; i++)
        n += evaluate_part(v, rule->v[0].node, i, NULL);
    return (n >= min && n <= max) || js_fail(v->work, v->path, "too %s items satisfy %s",
                                             n < min ? "few" : "many", js_rule_excerpt(v->work, rule));
}

/* ---- subschemas for the same value ---- */

unsigned js_likely_types(struct schema_work *w, const struct js_node *node)
{
    unsigned types = JS_ALL;

    for (; node && schema_step(w, 1); node = js_child(node, KW_REF))
        types &= node->types;
    return types;
}

/* Reports why the value matches no alternative of an anyOf or a oneOf. If only one alternative allows the
 * value's type, the problem of that alternative says the most. */
static bool explain_union(const struct visit *v, const struct js_rule *rule)
{
    const struct js_node *meant = NULL;
    int n_candidates = 0;

    for (int i = 0; v->path && i < rule->n; i++) {
        if (js_likely_types(v->work, rule->v[i].node) & js_type_of(v->work, v->value)) {
            meant = rule->v[i].node;
            n_candidates++;
        }
    }
    if (n_candidates == 1)
        return check_node(v, meant, v->value, v->path);
    return require(v, rule, false);
}

/* Checks an anyOf or a oneOf, and tries no more alternatives than it needs. */
static bool check_union(const struct visit *v, const struct js_rule *rule)
{
    int enough = 1;
    int n_matches = 0;

    if (rule->keyword == KW_ONE_OF)
        enough = 2; /* a second match is an error */
    else if (v->evaluated)
        enough = rule->n; /* each match may evaluate further members or items */
    for (int i = 0; i < rule->n && n_matches < enough; i++)
        n_matches += check_node(v, rule->v[i].node, v->value, NULL);
    if (n_matches == 0)
        return explain_union(v, rule);
    if (n_matches > 1 && rule->keyword == KW_ONE_OF)
        return js_fail(v->work, v->path, "it matches more than one alternative of \"oneOf\"");
    return true;
}

/* Returns the node to which a $dynamicRef leads. Of all schema resources that validation has entered on its
 * way here, the outermost one with a dynamic anchor of the target's name decides. */
static const struct js_node *dynamic_target(const struct visit *v, const struct js_entry *target)
{
    for (; v->node && schema_step(v->work, 1); v = v->outer) {
        const struct js_rule *anchors = v->node->dynamic_anchors;

        for (int i = anchors ? anchors->n - 1 : -1; i >= 0 && js_pay_for(v->work, target->name); i--)
            if (slice_eq(anchors->v[i].name, target->name))
                target = &anchors->v[i];
    }
    return target->node;
}

/* Checks a rule whose subschemas apply to the value itself. */
static bool check_in_place(const struct visit *v, const struct js_rule *rule)
{
    const struct js_entry *e = rule->v;

    switch (rule->keyword) {
    case KW_DYNAMIC_REF:
        return check_node(v, dynamic_target(v, e), v->value, v->path);
    case KW_ANY_OF:
    case KW_ONE_OF:
        return check_union(v, rule);
    case KW_NOT:
        return require(v, rule, !check_node(v, e->node, v->value, NULL));
    case KW_IF:
        if (check_node(v, e[0].node, v->value, NULL))
            return check_node(v, e[1].node, v->value, v->path);
        return check_node(v, e[2].node, v->value, v->path);
    default: /* $ref, allOf and the dependencies, each of which applies only if the value has its property */
        for (int i = 0; i < rule->n; i++)
            if ((!e[i].name.p || has_member(v, e[i].name)) && !check_node(v, e[i].node, v->value, v->path))
                return false;
        return true;
    }
}

/* ---- a node ---- */

static bool check_rule(const struct visit *v, const struct js_rule *rule)
{
    struct schema_work *w = v->work;

    switch (rule->keyword) {
    case KW_CONST:
    case KW_ENUM:
        return require(v, rule, is_listed(v, rule));
    case KW_MINIMUM ... KW_EXCLUSIVE_MAXIMUM:
        /* The bound itself gives 0, which isn't enough for an exclusive limit. */
        return require(v, rule, js_side_of_limit(w, rule, v->value->text) >= js_is_exclusive(rule));
    case KW_MULTIPLE_OF:
        return require(v, rule, js_is_multiple(w, v->value->text, rule->source->text));
    case KW_MIN_LENGTH ... KW_MIN_PROPERTIES:
        return require(v, rule, size_of(v) >= rule->count);
    case KW_MAX_LENGTH ... KW_MAX_PROPERTIES:
        return require(v, rule, size_of(v) <= rule->count);
    case KW_UNIQUE_ITEMS:
        return require(v, rule, has_unique_items(v));
    case KW_PATTERN:
        return require(v, rule, js_pattern_finds(v->patterns, rule->source->text, v->value->text));
    case KW_REQUIRED:
        return check_required(v, rule);
    case KW_CONTAINS:
        return check_contains(v, rule);
    case KW_MIN_CONTAINS:
    case KW_MAX_CONTAINS:
        return true; /* check_contains() covers these */
    case KW_UNRESOLVED:
        /* This ends the whole work, so that an enclosing "not" can't turn the failure into a success. */
        w->exceeded = arena_printf(w->arena, "%s can't be resolved", js_rule_excerpt(w, rule));
        return false;
    default:
        if (js_is_in_place(rule))
            return check_in_place(v, rule);
        return check_parts(v, rule);
    }
}

/* Checks the node's "type". Draft 4's "integer" allows 1 but not 1.0, so there the spelling matters. A record
 * has a spelling. For a value from an enum the caller chooses one, but not for the integers nested in that
 * value. */
static bool check_type(const struct visit *v, unsigned type)
{
    if (type == JS_INTEGER && (v->node->types & JS_INTEGER) == JS_DIGITS) {
        if (!v->listed)
            type = strpbrk((const char *)v->value->text.p, ".eE") ? JS_WHOLE : JS_DIGITS;
        else if (v->listed->value == v->value)
            type = v->listed->type;
        else
            v->listed->is_ambiguous = true;
    }
    if (!v->node->types)
        return js_fail(v->work, v->path, "the schema doesn't allow it");
    return (v->node->types & type) ||
           js_fail(v->work, v->path, "%s isn't of the type %s", js_value_excerpt(v->work, v->value),
                   js_type_name(v->node->types));
}

/* Returns true if the value is valid for the node. If the outer visit is about the same value, as with allOf,
 * it learns which members or items this node has evaluated. */
static bool check_node(const struct visit *outer, const struct js_node *node, const struct doc *value,
                       const struct js_path *path)
{
    struct schema_work *w = outer->work;
    struct visit v = {w, outer->patterns, outer->listed, outer, node, value, path, NULL};
    const bool outer_asks = outer->evaluated && outer->value == value;
    const unsigned type = js_type_of(w, value);

    if (!schema_enter(w))
        return false;
    const enum js_keyword unevaluated = type == JS_ARRAY ? KW_UNEVALUATED_ITEMS : KW_UNEVALUATED_PROPERTIES;
    bool ok = check_type(&v, type);

    if (value->n > 0 && (outer_asks || js_rule_of(node, unevaluated))) {
        v.evaluated = heap_alloc(w->arena->heap, (size_t)value->n);
        ok &= js_pay_for(w, slice_of(v.evaluated, (size_t)value->n));
    }
    for (const struct js_rule *rule = node->rules; ok && rule; rule = rule->next)
        ok = schema_step(w, 1) && (!(rule->types & type) || check_rule(&v, rule));
    for (int i = 0; ok && outer_asks && i < value->n; i++)
        outer->evaluated[i] |= v.evaluated[i];
    heap_free(w->arena->heap, v.evaluated);
    schema_leave(w);
    return ok && !w->exceeded;
}

bool js_validate(struct js_patterns *patterns, const struct js_node *node, const struct doc *value)
{
    const struct visit outside = {.work = patterns->work, .patterns = patterns};

    return check_node(&outside, node, value, &(struct js_path){0});
}

bool js_allows(struct js_patterns *patterns, const struct js_node *node, struct js_listed *listed)
{
    const struct visit outside = {.work = patterns->work, .patterns = patterns, .listed = listed};

    return check_node(&outside, node, listed->value, NULL);
}
