/* The interface that each record format (JSON, AVRO, PROTOBUF and so on) implements, and the helpers that the
 * files of this folder share.
 * A *part* of a record is its key or its value. A format reads and writes a part as one SQL value: a STRUCT
 * of the part's columns, or the only column itself if the part is *unwrapped*. A *misfit* is data that
 * doesn't fit the expected type or format.
 *
 * Memory: results are allocated in the arena of the `struct sql_coding`, or point into the data.
 * Errors: a function returns false or NULL, and sql_coding_fail() then gives the reason. No reason contains a
 *         record's data.
 * Always: records and schemas aren't trusted, so all work on them stays within the limits of
 *         schema/work.h. */
#pragma once
#include "sql/common/registry.h"
#include "sql/formats/codec.h"

/* A SQL type, together with a hash table that finds a STRUCT's member by the field name that a record
 * uses. */
struct sql_shape {
    enum sql_kind kind;
    const struct sql_type *type;
    struct sql_shape *key, *element;
    struct sql_member {
        struct slice name;
        bool keeps_case;
        int index;
        struct sql_shape *shape;
        const struct sql_member *next; /* the next member in the same hash bucket */
    } * members;
    const struct sql_member **buckets;
    int n_members;
    uint32_t mask;
    /* For a STRUCT: words that tell the user where this STRUCT is, such as "the column user". They are used
     * to report a record's field that the STRUCT lacks. NULL if the query doesn't care about such fields. */
    const char *watched_place;
};

/* The unit of time of an integer in a record, according to the record's schema. */
struct sql_time_unit {
    /* SQL_DATE (the integer counts days), SQL_TIME or SQL_TIMESTAMP; SQL_NULL if the integer is no time. */
    enum sql_kind kind;
    int32_t units_per_ms; /* 1000 for microseconds, for example; 0 if the integer counts whole milliseconds */
};

/* The state while one record's key or value is read or written, or while its schema is converted. */
struct sql_coding {
    struct schema_work work;
    const struct sql_serde *serde;
    const struct schema *schema; /* the schema with which the record was written */
    /* Avro's reader's schema; NULL if there is none, or if it is the writer's schema. */
    const struct schema *reader;
    struct bytes *out; /* the output when writing; a scratch buffer for text when reading */
    bool keeps_case;   /* the format's type_of() keeps the case of the schema's field names */
    /* The format's type_of() sets this to the name of the protobuf message that it has used. */
    const char *message_name;
    /* The type, as a struct sql_shape, of the BIGINT column that gives the row's timestamp; NULL if there is
     * no such column. */
    const struct sql_shape *time_shape;
    /* Set while a record is read: the unit of time that the record's schema gives for the timestamp column
     * (`time_shape`). */
    struct sql_time_unit time_unit;
    /* Set by reading: the record's first field for which there is no column. */
    struct sql_unknown_field unknown;
    const char *why;
    /* After a failure: the outermost STRUCT member in which the failure lies. */
    const struct sql_member *member;
};

struct sql_format {
    const char *name;
    /* Whether the format allows WRAP_SINGLE_VALUE=true, and whether it allows false. */
    bool can_wrap, can_unwrap;
    unsigned refused_kinds; /* a bit for each enum sql_kind that the format can't store */
    bool uses_registry;
    enum schema_type schema_type;
    /* Decodes a key or value. `data` isn't null, and the schema registry's prefix is already removed. *out is
     * SQL's NULL on entry. */
    bool (*read)(struct sql_coding *c, struct slice data, const struct sql_shape *shape,
                 struct sql_value *out);
    bool (*write)(struct sql_coding *c, const struct sql_value *value, const struct sql_shape *shape);
    /* Returns the SQL type of the schema in `c`; only formats with schemas have this function. `data` is
     * null, or a record's data that says which message of a .proto file is meant. */
    const struct sql_type *(*type_of)(struct sql_coding *c, struct slice data);
    void (*print_schema)(struct sql_coding *c, const struct sql_type *type);
};
extern const struct sql_format sql_none_format, sql_kafka_format, sql_delimited_format, sql_json_format,
    sql_json_sr_format, sql_avro_format, sql_protobuf_format, sql_protobuf_nosr_format;

/* ---- format.c ---- */

const struct sql_format *sql_format_of(enum sql_serde_kind kind);
bool sql_serde_by_name(const char *name, enum sql_serde_kind *out);
enum sql_serde_kind sql_serde_for_schema(enum schema_type type);

