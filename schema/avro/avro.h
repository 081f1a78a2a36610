/* A parsed Avro schema: a graph of types, which has cycles where a record refers to itself. Only this folder and
 * sql/formats include it.
 * Memory: as schema/schema.h says. Types point into the JSON that defined them, and to the types of imported schemas.
 * Always: each cycle passes through a record; no branch of a union is a union; the names in a list differ. */
#pragma once
#include "schema/schema.h"
#include "schema/work.h"

_Static_assert(__BYTE_ORDER__ == __ORDER_LITTLE_ENDIAN__, "floats and durations are copied as they are");

enum {
    AVRO_NAME_MAX = 1000, /* so that two names are compared within a step */
    AVRO_FIND_STEPS = 4,  /* for a search in a sorted list */
    AVRO_BYTES_PER_STEP = 4
};

/* The primitives come first, and the named kinds last. A number can be promoted to each later kind of number. */
enum avro_kind {
    AVRO_NULL,
    AVRO_BOOLEAN,
    AVRO_INT,
    AVRO_LONG,
    AVRO_FLOAT,
    AVRO_DOUBLE,
    AVRO_BYTES,
    AVRO_STRING,
    AVRO_ARRAY,
    AVRO_MAP,
    AVRO_UNION,
    AVRO_RECORD,
    AVRO_ENUM,
    AVRO_FIXED,
    AVRO_UNDEFINED
};

/* A field of a record, a symbol of an enum, a branch of a union, or an alias. */
struct avro_member {
    const char *name;
    const struct avro_type *type; /* of a field or a branch */
    const struct avro_field *field;
};

struct avro_list {
    struct avro_member *v;
    struct avro_member **by_name;
    int n;
};

struct avro_field {
    const struct doc *source;
    const struct doc *default_value; /* NULL: none. A number's text may also be NaN or Infinity here */
    const char *order;               /* NULL: ascending */
    struct avro_list aliases;
};

struct avro_type {
    enum avro_kind kind;
    int32_t size;                       /* of a fixed */
    int32_t precision, scale;           /* of a decimal */
    const char *name;                   /* the full name, or else that of the kind */
    const char *space;                  /* its own namespace, or else the enclosing one; empty: none */
    const struct doc *source;           /* has the documentation and the custom properties */
    const struct avro_logical *logical; /* NULL: none that is known and valid */
    const struct avro_type *items;      /* of an array or a map */
    const char *default_symbol;         /* of an enum; NULL: none */
    struct avro_list members;
    struct avro_list aliases; /* full names */
};

struct avro_schema {
    struct schema schema;
    const struct avro_type *root;
    VECTOR(const struct avro_type *) named; /* begins with those that are imported, directly or not */
    int n_imported;
};

/* The fields that lead to a place, from the innermost outwards. NULL is the top. */
struct avro_path {
    const struct avro_path *outer;
    const char *name;
};

/* ---- avro.c ---- */

const struct avro_type *avro_root(const struct schema *s);
const char *avro_kind_name(enum avro_kind kind);
enum avro_kind avro_kind_by_name(struct slice name); /* or AVRO_UNDEFINED */
const char *avro_short_name(const char *full_name);
const struct avro_member *avro_find(const struct avro_list *list, struct slice name);
bool avro_pay_for_bytes(struct schema_work *w, size_t len);
/* Like schema_fail(), but begins with the field. */
bool avro_fail(struct schema_work *w, const struct avro_path *at, const char *fmt, ...)
    __attribute__((format(printf, 3, 4)));
void avro_add_long(struct bytes *out, int64_t number);
bool avro_take_long(struct slice *rest, int64_t min, int64_t max, int64_t *out);

/* ---- logical.c: a logical type gives a meaning to the number of an int or a long, or to the contents of bytes or a fixed ---- */

void avro_set_logical(struct avro_type *t);
const char *avro_describe_logical(struct arena *a, const struct avro_type *t); /* "a date like …" */
bool avro_logical_is_object(const struct avro_type *t);
/* Each returns false if the value doesn't fit the logical type, and adds no problem. The first has then appended nothing. */
bool avro_number_to_json(const struct avro_type *t, int64_t number, struct bytes *out);
bool avro_number_from_json(const struct avro_type *t, const struct doc *d, int64_t *out);
bool avro_bytes_to_json(struct schema_work *w, const struct avro_type *t, struct slice data,
                        struct bytes *out);
bool avro_bytes_from_json(struct schema_work *w, const struct avro_type *t, const struct doc *d,
                          struct bytes *out);

/* ---- the functions of struct schema_format, and what their files offer each other ---- */

const struct schema *avro_parse(struct schema_work *w, const struct schema_source *source);
bool avro_print(struct schema_work *w, const struct schema *s, enum schema_style style, struct bytes *out);
bool avro_can_read(struct schema_work *w, const struct schema *reader, const struct schema *writer);
bool avro_decode(struct schema_work *w, const struct schema *s, struct slice payload, struct bytes *out);
bool avro_encode(struct schema_work *w, const struct schema *s, struct slice message, struct slice json,
                 struct bytes *out);

/* Whether the reader's type stands for the writer's. It looks at kinds and names, but not at contents. Neither type is a union. */
bool avro_types_match(const struct avro_type *reader, const struct avro_type *writer);
/* Ignores documentation and aliases, and compares the named types inside by their names. */
bool avro_is_same_definition(struct schema_work *w, const struct avro_type *a, const struct avro_type *b);
bool avro_decode_type(struct schema_work *w, const struct avro_type *t, struct slice data, struct bytes *out);
