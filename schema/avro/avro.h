/* A parsed Avro schema, as a graph of types. The graph has a cycle where a record refers to itself. Only this
 * folder and sql/formats include this header. A "step" is the unit in which work on schemas is limited
 * (schema/work.h).
 *
 * Memory: as schema/schema.h says. A type points into the JSON that has defined it, and to the types of
 *         imported schemas.
 * Always: each cycle passes through a record. No branch of a union is itself a union. The names in a struct
 *         avro_list are distinct. */
#pragma once
#include "schema/schema.h"
#include "schema/work.h"

static_assert(__BYTE_ORDER__ == __ORDER_LITTLE_ENDIAN__, "floats and durations are copied as they are");

enum {
    /* The longest name, in bytes. With this limit, comparing two names costs at most one step, which is the
     * unit of CPU time in an operation's budget (schema/work.h). */
    AVRO_NAME_MAX = 1000,
    /* The cost of one search in a sorted list, in steps (the units of CPU time in schema/work.h). */
    AVRO_FIND_STEPS = 4,
    AVRO_BYTES_PER_STEP = 4
};

/* The kinds of Avro type. The order matters: the primitives come first, and the named kinds last. Each kind
 * of number can be promoted to each later kind of number. */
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
    const struct avro_type *type; /* the type of a field or of a union's branch */
    const struct avro_field *field;
};

struct avro_list {
    struct avro_member *v;
    struct avro_member **by_name;
    int n;
};

struct avro_field {
    const struct doc *source;
    /* The field's default, or NULL if it has none. Unlike in plain JSON, a number's text may be NaN or
     * Infinity here. */
    const struct doc *default_value;
    const char *order; /* the field's sort order; NULL means ascending */
    struct avro_list aliases;
};

struct avro_type {
    enum avro_kind kind;
    int32_t size;             /* the bytes of a `fixed` type */
    int32_t precision, scale; /* only for the logical type decimal */
    /* The full name of a named type. For other types, the name of the kind, such as "int". */
    const char *name;
    /* The type's own namespace, or else the enclosing namespace. Empty if there is no namespace. */
    const char *space;
    /* The JSON that defines the type, with its documentation and custom properties. */
    const struct doc *source;
    /* The logical type. NULL if the type has none, or has one that is unknown or invalid. */
    const struct avro_logical *logical;
    const struct avro_type *items; /* the type of an array's elements, or of a map's values */
    const char *default_symbol;    /* an enum's default symbol, or NULL if it has none */
    struct avro_list members;
    struct avro_list aliases; /* the type's aliases, as full names */
};

struct avro_schema {
    struct schema schema;
    const struct avro_type *root;
    /* All named types. The first `n_imported` are those that the schema imports, directly or indirectly. */
    VECTOR(const struct avro_type *) named;
    int n_imported;
};

/* The path to a nested field, for error messages: a linked list of field names, from the innermost field
 * outwards. NULL stands for the top level. */
struct avro_path {
    const struct avro_path *outer;
    const char *name;
};

/* ---- avro.c ---- */

const struct avro_type *avro_root(const struct schema *s);
const char *avro_kind_name(enum avro_kind kind);
/* Returns the kind with this name, or AVRO_UNDEFINED if there is no such kind. */
enum avro_kind avro_kind_by_name(struct slice name);
const char *avro_short_name(const char *full_name);
const struct avro_member *avro_find(const struct avro_list *list, struct slice name);
bool avro_pay_for_bytes(struct schema_work *w, size_t len);
/* Adds an error message to `w`, like schema_fail(), but begins the message with the path of the field `at`.
 * Returns false. */
bool avro_fail(struct schema_work *w, const struct avro_path *at, const char *fmt, ...)
    __attribute__((format(printf, 3, 4)));
void avro_add_long(struct bytes *out, int64_t number);
bool avro_take_long(struct slice *rest, int64_t min, int64_t max, int64_t *out);

/* ---- logical.c: logical types, such as date or decimal, which give a meaning to an int, long, bytes or
 * fixed ---- */

void avro_set_logical(struct avro_type *t);
/* Describes the values that the logical type expects, for an error message, such as "a date like …". */
const char *avro_describe_logical(struct arena *a, const struct avro_type *t);
bool avro_logical_is_object(const struct avro_type *t);
/* avro_number_to_json() and avro_bytes_to_json() convert a value of a logical type, such as a date or a
 * decimal, to JSON. The two *_from_json() functions convert JSON back. Each returns false if the value
 * doesn't fit the logical type, and adds no error message. If avro_number_to_json() returns false, it has
 * appended nothing. */
bool avro_number_to_json(const struct avro_type *t, int64_t number, struct bytes *out);
bool avro_number_from_json(const struct avro_type *t, const struct doc *d, int64_t *out);
bool avro_bytes_to_json(struct schema_work *w, const struct avro_type *t, struct slice data,
                        struct bytes *out);
bool avro_bytes_from_json(struct schema_work *w, const struct avro_type *t, const struct doc *d,
                          struct bytes *out);

/* ---- Avro's functions for struct schema_format, and helpers that their files share ---- */

const struct schema *avro_parse(struct schema_work *w, const struct schema_source *source);
bool avro_print(struct schema_work *w, const struct schema *s, enum schema_style style, struct bytes *out);
bool avro_can_read(struct schema_work *w, const struct schema *reader, const struct schema *writer);
bool avro_decode(struct schema_work *w, const struct schema *s, struct slice payload, struct bytes *out);
bool avro_encode(struct schema_work *w, const struct schema *s, struct slice message, struct slice json,
                 struct bytes *out);

/* Returns true if the reader's type matches the writer's type for Avro's schema resolution. Only kinds and
 * names are compared, and not contents such as fields. Neither type may be a union. */
bool avro_types_match(const struct avro_type *reader, const struct avro_type *writer);
/* Returns true if two types have the same definition. Documentation and aliases are ignored, and the named
 * types inside are compared only by their names. */
bool avro_is_same_definition(struct schema_work *w, const struct avro_type *a, const struct avro_type *b);
bool avro_decode_type(struct schema_work *w, const struct avro_type *t, struct slice data, struct bytes *out);
