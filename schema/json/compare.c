/* How a proof works: the writer's schema gives "facts" about a value, and each rule of the reader must follow
 * from those facts. If a rule doesn't follow at once, the proof splits into one case for each alternative of
 * the writer's anyOf or oneOf. Overlooking a fact is always safe, because that can only make a proof fail.
 *
 * A parameter `known` has the facts about the current value, and `part` those about one of its members or
 * items. If `path` is NULL, a proof is only being tried, and reports no problems. */
#include "schema/json/compare.h"
#include "schema/json/same.h"
#include "schema/json/validate.h"

enum { CLAIM_STEPS = 8 };

/* What is known about one value. The list only grows at its head, so that the cases of a proof share the
 * facts that they have in common. It ends with NO_FACTS. */
struct facts {
    const struct js_node *valid;   /* the value is valid for this node */
    const struct js_node *invalid; /* the value is invalid for this node; may be NULL */
    const struct js_rule *decided; /* an anyOf or oneOf on which the proof has split, or NULL */
    int alternative;               /* the alternative of `decided` that this case is about */
    bool is_refuting;              /* see excludes() */
    unsigned types;                /* the JS_* types that the whole list allows */
    const struct facts *next;
};
static const struct facts NO_FACTS = {.valid = &js_anything, .types = JS_ALL};

/* A claim says that some facts about a member or an item imply a node of the reader. Its state is remembered,
 * so that it is proven only once. A FAILED claim is tried again when its problems are wanted, and is then
 * REPORTED. */
enum claim { UNTRIED, BELIEVED, FAILED, REPORTED };

struct prover {
    struct schema_work *work;
    struct js_patterns patterns;
    struct js_sameness same;
    struct map claims;             /* by the node and the facts; see find_claim() */
    VECTOR(enum claim *) believed; /* in the order in which their proofs began */
    struct bytes key;              /* a buffer for find_claim() */
};

/* What is to be proven: one rule of a node of the reader. */
struct goal {
    const struct js_node *node;
    const struct js_rule *rule;
    const struct js_path *path;
};

#define each_fact(f, p, known)                                                                               \
    for (const struct facts *f = (known); f->next && schema_step((p)->work, 1); f = f->next)
