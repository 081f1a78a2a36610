/* Compiles and matches the regular expressions of JSON Schemas. The compiled patterns are cached for one
 * operation, such as one check of compatibility (struct schema_work in schema/work.h). A schema itself keeps
 * only the patterns' texts, because freeing a schema frees only its arena, and couldn't free compiled
 * patterns.
 *
 * Memory: each pattern is compiled at its first use, and is kept until js_patterns_drop(). The pattern's text
 *         must stay valid that long.
 * Errors: a match that can't be decided fails the whole operation, as an exceeded limit does. So the keyword
 *         `not` can't turn such a failure into a success. */
#pragma once
#include "base/containers/map.h"
#include "schema/work.h"

struct js_patterns {
    /* The operation's budget and error messages. The caller sets this field, and zeroes the other fields. */
    struct schema_work *work;
    struct heap *heap;
    struct map compiled;
    struct regex_matcher *matcher;
};

void js_patterns_drop(struct js_patterns *p);
bool js_pattern_is_valid(struct js_patterns *p, struct slice pattern);
bool js_pattern_finds(struct js_patterns *p, struct slice pattern, struct slice text);
/* Returns true only if no text can match both patterns, as with ^s_ and ^i_. False means that this isn't
 * certain. */
bool js_patterns_are_disjoint(struct js_patterns *p, struct slice a, struct slice b);
