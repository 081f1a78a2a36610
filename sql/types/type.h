/* The data types of KSQL.
 *
 * Memory: a type never changes. A type is static, or is allocated in the arena of its statement.
 * Always: a value of any type may be NULL. A type is at most SQL_DEPTH_MAX levels deep, so code may recurse
 *         over types and values. */
#pragma once
#include "base/containers/vector.h"

enum { SQL_DEPTH_MAX = 200, SQL_PRECISION_MAX = 1000 };

/* The kinds of SQL types. Stored values contain these numbers, so add new kinds only at the end. Each numeric
 * kind widens implicitly to the numeric kinds after it: INTEGER, BIGINT, DECIMAL, DOUBLE. */
enum sql_kind {
    SQL_NULL, /* as a type: the type of the literal NULL, which is compatible with every other type */
    SQL_BOOLEAN,
    SQL_INTEGER,
    SQL_BIGINT,
    SQL_DECIMAL,
    SQL_DOUBLE,
    SQL_STRING,
    SQL_BYTES,
    SQL_DATE,
    SQL_TIME,
    SQL_TIMESTAMP,
    SQL_ARRAY,
    SQL_MAP,
    SQL_STRUCT,
    SQL_KINDS
};

/* A field of a STRUCT, or a column. */
struct sql_field {
    const char *name;
    const struct sql_type *type;
    bool keeps_case; /* no user has declared the field, so its name is spelled as in the records */
};
struct sql_fields {
    VECTOR(struct sql_field);
};

struct sql_type {
    enum sql_kind kind;
    /* For a STRING: sampled records had ISO timestamps in it. The type still equals any other STRING. */
    bool holds_times;
    /* For a BIGINT whose schema says that it counts microseconds or nanoseconds since 1970: the units in one
     * millisecond. Otherwise 0. The type still equals any other BIGINT, but a cast gives the right TIMESTAMP.
     * Arithmetic on such a value gives a plain BIGINT. */
    int32_t units_per_ms;
    int precision, scale;           /* for a DECIMAL: all its digits, and those after the point */
    const struct sql_type *key;     /* the type of a MAP's keys */
    const struct sql_type *element; /* the type of an ARRAY's elements, or of a MAP's values */
    struct sql_fields fields;       /* the fields of a STRUCT */
};

/* Returns the type for a kind that has no parameters, such as SQL_INTEGER. */
const struct sql_type *sql_type_of(enum sql_kind kind);
const struct sql_type *sql_type_string_of_times(void);
const struct sql_type *sql_type_bigint_of_times(struct arena *a, int32_t units_per_ms);
const struct sql_type *sql_type_decimal(struct arena *a, int precision, int scale);
const struct sql_type *sql_type_array(struct arena *a, const struct sql_type *element);
const struct sql_type *sql_type_map(struct arena *a, const struct sql_type *key,
                                    const struct sql_type *value);
const struct sql_type *sql_type_struct(struct arena *a, struct sql_fields fields);
const struct sql_type *sql_type_copy(struct arena *a, const struct sql_type *type);

const char *sql_kind_name(enum sql_kind kind);
bool sql_kind_is_number(enum sql_kind kind);
/* Returns the type as ksqlDB prints it, such as STRUCT<`A` DECIMAL(4, 2), `B` MAP<STRING, INTEGER>>. */
const char *sql_type_text(struct arena *a, const struct sql_type *type);
bool sql_type_equal(const struct sql_type *x, const struct sql_type *y);
/* Returns the narrowest type to which both x and y widen without a CAST, or NULL if there is no such type. */
const struct sql_type *sql_type_common(struct arena *a, const struct sql_type *x, const struct sql_type *y);
/* Returns the index of the field in `fields` that has the same name as `field`, or -1. A declared name also
 * matches a name from sampled records that differs in case. The index `guess` is tried first. */
int sql_fields_match(const struct sql_fields *fields, const struct sql_field *field, int guess);
/* Returns the DECIMAL type that can hold every value of `type`, which is an INTEGER, a BIGINT or a
 * DECIMAL. */
const struct sql_type *sql_type_as_decimal(const struct sql_type *type);
/* Returns false if the type is nested too deeply, or has too many parts or digits. Call it for each type that
 * is built from other types. */
bool sql_type_is_within_limits(const struct sql_type *type);
/* Returns the type of `items.v[index]` in a value of this ARRAY, MAP or STRUCT type. */
const struct sql_type *sql_type_of_item(const struct sql_type *type, int index);
