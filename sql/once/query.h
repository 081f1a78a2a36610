/* One-time queries, which include ksqlDB's pull queries. SQLite stores, sorts and indexes; every value comes from our expressions.
 *
 * Always: a query sees the committed records that its topics had when it began. A notice says how many didn't fit. */
#pragma once
#include "sql/formats/source.h"
#include "sql/types/output.h"

/* Copies of tables that follow their topics, so that a server finds a key without reading the topic. Any thread may use it. */
struct sql_table_cache;
/* It forks the cluster. All files in the directory become its own. `directory` NULL: temporary files. */
struct sql_table_cache *sql_table_cache_new(struct heap *heap, struct sql_cluster *cluster,
                                            const char *directory);
void sql_table_cache_drop(struct sql_table_cache *cache); /* NULL is fine */

#define SQL_OLD_ROWS "ksql.query.pull.enable.standby.reads"

struct sql_once {
    struct heap *heap;
    struct sql_cluster *cluster;
    struct sql_resolver *resolver;
    struct sql_output *output;
    struct sql_table_cache *cache;                        /* NULL: none */
    bool (*before_scan)(void *user, struct sql_error *e); /* as in struct sql_options */
    void *user;
    bool accepts_old_rows; /* of a copy, while the cluster is unavailable */
};
bool sql_once_run(const struct sql_once *o, const struct sql_select *select, struct sql_error *e);
/* False if it reads only the pseudo columns of one source. */
bool sql_select_needs_sample(const struct sql_select *s);
/* Only checks the query. Returns its steps as lines of text. */
const char *sql_once_explain(const struct sql_once *o, struct arena *a, const struct sql_select *select,
                             struct sql_result *result, struct sql_error *e);
