/* What the code of all SQL statements shares: the session, the checks of the caller's permissions, access to
 * the catalog, and the lookup of names.
 *
 * Order:  a statement checks a permission before it touches a topic. A statement first checks everything,
 *         then creates topics and schemas, and then commits to the catalog. If another change reached the
 *         catalog first, the engine runs the statement again.
 * Memory: pointers into the catalog's image are valid from sql_refresh() until sql_commit(). */
#pragma once
#include "sql/common/report.h"
#include "sql/statements/request.h"

#define SQL_PROCESSING_LOG_STREAM "KSQL_PROCESSING_LOG"

struct sql_session {
    struct heap *heap;
    struct sql_cluster *cluster;
    struct sql_options options;
    /* The user for whom a server runs the statements; NULL if only the brokers check permissions. */
    struct sql_caller *caller;
    struct properties settings, variables;
    struct sql_catalog *catalog;
    int64_t fresh_until_ms;
    /* The session's changes stay in this process, and aren't written to the catalog's topic. */
    bool is_private;
    int64_t private_changes;
};

/* One attempt to run a statement. */
struct sql_run {
    struct sql_session *session;
    struct sql_cluster *cluster;
    struct arena *arena;
    const struct sql_statement *statement;
    /* Rows to insert in place of the statement's VALUES; NULL if there are none. */
    struct sql_json_rows *json_rows;
    struct properties settings; /* the settings in force, always with a value for 'auto.offset.reset' */
    struct sql_output *output;
    struct sql_outcome *outcome;
    struct sql_error *e;

    struct sql_resolver resolver;
    VECTOR(struct sql_resolved {
        struct sql_from from;
        const struct sql_source *source;
    })
    resolved;
    /* The query's earlier definition, from which inferred columns are reused instead of inferred again; may
     * be NULL. */
    const struct sql_definition *first_run;
    struct sql_topics topics; /* filled by sql_list_topics() */
    struct sql_edits edits;
    bool is_fresh, must_retry;
};

#define sql_notice(r, ...)       (r)->output->notice((r)->output, arena_printf((r)->arena, __VA_ARGS__))
#define sql_fail_at_name(r, ...) sql_fail_at((r)->e, (r)->statement->name.place, __VA_ARGS__)

static inline const char *sql_source_noun(const struct sql_source *source)
{
    return source->is_table ? "table" : "stream";
}
/* Returns the statement's WITH property of this name, or NULL. */
const struct sql_property *sql_find_property(const struct sql_statement *s, const char *name);
struct sql_once sql_once_of(struct sql_run *r);
void sql_open_context(struct sql_run *r, struct sql_context *context);

/* ---- rights ---- */

/* Returns the principal who runs the statement, or NULL if that is unknown. */
const char *sql_principal(const struct sql_run *r);
/* Fails unless the caller has this permission on the topic. Also refuses any change of an internal topic, and
 * any change of a topic in a read-only session. */
bool sql_check_right(struct sql_run *r, enum sql_right right, const char *topic);
/* Like sql_check_right(), but a refusal only sets *is_allowed to false, and is no failure. */
bool sql_ask_right(struct sql_run *r, enum sql_right right, const char *topic, bool *is_allowed);
/* Reads a topic's settings. Fails if the caller lacks DESCRIBE_CONFIGS on the topic, even if the server has
 * that permission. */
bool sql_read_topic_settings(struct sql_run *r, const char *topic, struct properties *out);
/* Checks that the caller may change the catalog's entry `name`. Only the entry's creator or an administrator
 * may. */
bool sql_check_owner(struct sql_run *r, const char *name, const char *creator, bool is_private);
/* Checks that the caller may add to the catalog, so that one user can't fill it. First waits while the caller
 * is over the produce quota. Then fails if the caller's declarations take too much memory, or if `new_inputs`
 * more inputs would give the caller's queries too many inputs, which take the servers' threads. An
 * administrator has neither limit. */
bool sql_check_share(struct sql_run *r, int new_inputs);
bool sql_is_internal_topic(const char *topic);

/* ---- the catalog ---- */

bool sql_session_refresh(struct sql_session *session, struct sql_error *e);
/* Reads the newest declarations from the catalog's topic. Only the first call in one attempt to run a
 * statement (`r`) reads the topic. */
bool sql_refresh(struct sql_run *r);
/* Returns copies of those types from CREATE TYPE that the statement `text` may use. */
struct sql_fields sql_types_in(const struct sql_session *session, struct arena *a, struct slice text);
/* Adds an edit for sql_commit(). The audit log reads the edit after the commit, which may have freed entries
 * of the catalog. So this function copies edit.name, and the caller must allocate edit.source and
 * edit.definition from r->arena. */
void sql_add_edit(struct sql_run *r, struct sql_edit edit);
/* Writes r->edits, the statement's changes of the declarations, to the catalog. `message` becomes the message
 * of the statement's outcome. */
bool sql_commit(struct sql_run *r, const char *message);
/* Ends a CREATE whose name exists already, or a DROP whose name doesn't exist. The result is a warning if the
 * statement has IF [NOT] EXISTS, and otherwise an error. */
bool sql_leave_unchanged(struct sql_run *r, const char *why);

bool sql_query_reads(const struct sql_definition *d, const char *source_name);
bool sql_query_writes(const struct sql_definition *d, const char *source_name);

/* ---- names (names.c) ---- */

bool sql_list_topics(struct sql_run *r); /* Fills r->topics with the topics that the caller may describe. */
/* Fills `out` with the topic's numbers of partitions and replicas. If there is no such topic, out->partitions
 * is 0. Fails if the caller may not describe the topic. */
bool sql_describe_topic(struct sql_run *r, const char *name, struct sql_topic *out);
/* Returns the topic whose name is spelled exactly as written, or else the only topic whose name differs just
 * in case. */
const char *sql_find_topic(struct sql_run *r, struct sql_name name);
/* Finds a stream or table of the catalog, or the built-in stream of the processing log. out->source is NULL
 * if there is none with this name. */
bool sql_find_declared(struct sql_run *r, const char *name, struct sql_stored_source *out);
const struct sql_source *sql_resolve(struct sql_resolver *resolver, const struct sql_from *from,
                                     struct sql_error *e);
