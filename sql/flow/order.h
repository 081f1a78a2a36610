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

void sql_key_order_add(struct sql_key_order *o, struct heap *heap,
                       struct sql_entry *entry); /* it isn't in the order */
void sql_key_order_remove(struct sql_key_order *o, struct heap *heap, struct sql_entry *entry); /* it is */
struct sql_entry *sql_key_order_next(const struct sql_key_order *o,
                                     struct slice key); /* the first with a greater key, or NULL */
void sql_key_order_drop(struct sql_key_order *o, struct heap *heap);
