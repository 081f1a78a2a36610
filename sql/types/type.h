/* The types of KSQL.
 *
 * Memory: a type never changes. It is static, or lies in the arena of its statement.
 * Always: every value may be NULL. A type is at most SQL_DEPTH_MAX levels deep, so code may recurse over types and values. */
#pragma once
#include "base/containers/vector.h"

enum { SQL_DEPTH_MAX = 200, SQL_PRECISION_MAX = 1000 };

/* Stored values have these numbers, so add new kinds at the end. A number widens to each number after it. */
enum sql_kind {
    SQL_NULL, /* as a type: that of the literal NULL, which fits every other */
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
    bool keeps_case; /* nobody has declared it, so it is spelled as in the records */
};
struct sql_fields {
    VECTOR(struct sql_field);
};

struct sql_type {
    enum sql_kind kind;
    bool holds_times; /* STRING: a sample has shown ISO timestamps. It still equals any other STRING */
    /* BIGINT: a schema says that it counts micro- or nanoseconds since 1970; else 0. It still equals any other BIGINT, but it becomes the
     * right TIMESTAMP. Arithmetic gives a plain number. */
    int32_t units_per_ms;
    int precision, scale;           /* DECIMAL */
    const struct sql_type *key;     /* MAP */
    const struct sql_type *element; /* ARRAY, and the values of a MAP */
    struct sql_fields fields;       /* STRUCT */
};

const struct sql_type *sql_type_of(enum sql_kind kind); /* for a kind without parameters */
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
/* As ksqlDB prints it: STRUCT<`A` DECIMAL(4, 2), `B` MAP<STRING, INTEGER>>. */
const char *sql_type_text(struct arena *a, const struct sql_type *type);
bool sql_type_equal(const struct sql_type *x, const struct sql_type *y);
/* The narrowest type to which both widen without a CAST. NULL: there is none. */
const struct sql_type *sql_type_common(struct arena *a, const struct sql_type *x, const struct sql_type *y);
/* The index of the field with the same name, or -1. A declared name also finds a sampled one in another case. `guess` is tried first. */
int sql_fields_match(const struct sql_fields *fields, const struct sql_field *field, int guess);
/* The DECIMAL that holds each value of an INTEGER, a BIGINT or a DECIMAL. */
const struct sql_type *sql_type_as_decimal(const struct sql_type *type);
/* False if it is too deep, or has too many parts or digits. Check each type that is built from others. */
bool sql_type_is_within_limits(const struct sql_type *type);
/* The type of `items.v[index]` in a value of an ARRAY, a MAP or a STRUCT. */
const struct sql_type *sql_type_of_item(const struct sql_type *type, int index);
