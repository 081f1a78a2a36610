/* The index is a sorted array, which is cut into chunks so that a change moves only few entries. */
#include "base/check.h"
#include "sql/flow/cache.h"
#include <stdlib.h>

enum { CHUNK_ENTRIES_MAX = 256 };

static int compare_entries(const void *a, const void *b)
{
    return slice_cmp(sql_entry_key(*(struct sql_entry *const *)a),
                     sql_entry_key(*(struct sql_entry *const *)b));
}

void sql_entries_sort(struct sql_entries *entries)
{
    if (entries->n > 1)
        qsort(entries->v, entries->n, sizeof *entries->v, compare_entries);
}

struct place {
    int chunk, index;
};

/* Returns the place behind the last key that isn't greater than `key`, by a binary search for the chunk and
 * another within it. The index is 0 only if all keys are greater. */
static struct place find_place(const struct sql_key_order *o, struct slice key)
{
    struct place at = {0};

    for (int end = o->chunks.n; at.chunk + 1 < end;) {
        const int middle = (at.chunk + end) / 2;
        if (slice_cmp(sql_entry_key(o->chunks.v[middle].v[0]), key) <= 0)
            at.chunk = middle;
        else
            end = middle;
    }
    for (int end = o->chunks.n ? o->chunks.v[at.chunk].n : 0; at.index < end;) {
        const int middle = (at.index + end) / 2;
        if (slice_cmp(sql_entry_key(o->chunks.v[at.chunk].v[middle]), key) <= 0)
            at.index = middle + 1;
        else
            end = middle;
    }
    return at;
}

static void split_chunk(struct sql_key_order *o, struct heap *heap, int chunk)
{
    struct sql_entries *upper = vector_insert(heap, &o->chunks, chunk + 1);
    struct sql_entries *lower = upper - 1;

    for (int i = lower->n / 2; i < lower->n; i++)
        *vector_add(heap, upper) = lower->v[i];
    lower->n /= 2;
}

void sql_key_order_add(struct sql_key_order *o, struct heap *heap, struct sql_entry *entry)
{
    const struct place at = find_place(o, sql_entry_key(entry));

    if (o->chunks.n == 0)
        vector_add(heap, &o->chunks);

    struct sql_entries *chunk = &o->chunks.v[at.chunk];

    *vector_insert(heap, chunk, at.index) = entry;
    if (chunk->n == CHUNK_ENTRIES_MAX)
        split_chunk(o, heap, at.chunk);
}

void sql_key_order_remove(struct sql_key_order *o, struct heap *heap, struct sql_entry *entry)
{
    const struct place at = find_place(o, sql_entry_key(entry));

    ASSERT(at.index > 0);
    struct sql_entries *chunk = &o->chunks.v[at.chunk];
    ASSERT(chunk->v[at.index - 1] == entry);
    vector_remove(chunk, at.index - 1, 1);
    if (chunk->n == 0) {
        vector_drop(heap, chunk);
        vector_remove(&o->chunks, at.chunk, 1);
    }
}

struct sql_entry *sql_key_order_next(const struct sql_key_order *o, struct slice key)
{
    struct place at = find_place(o, key);

    if (o->chunks.n && at.index == o->chunks.v[at.chunk].n)
        at = (struct place){at.chunk + 1, 0};
    return at.chunk < o->chunks.n ? o->chunks.v[at.chunk].v[at.index] : NULL;
}

void sql_key_order_drop(struct sql_key_order *o, struct heap *heap)
{
    each (chunk, o->chunks)
        vector_drop(heap, chunk);
    vector_drop(heap, &o->chunks);
}
