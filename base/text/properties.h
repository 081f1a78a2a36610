/* Parses the format of java.util.Properties, which Kafka uses for its settings files and for meta.properties.
 *
 * - A line that begins with # or ! is a comment.
 * - A line that ends with an odd number of backslashes continues in the next line, whose indentation is
 *   dropped.
 * - A name ends at the first =, : or white space that has no backslash before it.
 * - The value begins after white space and at most one = or :. White space at the value's end is kept.
 * - The escapes are \t \n \r \f and \uXXXX. A backslash before any other character is dropped.
 *
 * Loop:   any.
 * Memory: results are allocated from the arena, which must have no limit. */
#pragma once
#include "base/containers/vector.h"

struct property {
    const char *name;
    const char *value;
    int line; /* The line number, counted from 1. 0 if the property doesn't come from a file. */
};
struct properties { /* works with the macros of vector.h */
    struct property *v;
    int n, capacity;
};

/* Parses `text` into `out`. Returns NULL on success, or else an error message. After an error, `out` has the
 * properties before the invalid line. */
const char *properties_parse(struct arena *a, struct slice text, struct properties *out);
/* Returns the value of the last property with this name, or NULL if there is no such property. */
const char *properties_get(const struct properties *p, const char *name);
/* Splits an argument such as name=value at its first '='. White space is trimmed from the name, but not from
 * the value. Returns false if there is no '='. */
bool property_split(struct arena *a, const char *text, struct property *out);
