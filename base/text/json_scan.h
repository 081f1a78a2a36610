/* Checks JSON, and takes valid JSON apart without building a tree. A value is a slice of the text, so a number keeps all its digits.
 * json_doc.h builds a tree, and says what is wrong with an invalid text.
 *
 * Memory: results point into the text, or lie in the arena. Checking allocates nothing.
 * Always: valid JSON is that of RFC 8259, in UTF-8, and nested at most JSON_DEPTH_MAX levels deep. A name may occur twice, and a string
 *         may have any escape. */
#pragma once
#include "base/mem.h"

enum { JSON_DEPTH_MAX = 1000 };

/* Returns the value without the space around it. Null: the text isn't JSON. */
struct slice json_check(struct slice text);
struct slice json_first(struct slice text); /* the same, but anything may follow */
/* Takes the next member or element from a valid object or array. `name` is NULL for an array. False: there is no more. */
bool json_next(struct arena *a, struct slice *rest, struct slice *name, struct slice *value);
/* Returns the text of a valid string. Half of a surrogate pair becomes U+FFFD. */
struct slice json_unquote(struct arena *a, struct slice quoted);
struct slice json_compact(struct arena *a, struct slice text); /* valid JSON without space */