/* Loops over all rules of the facts whose keywords are in the range from `first` to `last`. */
#define each_rule(r, p, known, first, last)                                                                  \
    each_fact (r##_fact, p, known)                                                                           \
        for (const struct js_rule *r = next_rule(r##_fact->valid->rules, first, last); r;                    \
             r = next_rule(r->next, first, last))

static bool prove_node(struct prover *p, const struct facts *known, const struct js_node *node,
                       const struct js_path *path);

static const struct js_rule *next_rule(const struct js_rule *r, enum js_keyword first, enum js_keyword last)
{
    while (r && (r->keyword < first || r->keyword > last))
        r = r->next;
    return r;
}

/* After a failure, a proof goes on only to report more problems. */
static bool should_continue(struct prover *p, bool ok, const struct js_path *path)
{
    return schema_step(p->work, 1) && (ok || js_is_reporting(p->work, path));
}

/* ---- facts ---- */

/* Adds the fact that the value has one of these types. With JS_ALL, that is an empty fact for the caller to
 * fill in. */
static struct facts *assume_types(struct prover *p, const struct facts *known, unsigned types)
{
    struct facts *f = arena_alloc(p->work->arena, sizeof(*f));

    *f = (struct facts){.valid = &js_anything, .types = known->types & types, .next = known};
    return f;
}

/* Adds the fact that the value is valid for `node`, and so also for the nodes behind its $ref and allOf. Adds
 * nothing if `node` is NULL. */
static const struct facts *assume(struct prover *p, const struct facts *known, const struct js_node *node)
{
    each_fact (f, p, known)
        if (f->valid == node)
            return known;
    if (!node || !schema_enter(p->work))
        return known;
    struct facts *added = assume_types(p, known, node->types);

    added->valid = node;
    added->invalid = js_child(node, KW_NOT);
    known = added;
    for (const struct js_rule *r = node->rules; (r = next_rule(r, KW_REF, KW_ALL_OF)); r = r->next)
        each (entry, *r)
            known = assume(p, known, entry->node);
    schema_leave(p->work);
    return known;
}

static const struct facts *facts_of(struct prover *p, const struct js_node *node)
{
    return assume(p, &NO_FACTS, node);
}

static bool knows_rule(struct prover *p, const struct facts *known, const struct js_rule *rule)
{
    each_rule (r, p, known, rule->keyword, rule->keyword)
        if (js_same_rule(&p->same, r, rule))
            return true;
    return false;
}

/* Returns true if a known rule with this keyword lists the name, as "required" or "properties" do. */
static bool knows_name(struct prover *p, const struct facts *known, enum js_keyword keyword,
                       struct slice name)
{
    each_rule (r, p, known, keyword, keyword)
        if (js_find(p->work, r, name))
            return true;
    return false;
}

/* Returns the tightest bound that the facts have for a keyword such as minLength or maxItems. */
static int64_t known_count(struct prover *p, const struct facts *known, enum js_keyword keyword)
{
    const bool is_min = keyword < KW_MAX_LENGTH;
    int64_t count = is_min ? 0 : INT64_MAX;

    each_rule (r, p, known, keyword, keyword)
        count = is_min ? max(count, r->count) : min(count, r->count);
    return count;
}

/* Returns true if a keyword of the node, or of a subschema for the same value, may evaluate the property. If
 * none may, the node's unevaluatedProperties surely applies to the property. */
static bool may_evaluate(struct prover *p, const struct js_node *node, struct slice name)
{
    if (!schema_enter(p->work))
        return true;
    bool may = js_declares(&p->patterns, node, name) || js_rule_of(node, KW_ADDITIONAL_PROPERTIES) ||
               js_rule_of(node, KW_UNRESOLVED);

    for (const struct js_rule *r = node->rules; r; r = r->next)
        for (int i = 0; !may && js_is_in_place(r) && i < r->n; i++)
            may = js_rule_of(r->v[i].node, KW_UNEVALUATED_PROPERTIES) || may_evaluate(p, r->v[i].node, name);
    schema_leave(p->work);
    return may;
}

/* Returns what the facts about an object say about the value of one of its properties. */
static const struct facts *facts_of_property(struct prover *p, const struct facts *known, struct slice name)
{
    const struct facts *part = &NO_FACTS;

    each_fact (f, p, known) {
        const struct js_entry *e = js_find(p->work, js_rule_of(f->valid, KW_PROPERTIES), name);
        const struct js_rule *patterns = js_rule_of(f->valid, KW_PATTERN_PROPERTIES);
        const struct js_node *additional = js_child(f->valid, KW_ADDITIONAL_PROPERTIES);
        const struct js_node *unevaluated = js_child(f->valid, KW_UNEVALUATED_PROPERTIES);

        if (e)
            part = assume(p, part, e->node);
        for (int i = 0; patterns && i < patterns->n; i++)
            if (js_pattern_finds(&p->patterns, patterns->v[i].name, name))
                part = assume(p, part, patterns->v[i].node);
        if (additional && !js_declares(&p->patterns, f->valid, name))
            part = assume(p, part, additional);
        if (unevaluated && !may_evaluate(p, f->valid, name))
            part = assume(p, part, unevaluated);
    }
    return part;
}

/* Returns what the facts about an array say about its item at the index `i`. An item beyond maxItems can't
 * exist, so its facts allow no value. */
static const struct facts *facts_of_item(struct prover *p, const struct facts *known, int i)
{
    const struct facts *part = &NO_FACTS;

    if (i >= known_count(p, known, KW_MAX_ITEMS))
        return facts_of(p, &js_nothing);
    each_fact (f, p, known) {
        const struct js_node *node = f->valid;
        const struct js_node *item = js_child(node, KW_ITEMS);
        const bool may_be_evaluated =
            next_rule(node->rules, KW_CONTAINS, KW_IF) || js_rule_of(node, KW_UNRESOLVED);

        if (i < js_prefix_len(node))
            item = js_rule_of(node, KW_PREFIX_ITEMS)->v[i].node;
        else if (!item && !may_be_evaluated)
            item = js_child(node, KW_UNEVALUATED_ITEMS);
        part = assume(p, part, item);
    }
    return part;
}

/* ---- recursion ---- */

/* Returns the state of the claim that `part` implies `node`. A new claim is UNTRIED. */
static enum claim *find_claim(struct prover *p, const struct facts *part, const struct js_node *node)
{
    p->key.len = 0;
    bytes_add(&p->key, &node, sizeof(node));
    each_fact (f, p, part)
        bytes_add(&p->key, &f->valid, sizeof(f->valid));
    enum claim *claim = map_get(&p->claims, bytes_slice(&p->key));

    if (!claim) {
        claim = arena_alloc(p->work->arena, sizeof(*claim));
        map_put(&p->claims, arena_copy(p->work->arena, bytes_slice(&p->key)), claim);
    }
    return claim;
}

/* Proves that a member or an item is valid for `node`. The facts must come from assume() alone, because the
 * key of a claim has only their nodes.
 *
 * A claim is believed during its own proof, which ends the recursion of recursive schemas. That is induction,
 * because the claim can only come up again for a smaller value. If the proof fails, all claims that were
 * proven meanwhile are forgotten, because they may rest on the false belief. */
static bool prove_part(struct prover *p, const struct facts *part, const struct js_node *node,
                       const struct js_path *path)
{
    enum claim *claim = find_claim(p, part, node);
    const int n_believed = p->believed.n;

    if (!schema_step(p->work, CLAIM_STEPS) || *claim == REPORTED || (*claim == FAILED && !path))
        return false;
    if (*claim == BELIEVED)
        return true;
    *claim = BELIEVED;
    *vector_add(p->work->arena, &p->believed) = claim;
    if (prove_node(p, part, node, path))
        return true;
    while (p->believed.n > n_believed)
        *p->believed.v[--p->believed.n] = UNTRIED;
    *claim = path ? REPORTED : FAILED;
    return false;
}

/* Returns true if the facts allow no value for the property, so that the object can't have it. */
static bool lacks_property(struct prover *p, const struct facts *known, struct slice name)
{
    return prove_part(p, facts_of_property(p, known, name), &js_nothing, NULL);
}

/* ---- types, values and limits ---- */

/* Returns `follows`, which says whether the goal follows from the facts. If it doesn't, reports the reader's
 * rule beside the writer's rule with the same keyword. */
static bool require(struct prover *p, const struct facts *known, const struct goal *g, bool follows)
{
    struct schema_work *w = p->work;

    if (follows || !g->path)
        return follows;
    each_rule (r, p, known, g->rule->keyword, g->rule->keyword) {
        const char *demanded = js_rule_excerpt(w, g->rule);
        const char *given = js_rule_excerpt(w, r);

        if (strcmp(demanded, given) == 0)
            return js_fail(
                w, g->path,
                "the reader and the writer both have %s, but differ in what it contains or refers to", given);
        return js_fail(w, g->path, "the reader demands %s, but the writer has %s", demanded, given);
    }
    return js_fail(w, g->path, "the reader demands %s, and the writer doesn't", js_rule_excerpt(w, g->rule));
}

/* Returns `types` without those for which the facts contradict each other: a minimum is above its maximum, or
 * a required property can't exist. */
static unsigned possible_types(struct prover *p, const struct facts *known, unsigned types)
{
    each_rule (r, p, known, KW_MIN_LENGTH, KW_MIN_PROPERTIES) {
        const enum js_keyword maximum = r->keyword - KW_MIN_LENGTH + KW_MAX_LENGTH;

        if (r->count > known_count(p, known, maximum))
            types &= ~r->types;
    }
    each_rule (low, p, known, KW_MINIMUM, KW_EXCLUSIVE_MINIMUM) {
        each_rule (high, p, known, KW_MAXIMUM, KW_EXCLUSIVE_MAXIMUM) {
            const int side = js_side_of_limit(p->work, low, high->source->text);
            const bool excludes_bound = js_is_exclusive(low) || js_is_exclusive(high);

            if (side < 0 || (side == 0 && excludes_bound))
                types &= ~(unsigned)JS_NUMBER;
        }
    }
    each_rule (r, p, known, KW_REQUIRED, KW_REQUIRED)
        for (int i = 0; types == JS_OBJECT && i < r->n && !p->work->exceeded; i++)
            if (lacks_property(p, known, r->v[i].name))
                return 0;
    return types;
}

static bool prove_type(struct prover *p, const struct facts *known, const struct goal *g)
{
    const unsigned refused = possible_types(p, known, known->types & ~g->node->types);

    if (!refused)
        return true;
    if (!g->node->types)
        return js_fail(p->work, g->path, "the writer allows it, and the reader doesn't");
    return js_fail(p->work, g->path, "the writer allows the type %s, and the reader doesn't",
                   js_type_name(refused));
}

/* Returns a rule that lists all values which the facts may allow, or NULL if there is no such list. Beside
 * "const" and "enum", the types null and boolean have one. */
static const struct js_rule *known_values(struct prover *p, const struct facts *known)
{
    static const struct doc VALUES[] = {{.kind = DOC_NULL}, {.kind = DOC_FALSE}, {.kind = DOC_TRUE}};
    static const struct js_entry ENTRIES[] = {
        {.value = &VALUES[0]}, {.value = &VALUES[1]}, {.value = &VALUES[2]}};
    static const struct js_rule LITERALS = {.v = (struct js_entry *)ENTRIES, .n = 3};

    each_rule (r, p, known, KW_CONST, KW_ENUM)
        return r;
    return known->types & ~(unsigned)(JS_NULL | JS_BOOLEAN) ? NULL : &LITERALS;
}

static bool surely_allows(struct prover *p, const struct js_node *node, struct js_listed listed)
{
    return js_allows(&p->patterns, node, &listed) && !listed.is_ambiguous;
}

/* Returns true unless the facts surely rule out this value. */
static bool is_possible(struct prover *p, const struct facts *known, struct js_listed listed)
{
    each_fact (f, p, known)
        if (!js_allows(&p->patterns, f->valid, &listed) ||
            (f->invalid && surely_allows(p, f->invalid, listed)))
            return listed.is_ambiguous;
    return true;
}

/* Proves the goal by trying each value of a list. An integer is tried in both spellings, 1 and 1.0, because
 * draft 4 tells them apart. */
static bool prove_values(struct prover *p, const struct facts *known, const struct js_rule *values,
                         const struct goal *g)
{
    for (int i = 0; i < values->n && schema_step(p->work, 1); i++) {
        struct js_listed listed = {.value = values->v[i].value};
        const unsigned types = known->types & js_type_of(p->work, listed.value);

        for (listed.type = 1; listed.type <= types; listed.type <<= 1)
            if ((types & listed.type) && !surely_allows(p, g->node, listed) && is_possible(p, known, listed))
                return js_fail(p->work, g->path, "the writer allows the value %s%s, and the reader doesn't",
                               js_value_excerpt(p->work, listed.value),
                               listed.type == JS_WHOLE ? " with a decimal point" : "");
    }
    return true;
}

/* Returns true if the facts have a minimum or a maximum that is at least as tight as `limit`. */
static bool implies_limit(struct prover *p, const struct facts *known, const struct js_rule *limit)
{
    /* In enum js_keyword, each exclusive keyword follows its inclusive one. */
    const enum js_keyword inclusive = limit->keyword - js_is_exclusive(limit);

    each_rule (r, p, known, inclusive, inclusive + 1) {
        const int side = js_side_of_limit(p->work, limit, r->source->text);
        const bool only_writer_allows_bound = js_is_exclusive(limit) && !js_is_exclusive(r);

        if (side > 0 || (side == 0 && !only_writer_allows_bound))
            return true;
    }
    return false;
}

/* A multiple of 6 is also a multiple of 3. Any integer is a multiple of 1, and so also of 0.5. */
static bool implies_multiple(struct prover *p, const struct facts *known, struct slice divisor)
{
    each_rule (r, p, known, KW_MULTIPLE_OF, KW_MULTIPLE_OF)
        if (js_is_multiple(p->work, r->source->text, divisor))
            return true;
    return !(known->types & JS_FRACTION) && js_is_multiple(p->work, SLICE("1"), divisor);
}

/* ---- objects ---- */

/* A "group" is all properties to which one pattern of the reader applies, or its additionalProperties or
 * unevaluatedProperties. The names are endless, so the proof goes through what the writer declares
 * instead. */
struct group {
    const struct facts *known;
    const struct js_entry *entry; /* the reader's schema for the group; its name is the pattern, if any */
    const struct facts *exempt;   /* nodes of the reader whose declared properties aren't in the group */
    bool is_unevaluated;
    const struct js_path *path;
};

/* Proves that a property which the writer declares by name is outside of the group, or fits the group's
 * schema. */
static bool prove_group_name(struct prover *p, const struct group *g, struct slice name)
{
    const struct js_path *path = JS_MEMBER(g->path, name);

    if (g->entry->name.p && !js_pattern_finds(&p->patterns, g->entry->name, name))
        return true;
    each_fact (f, p, g->exempt)
        if (js_declares(&p->patterns, f->valid, name))
            return true;
    if (g->entry->node->types)
        return prove_part(p, facts_of_property(p, g->known, name), g->entry->node, path);
    return lacks_property(p, g->known, name) ||
           js_fail(p->work, path,
                   "the writer has this property, but the reader's content model is closed and lacks it. "
                   "Declare it in the reader as an optional property");
}

/* Proves that the properties of one of the writer's patterns are outside of the group, or fit the group's
 * schema. */
static bool prove_group_pattern(struct prover *p, const struct group *g, const struct js_entry *e)
{
    return knows_name(p, g->exempt, KW_PATTERN_PROPERTIES, e->name) ||
           (g->entry->name.p && js_patterns_are_disjoint(&p->patterns, g->entry->name, e->name)) ||
           prove_part(p, facts_of(p, e->node), g->entry->node, JS_MEMBER(g->path, e->name));
}

/* Proves the group's schema for each property that the node `writer`, or a subschema for the same value, may
 * evaluate. */
static bool prove_group_in(struct prover *p, const struct group *g, const struct js_node *writer)
{
    const struct js_path *any = JS_MEMBER(g->path, SLICE("*"));
    bool ok = true;

    if (!schema_enter(p->work))
        return false;
    for (const struct js_rule *r = writer->rules; r; r = r->next) {
        if (r->keyword == KW_NOT) /* it evaluates no property */
            continue;
        /* If the reader has the same rule, the rule evaluates the same properties there. */
        if (js_is_in_place(r) && g->is_unevaluated && knows_rule(p, g->exempt, r))
            continue;
        for (int i = 0; i < r->n && should_continue(p, ok, g->path); i++) {
            if (r->keyword == KW_PROPERTIES)
                ok &= prove_group_name(p, g, r->v[i].name);
            else if (r->keyword == KW_PATTERN_PROPERTIES)
                ok &= prove_group_pattern(p, g, &r->v[i]);
            else if (r->keyword == KW_ADDITIONAL_PROPERTIES || r->keyword == KW_UNEVALUATED_PROPERTIES)
                ok &= prove_part(p, facts_of(p, r->v[i].node), g->entry->node, any);
            else if (js_is_in_place(r))
                ok &= prove_group_in(p, g, r->v[i].node);
            else
                ok &= r->keyword != KW_UNRESOLVED;
        }
        if (r->keyword == KW_ADDITIONAL_PROPERTIES) /* it leaves no property to the later rules */
            break;
    }
    schema_leave(p->work);
    return ok;
}

/* Proves that all properties of the group fit the reader's schema for them. There are two ways: the writer
 * has the same pattern with a schema that is strict enough, or a node of the writer limits all properties,
 * and each of its declarations fits. Both ways are first tried without reports. If both fail, the likelier
 * one is run again, to report its problems. */
static bool prove_group(struct prover *p, struct group *g, const struct js_path *path)
{
    const struct slice pattern = g->entry->name;
    const struct js_path *any = JS_MEMBER(path, pattern.p ? pattern : SLICE("*"));
    const struct facts *part = &NO_FACTS;
    const struct js_node *closed = NULL;

    each_rule (r, p, g->known, KW_PATTERN_PROPERTIES, KW_PATTERN_PROPERTIES) {
        const struct js_entry *e = pattern.p ? js_find(p->work, r, pattern) : NULL;

        part = assume(p, part, e ? e->node : NULL);
    }
    if (prove_part(p, part, g->entry->node, NULL))
        return true;
    each_fact (f, p, g->known) {
        if (!js_rule_of(f->valid, KW_ADDITIONAL_PROPERTIES) &&
            !js_rule_of(f->valid, KW_UNEVALUATED_PROPERTIES))
            continue;
        closed = f->valid;
        if (prove_group_in(p, g, closed))
            return true;
    }

    g->path = path;
    if (!path)
        return false;
    if (part != &NO_FACTS)
        return prove_part(p, part, g->entry->node, any);
    if (closed)
        return prove_group_in(p, g, closed);
    return js_fail(p->work, any,
                   "the writer's content model is open, so it allows any other property, and the reader's "
                   "doesn't. To close a content model, set the compatibility to NONE for one version");
}

/* Proves the reader's additionalProperties or unevaluatedProperties. The first spares only the properties
 * that its own node declares. The second also spares those of the nodes behind $ref and allOf. */
static bool prove_other_properties(struct prover *p, const struct facts *known, const struct goal *g)
{
    const struct facts own = {.valid = g->node, .next = &NO_FACTS};
    struct group group = {.known = known, .entry = g->rule->v, .exempt = &own};

    if (g->rule->keyword == KW_UNEVALUATED_PROPERTIES) {
        group.is_unevaluated = true;
        group.exempt = facts_of(p, g->node);
        /* If another keyword evaluates all remaining properties, none is left for this rule. */
        each_fact (f, p, group.exempt)
            if (js_rule_of(f->valid, KW_ADDITIONAL_PROPERTIES) ||
                (f->valid != g->node && js_rule_of(f->valid, KW_UNEVALUATED_PROPERTIES)))
                return true;
    }
    return prove_group(p, &group, g->path);
}

/* Proves one of the reader's "properties". The commonest mistake is to add a property to a schema that
 * allowed any value there, so that case gets a message of its own. */
static bool prove_property(struct prover *p, const struct facts *known, const struct js_entry *e,
                           const struct js_path *path)
{
    const struct facts *part = facts_of_property(p, known, e->name);
    const bool is_free =
        part->types == JS_ALL && !part->valid->rules && !knows_name(p, known, KW_PROPERTIES, e->name);

    if (!is_free)
        return prove_part(p, part, e->node, path);
    return prove_part(p, part, e->node, NULL) ||
           js_fail(p->work, path,
                   "only the reader declares this property, and the writer's content model is open, so the "
                   "writer may have put any value there. To add properties, give each version "
                   "\"additionalProperties\": false, or set the compatibility to FORWARD");
}

/* Proves a rule that applies only to objects with the property e->name. Either the writer never has that
 * property, or the rule follows with the help of the writer's own dependencies on the property. */
static bool prove_dependency(struct prover *p, const struct facts *known, const struct js_entry *e,
                             const struct js_path *path)
{
    const struct facts *present = assume_types(p, known, JS_OBJECT);

    each_rule (r, p, known, KW_DEPENDENT_REQUIRED, KW_DEPENDENT_SCHEMAS) {
        const struct js_entry *dependency = js_find(p->work, r, e->name);

        present = assume(p, present, dependency ? dependency->node : NULL);
    }
    return lacks_property(p, known, e->name) || prove_node(p, present, e->node, path);
}

/* Returns true if each name of a property that the facts allow is valid for `node`, the reader's
 * propertyNames. */
static bool implies_names(struct prover *p, const struct facts *known, const struct js_node *node)
{
    static const struct js_node STRING = {.types = JS_STRING};
    const struct facts *name = facts_of(p, &STRING);

    each_rule (r, p, known, KW_PROPERTY_NAMES, KW_PROPERTY_NAMES)
        name = assume(p, name, r->v[0].node);
    return prove_part(p, name, node, NULL);
}

/* ---- arrays ---- */

/* Proves the reader's schema for the items behind its prefixItems. The facts say the same about all items
 * behind the longest prefixItems, so the index `last` stands for all of those. */
static bool prove_other_items(struct prover *p, const struct facts *known, const struct goal *g)
{
    int last = js_prefix_len(g->node);
    bool ok = true;

    each_rule (r, p, known, KW_PREFIX_ITEMS, KW_PREFIX_ITEMS)
        last = max(r->n, last);
    for (int i = js_prefix_len(g->node); ok && i <= last; i++)
        ok = prove_part(p, facts_of_item(p, known, i), g->rule->v[0].node,
                        JS_ITEM(g->path, i < last ? i : -1));
    return ok;
}

/* Returns true if each item that the writer's node evaluates is also evaluated by the reader's node. */
static bool evaluates_no_more_items(struct prover *p, const struct js_node *writer,
                                    const struct js_node *reader)
{
    if (js_prefix_len(writer) > js_prefix_len(reader) || js_rule_of(writer, KW_UNRESOLVED))
        return false;
    for (const struct js_rule *r = writer->rules; (r = next_rule(r, KW_ITEMS, KW_IF)); r = r->next)
        if (r->keyword == KW_ITEMS || !js_same_rule(&p->same, r, js_rule_of(reader, r->keyword)))
            return false;
    return true;
}

/* Proves the reader's unevaluatedItems from the writer's, if that covers the same items or more. Otherwise
 * the rule is treated like "items", which demands more and so is safe. */
static bool prove_unevaluated_items(struct prover *p, const struct facts *known, const struct goal *g)
{
    each_fact (f, p, known) {
        const struct js_node *rest = js_child(f->valid, KW_UNEVALUATED_ITEMS);

        if (rest && evaluates_no_more_items(p, f->valid, g->node) &&
            prove_part(p, facts_of(p, rest), g->rule->v[0].node, NULL))
            return true;
    }
    return js_rule_of(g->node, KW_ITEMS) || prove_other_items(p, known, g);
}

/* Proves "contains" with its minContains and maxContains. Enough items match if each match of the writer is
 * one of the reader. Few enough match if each match of the reader is one of the writer, or if the array is
 * short. */
static bool prove_contains(struct prover *p, const struct facts *known, const struct goal *g)
{
    const struct js_node *reader = g->rule->v[0].node;
    const int64_t min = js_count(g->node, KW_MIN_CONTAINS, 1);
    const int64_t max = js_count(g->node, KW_MAX_CONTAINS, INT64_MAX);
    bool has_min = min == 0;
    bool has_max = known_count(p, known, KW_MAX_ITEMS) <= max;

    each_fact (f, p, known) {
        const struct js_node *writer = js_child(f->valid, KW_CONTAINS);

        if (writer && !has_min && js_count(f->valid, KW_MIN_CONTAINS, 1) >= min)
            has_min = prove_part(p, facts_of(p, writer), reader, NULL);
        if (writer && !has_max && js_count(f->valid, KW_MAX_CONTAINS, INT64_MAX) <= max)
            has_max = prove_part(p, facts_of(p, reader), writer, NULL);
    }
    return (has_min && has_max) ||
           js_fail(p->work, g->path, "the writer may have too %s items that satisfy the reader's %s",
                   has_min ? "many" : "few", js_rule_excerpt(p->work, g->rule));
}

/* ---- alternatives ---- */

/* Returns true if the value can't be valid for the node. The proof supposes that it is, and looks for a
 * contradiction: either no value is left, or the value would also be valid for a node that the writer rules
 * out, such as another alternative of the writer's oneOf. That covers a closed alternative with a new
 * property, which the other facts say the value lacks. `hint` is the index at which a oneOf of the writer
 * probably has the node's counterpart, and is tried first. */
static bool excludes(struct prover *p, const struct facts *known, const struct js_node *node, int hint)
{
    const struct facts *both = assume(p, known, node);
    struct facts *supposed = assume_types(p, both, JS_ALL);

    if (prove_node(p, both, &js_nothing, NULL))
        return true;
    supposed->is_refuting = true;
    each_fact (f, p, known) {
        const int n = f->decided && f->decided->keyword == KW_ONE_OF ? f->decided->n : 0;

        if (f->is_refuting) /* an outer call is trying the older facts, so this one would never end */
            break;
        if (f->invalid && prove_node(p, supposed, f->invalid, NULL))
            return true;
        for (int i = hint; i < hint + n; i++)
            if (i % n != f->alternative && prove_node(p, supposed, f->decided->v[i % n].node, NULL))
                return true;
    }
    return false;
}

/* Reports why the value fits no alternative of the reader's anyOf or oneOf. If one alternative was probably
 * meant, its problems say the most. That is the first alternative that the facts don't exclude, or else the
 * only one with a fitting type. */
static void explain_union(struct prover *p, const struct facts *known, const struct goal *g)
{
    const struct js_node *meant = NULL;
    int n = 0;

    for (int i = 0; i < g->rule->n && !p->work->exceeded; i++) {
        if (!(js_likely_types(p->work, g->rule->v[i].node) & known->types))
            continue;
        meant = g->rule->v[i].node;
        n++;
        if (!excludes(p, known, meant, i)) {
            n = 1;
            break;
        }
    }
    if (n == 1)
        (void)prove_node(p, known, meant, g->path);
    else
        (void)js_fail(
            p->work, g->path,
            "the writer allows a value of the type %s that fits no alternative of the reader's \"%s\"",
            js_type_name(known->types), g->rule->source->name.p);
}

/* Proves an anyOf or a oneOf: one alternative must follow from the facts. For a oneOf, the facts must also
 * exclude all other alternatives. */
static bool prove_union(struct prover *p, const struct facts *known, const struct goal *g)
{
    const struct js_rule *r = g->rule;
    int match = 0;

    while (match < r->n && !prove_node(p, known, r->v[match].node, NULL))
        match++;
    if (match == r->n) {
        if (js_is_reporting(p->work, g->path))
            explain_union(p, known, g);
        return false;
    }
    /* An overlap does no harm if the facts also exclude the match: then this case has no values. */
    for (int i = 0; r->keyword == KW_ONE_OF && i < r->n; i++)
        if (i != match && !excludes(p, known, r->v[i].node, i))
            return excludes(p, known, r->v[match].node, match) ||
                   js_fail(p->work, g->path,
                           "a value of the writer may match the alternatives %d and %d of the reader's "
                           "\"oneOf\", which allows only one match. Use \"anyOf\", or tell them apart by a "
                           "required property with a \"const\"",
                           match + 1, i + 1);
    return true;
}

/* Proves "if", "then" and "else". Each of the two branches must be impossible, or must follow from the facts
 * and its side of the condition. If the writer has the same condition, the writer's branches are facts
 * too. */
static bool prove_condition(struct prover *p, const struct facts *known, const struct goal *g)
{
    const struct js_node *condition = g->rule->v[0].node;
    const struct js_node *then = g->rule->v[1].node;
    const struct js_node *otherwise = g->rule->v[2].node;
    struct facts *negated = assume_types(p, known, JS_ALL);
    const struct facts *met = assume(p, known, condition);
    const struct facts *unmet = negated;

    negated->invalid = condition;
    each_rule (r, p, known, KW_IF, KW_IF) {
        if (js_same_node(&p->same, r->v[0].node, condition)) {
            met = assume(p, met, r->v[1].node);
            unmet = assume(p, unmet, r->v[2].node);
        }
    }
    if (!excludes(p, known, condition, 0) && !prove_node(p, met, then, g->path))
        return false;
    return prove_node(p, known, condition, NULL) || prove_node(p, unmet, otherwise, g->path);
}

/* ---- a node ---- */

/* Proves one entry of a rule whose entries are independent of each other, such as one of its "properties". */
static bool prove_entry(struct prover *p, const struct facts *known, const struct goal *g, int i)
{
    const struct js_entry *e = &g->rule->v[i];
    const struct js_path *path = g->path ? &(struct js_path){g->path, e->name, i} : NULL;

    switch (g->rule->keyword) {
    case KW_REQUIRED:
        return knows_name(p, known, KW_REQUIRED, e->name) ||
               js_fail(p->work, path,
                       "the reader requires it, but the writer may leave it out. Make it optional: a "
                       "\"default\" isn't enough");
    case KW_PROPERTIES:
        return prove_property(p, known, e, path);
    case KW_PATTERN_PROPERTIES:
        return prove_group(p, &(struct group){.known = known, .entry = e, .exempt = &NO_FACTS}, g->path);
    case KW_PREFIX_ITEMS:
        return prove_part(p, facts_of_item(p, known, i), e->node, path);
    case KW_DEPENDENT_REQUIRED:
    case KW_DEPENDENT_SCHEMAS:
        return prove_dependency(p, known, e, g->path);
    default:
        return prove_node(p, known, e->node, g->path);
    }
}

/* Proves the goal from the facts as they are, without splitting into cases. */
static bool prove_directly(struct prover *p, const struct facts *known, const struct goal *g)
{
    const struct js_rule *r = g->rule;
    bool ok = true;

    switch (r->keyword) {
    case KW_TYPE:
        return prove_type(p, known, g);
    case KW_CONST:
    case KW_ENUM:
    case KW_PATTERN:
    case KW_UNIQUE_ITEMS:
    case KW_UNRESOLVED:
        return require(p, known, g, knows_rule(p, known, r));
    case KW_MINIMUM ... KW_EXCLUSIVE_MAXIMUM:
        return require(p, known, g, implies_limit(p, known, r));
    case KW_MULTIPLE_OF:
        return require(p, known, g, implies_multiple(p, known, r->source->text));
    case KW_MIN_LENGTH ... KW_MIN_PROPERTIES:
        return require(p, known, g, known_count(p, known, r->keyword) >= r->count);
    case KW_MAX_LENGTH ... KW_MAX_PROPERTIES:
        return require(p, known, g, known_count(p, known, r->keyword) <= r->count);
    case KW_ADDITIONAL_PROPERTIES:
    case KW_UNEVALUATED_PROPERTIES:
        return prove_other_properties(p, known, g);
    case KW_PROPERTY_NAMES:
        return require(p, known, g, implies_names(p, known, r->v[0].node));
    case KW_ITEMS:
        return prove_other_items(p, known, g);
    case KW_UNEVALUATED_ITEMS:
        return prove_unevaluated_items(p, known, g);
    case KW_CONTAINS:
        return prove_contains(p, known, g);
    case KW_MIN_CONTAINS:
    case KW_MAX_CONTAINS:
        return true; /* prove_contains() covers these */
    case KW_ANY_OF:
    case KW_ONE_OF:
        return prove_union(p, known, g);
    case KW_NOT:
        return require(p, known, g, excludes(p, known, r->v[0].node, 0));
    case KW_IF:
        return prove_condition(p, known, g);
    default:
        for (int i = 0; i < r->n && should_continue(p, ok, g->path); i++)
            ok &= prove_entry(p, known, g, i);
        return ok;
    }
}

/* Returns an anyOf or oneOf of the writer on which the proof hasn't split yet, or NULL. */
static const struct js_rule *find_undecided_union(struct prover *p, const struct facts *known)
{
    each_rule (r, p, known, KW_ANY_OF, KW_ONE_OF) {
        bool is_decided = false;

        each_fact (f, p, known)
            is_decided |= f->decided == r;
        if (!is_decided)
            return r;
    }
    return NULL;
}

static bool prove_rule(struct prover *p, const struct facts *known, const struct goal *g);

/* Proves the goal once for each alternative of the writer's `choice`. If `choice` is NULL, proves it once for
 * each JSON type. */
static bool prove_by_cases(struct prover *p, const struct facts *known, const struct js_rule *choice,
                           const struct goal *g)
{
    bool ok = true;

    for (int i = 0; ok && choice && i < choice->n; i++) {
        struct facts *decision = assume_types(p, known, JS_ALL);

        decision->decided = choice;
        decision->alternative = i;
        ok = prove_rule(p, assume(p, decision, choice->v[i].node), g) && !p->work->exceeded;
    }
    for (unsigned type = 1; ok && !choice && type < JS_ALL; type <<= 1)
        ok = prove_rule(p, assume_types(p, known, type), g);
    return ok;
}

/* Proves one rule of the reader. The proof splits into cases only if the direct proof fails, because the
 * cases multiply. A union of the reader is also split by type, because each type may fit another
 * alternative. */
static bool prove_rule(struct prover *p, const struct facts *known, const struct goal *g)
{
    const enum js_keyword keyword = g->rule->keyword;

    if (!(known->types & g->rule->types)) /* the rule is for other types */
        return true;
    if (js_is_in_place(g->rule) && knows_rule(p, known, g->rule))
        return true;
    const struct js_rule *values = known_values(p, known);

    if (values)
        return prove_values(p, known, values, g);
    /* A $ref or an allOf isn't split, because each rule behind it gets cases of its own. */
    const bool only_refers = keyword >= KW_REF && keyword <= KW_ALL_OF;
    const struct js_rule *choice = only_refers ? NULL : find_undecided_union(p, known);
    const bool splits_types =
        (keyword == KW_ANY_OF || keyword == KW_ONE_OF) && __builtin_popcount(known->types) > 1;
    bool ok;

    if (!schema_enter(p->work))
        return false;
    if (choice || splits_types)
        ok = prove_directly(p, known, &(struct goal){g->node, g->rule, NULL}) ||
             prove_by_cases(p, known, choice, g);
    else
        ok = prove_directly(p, known, g);
    schema_leave(p->work);
    return ok;
}

static bool is_mere_reference(const struct js_node *node)
{
    return node->types == JS_ALL && node->rules && node->rules->keyword == KW_REF && !node->rules->next;
}

/* Proves that a value with these facts is valid for a node of the reader: first its type, and then each
 * rule. */
static bool prove_node(struct prover *p, const struct facts *known, const struct js_node *node,
                       const struct js_path *path)
{
    /* A chain of references is followed in a loop, so that it takes nothing from the limit on depth. */
    while (is_mere_reference(node) && schema_step(p->work, 1))
        node = node->rules->v[0].node;
    /* The node's "type" as a rule, which applies to the types that the node refuses. */
    const struct js_rule type = {.keyword = KW_TYPE, .types = ~node->types};
    struct goal g = {node, &type, path};

    each_fact (f, p, known)
        if (js_same_node(&p->same, f->valid, node))
            return true;
    if (!schema_enter(p->work))
        return false;
    bool ok = prove_rule(p, known, &g);

    /* If the type is wrong, the problems of the other rules would only be noise. */
    for (g.rule = ok ? node->rules : NULL; g.rule && should_continue(p, ok, path); g.rule = g.rule->next)
        ok &= prove_rule(p, known, &g);
    schema_leave(p->work);
    return ok && !p->work->exceeded;
}

/* Removes the repeated messages from the index `first` on. Several rules or cases may fail for one reason. */
static void remove_repeated_problems(struct schema_work *w, int first)
{
    for (int i = first; i < w->problems.n; i++)
        for (int k = w->problems.n - 1; k > i; k--)
            if (strcmp(w->problems.v[i], w->problems.v[k]) == 0)
                vector_remove(&w->problems, k, 1);
}

bool js_can_read(struct schema_work *w, const struct js_schema *reader, const struct js_schema *writer)
{
    struct prover p = {.work = w, .patterns.work = w, .same.work = w, .key.heap = w->arena->heap};
    const int n_problems = w->problems.n;

    p.same.is_dynamic = reader->is_dynamic || writer->is_dynamic;
    map_init(&p.claims, w->arena->heap, w->seed);
    map_init(&p.same.pairs, w->arena->heap, w->seed);
    bool ok = js_same_node(&p.same, writer->root, reader->root);

    if (!ok && p.same.is_dynamic)
        schema_fail(w, "$: the reader and the writer differ, and can't be compared because several of their "
                       "documents have dynamic anchors");
    else if (!ok)
        ok = prove_part(&p, facts_of(&p, writer->root), reader->root, &(struct js_path){0});
    if (!ok && w->problems.n == n_problems)
        schema_fail(w, "$: the writer may allow values that the reader doesn't");
    remove_repeated_problems(w, n_problems);
    map_drop(&p.claims);
    map_drop(&p.same.pairs);
    bytes_drop(&p.key);
    js_patterns_drop(&p.patterns);
    return ok && !w->exceeded;
}
