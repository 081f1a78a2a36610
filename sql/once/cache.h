/* How a scan uses the sql_table_cache. Each copy of a table has a thread that follows its topic.
 *
 * Always: a copy is handed out only if it has all records that were committed five seconds ago. One that has failed is never used again.
 *         A copy belongs to one topic id. A topic without an id gets no copy. */
#pragma once
#include "sql/once/step.h"

enum { ONCE_COPIED_PSEUDO_COLUMNS = SQL_WINDOWEND + 1 }; /* a copied row has these after its columns */

/* Waits while the copy loads. NULL: the query must read the topic itself, or was interrupted. */
struct once_copy *once_copy_acquire(struct once_query *q, const struct sql_source *source,
                                    struct once_losses *losses);
void once_copy_release(struct once_copy *c); /* NULL is fine */
/* Returns the first row from `s->key` to `last_key` in `s->values`, and moves `s->key` past it. Null: there is none. */
struct slice once_copy_next(struct once_copy *c, struct once_step *s, struct slice last_key);

/* No later query uses the present copies of the topic. A NULL cache is fine. */
void sql_table_cache_forget(struct sql_table_cache *cache, const char *topic);
