/* Converts the column names and values that clients send as JSON to the endpoint /inserts-stream. This module
 * does no I/O.
 *
 * Memory: results are allocated in the arena, or point into the JSON document. */
#pragma once
#include "base/text/json_doc.h"
#include "sql/syntax/tree.h"
#include "sql/types/value.h"

/* Parses a name from a client's JSON. As in a statement, the name is case-sensitive only if it is in
 * backticks or double quotes. The name may contain any character. */
struct sql_name sql_json_name(struct arena *a, struct slice text);
/* Converts JSON to a SQL value of this type; the reverse of sql_value_print_json(). Returns false if the
 * value would have to be rounded or cut off, or is of another kind. */
bool sql_json_value(struct arena *a, const struct doc *given, const struct sql_type *type,
                    struct sql_value *out);
