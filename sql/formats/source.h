/* A *source* is a SQL stream or table: a topic, its columns, and the formats in which the topic's records
 * store those columns. A source is either declared with CREATE, or inferred from the schema registry or from
 * a *sample* of the topic's records.
 *
 * Memory: a source is allocated in an arena, with all that it points to. A complete source never changes. */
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
    /* The whole key or value is the only column, and not an object with that column as a field. */
    bool is_unwrapped;
    char delimiter;
    const char *schema_name;
    /* The id of the schema to use. 0 means the subject's newest schema, or a schema that is made from the
     * columns. */
    int32_t schema_id;
    enum sql_nullables {
        SQL_NULL_AS_ZERO,
        SQL_NULL_AS_OPTIONAL,
        SQL_NULL_AS_WRAPPER
    } nullables; /* how protobuf represents a NULL */
    /* The format was inferred, and not declared by a user. So the decoder makes no lossy conversions, and
     * detects for each record whether it has a schema id or Kafka Connect's envelope. */
    bool is_sampled;
    /* The columns were taken from the subject's newest schema at the time of CREATE. */
    bool is_from_subject;
    /* The ids of Avro's reader's schemas, newest first; a 0 ends the list. A record is resolved against the
     * first of these schemas that has the same name as the record's own schema. The ids are fixed together
     * with the columns, so a later version of the subject changes no result. */
    int32_t reader_ids[SQL_READERS_MAX];
    /* For a key whose format was inferred: the text of Kafka Connect's JSON envelope up to the payload. NULL
     * if the key has no envelope. */
    const char *envelope;
};
const char *sql_serde_name(enum sql_serde_kind kind);

struct sql_column {
    struct sql_field field;
    enum sql_column_part { SQL_IN_VALUE, SQL_IN_KEY, SQL_IN_HEADERS } part;
    /* With SQL_IN_HEADERS: the name of the one header that the column holds; NULL if it holds all headers. */
    const char *header;
    /* The field's name in the records, if the column was renamed to avoid the name of a pseudo column or
     * ROWKEY; otherwise NULL. */
    const char *member;
};
struct sql_columns {
    VECTOR(struct sql_column);
};

/* Pseudo columns describe the record itself. In a row, they follow the source's own columns, in this order.
 * Of the pseudo columns, SELECT * shows only WINDOWSTART and WINDOWEND. */
enum sql_pseudo_column {
    SQL_ROWTIME,
    SQL_ROWPARTITION,
    SQL_ROWOFFSET,
    SQL_WINDOWSTART,
    SQL_WINDOWEND,
    SQL_ROWKEY_BYTES,
    SQL_ROWVALUE_BYTES,
    SQL_ROWKEY_TEXT, /* the key as text, or as JSON if it has a schema; NULL if it is neither */
    SQL_ROWVALUE_TEXT,
    SQL_ROWHEADERS,
    SQL_PSEUDO_COLUMNS
};
const struct sql_field *sql_pseudo_field(enum sql_pseudo_column column);

struct sql_source {
    const char *name, *topic;
    bool is_table;
    bool is_read_only; /* declared with CREATE SOURCE */
    bool is_derived;   /* written by a CREATE … AS SELECT */
    /* The topic is used without a CREATE: the columns come from the registry or a sample, and the key is the
     * column ROWKEY. */
    bool is_undeclared;
    /* The columns were to be inferred, but the topic has neither records nor a schema. This isn't saved. */
    bool lacks_sample;
    bool shows_tombstones; /* tombstones are rows too, as with FROM RECORDS('topic') */
    struct sql_columns columns;
    struct sql_serde key, value;
    struct sql_window window; /* the window that the topic's keys contain; its `place` is null */
    const char *timestamp_column, *timestamp_format;
    int32_t partitions, replicas; /* PARTITIONS and REPLICAS of the WITH clause; 0 if not given */
    int64_t retention_ms;         /* RETENTION_MS of the WITH clause; 0 if not given */
};

/* A callback that finds the stream, table or topic for a name in FROM, and checks that the user may read it.
 * The result lasts as long as the statement. */
struct sql_resolver {
    const struct sql_source *(*resolve)(struct sql_resolver *r, const struct sql_from *from,
                                        struct sql_error *e);
    /* The caller may set this before one call of `resolve`, if the query reads only pseudo columns such as
     * ROWTIME. No sample records are then read to infer the topic's columns. */
    bool needs_no_sample;
};

/* sql_source_declare(), sql_source_derive() and sql_source_infer() build the description of a stream or
 * table. They create no topic and register no schema. `settings` has the values of the session's SET
 * statements. */

/* Builds the source of a CREATE STREAM or CREATE TABLE. Columns that the statement doesn't list come from the
 * schema registry, or else from a sample of the topic. */
struct sql_source *sql_source_declare(struct sql_cluster *c, struct arena *a,
                                      const struct sql_statement *statement,
                                      const struct properties *settings, struct sql_error *e);
/* Builds the source that a CREATE … AS SELECT writes to. `result` has the query's columns, its window,
 * `is_table`, and the formats of the query's first input. */
struct sql_source *sql_source_derive(struct sql_cluster *c, struct arena *a,
                                     const struct sql_statement *statement, const struct sql_source *result,
                                     const struct properties *settings, struct sql_error *e);
/* Describes a topic that no CREATE statement has declared as a stream. The columns are inferred from the
 * schema registry or from sample records. */
struct sql_source *sql_source_infer(struct sql_cluster *c, struct arena *a, const char *topic,
                                    struct sql_error *e);

/* For a key or value in the format AVRO, stores the id of the subject's newest schema as the reader's
 * schema. */
bool sql_source_choose_readers(struct sql_cluster *c, struct arena *a, struct sql_source *source,
                               struct sql_error *e);
/* Validates the description of a stream or table: checks everything that the decoder and the encoder of its
 * records rely on. */
bool sql_source_check(struct arena *a, const struct sql_source *source, struct sql_error *e);
/* Registers the schemas of the source's key and value, if their formats use schemas. */
bool sql_source_register(struct sql_cluster *c, struct arena *a, const struct sql_source *source,
                         struct sql_error *e);

/* Returns the cleanup.policy that the topic of a stream or table needs. */
const char *sql_source_cleanup_policy(const struct sql_source *source);

static inline int sql_source_slots(const struct sql_source *source)
{
    return source->columns.n + SQL_PSEUDO_COLUMNS;
}
/* Adds the columns of a stream or table to `scope`, the list of columns that expressions may name, in the
 * order of SELECT *. The columns' values begin at index `first_slot` of the query's row. Returns a `struct
 * sql_demand` for each column, which is filled when expressions are compiled. */
const struct sql_demand *sql_source_add_to_scope(const struct sql_source *source, const char *qualifier,
                                                 int first_slot, struct sql_scope *scope);

struct sql_source *sql_source_copy(struct arena *a, const struct sql_source *source);
/* sql_source_save() writes the description of a stream or table as JSON, and sql_source_load() reads it back.
 * Loading doesn't trust the JSON, and validates all of it. */
void sql_source_save(struct json *j, const char *name, const struct sql_source *source);
struct sql_source *sql_source_load(struct arena *a, const struct doc *saved, struct sql_error *e);
