/* What all statements share: the session, the caller's rights, the catalog, and the meaning of names.
 *
 * Order:  a statement asks for a right before it touches a topic. It checks everything, then creates topics and schemas, and then
 *         commits to the catalog. If another change came first, the engine runs it again.
 * Memory: the catalog's image lasts from sql_refresh() to sql_commit(). */
#pragma once
#include "sql/common/report.h"
#include "sql/statements/request.h"

#define SQL_PROCESSING_LOG_STREAM "KSQL_PROCESSING_LOG"

struct sql_session {
    struct heap *heap;
    struct sql_cluster *cluster;
    struct sql_options options;
    struct sql_caller *caller; /* NULL: none */
    struct properties settings, variables;
    struct sql_catalog *catalog;
    int64_t fresh_until_ms;
    bool is_private; /* its changes don't go to the catalog's topic */
    int64_t private_changes;
};

/* One attempt to run a statement. */
struct sql_run {
    struct sql_session *session;
    struct sql_cluster *cluster;
    struct arena *arena;
    const struct sql_statement *statement;
    struct sql_json_rows *json_rows; /* in place of the statement's VALUES; NULL: none */
    struct properties settings;      /* the session's, and always 'auto.offset.reset' */
    struct sql_output *output;
    struct sql_outcome *outcome;
    struct sql_error *e;

    struct sql_resolver resolver;
    VECTOR(struct sql_resolved {
        struct sql_from from;
        const struct sql_source *source;
    })
    resolved;
    const struct sql_definition *first_run; /* the resolver takes inferred columns from it; NULL: none */
    struct sql_topics topics;               /* of sql_list_topics() */
    struct sql_edits edits;
    bool is_fresh, must_retry;
};

#define sql_notice(r, ...)       (r)->output->notice((r)->output, arena_printf((r)->arena, __VA_ARGS__))
#define sql_fail_at_name(r, ...) sql_fail_at((r)->e, (r)->statement->name.place, __VA_ARGS__)

static inline const char *sql_source_noun(const struct sql_source *source)
{
    return source->is_table ? "table" : "stream";
}
const struct sql_property *sql_find_property(const struct sql_statement *s, const char *name); /* or NULL */
struct sql_once sql_once_of(struct sql_run *r);
void sql_open_context(struct sql_run *r, struct sql_context *context);

/* ---- rights ---- */

const char *sql_principal(const struct sql_run *r); /* NULL: unknown */
/* Also refuses to change internal topics, and to change any topic in a read-only session. */
bool sql_check_right(struct sql_run *r, enum sql_right right, const char *topic);
/* The same, but a refusal is no failure. */
bool sql_ask_right(struct sql_run *r, enum sql_right right, const char *topic, bool *is_allowed);
/* Is denied if the caller may not see them, even if the server may. */
bool sql_read_topic_settings(struct sql_run *r, const char *topic, struct properties *out);
/* For a change of something that the catalog has. */
bool sql_check_owner(struct sql_run *r, const char *name, const char *creator, bool is_private);
/* Before the catalog grows. It waits for the caller's quota. Only an administrator may fill it, or take all threads of the servers with the inputs of queries. */
bool sql_check_share(struct sql_run *r, int new_inputs);
bool sql_is_internal_topic(const char *topic);

/* ---- the catalog ---- */

bool sql_session_refresh(struct sql_session *session, struct sql_error *e);
bool sql_refresh(struct sql_run *r); /* only the first call of a run reads */
/* Copies of the types of CREATE TYPE that the text may use. */
struct sql_fields sql_types_in(const struct sql_session *session, struct arena *a, struct slice text);
void sql_add_edit(struct sql_run *r, struct sql_edit edit);
/* Commits the edits. `message` becomes the outcome's. */
bool sql_commit(struct sql_run *r, const char *message);
/* Ends a statement whose name exists already, or doesn't: with a warning after IF [NOT] EXISTS, and else with an error. */
bool sql_leave_unchanged(struct sql_run *r, const char *why);

bool sql_query_reads(const struct sql_definition *d, const char *source_name);
bool sql_query_writes(const struct sql_definition *d, const char *source_name);

/* ---- names (names.c) ---- */

bool sql_list_topics(struct sql_run *r); /* fills r->topics with those that the caller may describe */
/* No partitions: there is none. */
bool sql_describe_topic(struct sql_run *r, const char *name, struct sql_topic *out);
/* The topic as it is written, or else the only one that differs just in case. */
const char *sql_find_topic(struct sql_run *r, struct sql_name name);
/* A stream or table of the catalog, or the processing log. out->source is NULL if there is none. */
bool sql_find_declared(struct sql_run *r, const char *name, struct sql_stored_source *out);
const struct sql_source *sql_resolve(struct sql_resolver *resolver, const struct sql_from *from,
                                     struct sql_error *e);
