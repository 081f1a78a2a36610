/* What the files of this folder offer each other. A format reads and writes a part of a record, which is its key or its value, as one
 * value: a STRUCT of the part's columns, or its only column if it is unwrapped.
 *
 * Memory: results lie in the arena of the work, or point into the data.
 * Errors: false or NULL, and sql_coding_fail() says why. No reason has a value.
 * Always: records and schemas are hostile, so all work on them stays within the limits of schema/work.h. */
#pragma once
#include "sql/common/registry.h"
#include "sql/formats/codec.h"

/* A type, with an index that finds a field by its name in a record. */
struct sql_shape {
    enum sql_kind kind;
    const struct sql_type *type;
    struct sql_shape *key, *element;
    struct sql_member {
        struct slice name;
        bool keeps_case;
        int index;
        struct sql_shape *shape;
        const struct sql_member *next; /* in its bucket */
    } * members;
    const struct sql_member **buckets;
    int n_members;
    uint32_t mask;
    /* STRUCT: a field of a record that is no member is noted, with this place. NULL: nobody would miss such a field. */
    const char *watched_place;
};

/* What an integer counts, according to a schema. */
struct sql_time_unit {
    enum sql_kind kind;   /* DATE (days), TIME or TIMESTAMP. SQL_NULL: the integer is no time */
    int32_t units_per_ms; /* 0: whole milliseconds */
};

/* The work on one part of one record, or on its schema. */
struct sql_coding {
    struct schema_work work;
    const struct sql_serde *serde;
    const struct schema *schema; /* the writer's */
    const struct schema *reader; /* Avro's reader's schema; NULL: none, or the writer's own */
    struct bytes *out;           /* when reading: room for a text */
    bool keeps_case;             /* type_of() leaves names as they are */
    const char *message_name;    /* type_of() sets it to the message of a .proto file that it has taken */
    const struct sql_shape *time_shape; /* that of the BIGINT that gives the row's time; NULL: none */
    struct sql_time_unit time_unit;     /* reading sets it to what the schema says about that BIGINT */
    struct sql_unknown_field unknown;   /* reading sets it to the first one */
    const char *why;
    const struct sql_member *member; /* the outermost one that has failed */
};

