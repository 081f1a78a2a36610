/* Checks a value against a schema. "format" is an annotation, and isn't checked.
 * Errors: once a limit is exceeded, the result is false. */
#pragma once
#include "schema/json/model.h"
#include "schema/json/pattern.h"

/* For a record. It reports the first problem. */
bool js_validate(struct js_patterns *patterns, const struct js_node *node, const struct doc *value);
/* For a value in an "enum", where 1 and 1.0 stand for each other. It reports nothing. */
struct js_listed {
    const struct doc *value;
    unsigned type;     /* one bit, so it says how an integer is written */
    bool is_ambiguous; /* is set if a result may depend on how an integer inside the value is written */
};
bool js_allows(struct js_patterns *patterns, const struct js_node *node, struct js_listed *listed);
/* True if the node's "properties" or "patternProperties" cover the name. */
bool js_declares(struct js_patterns *patterns, const struct js_node *node, struct slice name);
/* The types that the node allows, or more. */
unsigned js_likely_types(struct schema_work *w, const struct js_node *node);
