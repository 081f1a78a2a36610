/* How a scan uses the sql_table_cache, and how a server tells the cache about the catalog. follower.h describes one copy.
 *
 * Always: a copy is handed out only if it has all records that were committed five seconds ago, or if the cluster is unavailable and the query
 *         accepts old rows. One that has ended is never handed out again, but the next copy of its table continues its file. */
#pragma once
#include "sql/once/step.h"

enum { ONCE_COPIED_PSEUDO_COLUMNS = SQL_WINDOWEND + 1 }; /* a copied row has these after its columns */

/* Waits while the copy loads. NULL: the query must read the topic itself, or has failed. */
struct once_copy *once_copy_acquire(struct once_query *q, const struct sql_source *source,
                                    struct once_losses *losses);
void once_copy_release(struct once_copy *c); /* NULL is fine */
/* Returns the first row from `s->key` to `last_key` in `s->values`, and moves `s->key` past it. Null: there is none. */
struct slice once_copy_next(struct once_copy *c, struct once_step *s, struct slice last_key);

/* ---- the catalog. A NULL cache is fine. ---- */

/* No later query uses the present rows of the topic before its id has been checked again. */
void sql_table_cache_forget(struct sql_table_cache *cache, const char *topic);

/* One thread calls these two several times a second: before it reads the catalog, and when that has succeeded. The cache then ends the copies
 * that are idle, and removes the files of the tables that are gone. `version` changes whenever the sources do. */
struct sql_sources {
    VECTOR(const struct sql_source *);
};
void sql_table_cache_await_catalog(struct sql_table_cache *cache);
void sql_table_cache_set_catalog(struct sql_table_cache *cache, int64_t version,
                                 const struct sql_sources *sources);

/* Copies the table that had this name when the catalog was last read; NULL: none had. *is_late: the catalog has been awaited for a while. */
const struct sql_source *sql_table_cache_recall(struct sql_table_cache *cache, struct arena *a,
                                                const char *name, bool *is_late);
