/* A JSON Schema as a graph. A node is a schema or a subschema, with a rule for each keyword that restricts values.
 * Always: all drafts are expressed in the terms of 2020-12, and annotations are gone. Each cycle passes through a property or an item.
 *         Names are followed by a NUL. */
#pragma once
#include "schema/json/value.h"
#include "schema/schema.h"

/* In the order in which rules are checked. The comments say what a rule's entries are. */
enum js_keyword {
    KW_TYPE, /* none: see js_node.types */
    /* Values, named and sorted by js_value_key(): */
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
    /* Sorted names: */
    KW_PATTERN,
    KW_REQUIRED,
    KW_UNRESOLVED, /* a reference of a stored schema that leads nowhere */
    /* Nodes for the parts of a value, sorted by their names if they have any: */
    KW_PROPERTIES,
    KW_PATTERN_PROPERTIES,
    KW_ADDITIONAL_PROPERTIES,
    KW_PROPERTY_NAMES,
    KW_PREFIX_ITEMS,
    KW_ITEMS,
    KW_CONTAINS,
    /* Nodes for the value itself: */
    KW_REF,
    KW_DYNAMIC_REF, /* named by its anchor */
    KW_ALL_OF,
    KW_ANY_OF,
    KW_ONE_OF,
    KW_NOT,
    KW_IF, /* if, then and else */
    KW_DEPENDENT_REQUIRED,
    KW_DEPENDENT_SCHEMAS,
    /* A node for the parts that no rule above has evaluated: */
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
    unsigned types;           /* values of other types always pass */
    const struct doc *source; /* the keyword as it was written */
    int64_t count;            /* of minLength and the like */
    VECTOR(struct js_entry);
    struct js_rule *next;
};

struct js_node {
    unsigned types;
    struct js_rule *rules;
    const struct doc *source; /* has the annotations; may be NULL */
    /* Of the resource that the node is in; unsorted, and may be NULL. */
    const struct js_rule *dynamic_anchors;
};
extern const struct js_node js_anything, js_nothing;

struct js_schema {
    struct schema base;
    const struct doc *doc;
    VECTOR(struct schema_import) imports;
    bool is_stored;
    const struct js_node *root;
    bool is_dynamic; /* the target of a $dynamicRef may depend on the way to it */
};

bool js_compile(struct schema_work *w, struct js_schema *s); /* sets the last two fields */

/* Both return NULL if there is none. */
const struct js_rule *js_rule_of(const struct js_node *node, enum js_keyword keyword);
const struct js_node *js_child(const struct js_node *node, enum js_keyword keyword);
/* The rule may be NULL. */
const struct js_entry *js_find(struct schema_work *w, const struct js_rule *rule, struct slice name);
void js_sort_entries(struct js_rule *rule);
int64_t js_count(const struct js_node *node, enum js_keyword keyword, int64_t otherwise);
int js_prefix_len(const struct js_node *node);
bool js_is_in_place(const struct js_rule *rule); /* its nodes apply to the value itself */
/* For the four limits of numbers: above 0 if the number is on the allowed side, and 0 if it is the limit itself. */
int js_side_of_limit(struct schema_work *w, const struct js_rule *limit, struct slice number);
bool js_is_exclusive(const struct js_rule *limit);
const char *js_rule_excerpt(struct schema_work *w, const struct js_rule *rule); /* for a message */
