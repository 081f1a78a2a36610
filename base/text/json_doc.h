/* Parses a JSON document into a tree. The text may come from an attacker. Numbers are kept as text, so no
 * number is rounded or overflows.
 *
 * Memory: the tree is allocated from the arena, which must have no limit of its own. The tree doesn't point
 *         into the text. Parsing takes up to DOC_VALUE_BYTES for each JSON value, plus the length of the
 *         text.
 * Order:  the members of an object keep their order. If two members have the same name, the object gets the
 *         last member's value at the first member's position.
 * Always: each name and each string is valid UTF-8, and is followed by a NUL. No name contains a NUL. An
 *         unpaired surrogate is a parse error. */
#pragma once
#include "base/text/json.h"

enum { DOC_VALUE_BYTES = 320, DOC_VALUES_MAX = 100000000 };

enum doc_kind { DOC_NULL, DOC_FALSE, DOC_TRUE, DOC_NUMBER, DOC_STRING, DOC_ARRAY, DOC_OBJECT };

struct doc {
    enum doc_kind kind;
    int n; /* the number of elements of an array, or of members of an object */
    struct doc *v;
    struct doc **by_name; /* an object's members, sorted by name */
    struct slice name;    /* the member's name, if this value is a member of an object */
    struct slice text;    /* the value's text, if this value is a number or a string */
};

struct doc_options {
    int depth_max; /* How deep arrays and objects may be nested. 0 means JSON_DEPTH_MAX. */
    /* How many JSON values the document may have. 0, or a number above DOC_VALUES_MAX, means
     * DOC_VALUES_MAX. */
    size_t values_max;
    bool allows_nul; /* true to allow \u0000 in string values; names may never have it */
    bool refuses_duplicate_names;
};

struct doc_outcome {
    /* How many JSON values were parsed. After an error, how many were parsed before the error. */
    size_t n_values;
    /* The error message, such as "':' expected near '='", allocated from the arena. NULL if there was no
     * error. */
    const char *why;
    int line; /* the line of the error, counted from 1 */
    /* True if parsing failed because the document exceeds depth_max or values_max, and not because of a
     * syntax error. */
    bool is_limit;
};

/* Parses `text`, and returns the root of the tree. Returns NULL after an error, which `outcome` then
 * describes. `options` and `outcome` may be NULL. */
const struct doc *doc_parse(struct arena *a, struct slice text, const struct doc_options *options,
                            struct doc_outcome *outcome);

/* The following accessors may be called with NULL, or with a JSON value of the wrong kind. They then return
 * NULL, a null slice, 0 or false. */
bool doc_is(const struct doc *d, enum doc_kind kind);
const struct doc *doc_find(const struct doc *object, struct slice name);
const struct doc *doc_get(const struct doc *object, const char *name);
int doc_length(const struct doc *array);
/* Returns the array's element at `index`, or NULL if the index is beyond the end. */
const struct doc *doc_at(const struct doc *array, int index);
struct slice doc_string(const struct doc *d);
const char *doc_str(const struct doc *d);
/* doc_int() and doc_int_or_zero() accept only a JSON number without a fraction or an exponent. doc_int()
 * returns false for any other value, and for a number outside min..max. */
bool doc_int(const struct doc *d, int64_t min, int64_t max, int64_t *out);
int64_t doc_int_or_zero(const struct doc *d);

enum doc_order { DOC_AS_GIVEN, DOC_SORTED };
void doc_write(struct json *j, const char *name, const struct doc *d, enum doc_order order);
