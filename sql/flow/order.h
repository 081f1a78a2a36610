/* Entries of a cache (cache.h), in the order of their keys. A zeroed order is empty.
 *
 * Always: no chunk is empty or overfull, and each key of a chunk is less than each key of the next. */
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

/* An entry that is added mustn't be in the order, and one that is removed must be. */
void sql_key_order_add(struct sql_key_order *o, struct heap *heap, struct sql_entry *entry);
void sql_key_order_remove(struct sql_key_order *o, struct heap *heap, struct sql_entry *entry);
/* Returns the first entry with a greater key, or NULL. */
struct sql_entry *sql_key_order_next(const struct sql_key_order *o, struct slice key);
void sql_key_order_drop(struct sql_key_order *o, struct heap *heap);
