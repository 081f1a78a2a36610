/* Parses the format of java.util.Properties, which Kafka uses for settings and for meta.properties.
 *
 *   line       a comment if it begins with # or !; continues in the next line if it ends with an odd number
 *              of \; the next line's indentation is dropped
 *   name       up to the first =, : or white space without a \ before it
 *   value      after white space and one = or : ; white space at its end is kept
 *   escapes    \t \n \r \f \uXXXX; \ before any other character is dropped
 *
 * Loop: any. Memory: from the arena, which must have no limit. */
#pragma once
#include "base/containers/vector.h"

struct property {
    const char *name;
    const char *value;
    int line; /* line number, from 1; 0: not from a file */
};
struct properties { /* a vector */
    struct property *v;
    int n, capacity;
};

/* Returns NULL or an error message. After an error, `out` has the properties before the invalid line. */
const char *properties_parse(struct arena *a, struct slice text, struct properties *out);
/* The last value of that name. NULL: there is none. */
const char *properties_get(const struct properties *p, const char *name);
/* Splits an argument such as name=value at its first '='. Only the name is trimmed. false: there is no '='. */
bool property_split(struct arena *a, const char *text, struct property *out);
