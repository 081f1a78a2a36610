/* A sorted index of the entries of a cache (cache.h), for scans in the order of the keys. The index is a list
 * of sorted chunks. A zeroed index is empty.
 *
 * Always: no chunk is empty or overfull, and each key of a chunk is less than each key of the next chunk. */
#pragma once
#include "base/containers/vector.h"

struct sql_entry;
struct sql_entries {
    VECTOR(struct sql_entry *);
};
struct sql_key_order {
    VECTOR(struct sql_entries) chunks;
};

void sql_entries_sort(struct sql_entries *entries);

/* sql_key_order_add() adds an entry to the sorted index, which must not have the entry yet.
 * sql_key_order_remove() removes an entry, which must be in the index. */
void sql_key_order_add(struct sql_key_order *o, struct heap *heap, struct sql_entry *entry);
void sql_key_order_remove(struct sql_key_order *o, struct heap *heap, struct sql_entry *entry);
/* Returns the first entry whose key is greater than `key`, or NULL. */
struct sql_entry *sql_key_order_next(const struct sql_key_order *o, struct slice key);
void sql_key_order_drop(struct sql_key_order *o, struct heap *heap);