struct sql_format {
    const char *name;
    bool can_wrap, can_unwrap; /* the values that WRAP_SINGLE_VALUE may have */
    unsigned refused_kinds;    /* a bit for each */
    bool uses_registry;
    enum schema_type schema_type;
    /* The data lacks the registry's frame, and isn't null. `out` is NULL at first. */
    bool (*read)(struct sql_coding *c, struct slice data, const struct sql_shape *shape,
                 struct sql_value *out);
    bool (*write)(struct sql_coding *c, const struct sql_value *value, const struct sql_shape *shape);
    /* Only for a format with schemas. `data` is a record that says which message of a .proto file is meant, or null. */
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
void sql_shape_watch(struct sql_shape *shape, const char *place); /* each STRUCT in it; NULL is fine */
/* The member of that name, or else of that name in upper case. NULL: there is none. */
const struct sql_member *sql_shape_find(const struct sql_shape *shape, struct slice name);

struct sql_coding sql_coding_begin(struct arena *a, const struct sql_serde *serde, struct bytes *out);
/* These four return false. */
bool sql_coding_fail(struct sql_coding *c, const char *subject, struct sql_error *e);
bool sql_misfit(struct sql_coding *c, const char *why);
bool sql_misfit_type(struct sql_coding *c, const struct sql_shape *shape);
bool sql_misfit_in(struct sql_coding *c, const struct sql_member *member); /* NULL is fine */

/* Says that the record has a value other than null in a field that the shape lacks. */
void sql_note_unknown(struct sql_coding *c, const struct sql_shape *shape, struct slice name);

/* Each makes a value of the shape from what a record has, if that fits. */
struct sql_item_list {
    VECTOR(struct sql_value);
};
bool sql_take_integer(struct sql_coding *c, int64_t number, const struct sql_shape *shape,
                      struct sql_value *out);
/* A time keeps its meaning: it is converted to the column's unit, or doesn't fit. Only a column of plain numbers takes it as it is. */
bool sql_take_time(struct sql_coding *c, int64_t time, struct sql_time_unit unit,
                   const struct sql_shape *shape, struct sql_value *out);
bool sql_take_scalar(struct sql_coding *c, struct sql_value found, const struct sql_shape *shape,
                     struct sql_value *out);
bool sql_take_text(struct sql_coding *c, struct slice text, const struct sql_shape *shape,
                   struct sql_value *out);
bool sql_take_name(struct sql_coding *c, struct slice name, const struct sql_shape *shape,
                   struct sql_value *out); /* copies it from the schema */
bool sql_take_unscaled(struct sql_coding *c, struct slice big_endian, int64_t scale,
                       const struct sql_shape *shape, struct sql_value *out);
bool sql_take_items(struct sql_coding *c, struct sql_item_list *items, const struct sql_shape *shape,
                    struct sql_value *out);
bool sql_take_output(struct sql_coding *c, struct sql_value *out); /* a STRING; it empties c->out */
/* Returns its fields. */
struct sql_value *sql_take_struct(struct sql_coding *c, const struct sql_shape *shape, struct sql_value *out);

bool sql_kind_is_counted(enum sql_kind kind);                         /* records have it as an integer */
void sql_add_text(struct bytes *out, const struct sql_value *scalar); /* the reverse of sql_take_text() */
void sql_add_big_endian(struct bytes *out, __int128 number, size_t len);
__int128 sql_big_endian(struct slice bytes); /* with a sign; 1 to 16 bytes */
size_t sql_big_endian_len(__int128 number);

/* For type_of(): the named types that enclose a place. One that contains itself, or lies too deep, becomes a STRING with JSON. */
struct sql_nesting {
    const struct sql_nesting *outer;
    const void *type;
};
bool sql_nesting_ends(struct sql_coding *c, const struct sql_nesting *at);
void sql_add_field(struct sql_coding *c, struct sql_fields *fields, const char *name,
                   const struct sql_type *type);
/* Kafka Connect names the integers that are dates and times. A decimal's parameter is -1 if the schema lacks it. */
enum sql_kind sql_connect_kind(struct slice name, enum sql_kind plain);
const struct sql_type *sql_connect_decimal(struct sql_coding *c, int64_t precision, int64_t scale);

/* ---- avro.c ---- */

/* Whether records of the writer's schema are resolved against this one: both describe the same thing, perhaps in other versions. */
bool sql_avro_is_reader_for(const struct schema *reader, const struct schema *writer);

/* ---- source.c ---- */

enum { SQL_FIELDS_MAX = 2000 }; /* of a source, or of a STRUCT in it */
const struct sql_serde *sql_part_serde(const struct sql_source *source, enum sql_column_part part);
const char *sql_part_name(enum sql_column_part part);
const char *sql_part_subject(struct arena *a, const struct sql_source *source, enum sql_column_part part);
/* Its columns, with their names in the records. `is_used` NULL: all. */
struct sql_fields sql_part_fields(struct arena *a, const struct sql_source *source, enum sql_column_part part,
                                  const bool *is_used);
const struct sql_type *sql_part_type(struct arena *a, const struct sql_serde *serde,
                                     struct sql_fields fields);
/* The reverse: adds the columns for a part of that type. */
void sql_part_add_columns(struct arena *a, struct sql_source *source, enum sql_column_part part,
                          const struct sql_type *type);
int sql_source_find(const struct sql_source *source, const char *name); /* -1: it has no such column */

/* ---- schemas.c ---- */

/* The schema of the part's id, or else the newest of its subject. */
bool sql_schema_find(struct sql_cluster *c, struct arena *a, const struct sql_source *source,
                     enum sql_column_part part, struct sql_schema *out, struct sql_error *e);
/* If `data` says which message of a .proto file is meant, that becomes the serde's `schema_name`. */
const struct sql_type *sql_schema_type(struct arena *a, const struct sql_schema *schema,
                                       struct sql_serde *serde, struct slice data, struct sql_error *e);
/* Finds the schema with that id, and the first of the serde's readers that is for it. Without such a reader, `reader` is the writer's. */
bool sql_schema_find_reader(struct sql_cluster *c, const struct sql_serde *serde, int32_t id,
                            struct sql_schema *writer, struct sql_schema *reader, struct sql_error *e);
/* Makes a schema from the part's columns. */
const struct schema *sql_schema_make(struct arena *a, const struct sql_source *source,
                                     enum sql_column_part part, struct sql_error *e);
/* True if a schema with the type `whole` has a place for all that `type` has. */
bool sql_type_covers(struct arena *a, const struct sql_type *whole, const struct sql_type *type);
/* Chooses the schema for new records, and registers it if necessary. */
bool sql_schema_for_writing(struct sql_cluster *c, struct arena *a, const struct sql_source *source,
                            enum sql_column_part part, int32_t *id, struct sql_error *e);
/* `data` is the record's key or value; a key without its window. */
struct schema_frame sql_frame_read(struct arena *a, const struct sql_record *r, enum sql_column_part part,
                                   struct slice data);
/* Gives a frame with a GUID the number of that schema in its place, if the registry has it. */
bool sql_frame_find_number(struct sql_cluster *c, struct schema_frame *frame, struct sql_error *e);

/* ---- sample.c and json_types.c ---- */

bool sql_is_text(struct slice data); /* UTF-8 without other control characters than those of lines and tabs */

/* Valid JSON values without space around them. Those of a record are next to each other. */
struct sql_examples {
    VECTOR(struct sql_example {
        struct slice text;
        int record;
    });
};
const struct sql_type *sql_json_infer(struct arena *a, uint64_t seed, const struct sql_examples *examples);
bool sql_is_great_majority(int count, int total);
