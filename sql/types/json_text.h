/* Walks over JSON without building a tree.
 *
 * Memory: results point into the text, or lie in the arena. */
#pragma once
#include "base/mem.h"

/* Returns the value without the space around it. Null: the text isn't JSON. */
struct slice sql_json_check(struct slice text);
struct slice sql_json_first(struct slice text); /* the same, but anything may follow */
/* Takes the next member or element from a valid object or array. `name` is NULL for an array. False: there is no more. */
bool sql_json_next(struct arena *a, struct slice *rest, struct slice *name, struct slice *value);
struct slice sql_json_unquote(struct arena *a, struct slice quoted); /* of a valid string */
struct slice sql_json_compact(struct arena *a, struct slice text);   /* valid JSON without space */
