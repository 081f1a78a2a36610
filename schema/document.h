/* A JSON document as a tree in an arena. jansson parses it. Numbers keep their text, so none is rounded or too large.
 * Always: members keep their order; of two with the same name, the last value counts. Each text is followed by a NUL. */
#pragma once
#include "base/text/json.h"
#include "schema/work.h"

enum doc_kind { DOC_NULL, DOC_FALSE, DOC_TRUE, DOC_NUMBER, DOC_STRING, DOC_ARRAY, DOC_OBJECT };

struct doc {
    enum doc_kind kind;
    int n; /* elements or members */
    struct doc *v;
    struct doc **by_name; /* an object's members, sorted */
    struct slice name;    /* of a member */
    struct slice text;    /* of a number or a string */
};

const struct doc *doc_parse(struct schema_work *w, struct slice text); /* NULL: see schema_why() */

/* These accept NULL, and a value of another kind. They then return NULL, a null slice, or false. */
const struct doc *doc_find(const struct doc *object, struct slice name);
const struct doc *doc_get(const struct doc *object, const char *name);
struct slice doc_string(const struct doc *d);
/* Only for a number without a fraction or an exponent. */
bool doc_int(const struct doc *d, int64_t min, int64_t max, int64_t *out);
bool doc_is(const struct doc *d, enum doc_kind kind);

enum doc_order { DOC_AS_GIVEN, DOC_SORTED };
void doc_write(struct json *j, const char *name, const struct doc *d, enum doc_order order);
