/* Splits a text into statements, and parses those that weir sql knows:
 *
 *   query [EMIT CHANGES] [GRACE PERIOD interval] [LIMIT n]        a query begins with SELECT, WITH or VALUES
 *   CREATE STREAM|TABLE name [(column type, …)] [WITH (property = value, …)] [AS query …]
 *   DROP STREAM|TABLE [IF EXISTS] name
 *   SHOW TOPICS|STREAMS|TABLES
 *   DESCRIBE name|latest('topic')
 *   INSERT INTO name [(column, …)] query
 *   SET 'auto.offset.reset' = 'earliest'|'latest'
 *
 * All else is refused, and so is the syntax of KSQL and Flink for features that weir sql lacks.
 * Memory: as in select.h. */
#pragma once
#include "tools/sql/syntax/select.h"

/* Moves the next statement from `rest` to `statement`, trimmed and without its semicolon. False: there is none. */
bool sql_statement_next(struct slice *rest, struct slice *statement);
/* True if the text has no token after its last semicolon, and doesn't end in an open comment. */
bool sql_text_is_complete(struct slice text);

struct sql_column_definition {
    const char *name;
    struct slice text; /* all of it */
    struct slice type; /* such as BIGINT, DECIMAL(9, 2) or MAP<STRING, INT>; not checked. Null in INSERT */
    bool is_key;       /* KEY or PRIMARY KEY follows the type */
};

/* The properties after WITH. Each is zero if it wasn't given. */
struct sql_topic_properties {
    const char *kafka_topic;
    bool is_delimited;    /* value_format */
    char value_delimiter; /* ',' unless another is given */
    int32_t partitions, replicas;
};

struct sql_statement {
    enum sql_statement_kind {
        SQL_SELECT,
        SQL_CREATE, /* with a `query` it is a persistent query, else a declaration */
        SQL_DROP,
        SQL_SHOW_TOPICS,
        SQL_SHOW_STREAMS,
        SQL_SHOW_TABLES,
        SQL_DESCRIBE,
        SQL_INSERT,
        SQL_SET,
    } kind;
    struct slice text;
    bool from_end; /* SET: continuous queries start at the end of their topic */

    /* CREATE, DROP, DESCRIBE and INSERT */
    const char *name;
    struct slice name_text;
    bool is_table; /* TABLE and not STREAM, or DESCRIBE latest('name') */
    bool if_exists;
    VECTOR(struct sql_column_definition) columns;
    struct sql_topic_properties properties;

    /* SELECT, CREATE … AS and INSERT */
    struct slice query; /* the part that is SQLite's: it ends before EMIT CHANGES and GRACE PERIOD */
    struct sql_select select;
    struct sql_from_items tables; /* from sql_find_tables() */
    struct slice emit_changes;    /* these words */
    struct slice grace;           /* the whole clause */
    int64_t grace_ms;             /* -1: not given */
    int64_t limit; /* of a continuous query, before or after EMIT CHANGES; it isn't in `query`. -1: none */
};

bool sql_statement_parse(struct arena *a, struct slice text, struct sql_statement *out, struct sql_error *e);
