/* A JSON document as a tree. The text may be hostile. Numbers keep their text, so none is rounded or too large.
 *
 * Memory: the tree lies in the arena, which has no limit of its own, and doesn't point into the text. Parsing takes up to DOC_VALUE_BYTES
 *         for each value, and the length of the text.
 * Order:  members keep their order. Of two members with the same name, the last value counts, in the place of the first.
 * Always: each name and text is valid UTF-8, and is followed by a NUL. No name contains a NUL. Half of a surrogate pair is an error. */
#pragma once
#include "base/text/json.h"

enum { DOC_VALUE_BYTES = 320, DOC_VALUES_MAX = 100000000 };

enum doc_kind { DOC_NULL, DOC_FALSE, DOC_TRUE, DOC_NUMBER, DOC_STRING, DOC_ARRAY, DOC_OBJECT };

struct doc {
    enum doc_kind kind;
    int n; /* elements or members */
    struct doc *v;
    struct doc **by_name; /* an object's members, sorted */
    struct slice name;    /* of a member */
    struct slice text;    /* of a number or a string */
};

struct doc_options {
    int depth_max;     /* levels of arrays and objects; 0: JSON_DEPTH_MAX */
    size_t values_max; /* 0: DOC_VALUES_MAX, which also caps a larger number */
    bool allows_nul;   /* \u0000 in a string that is no name */
    bool refuses_duplicate_names;
};

struct doc_outcome {
    size_t n_values; /* that were read, also before an error */
    const char *why; /* such as "':' expected near '='"; it lies in the arena. NULL: no error */
    int line;        /* of the error, from 1 on */
    bool is_limit;   /* the error is depth_max or values_max, and no mistake in the text */
};

/* NULL: `outcome` says why. `options` and `outcome` may be NULL. */
const struct doc *doc_parse(struct arena *a, struct slice text, const struct doc_options *options,
                            struct doc_outcome *outcome);

/* These accept NULL, and a value of another kind. They then return NULL, a null slice, 0 or false. */
bool doc_is(const struct doc *d, enum doc_kind kind);
const struct doc *doc_find(const struct doc *object, struct slice name);
const struct doc *doc_get(const struct doc *object, const char *name);
int doc_length(const struct doc *array);
const struct doc *doc_at(const struct doc *array, int index); /* NULL beyond the end */
struct slice doc_string(const struct doc *d);
const char *doc_str(const struct doc *d);
/* These two are only for a number without a fraction or an exponent. */
bool doc_int(const struct doc *d, int64_t min, int64_t max, int64_t *out);
int64_t doc_int_or_zero(const struct doc *d);

enum doc_order { DOC_AS_GIVEN, DOC_SORTED };
void doc_write(struct json *j, const char *name, const struct doc *d, enum doc_order order);