struct sql_shape *sql_shape_new(struct arena *a, const struct sql_type *type);
/* Makes the decoder note a record's fields that any STRUCT within `shape` lacks. `place` tells the user where
 * such a field is, as in "the column user". `shape` may be NULL. */
void sql_shape_watch(struct sql_shape *shape, const char *place);
/* Returns the STRUCT's member with this name, or else the member with this name in upper case. Returns NULL
 * if there is neither. */
const struct sql_member *sql_shape_find(const struct sql_shape *shape, struct slice name);

struct sql_coding sql_coding_begin(struct arena *a, const struct sql_serde *serde, struct bytes *out);
/* These functions report data that doesn't fit the expected type or format (a "misfit"), and always return
 * false. sql_misfit() and sql_misfit_type() note the reason in `c`, and sql_misfit_in() notes the STRUCT
 * member that has the data. sql_coding_fail() then fills `e` with "<subject> doesn't fit: <reason>". */
bool sql_coding_fail(struct sql_coding *c, const char *subject, struct sql_error *e);
bool sql_misfit(struct sql_coding *c, const char *why);
bool sql_misfit_type(struct sql_coding *c, const struct sql_shape *shape);
bool sql_misfit_in(struct sql_coding *c, const struct sql_member *member); /* `member` may be NULL */

/* Notes in c->unknown that the record has a non-null value in the field `name`, which the STRUCT `shape`
 * lacks. Only the record's first such field is noted, and only if `shape` has a `watched_place`. */
void sql_note_unknown(struct sql_coding *c, const struct sql_shape *shape, struct slice name);

/* The items of an ARRAY or MAP, for sql_take_items(). Each sql_take_…() function below converts something
 * that was read from a record into a SQL value of the given shape, and fails if it doesn't fit. */
struct sql_item_list {
    VECTOR(struct sql_value);
};
bool sql_take_integer(struct sql_coding *c, int64_t number, const struct sql_shape *shape,
                      struct sql_value *out);
/* Converts a time from a record into the unit of the column, so that it still means the same time, and fails
 * if that is impossible. Only a column of plain numbers gets the number unchanged. */
bool sql_take_time(struct sql_coding *c, int64_t time, struct sql_time_unit unit,
                   const struct sql_shape *shape, struct sql_value *out);
bool sql_take_scalar(struct sql_coding *c, struct sql_value found, const struct sql_shape *shape,
                     struct sql_value *out);
bool sql_take_text(struct sql_coding *c, struct slice text, const struct sql_shape *shape,
                   struct sql_value *out);
/* Converts a name from a schema into a SQL value. The name is copied, so the value may outlive the schema. */
bool sql_take_name(struct sql_coding *c, struct slice name, const struct sql_shape *shape,
                   struct sql_value *out);
bool sql_take_unscaled(struct sql_coding *c, struct slice big_endian, int64_t scale,
                       const struct sql_shape *shape, struct sql_value *out);
bool sql_take_items(struct sql_coding *c, struct sql_item_list *items, const struct sql_shape *shape,
                    struct sql_value *out);
/* Makes a STRING of the text in c->out, and empties c->out. */
bool sql_take_output(struct sql_coding *c, struct sql_value *out);
/* Makes *out a value of the STRUCT type `shape`, and returns the array of its fields for the caller to
 * fill. */
struct sql_value *sql_take_struct(struct sql_coding *c, const struct sql_shape *shape, struct sql_value *out);

/* Returns true if records store values of this kind as integers. */
bool sql_kind_is_counted(enum sql_kind kind);
/* Appends a scalar as the text that sql_take_text() reads. */
void sql_add_text(struct bytes *out, const struct sql_value *scalar);
void sql_add_big_endian(struct bytes *out, __int128 number, size_t len);
__int128 sql_big_endian(struct slice bytes); /* Reads a signed big-endian integer of 1 to 16 bytes. */
size_t sql_big_endian_len(__int128 number);

/* The chain of named schema types that enclose the current one, while type_of() converts a schema. A type
 * that contains itself, or is nested too deeply, becomes a STRING that holds JSON. */
struct sql_nesting {
    const struct sql_nesting *outer;
    const void *type;
};
bool sql_nesting_ends(struct sql_coding *c, const struct sql_nesting *at);
void sql_add_field(struct sql_coding *c, struct sql_fields *fields, const char *name,
                   const struct sql_type *type);
