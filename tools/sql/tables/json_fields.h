/* Finds the top-level fields of a JSON value, in one pass that validates all of it (RFC 8259).
 *
 * A scan spends most of its time here, so this is no library's parser. For a record of 200 bytes jansson needs 4 microseconds, and it
 * refuses integers above 64 bits. SQLite needs 1, and before 3.45 it neither finds a name with escapes nor keeps the text after \u0000. */
#pragma once
#include "base/vector.h"
#include "tools/sql/common/output.h"

enum { SQL_JSON_DEPTH_MAX = 1000 }; /* as in SQLite */

struct sql_field {
    struct slice name; /* decoded */
    struct slice text; /* of its value, as it is written */
};
struct sql_fields {
    VECTOR(struct sql_field); /* in a heap, to be used again for the next record */
};

/* Replaces `fields`, which live in a->heap. They point into `text` or `a`. Only an object has fields. False: the text isn't JSON. */
bool sql_json_split(struct arena *a, struct slice text, struct sql_fields *fields);
/* Decodes the text of a field. An integer above 64 bits becomes a real, and an object or array loses its white space. */
struct sql_value sql_json_decode(struct arena *a, struct slice text);
/* Parses a decimal number, which may also begin with a plus, a point or zeros. SQL_NULL: it is none. */
struct sql_value sql_number_parse(struct arena *a, struct slice text);
