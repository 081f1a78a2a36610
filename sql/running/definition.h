/* The definition of a persistent query has all that a process needs to run the query. The definition has its
 * own copies of the query's streams and tables, so the query's columns and types never change under it. */
#pragma once
#include "sql/flow/plan.h"

/* The number of hex digits in the name that identifies a loss of input records (a gap; see gap.h). */
enum { SQL_GAP_NAME_LEN = 8 };

struct sql_start {
    int input;
    struct sql_offset at;
};
struct sql_definition {
    const char *id; /* such as CTAS_TOTALS_3 */
    /* The topic that stores the query's state, and also its transactional id; CREATE OR REPLACE keeps this
     * name and `id`. */
    const char *state_topic;
    /* The CREATE … AS SELECT or INSERT INTO … SELECT, with its variables replaced. */
    const char *text;
    const char *creator;      /* the principal who created the query; NULL if the cluster has no logins */
    const char *creator_host; /* the creator's address, because ACLs may name hosts */
    struct sql_fields types;  /* the types from CREATE TYPE that the text may use */
    VECTOR(const struct sql_source *) inputs; /* in the order of FROM */
    const struct sql_source *sink;
    /* The query was created by weir 0.3.0, so its sums and quotients of DECIMALs keep ksqlDB's smaller types.
     * A query that replaces another query inherits the flag. */
    bool has_narrow_types;
    struct properties settings; /* the settings from SET that affect the query */
    /* The start offsets of the input streams when the query was created, or their end offsets with
     * 'auto.offset.reset' = 'latest'. The query starts there. Partitions that aren't listed are read from
     * their start. */
    VECTOR(struct sql_start) starts;
    /* Identifies the loss of input records (a gap; see gap.h) that the user has told the query to skip, in
     * the last RESUME … ACCEPT GAP 'name'. NULL if there was no such statement. */
    const char *accepted_gap;
};

/* Parses and plans the definition's text, using the definition's own copies of the streams and tables. */
const struct sql_plan *sql_definition_plan(const struct sql_definition *d, struct sql_context *context,
                                           struct sql_error *e);

/* Checks that the query `later` can continue the state and the results of the query `earlier`, and otherwise
 * fails with the reason. This is needed for CREATE OR REPLACE, and after a file of queries was edited. */
bool sql_definition_may_replace(struct heap *heap, const struct sql_definition *earlier,
                                const struct sql_definition *later, struct sql_error *e);
bool sql_is_insert_query(const struct sql_definition *d);
bool sql_definition_feeds(const struct sql_definition *writer, const struct sql_definition *reader);
bool sql_starts_at_end(const struct properties *settings);
/* Fills d->starts with the offsets at which a new query will begin to read its input streams. So if records
 * are deleted before the query first runs, the query notices that loss (gap.h). */
bool sql_definition_find_starts(struct sql_cluster *c, struct arena *a, struct sql_definition *d,
                                struct sql_error *e);

struct sql_definition *sql_definition_copy(struct arena *a, const struct sql_definition *d);
/* sql_definition_save() writes a persistent query's definition as JSON, and sql_definition_load() reads it
 * back. Loading doesn't trust the JSON, and validates all of it. */
void sql_definition_save(struct json *j, const char *name, const struct sql_definition *d);
struct sql_definition *sql_definition_load(struct arena *a, const struct doc *saved, struct sql_error *e);
