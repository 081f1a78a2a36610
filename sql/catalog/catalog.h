/* The streams, tables, types and persistent queries of a service id, which all its prompts, pages and servers share through a topic.
 *
 * Loop:   the thread of the cluster's handle.
 * Memory: an image is valid until the next call that takes an error.
 * Always: a change takes effect as a whole, and only on the image on which it was decided. */
#pragma once
#include "sql/running/definition.h"

#define SQL_DEFAULT_SERVICE_ID "default_"

/* What is private exists only in this process, and hides what the topic has under its name. */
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
    int64_t version; /* of the image in which its definition last changed */
    bool is_paused, is_private;
};
struct sql_stored_queries {
    VECTOR(struct sql_stored_query);
};
struct sql_catalog_image {
    int64_t version;    /* rises with each change of the topic */
    int64_t unreadable; /* changes that this release has skipped */
    VECTOR(struct sql_stored_source) sources;
    struct sql_stored_queries queries; /* the oldest first, and private ones last */
    VECTOR(struct sql_stored_type) types;
};

bool sql_check_service_id(const char *service_id, struct sql_error *e);

struct sql_catalog;
/* It sends no request. The topic is created by the first change. */
struct sql_catalog *sql_catalog_new(struct heap *heap, struct sql_cluster *cluster, const char *service_id);
void sql_catalog_drop(struct sql_catalog *c);                         /* NULL is fine */
bool sql_catalog_refresh(struct sql_catalog *c, struct sql_error *e); /* reads up to the topic's end */
const struct sql_catalog_image *sql_catalog_image(const struct sql_catalog *c);
const char *sql_catalog_topic(const struct sql_catalog *c);

/* These return NULL if there is none. */
const struct sql_stored_source *sql_catalog_find_source(const struct sql_catalog *c, const char *name);
const struct sql_stored_type *sql_catalog_find_type(const struct sql_catalog *c, const char *name);
const struct sql_stored_query *sql_catalog_find_query(const struct sql_catalog *c, const char *id);

struct sql_catalog_share {
    size_t memory;
    int inputs; /* of all its queries */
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
    /* What the name means from now on. NULL: it is removed. */
    const struct sql_source *source;
    const struct sql_type *type;
    const struct sql_definition *definition;
    const char *text, *creator; /* a definition has its own */
};
struct sql_edits {
    VECTOR(struct sql_edit);
};

enum sql_commit {
    SQL_COMMIT_DONE,
    SQL_COMMIT_CONFLICT, /* another change came first, and the image has it now: decide again */
    SQL_COMMIT_FAILED,   /* after a retriable error or an interruption, it may take effect nevertheless */
};
/* The edits may point into the image. */
enum sql_commit sql_catalog_commit(struct sql_catalog *c, const struct sql_edits *edits, struct sql_error *e);
bool sql_catalog_commit_privately(struct sql_catalog *c, const struct sql_edits *edits, struct sql_error *e);
