/* The columns of a topic: six that every record has, and then the fields of its values, which are declared or found in a sample. */
#pragma once
#include "tools/sql/syntax/statement.h"

enum {
    SQL_COLUMN_PARTITION,
    SQL_COLUMN_OFFSET,
    SQL_COLUMN_TIMESTAMP,
    SQL_COLUMN_KEY,
    SQL_COLUMN_VALUE,
    SQL_COLUMN_HEADERS,
    SQL_BUILT_IN_COLUMNS,
    SQL_FIELDS_MAX = 500,
};

struct sql_column {
    const char *name;
    enum sql_column_type {
        SQL_TYPE_ANY,
        SQL_TYPE_INTEGER,
        SQL_TYPE_REAL,
        SQL_TYPE_TEXT,
        SQL_TYPE_BOOLEAN,
        SQL_TYPE_TIMESTAMP, /* milliseconds since 1970 */
        SQL_TYPE_JSON,      /* an object or an array */
    } type;
    bool is_sampled;     /* `type` only tells what the sample had: each value keeps its own type */
    bool is_key;         /* declared with KEY: the record's key, and no field of its value */
    unsigned types_seen; /* only for sql_schema_sample(): a bit for each enum sql_type */
};

/* Plain data. Names differ in more than their case. */
struct sql_schema {
    VECTOR(struct sql_column);
    char delimiter; /* 0: the values are JSON */
};

const char *sql_type_name(enum sql_column_type type); /* such as "INTEGER" */
/* Makes a schema that has only the built-in columns. */
void sql_schema_init(struct arena *a, struct sql_schema *out);
/* Makes the schema that a CREATE statement declares. It copies the names. */
bool sql_schema_declare(struct arena *a, const struct sql_statement *create, struct sql_schema *out,
                        struct sql_error *e);
/* Adds the top-level fields of a JSON value, until the schema is full. If a name is taken, as `key` is, the column is called
 * "value.key". A field is left out if that is taken too, or if its name is empty, very long or not printable. */
void sql_schema_sample(struct arena *a, struct sql_schema *schema, struct slice value);
int sql_schema_find(const struct sql_schema *schema, struct slice name); /* in any case; -1: there is none */
struct slice sql_column_field(const struct sql_column *column);          /* the name of its field in JSON */
