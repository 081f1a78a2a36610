/* A source is a stream or a table: a topic, its columns, and how they lie in its records.
 *
 * Memory: a source lies in an arena, with all that it points to. It never changes once it is complete. */
#pragma once
#include "base/text/json_doc.h"
#include "sql/common/cluster.h"
#include "sql/expression/expression.h"

enum { SQL_READERS_MAX = 32 };

struct sql_serde {
    enum sql_serde_kind {
        SQL_SERDE_NONE,
        SQL_SERDE_KAFKA,
        SQL_SERDE_DELIMITED,
        SQL_SERDE_JSON,
        SQL_SERDE_JSON_SR,
        SQL_SERDE_AVRO,
        SQL_SERDE_PROTOBUF,
        SQL_SERDE_PROTOBUF_NOSR,
    } kind;
    bool is_unwrapped; /* its one column is the whole key or value, and no field of it */
    char delimiter;
    const char *schema_name;
    int32_t schema_id; /* 0: the subject's newest schema, or one that is made from the columns */
    enum sql_nullables {
        SQL_NULL_AS_ZERO,
        SQL_NULL_AS_OPTIONAL,
        SQL_NULL_AS_WRAPPER
    } nullables; /* in protobuf */
    /* Nobody has declared it. So nothing is coerced with a loss, and each record shows whether it has a schema or Connect's envelope. */
    bool is_sampled;
    /* Its columns are those of the subject's newest schema at the time of CREATE. */
    bool is_from_subject;
    /* Avro's reader's schemas, newest first; a 0 ends the list. A record is resolved against the first one that has the record's name.
     * They are chosen with the columns, so a later version of the subject changes no result. */
    int32_t reader_ids[SQL_READERS_MAX];
    /* Of a sampled key: the text of Connect's envelope up to its payload; NULL: it has none. */
    const char *envelope;
};
const char *sql_serde_name(enum sql_serde_kind kind);

struct sql_column {
    struct sql_field field;
    enum sql_column_part { SQL_IN_VALUE, SQL_IN_KEY, SQL_IN_HEADERS } part;
    const char *header; /* the one header that it has; NULL: all */
    const char *member; /* its name in the records, if a pseudo column or ROWKEY has that name; else NULL */
};
struct sql_columns {
    VECTOR(struct sql_column);
};

/* A row of a source has its columns, and then these. SELECT * shows only the bounds of a window. */
enum sql_pseudo_column {
    SQL_ROWTIME,
    SQL_ROWPARTITION,
    SQL_ROWOFFSET,
    SQL_WINDOWSTART,
    SQL_WINDOWEND,
    SQL_ROWKEY_BYTES,
    SQL_ROWVALUE_BYTES,
    SQL_ROWKEY_TEXT, /* the text, or JSON if it has a schema; NULL if it is neither */
    SQL_ROWVALUE_TEXT,
    SQL_ROWHEADERS,
    SQL_PSEUDO_COLUMNS
};
const struct sql_field *sql_pseudo_field(enum sql_pseudo_column column);

struct sql_source {
    const char *name, *topic;
    bool is_table;
    bool is_read_only;  /* CREATE SOURCE */
    bool is_derived;    /* CREATE … AS SELECT */
    bool is_undeclared; /* its columns come from the registry or a sample, and its key is the column ROWKEY */
    bool shows_tombstones; /* RECORDS('topic') */
    struct sql_columns columns;
    struct sql_serde key, value;
    struct sql_window window; /* of its keys; `place` is null */
    const char *timestamp_column, *timestamp_format;
    int32_t partitions, replicas; /* as WITH names them; 0: it doesn't */
    int64_t retention_ms;         /* the same */
};

/* Finds what a name in FROM means, and checks that the user may read it. The result lasts as long as the statement. */
struct sql_resolver {
    const struct sql_source *(*resolve)(struct sql_resolver *r, const struct sql_from *from,
                                        struct sql_error *e);
    bool needs_no_sample; /* the caller may set it for one call: it reads only pseudo columns */
};

/* The next three functions build a source. They create no topic and register no schema. `settings` has the values of the session's SET
 * statements. */

/* Builds the source of a CREATE STREAM or CREATE TABLE. It takes missing columns from the registry, or else from a sample. */
struct sql_source *sql_source_declare(struct sql_cluster *c, struct arena *a,
                                      const struct sql_statement *statement,
                                      const struct properties *settings, struct sql_error *e);
/* Builds the source that a CREATE … AS SELECT writes. `result` has the query's columns, window and `is_table`, and the formats of its first input. */
struct sql_source *sql_source_derive(struct sql_cluster *c, struct arena *a,
                                     const struct sql_statement *statement, const struct sql_source *result,
                                     const struct properties *settings, struct sql_error *e);
/* Builds the source for a topic without a declaration. The result is a stream. */
struct sql_source *sql_source_infer(struct sql_cluster *c, struct arena *a, const char *topic,
                                    struct sql_error *e);

/* Takes the newest schema of each subject as the reader's, if the part has the format AVRO. */
bool sql_source_choose_readers(struct sql_cluster *c, struct arena *a, struct sql_source *source,
                               struct sql_error *e);
/* Checks all that the decoder and the encoder rely on. */
bool sql_source_check(struct arena *a, const struct sql_source *source, struct sql_error *e);
/* Registers the schemas of its key and value, if their formats have any. */
bool sql_source_register(struct sql_cluster *c, struct arena *a, const struct sql_source *source,
                         struct sql_error *e);

static inline int sql_source_slots(const struct sql_source *source)
{
    return source->columns.n + SQL_PSEUDO_COLUMNS;
}
/* Adds its columns in the order of SELECT *. Its row begins at `first_slot`. Returns a demand for each column, which compiling fills. */
const struct sql_demand *sql_source_add_to_scope(const struct sql_source *source, const char *qualifier,
                                                 int first_slot, struct sql_scope *scope);

struct sql_source *sql_source_copy(struct arena *a, const struct sql_source *source);
/* The stored form. Loading checks it as hostile input. */
void sql_source_save(struct json *j, const char *name, const struct sql_source *source);
struct sql_source *sql_source_load(struct arena *a, const struct doc *saved, struct sql_error *e);
