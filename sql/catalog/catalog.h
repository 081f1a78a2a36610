/* The catalog stores the declared streams, tables, types and persistent queries in a Kafka topic. All SQL
 * prompts, web pages and SQL servers with the same service id share one catalog.
 * An *image* is the catalog's contents in memory, as far as this process has read the topic. A *change* is a
 * list of edits.
 *
 * Loop:   the thread that uses the `struct sql_cluster`.
 * Memory: an image is valid until the next call of a catalog function that takes a `struct sql_error`.
 * Always: a change takes effect as a whole, and only if no other change has come since the image from which
 *         the change was decided. */
#pragma once
#include "sql/running/definition.h"

#define SQL_DEFAULT_SERVICE_ID "default_"

/* A stream or table in the catalog. A private entry exists only in this process, and hides an entry of the
 * same name in the catalog's topic. */
struct sql_stored_source {
    const struct sql_source *source;
    const char *text, *creator;
    bool is_private;
};
struct sql_stored_type {
    struct sql_field field;
    const char *creator;
    bool is_private;
};
struct sql_stored_query {
    const struct sql_definition *definition;
    int64_t version; /* the version of the catalog in which the query's definition last changed */
    bool is_paused, is_private;
};
struct sql_stored_queries {
    VECTOR(struct sql_stored_query);
};
struct sql_catalog_image {
    /* The catalog's version, which rises with each change that is stored in the catalog's topic. */
    int64_t version;
    int64_t unreadable; /* the number of changes that this release of weir couldn't read, and has skipped */
    VECTOR(struct sql_stored_source) sources;
    struct sql_stored_queries queries; /* the oldest query comes first, and private queries come last */
    VECTOR(struct sql_stored_type) types;
};

bool sql_check_service_id(const char *service_id, struct sql_error *e);

struct sql_catalog;
/* Creates this process's handle of the catalog (the topic that stores the declared streams, tables and
 * queries), without sending a request. The topic itself is created when the first change is committed. */
struct sql_catalog *sql_catalog_new(struct heap *heap, struct sql_cluster *cluster, const char *service_id);
void sql_catalog_drop(struct sql_catalog *c); /* `c` may be NULL */
/* Reads the catalog's topic up to its end, and so updates this process's copy of the declared streams,
 * tables, types and queries. */
bool sql_catalog_refresh(struct sql_catalog *c, struct sql_error *e);
const struct sql_catalog_image *sql_catalog_image(const struct sql_catalog *c);
const char *sql_catalog_topic(const struct sql_catalog *c);

/* sql_catalog_find_source(), sql_catalog_find_type() and sql_catalog_find_query() look up a declared stream
 * or table, a type, or a persistent query. They search the catalog as far as this process has read it, and
 * return NULL if there is no such entry. */
const struct sql_stored_source *sql_catalog_find_source(const struct sql_catalog *c, const char *name);
const struct sql_stored_type *sql_catalog_find_type(const struct sql_catalog *c, const char *name);
const struct sql_stored_query *sql_catalog_find_query(const struct sql_catalog *c, const char *id);

/* How much of the catalog one user's streams, tables, types and queries take up. */
struct sql_catalog_share {
    size_t memory;
    /* The number of streams and tables that the user's persistent queries read, summed over these queries. */
    int inputs;
};
struct sql_catalog_share sql_catalog_share_of(const struct sql_catalog *c, const char *creator);

/* ---- changes ---- */

struct sql_edit {
    enum sql_edit_kind {
        SQL_EDIT_SOURCE,
        SQL_EDIT_TYPE,
        SQL_EDIT_QUERY,
        SQL_EDIT_PAUSE,
        SQL_EDIT_RESUME,
        SQL_EDIT_KINDS
    } kind;
    const char *name;
    /* The definition to store under `name`. Only the one of these three fields that matches `kind` is used.
     * If that field is NULL, the edit removes `name` from the catalog. */
    const struct sql_source *source;
    const struct sql_type *type;
    const struct sql_definition *definition;
    /* The statement's text and its user; unused for a query, whose definition has both. */
    const char *text, *creator;
};
struct sql_edits {
    VECTOR(struct sql_edit);
};

enum sql_commit {
    SQL_COMMIT_DONE,
    /* Nothing has changed, because another process has changed the catalog first. That other change has now
     * been read, and the caller must build its edits again. */
    SQL_COMMIT_CONFLICT,
    /* The commit has failed. After a retriable error or an interruption, the change may take effect
     * nevertheless. */
    SQL_COMMIT_FAILED,
};
/* Writes the edits to the catalog's topic as one change. The edits may point into the catalog's image. */
enum sql_commit sql_catalog_commit(struct sql_catalog *c, const struct sql_edits *edits, struct sql_error *e);
bool sql_catalog_commit_privately(struct sql_catalog *c, const struct sql_edits *edits, struct sql_error *e);
