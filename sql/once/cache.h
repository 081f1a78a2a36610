/* A SQL server keeps local *copies* of tables, so that a pull query needn't read the table's whole topic. The
 * sql_table_cache holds these copies. This header has the functions with which a query reads a copy, and with
 * which the server tells the cache which tables exist. follower.h describes one copy.
 *
 * Always: a query gets a copy only if the copy has all records that were committed five seconds ago, or if
 *         the cluster is unavailable and the query accepts stale rows. A copy whose updates have ended is
 *         never handed out again, but the next copy of the same table reuses its file. */
#pragma once
#include "sql/once/step.h"

/* The number of pseudo columns that a row of a table's copy has after its own columns. */
enum { ONCE_COPIED_PSEUDO_COLUMNS = SQL_WINDOWEND + 1 };

/* Returns the server's local copy of a table, and waits while the copy loads. Returns NULL if the query must
 * read the topic itself, or if the query has failed. */
struct once_copy *once_copy_acquire(struct once_query *q, const struct sql_source *source,
                                    struct once_losses *losses);
/* Releases a table's copy that once_copy_acquire() has returned. `c` may be NULL. */
void once_copy_release(struct once_copy *c);
/* Iterates over the server's local copy of a table. Returns the first row whose key lies between `s->key` and
 * `last_key`, and moves `s->key` past that row. The encoded row is allocated in `s->values`. Returns a null
 * slice if there is no such row. */
struct slice once_copy_next(struct once_copy *c, struct once_step *s, struct slice last_key);

/* ---- telling the cache about the catalog; these functions accept a NULL cache ---- */

/* Makes sure that no later query uses the cached rows of this topic until the topic's id has been checked
 * again. */
void sql_table_cache_forget(struct sql_table_cache *cache, const char *topic);

/* A list of all declared streams and tables, which the server reads from the catalog's topic several times a
 * second, on one thread. Before each read, the server calls sql_table_cache_await_catalog(), which notes when
 * the read began. After a successful read, it passes the list to sql_table_cache_set_catalog(). The cache
 * then ends its idle copies of tables, and removes the files of dropped tables. `version` must change
 * whenever the list changes. */
struct sql_sources {
    VECTOR(const struct sql_source *);
};
void sql_table_cache_await_catalog(struct sql_table_cache *cache);
void sql_table_cache_set_catalog(struct sql_table_cache *cache, int64_t version,
                                 const struct sql_sources *sources);

/* Returns a copy of the declaration of the table that had this name when the catalog was last read, or NULL
 * if there was no such table. Sets *is_late if the current read of the catalog has been pending for too
 * long. */
const struct sql_source *sql_table_cache_recall(struct sql_table_cache *cache, struct arena *a,
                                                const char *name, bool *is_late);
