/* The texts in $id and $ref: URI references (RFC 3986) and JSON pointers (RFC 6901).
 * Memory: results lie in the work's arena. */
#pragma once
#include "schema/work.h"

/* Returns the reference's address, without its fragment. The base may be relative or empty. */
const char *js_uri_resolve(struct schema_work *w, const char *base, const char *reference);
/* Decoded; empty if there is none. */
struct slice js_uri_fragment(struct schema_work *w, const char *reference);
/* Returns the member or item that one part of a pointer names, or NULL. Overwrites `token`. */
const struct doc *js_pointer_step(const struct doc *from, struct slice token);
