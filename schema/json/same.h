/* Finds the parts of two schemas that are unchanged: they have the same rules, also behind all references. Annotations, the order of
 * members and the names of definitions don't count.
 * Memory: the caller initializes and drops the map, which remembers verdicts. Nothing recurses, so references may form long chains. */
#pragma once
#include "base/containers/map.h"
#include "schema/json/model.h"

struct js_sameness {
    struct schema_work *work;
    bool is_dynamic; /* dynamic anchors count too */
    struct map pairs;
    VECTOR(struct js_pair *) queue;
};

bool js_same_node(struct js_sameness *s, const struct js_node *a, const struct js_node *b);
/* Either may be NULL. */
bool js_same_rule(struct js_sameness *s, const struct js_rule *a, const struct js_rule *b);
