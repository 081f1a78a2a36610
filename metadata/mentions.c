#include "metadata/mentions.h"
#include "base/containers/map.h"

void mentions_init(struct mentions *t, struct arena *a, uint64_t seed, int max)
{
    uint32_t capacity = 2;

    /* At least half of the rows stay free, so a search is short, and always ends. */
    while (capacity < 2 * (uint32_t)max)
        capacity *= 2;
    *t = (struct mentions){.seed = seed, .mask = capacity - 1, .rows = arena_array(a, *t->rows, capacity)};
}

/* Returns the row that has the key, or else the free row in which the key belongs. */
static struct mention *find_row(const struct mentions *t, struct slice key)
{
    uint32_t at = (uint32_t)map_hash(t->seed, key) & t->mask;

    while (t->rows[at].used && !slice_eq(t->rows[at].key, key))
        at = (at + 1) & t->mask;
    return &t->rows[at];
}

void mentions_add(struct mentions *t, struct slice key)
{
    struct mention *row = find_row(t, key);

    row->key = key;
    row->used = true;
    row->count++;
}

int *mentions_find_count(const struct mentions *t, struct slice key)
{
    struct mention *row = find_row(t, key);

    return row->used ? &row->count : NULL;
}
