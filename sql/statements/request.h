/* Who runs a statement, with which options, and what comes of it. */
#pragma once
#include "sql/catalog/catalog.h"
#include "sql/once/query.h"

struct sql_options {
    const char *service_id; /* NULL: the default */
    bool read_only;         /* refuse statements that change the cluster */
    bool is_headless;       /* its declarations are its own, and it runs its persistent queries itself */
    const char *state_dir;  /* for the SQLite files of those queries; NULL: temporary files */
    struct sql_table_cache *table_cache; /* NULL: none */
    /* Queries begin at 'latest' unless SET says otherwise, and a catalog that is denied is an error. A one-time query may see a catalog
     * that is 200 ms old, if that has all its names. */
    bool is_server;
    /* EXPLAIN gives Flink SQL for these brokers, in place of its steps. NULL: it doesn't. */
    const char *flink_brokers;
    /* Reads the file of RUN SCRIPT into the arena. NULL: that statement is refused. */
    bool (*read_script)(struct arena *a, const char *path, struct slice *text, struct sql_error *e);
    /* sql_engine_run() calls it when it has created, resumed or listed a query that a server must run. NULL: none. */
    void (*on_query)(void *user, struct sql_output *output);
    /* Is called before a one-time query reads its topics, and may wait. False fails the query. NULL: none. */
    bool (*before_scan)(void *user, struct sql_error *e);
    void *user;
};

enum sql_right {
    SQL_RIGHT_DESCRIBE,
    SQL_RIGHT_READ,
    SQL_RIGHT_WRITE,
    SQL_RIGHT_CREATE,
    SQL_RIGHT_DELETE,
    SQL_RIGHT_DESCRIBE_CONFIGS,
    SQL_RIGHT_ADMIN, /* to change what others have created; it has no topic */
};

/* Someone whose statements a server runs with its own login. */
struct sql_caller {
    const char *principal; /* such as User:alice */
    const char *host;      /* the address that ACLs see */
    /* Is asked before a topic is sampled, read, listed, written, created or deleted. A refusal sets e->is_denied. */
    bool (*check)(struct sql_caller *c, enum sql_right right, const char *topic, struct sql_error *e);
};

/* The rows of an INSERT as JSON objects, whose members name the columns. */
struct sql_json_rows {
    VECTOR(struct slice);
    int n_written; /* the result: how many of the first rows the brokers have acknowledged */
};

struct sql_source_info {
    struct sql_stored_source stored;
    /* Only DESCRIBE and EXTENDED set these. */
    struct sql_topic topic; /* without partitions if it is gone */
    struct sql_stored_queries readers, writers;
};

/* Its lists have only what the caller may describe. It points into the statement's arena and the catalog's image. */
struct sql_outcome {
    const char *message;  /* of a change, such as "Stream created" */
    bool is_warning;      /* IF [NOT] EXISTS has left everything as it was */
    const char *query_id; /* of the persistent query that was created or replaced */
    int64_t version;      /* of the catalog afterwards */

    VECTOR(struct sql_source_info) sources; /* SHOW STREAMS, SHOW TABLES, DESCRIBE */
    struct sql_stored_queries queries;      /* SHOW QUERIES, EXPLAIN of a query's id */
    struct sql_topics topics;               /* SHOW TOPICS */
    struct sql_fields types;                /* SHOW TYPES */
    struct properties properties;           /* SHOW PROPERTIES, SHOW VARIABLES */
    const struct sql_function *function;    /* DESCRIBE FUNCTION. SHOW FUNCTIONS sets nothing */
    struct sql_explanation {                /* EXPLAIN */
        const char *steps;
        struct sql_columns columns;
        VECTOR(const struct sql_source *) inputs;
        const struct sql_source *sink; /* NULL: the rows go to the client */
    } explanation;
};
