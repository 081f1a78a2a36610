/* Resolves the texts in a JSON Schema's $id and $ref: URI references (RFC 3986) and JSON pointers (RFC 6901).
 *
 * Memory: results are allocated from the arena of the struct schema_work. */
#pragma once
#include "schema/work.h"

/* Resolves a URI reference against `base`, and returns the result without its fragment. `base` may be
 * relative or empty. */
const char *js_uri_resolve(struct schema_work *w, const char *base, const char *reference);
/* Returns the reference's fragment, percent-decoded. The result is empty if there is no fragment. */
struct slice js_uri_fragment(struct schema_work *w, const char *reference);
/* Follows one segment of a JSON pointer: returns the member or item of `from` that `token` names, or NULL if
 * there is none. The bytes of `token` are overwritten. */
const struct doc *js_pointer_step(const struct doc *from, struct slice token);
