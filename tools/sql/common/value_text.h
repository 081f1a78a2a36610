/* A value of a result as text: for people, for JSON, and for delimited records.
 *
 * Always: a real has the fewest digits that read back as the same number, and a point or an exponent. Infinity is 9e999, as in SQLite's
 *         JSON. Control characters aren't made safe for a terminal here. */
#pragma once
#include "base/json.h"
#include "tools/sql/common/output.h"

/* Appends the value without quotes. NULL is empty, a blob is x'00ff', and nested JSON has no blanks between its tokens. */
void sql_value_print(struct bytes *out, const struct sql_value *value);
/* Writes the value on one line. A blob, and text that isn't UTF-8, becomes {"hex":"00ff"}. `name` is as in base/json.h. */
void sql_value_print_json(struct json *j, const char *name, const struct sql_value *value);
/* Appends a field of RFC 4180, without the delimiter. NULL is empty, and empty text is "". */
void sql_value_print_field(struct bytes *out, const struct sql_value *value, char delimiter);
