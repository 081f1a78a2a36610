/* Finds out whether parts of two JSON Schemas are equivalent, so that the check of compatibility can skip
 * them. Two parts are the same if they have the same restrictions, also after following all references.
 * Annotations, the order of members and the names of definitions are ignored. The code doesn't recurse, so
 * references may form long chains.
 *
 * Memory: the caller initializes and drops the map `pairs`, which caches the results. */
#pragma once
#include "base/containers/map.h"
#include "schema/json/model.h"

struct js_sameness {
    struct schema_work *work;
    bool is_dynamic; /* if true, the parts' $dynamicAnchors must be the same too */
    struct map pairs;
    VECTOR(struct js_pair *) queue;
};

bool js_same_node(struct js_sameness *s, const struct js_node *a, const struct js_node *b);
/* Returns true if two rules restrict values in the same way. Either rule may be NULL. */
bool js_same_rule(struct js_sameness *s, const struct js_rule *a, const struct js_rule *b);
