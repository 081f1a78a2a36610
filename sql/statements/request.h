/* The structs that describe who runs a SQL statement, with which options, and what the statement's outcome
 * is. */
#pragma once
#include "sql/catalog/catalog.h"
#include "sql/once/query.h"

struct sql_options {
    const char *service_id; /* NULL for the default service id */
    bool read_only;         /* refuse statements that change the cluster */
    /* The engine keeps its declarations out of the shared catalog, and runs its persistent queries itself. */
    bool is_headless;
    /* The directory for the SQLite files of a headless engine's queries; NULL for temporary files. */
    const char *state_dir;
    struct sql_table_cache *table_cache; /* local copies of tables for pull queries; may be NULL */
    /* The engine belongs to a SQL server, which has three effects. Queries begin at the 'latest' offsets,
     * unless SET says otherwise. It is an error if the engine may not read the catalog (the topic with the
     * declarations). And a one-time query may use declarations that were read up to 200 ms ago, if they have
     * all names in the query. */
    bool is_server;
    /* The settings that apply where the session has none of its own, as sql_settings_put() has stored them. */
    struct properties defaults;
    /* If set, EXPLAIN gives the query as Flink SQL that connects to these brokers, in place of the query's
     * steps. */
    const char *flink_brokers;
    /* Reads the file of a RUN SCRIPT statement into the arena. If the callback is NULL, RUN SCRIPT is
     * refused. */
    bool (*read_script)(struct arena *a, const char *path, struct slice *text, struct sql_error *e);
    /* sql_engine_run() calls this callback after it has created, resumed or listed a query that needs a
     * server to run it. May be NULL. */
    void (*on_query)(void *user, struct sql_output *output);
    /* Is called before a one-time query reads its topics, and before ASSERT waits. It may block. Returning false fails the query. May
     * be NULL. */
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
    SQL_RIGHT_ADMIN, /* the permission to change what other users have created; it refers to no topic */
};

/* A user whose statements a SQL server runs. The server talks to the cluster with its own login, so the
 * server must check this user's permissions itself. */
struct sql_caller {
    const char *principal; /* such as User:alice */
    const char *host;      /* the user's address, for ACLs that name hosts */
    /* Checks the user's permission before a topic is sampled, read, listed, written, created or deleted. A
     * refusal sets e->is_denied. */
    bool (*check)(struct sql_caller *c, enum sql_right right, const char *topic, struct sql_error *e);
    /* Is called after the user's statement has changed the catalog. Without `is_confirmed`, the write has
     * failed, but may have taken effect. May be NULL. */
    void (*on_change)(struct sql_caller *c, const struct sql_edits *edits, bool is_confirmed);
};

/* The rows of an INSERT as JSON objects, whose members name the columns. */
struct sql_json_rows {
    VECTOR(struct slice);
    /* Set by the insert: how many rows, counted from the first, the brokers have acknowledged. */
    int n_written;
};

struct sql_source_info {
    struct sql_stored_source stored;
    /* Only DESCRIBE and SHOW … EXTENDED set the fields below. */
    struct sql_topic topic; /* has 0 partitions if the topic no longer exists */
    struct sql_stored_queries readers, writers;
};

/* The result of a statement, apart from a query's rows. The lists contain only what the caller is allowed to
 * describe. The outcome points into the statement's arena, and into the catalog in memory. */
struct sql_outcome {
    const char *message;     /* describes a change, such as "Stream created" */
    bool is_warning;         /* the statement changed nothing, because of its IF [NOT] EXISTS */
    bool is_assertion_false; /* an ASSERT has failed because its condition doesn't hold */
    const char *query_id;    /* the id of the persistent query that was created or replaced */
    int64_t version;         /* the catalog's version after the statement */

    VECTOR(struct sql_source_info) sources; /* set by SHOW STREAMS, SHOW TABLES and DESCRIBE */
    struct sql_stored_queries queries;      /* set by SHOW QUERIES, and by EXPLAIN of a query's id */
    struct sql_topics topics;               /* set by SHOW TOPICS */
    struct sql_fields types;                /* set by SHOW TYPES */
    struct properties properties;           /* set by SHOW PROPERTIES and SHOW VARIABLES */
    /* Set by SHOW PROPERTIES: the settings that the session has made, and the server's defaults. */
    struct properties own_settings, defaults;
    const struct sql_function *function; /* set by DESCRIBE FUNCTION, but not by SHOW FUNCTIONS */
    struct sql_explanation {             /* set by EXPLAIN */
        const char *steps;
        struct sql_columns columns;
        VECTOR(const struct sql_source *) inputs;
        const struct sql_source *sink; /* NULL if the query's rows go to the client */
    } explanation;
};