/* Kafka Connect marks integers that are dates or times with a name. sql_connect_kind() returns the kind for
 * such a name, or else `plain`. For sql_connect_decimal(), `precision` or `scale` is -1 if the schema lacks
 * it. */
enum sql_kind sql_connect_kind(struct slice name, enum sql_kind plain);
const struct sql_type *sql_connect_decimal(struct sql_coding *c, int64_t precision, int64_t scale);

/* ---- avro.c ---- */

/* Returns true if records with the schema `writer` are to be read through the schema `reader`, by Avro's
 * schema resolution. That is so if both schemas describe the same thing, perhaps in different versions. */
bool sql_avro_is_reader_for(const struct schema *reader, const struct schema *writer);

/* ---- source.c ---- */

enum { SQL_FIELDS_MAX = 2000 }; /* the most columns of a source, and the most fields of a STRUCT in it */
const struct sql_serde *sql_part_serde(const struct sql_source *source, enum sql_column_part part);
const char *sql_part_name(enum sql_column_part part);
const char *sql_part_subject(struct arena *a, const struct sql_source *source, enum sql_column_part part);
/* Returns the columns of the key or value of a stream or table, with the names that they have in records.
 * `is_used` selects among the columns; NULL selects all. */
struct sql_fields sql_part_fields(struct arena *a, const struct sql_source *source, enum sql_column_part part,
                                  const bool *is_used);
const struct sql_type *sql_part_type(struct arena *a, const struct sql_serde *serde,
                                     struct sql_fields fields);
/* Adds to the stream or table the columns for a key or value of this type. This is the reverse of
 * sql_part_type(). */
void sql_part_add_columns(struct arena *a, struct sql_source *source, enum sql_column_part part,
                          const struct sql_type *type);
/* Returns the index of the column with this name, or -1 if the source has no such column. */
int sql_source_find(const struct sql_source *source, const char *name);

/* ---- schemas.c ---- */

/* Finds the schema of a source's key or value: by the schema id that the source names, or else the newest
 * schema of the subject. */
bool sql_schema_find(struct sql_cluster *c, struct arena *a, const struct sql_source *source,
                     enum sql_column_part part, struct sql_schema *out, struct sql_error *e);
/* Returns the SQL type of a schema. If the record's `data` says which message of a .proto file is meant, that
 * message's name is stored in serde->schema_name. */
const struct sql_type *sql_schema_type(struct arena *a, const struct sql_schema *schema,
                                       struct sql_serde *serde, struct slice data, struct sql_error *e);
/* Sets *writer to the schema with this id, and *reader to the first schema in serde->reader_ids that applies
 * to the writer's schema. If none applies, *reader is the writer's schema. */
bool sql_schema_find_reader(struct sql_cluster *c, const struct sql_serde *serde, int32_t id,
                            struct sql_schema *writer, struct sql_schema *reader, struct sql_error *e);
/* Makes a schema from the columns of the source's key or value. */
const struct schema *sql_schema_make(struct arena *a, const struct sql_source *source,
                                     enum sql_column_part part, struct sql_error *e);
/* Returns true if a schema with the type `whole` has room for every field of `type`. */
bool sql_type_covers(struct arena *a, const struct sql_type *whole, const struct sql_type *type);
/* Chooses the schema for new records, and registers it if necessary. */
bool sql_schema_for_writing(struct sql_cluster *c, struct arena *a, const struct sql_source *source,
                            enum sql_column_part part, int32_t *id, struct sql_error *e);
/* Finds which schema a record's key or value names, in its prefix or in a header. `data` is that key or
 * value; a windowed key must come without its window's bytes. */
struct schema_frame sql_frame_read(struct arena *a, const struct sql_record *r, enum sql_column_part part,
                                   struct slice data);
/* `frame` says which schema a record's key or value names. If it names the schema by a GUID, and the registry
 * knows that GUID, the function replaces the GUID by the schema's numeric id. */
bool sql_frame_find_number(struct sql_cluster *c, struct schema_frame *frame, struct sql_error *e);

/* ---- sample.c and json_types.c ---- */

/* Returns true for valid UTF-8 that has no control characters except line breaks and tabs. */
bool sql_is_text(struct slice data);

/* JSON values from sample records, from which a type is inferred. Each is valid JSON without white space
 * around it. The values of one record are adjacent. */
struct sql_examples {
    VECTOR(struct sql_example {
        struct slice text;
        int record;
    });
};
const struct sql_type *sql_json_infer(struct arena *a, uint64_t seed, const struct sql_examples *examples);
bool sql_is_great_majority(int count, int total);
