#include "base/containers/map.h"
#include "base/check.h"
#include "base/crypto/siphash.h"

enum { CAPACITY_MIN = 8 };

/* When the sequence numbers exceed this, the next compaction renumbers the rows from 0. That happens once in
 * two billion new keys, and an iteration in progress may then miss rows. */
#define SEQUENCE_MAX (UINT32_MAX / 2)

/* SipHash needs a key of 128 bits. The second half is derived from the seed, which is secret enough for a
 * hash table. */
uint64_t map_hash(uint64_t seed, struct slice key)
{
    return siphash_64((const uint64_t[]){seed, seed * 0x9e3779b97f4a7c15u + 1}, key);
}

void map_init(struct map *m, struct heap *h, uint64_t seed)
{
    *m = (struct map){.heap = h, .seed = seed};
}

void map_drop(struct map *m)
{
    heap_free(m->heap, m->rows);
    heap_free(m->heap, m->index);
    map_init(m, m->heap, m->seed);
}

/* Adds a row to the index, in the first slot that is free or belongs to a removed row. If the slots of
 * removed rows weren't reused, adding and removing one key again and again would make its search ever
 * longer. */
static void index_add(struct map *m, uint32_t row)
{
    uint32_t i = m->rows[row].hash & m->index_mask;

    while (m->index[i] && m->rows[m->index[i] - 1].value)
        i = (i + 1) & m->index_mask;
    m->index[i] = row + 1;
}

/* Squeezes out the removed rows, makes room for at least half as many rows again, and rebuilds the index. The
 * index has twice as many slots as there can be rows, so a search always ends at a free slot. */
static void compact_and_reindex(struct map *m)
{
    uint32_t capacity = CAPACITY_MIN;
    uint32_t n = 0;

    ASSERT(m->count < UINT32_MAX / 4);
    while (capacity < m->count + m->count / 2 + 1)
        capacity *= 2;
    for (uint32_t i = 0; i < m->n_rows; i++)
        if (m->rows[i].value)
            m->rows[n++] = m->rows[i];
    ASSERT(n == m->count);
    if (m->sequence > SEQUENCE_MAX) {
        for (uint32_t i = 0; i < n; i++)
            m->rows[i].sequence = i;
        m->sequence = n;
    }
    if (capacity != m->rows_capacity) {
        heap_free(m->heap, m->index);
        m->index = heap_array(m->heap, *m->index, 2 * (size_t)capacity);
        m->rows = heap_resize(m->heap, m->rows, capacity * sizeof(m->rows[0]));
    } else {
        memset(m->index, 0, 2 * (size_t)capacity * sizeof(m->index[0]));
    }
    m->rows_capacity = capacity;
    m->index_mask = 2 * capacity - 1;
    m->n_rows = n;
    m->first = 0;
    for (uint32_t i = 0; i < n; i++)
        index_add(m, i);
}

/* Returns the row with this key, or NULL. A removed row stays in the index until the next compaction, so that
 * the search goes on to the rows behind it. */
static struct map_row *find_row(const struct map *m, struct slice key, uint32_t hash)
{
    if (!m->index)
        return NULL;
    for (uint32_t i = hash & m->index_mask; m->index[i]; i = (i + 1) & m->index_mask) {
        struct map_row *r = &m->rows[m->index[i] - 1];
        if (r->hash == hash && r->value && slice_eq(r->key, key))
            return r;
    }
    return NULL;
}

void *map_get(const struct map *m, struct slice key)
{
    if (m->count == 0)
        return NULL;
    struct map_row *r = find_row(m, key, (uint32_t)map_hash(m->seed, key));
    return r ? r->value : NULL;
}

void *map_put(struct map *m, struct slice key, void *value)
{
    uint32_t hash = (uint32_t)map_hash(m->seed, key);
    struct map_row *r = find_row(m, key, hash);

    ASSERT(value != NULL);
    if (r) {
        void *old = r->value;
        r->key = key;
        r->value = value;
        return old;
    }
    if (m->n_rows == m->rows_capacity)
        compact_and_reindex(m);
    m->rows[m->n_rows] =
        (struct map_row){.key = key, .value = value, .hash = hash, .sequence = m->sequence++};
    index_add(m, m->n_rows++);
    m->count++;
    return NULL;
}

void *map_remove(struct map *m, struct slice key)
{
    struct map_row *r = m->count ? find_row(m, key, (uint32_t)map_hash(m->seed, key)) : NULL;

    if (!r)
        return NULL;
    void *old = r->value;
    r->value = NULL;
    r->key = SLICE_NULL;
    m->count--;
    while (m->first < m->n_rows && !m->rows[m->first].value)
        m->first++;
    return old;
}

/* Returns the first row whose sequence number is at least `sequence`. If no removed rows were squeezed out
 * from the middle, the sequence numbers have no gaps, and `guess` saves the binary search. */
static uint32_t first_row_from_sequence(const struct map *m, uint32_t sequence)
{
    uint32_t low = 0;
    uint32_t high = m->n_rows;

    if (m->first == high || sequence <= m->rows[m->first].sequence)
        return m->first;
    uint32_t guess = sequence - m->rows[0].sequence;
    if (guess < high && m->rows[guess].sequence == sequence)
        return guess;
    while (low < high) {
        uint32_t mid = low + (high - low) / 2;
        if (m->rows[mid].sequence < sequence)
            low = mid + 1;
        else
            high = mid;
    }
    return low;
}

void *map_next(const struct map *m, uint32_t *at)
{
    for (uint32_t i = first_row_from_sequence(m, *at); i < m->n_rows; i++) {
        if (m->rows[i].value) {
            *at = m->rows[i].sequence + 1;
            return m->rows[i].value;
        }
    }
    return NULL;
}
