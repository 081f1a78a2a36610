/* A compiled JSON Schema, as a graph. A "node" is a schema or a subschema. A node has one "rule" for each of
 * its keywords that restricts values, such as "minimum". A rule's "entries" are the keyword's arguments.
 *
 * Always: all drafts are translated to the keywords of draft 2020-12, and annotations have no rules. Each
 *         cycle in the graph passes through a property or an array's item. Each name is followed by a NUL. */
#pragma once
#include "schema/json/value.h"
#include "schema/schema.h"

/* The keywords of JSON Schema that restrict values, in the order in which they are checked. The comments say
 * what js_rule has as its entries for each group of keywords. */
enum js_keyword {
    /* The keyword "type". Its js_rule has no arguments, because js_node.types has the allowed types. */
    KW_TYPE,
    /* The arguments (struct js_entry) of the keywords from here to KW_UNIQUE_ITEMS are JSON values. Each
     * argument has its js_value_key() as its name, and is sorted by that name. */
    KW_CONST,
    KW_ENUM,
    KW_MINIMUM,
    KW_EXCLUSIVE_MINIMUM,
    KW_MAXIMUM,
    KW_EXCLUSIVE_MAXIMUM,
    KW_MULTIPLE_OF,
    KW_MIN_LENGTH,
    KW_MIN_ITEMS,
    KW_MIN_PROPERTIES,
    KW_MIN_CONTAINS,
    KW_MAX_LENGTH,
    KW_MAX_ITEMS,
    KW_MAX_PROPERTIES,
    KW_MAX_CONTAINS,
    KW_UNIQUE_ITEMS,
    /* The arguments (struct js_entry) of KW_PATTERN and KW_REQUIRED are names, in sorted order. */
    KW_PATTERN,
    KW_REQUIRED,
    /* Stands for a $ref that can't be resolved, in a schema that the registry has already stored. */
    KW_UNRESOLVED,
    /* The arguments (struct js_entry) of the keywords from here to KW_CONTAINS are subschemas for a value's
     * properties or items. Arguments that have names are sorted by name. */
    KW_PROPERTIES,
    KW_PATTERN_PROPERTIES,
    KW_ADDITIONAL_PROPERTIES,
    KW_PROPERTY_NAMES,
    KW_PREFIX_ITEMS,
    KW_ITEMS,
    KW_CONTAINS,
    /* The arguments (struct js_entry) of the keywords from here to KW_DEPENDENT_SCHEMAS are subschemas that
     * apply to the value itself. */
    KW_REF,
    KW_DYNAMIC_REF, /* The keyword $dynamicRef. The name of its js_entry is the reference's anchor. */
    KW_ALL_OF,
    KW_ANY_OF,
    KW_ONE_OF,
    KW_NOT,
    KW_IF, /* stands for "if", "then" and "else" together */
    KW_DEPENDENT_REQUIRED,
    KW_DEPENDENT_SCHEMAS,
    /* These keywords have one subschema, for the properties or items that no earlier keyword has
     * evaluated. */
    KW_UNEVALUATED_PROPERTIES,
    KW_UNEVALUATED_ITEMS,
    KW_NONE,
};

struct js_entry {
    struct slice name;
    const struct js_node *node;
    const struct doc *value;
};

struct js_rule {
    enum js_keyword keyword;
    /* The JSON types to which the rule applies, as JS_* bits. Values of other types always pass. */
    unsigned types;
    const struct doc *source; /* the keyword's JSON, as it was written in the schema */
    int64_t count;            /* the number of a keyword such as minLength */
    VECTOR(struct js_entry);
    struct js_rule *next;
};

struct js_node {
    unsigned types;
    struct js_rule *rules;
    const struct doc *source; /* the subschema's JSON, which has its annotations; may be NULL */
    /* The $dynamicAnchors of the schema resource that contains this node. The entries aren't sorted. May be
     * NULL. */
    const struct js_rule *dynamic_anchors;
};
extern const struct js_node js_anything, js_nothing;

struct js_schema {
    struct schema base;
    const struct doc *doc;
    VECTOR(struct schema_import) imports;
    bool is_stored;
    const struct js_node *root;
    /* True if the target of a $dynamicRef may depend on the path by which validation reaches the
     * reference. */
    bool is_dynamic;
};

/* Compiles s->doc into a graph, and sets s->root and s->is_dynamic. */
bool js_compile(struct schema_work *w, struct js_schema *s);

/* js_rule_of() returns the compiled form of a keyword in the subschema `node`, and js_child() returns the
 * subschema that this keyword contains. Both return NULL if `node` has no such keyword. */
const struct js_rule *js_rule_of(const struct js_node *node, enum js_keyword keyword);
const struct js_node *js_child(const struct js_node *node, enum js_keyword keyword);
/* Finds a keyword's argument by its name, such as one property of "properties". `rule` is the compiled
 * keyword, and may be NULL. */
const struct js_entry *js_find(struct schema_work *w, const struct js_rule *rule, struct slice name);
void js_sort_entries(struct js_rule *rule);
int64_t js_count(const struct js_node *node, enum js_keyword keyword, int64_t otherwise);
int js_prefix_len(const struct js_node *node);
/* Returns true if the rule's subschemas apply to the value itself, as with allOf, and not to the value's
 * properties or items. */
bool js_is_in_place(const struct js_rule *rule);
/* Compares a number with the bound of a rule minimum, maximum, exclusiveMinimum or exclusiveMaximum. The
 * result is positive if the number is on the allowed side, 0 if it equals the bound, and negative
 * otherwise. */
int js_side_of_limit(struct schema_work *w, const struct js_rule *limit, struct slice number);
bool js_is_exclusive(const struct js_rule *limit);
/* Returns a short text of the rule, for an error message. */
const char *js_rule_excerpt(struct schema_work *w, const struct js_rule *rule);
