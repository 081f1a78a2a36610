/* All that a process needs to run a persistent query. It has its own copies of its sources, so its columns and types are fixed. */
#pragma once
#include "sql/flow/plan.h"

enum { SQL_GAP_NAME_LEN = 8 }; /* in hex digits */

struct sql_start {
    int input;
    struct sql_offset at;
};
struct sql_definition {
    const char *id;           /* such as CTAS_TOTALS_3 */
    const char *state_topic;  /* also its transactional id; CREATE OR REPLACE keeps both names */
    const char *text;         /* CREATE … AS SELECT or INSERT INTO … SELECT, without variables */
    const char *creator;      /* a principal; NULL: the cluster has no logins */
    const char *creator_host; /* its address, because ACLs may name hosts */
    struct sql_fields types;  /* of CREATE TYPE */
    VECTOR(const struct sql_source *) inputs; /* in the order of FROM */
    const struct sql_source *sink;
    bool has_narrow_types;      /* as in struct sql_context; a query that replaces another inherits it */
    struct properties settings; /* those of SET that concern it */
    /* With 'auto.offset.reset' = 'latest': where its streams ended when it was created. Other partitions are read from their start. */
    VECTOR(struct sql_start) starts;
    const char *accepted_gap; /* the name in its last RESUME … ACCEPT GAP (gap.h); NULL: none */
};

/* Parses and plans the text with the definition's own sources. */
const struct sql_plan *sql_definition_plan(const struct sql_definition *d, struct sql_context *context,
                                           struct sql_error *e);

/* Fails with the reason unless `later` can continue the state and the results of `earlier`: for CREATE OR REPLACE, or an edited file. */
bool sql_definition_may_replace(struct heap *heap, const struct sql_definition *earlier,
                                const struct sql_definition *later, struct sql_error *e);
bool sql_is_insert_query(const struct sql_definition *d);
bool sql_definition_feeds(const struct sql_definition *writer, const struct sql_definition *reader);
bool sql_starts_at_end(const struct properties *settings);
/* Fills `starts` from its inputs, if its settings have 'auto.offset.reset' = 'latest'. */
bool sql_definition_find_starts(struct sql_cluster *c, struct arena *a, struct sql_definition *d,
                                struct sql_error *e);

struct sql_definition *sql_definition_copy(struct arena *a, const struct sql_definition *d);
/* The stored form. Loading checks it as hostile input. */
void sql_definition_save(struct json *j, const char *name, const struct sql_definition *d);
struct sql_definition *sql_definition_load(struct arena *a, const struct doc *saved, struct sql_error *e);
