/* Names and values as the clients of /inserts-stream write them in JSON. Pure.
 *
 * Memory: results lie in the arena, or point into the document. */
#pragma once
#include "base/text/json_doc.h"
#include "sql/syntax/tree.h"
#include "sql/types/value.h"

/* As in a statement, the case of a name counts only if the name is in backticks or double quotes. Any character may be part of it. */
struct sql_name sql_json_name(struct arena *a, struct slice text);
/* The reverse of sql_value_print_json(). False: the value would have to be rounded or cut off, or is of another kind. */
bool sql_json_value(struct arena *a, const struct doc *given, const struct sql_type *type,
                    struct sql_value *out);
