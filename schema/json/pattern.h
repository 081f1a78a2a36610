/* The regular expressions of one piece of work. A schema keeps only their texts, because nothing is freed with it but its arena.
 * Memory: each pattern is compiled at its first use, and kept until js_patterns_drop(). Its text must live as long.
 * Errors: a match that can't be decided ends the work, like an exceeded limit. So `not` can't turn it into a success. */
#pragma once
#include "base/containers/map.h"
#include "schema/work.h"

struct js_patterns {
    struct schema_work *work; /* the caller sets this, and zeroes the rest */
    struct heap *heap;
    struct map compiled;
    struct regex_matcher *matcher;
};

void js_patterns_drop(struct js_patterns *p);
bool js_pattern_is_valid(struct js_patterns *p, struct slice pattern);
bool js_pattern_finds(struct js_patterns *p, struct slice pattern, struct slice text);
/* True only if no text matches both, as with ^s_ and ^i_. */
bool js_patterns_are_disjoint(struct js_patterns *p, struct slice a, struct slice b);
