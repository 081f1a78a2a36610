/* Validates a JSON value against a JSON Schema. The keyword "format" is treated as an annotation, and isn't
 * checked.
 *
 * Errors: once the operation has exceeded its budget of time, memory or depth (schema/work.h), the result is
 *         false. */
#pragma once
#include "schema/json/model.h"
#include "schema/json/pattern.h"

/* Returns true if a record's value is valid for the schema `node`. Otherwise it adds an error message for the
 * first problem to patterns->work. */
bool js_validate(struct js_patterns *patterns, const struct js_node *node, const struct doc *value);
/* A value that one schema lists in its "enum". js_allows() returns true if another schema accepts that value,
 * and adds no error message. An enum that lists 1 also allows 1.0, but the other schema may accept only one
 * of the two spellings. */
struct js_listed {
    const struct doc *value;
    /* The value's type, as a single JS_* bit. So for an integer it says whether 1 or 1.0 is meant. */
    unsigned type;
    /* js_allows() sets this if its result may depend on whether an integer nested in the value is written as
     * 1 or as 1.0. */
    bool is_ambiguous;
};
bool js_allows(struct js_patterns *patterns, const struct js_node *node, struct js_listed *listed);
/* Returns true if the schema's "properties" or "patternProperties" cover the property `name`. */
bool js_declares(struct js_patterns *patterns, const struct js_node *node, struct slice name);
/* Returns the JSON types that the schema may allow, as JS_* bits. The result includes every allowed type, and
 * may include further types. */
unsigned js_likely_types(struct schema_work *w, const struct js_node *node);
