/* Runs one-time queries: SELECTs without EMIT, which end by themselves. They include ksqlDB's pull queries.
 * SQLite only stores, sorts and indexes rows; every value is computed by weir's own expressions.
 *
 * Always: a query sees the committed records that its topics had when the query began. A notice tells the
 *         user how many records couldn't be decoded. */
#pragma once
#include "sql/formats/source.h"
#include "sql/types/output.h"

/* Local copies of tables, which are kept up to date from their topics, so that a SQL server can look up a key
 * without reading the topic. Any thread may use the cache. */
struct sql_table_cache;
/* Creates the cache, which makes its own handles of `cluster` with sql_cluster_fork(). The cache owns all
 * files in `directory`. If `directory` is NULL, the cache uses temporary files. */
struct sql_table_cache *sql_table_cache_new(struct heap *heap, struct sql_cluster *cluster,
                                            const char *directory);
void sql_table_cache_drop(struct sql_table_cache *cache); /* Frees the cache. `cache` may be NULL. */

#define SQL_OLD_ROWS "ksql.query.pull.enable.standby.reads"

struct sql_once {
    struct heap *heap;
    struct sql_cluster *cluster;
    struct sql_resolver *resolver;
    struct sql_output *output;
    struct sql_table_cache *cache; /* NULL if there are no local copies of tables */
    /* Is called before the query reads its topics, and may block. Returning false fails the query. May be
     * NULL. */
    bool (*before_scan)(void *user, struct sql_error *e);
    void *user;
    /* While the cluster is unavailable, the query may read a table's local copy that is out of date. */
    bool accepts_old_rows;
};
bool sql_once_run(const struct sql_once *o, const struct sql_select *select, struct sql_error *e);
/* Returns false if the query reads only pseudo columns, such as ROWTIME, of a single source. The topic then
 * needn't be sampled to infer its columns. */
bool sql_select_needs_sample(const struct sql_select *s);
/* Checks and plans the query without running it. Returns the query's steps as lines of text. */
const char *sql_once_explain(const struct sql_once *o, struct arena *a, const struct sql_select *select,
                             struct sql_result *result, struct sql_error *e);
