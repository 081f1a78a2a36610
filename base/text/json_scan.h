/* Validates JSON, and splits valid JSON into its values without building a tree. Each value is a slice of the
 * text, so a number keeps all its digits. To get a tree, or a message that says what is wrong with an invalid
 * text, use json_doc.h.
 *
 * Memory: results point into the text, or are allocated from the arena. Validation allocates nothing.
 * Always: valid JSON means RFC 8259, in UTF-8, and nested at most JSON_DEPTH_MAX levels deep. A name may
 *         occur twice in an object, and a string may have any \u escape. */
#pragma once
#include "base/mem.h"

enum { JSON_DEPTH_MAX = 1000 };

/* Validates `text`, and returns it without the white space around it. Returns a null slice if `text` isn't
 * exactly one JSON value. */
struct slice json_check(struct slice text);
/* Returns the JSON value with which `text` begins, and ignores whatever follows that value. Returns a null
 * slice if `text` begins with no valid value. */
struct slice json_first(struct slice text);
/* Iterates over a valid JSON object or array. *rest is the whole object or array at first, and each call
 * advances it. Sets *value, and for an object *name, to the next item. Pass NULL as `name` for an array.
 * Returns false if there are no more items. */
bool json_next(struct arena *a, struct slice *rest, struct slice *name, struct slice *value);
/* Returns the content of a valid JSON string, without the quotes and with the escapes decoded. An unpaired
 * surrogate becomes U+FFFD. */
struct slice json_unquote(struct arena *a, struct slice quoted);
/* Returns `text`, which must be valid JSON, without the white space between its tokens. */
struct slice json_compact(struct arena *a, struct slice text);
