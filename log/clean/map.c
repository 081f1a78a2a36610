#include "log/clean/map.h"
#include "base/crypto/siphash.h"

enum { SLOTS_MIN = 2 };
/* The bitmap gets at most 1/32 of the memory. By default that is 4 MiB, for 33 million offsets. */
enum { BITMAP_SHARE = 32 };

/* ---- the table ---- */

void clean_map_open(struct clean_map *m, struct heap *h, int64_t from, int64_t upto, uint64_t bytes,
                    const uint64_t key[2])
{
    const uint64_t bits = min((uint64_t)(upto - from), bytes / BITMAP_SHARE * 8);
    const uint64_t bitmap_bytes = (bits + 7) / 8;
    const uint64_t slots_that_fit = (bytes - bitmap_bytes) / sizeof(struct clean_slot);

    *m = (struct clean_map){.heap = h,
                            .key = {key[0], key[1]},
                            .slots = heap_array(h, *m->slots, SLOTS_MIN),
                            .n_slots = SLOTS_MIN,
                            .n_slots_max = max(slots_that_fit, SLOTS_MIN),
                            .bitmap = heap_alloc(h, bitmap_bytes),
                            .bitmap_from = from,
                            .bitmap_upto = from + (int64_t)bits};
    m->n_max = m->n_slots_max * 9 / 10;
}

void clean_map_drop(struct clean_map *m)
{
    heap_free(m->heap, m->slots);
    heap_free(m->heap, m->bitmap);
    *m = (struct clean_map){.heap = m->heap};
}

/* Returns the slot at which the search for a key begins. The multiplication scales the hash to the table's
 * size without a division, and keeps the order of the keys when the table grows. */
static struct clean_slot *first_slot(const struct clean_map *m, const uint64_t hash[2])
{
    return &m->slots[(uint64_t)((unsigned __int128)hash[0] * m->n_slots >> 64)];
}

static bool has_hash(const struct clean_slot *s, const uint64_t hash[2])
{
    return s->hash[0] == hash[0] && s->hash[1] == hash[1];
}

/* Returns the key's slot, or the slot where it belongs. The table always has a free slot. While the table
 * grows, a slot whose key hasn't moved yet counts as free. */
static struct clean_slot *find_slot(const struct clean_map *m, const uint64_t hash[2])
{
    struct clean_slot *s = first_slot(m, hash);

    while (s->next > 0 && !has_hash(s, hash))
        s = s + 1 == m->slots + m->n_slots ? m->slots : s + 1;
    return s;
}

/* Doubles the table in place, because two tables wouldn't fit into the memory. */
static void grow_table(struct clean_map *m)
{
    const uint64_t n_old = m->n_slots;

    m->n_slots = min(2 * n_old, m->n_slots_max);
    m->slots = heap_resize(m->heap, m->slots, m->n_slots * sizeof(*m->slots));
    memset(m->slots + n_old, 0, (m->n_slots - n_old) * sizeof(*m->slots));
    /* A negative `next` says that the key has yet to move. */
    for (uint64_t i = 0; i < n_old; i++)
        m->slots[i].next = -m->slots[i].next;
    /* Each key changes places with the content of its new slot. If that slot had a key that has yet to move,
     * that key moves next. This is rare, because nearly all keys move up, and the highest go first. */
    for (uint64_t i = n_old; i-- > 0;)
        while (m->slots[i].next < 0) {
            const struct clean_slot moved = m->slots[i];
            struct clean_slot *to = find_slot(m, moved.hash);

            m->slots[i] = *to;
            *to = moved;
            to->next = -moved.next;
        }
}

static bool has_bit(const struct clean_map *m, int64_t offset)
{
    return offset >= m->bitmap_from && offset < m->bitmap_upto;
}

static void mark_outdated(struct clean_map *m, int64_t offset)
{
    const uint64_t bit = (uint64_t)(offset - m->bitmap_from);

    if (has_bit(m, offset))
        m->bitmap[bit / 8] |= (uint8_t)(1 << bit % 8);
}

/* Moves the queued keys into the table, and marks the offsets that they replace as outdated. All their slots
 * are prefetched first, so that the cache misses overlap. */
static void store_queued(struct clean_map *m)
{
    const struct clean_slot *end = m->queue + m->queued;

    m->queued = 0;
    for (const struct clean_slot *put = m->queue; put < end; put++) {
        __builtin_prefetch(first_slot(m, put->hash));
        __builtin_prefetch(first_slot(m, put->hash) + 1); /* a slot may lie in two cache lines */
    }
    for (const struct clean_slot *put = m->queue; put < end; put++) {
        struct clean_slot *s = find_slot(m, put->hash);

        if (put->next <= s->next) /* the table already has a later offset */
            continue;
        if (s->next)
            mark_outdated(m, s->next - 1);
        else
            m->n++;
        *s = *put;
        if (m->n > m->n_slots / 2 && m->n_slots < m->n_slots_max)
            grow_table(m);
    }
}

bool clean_map_put(struct clean_map *m, struct slice key, int64_t offset)
{
    struct clean_slot *put = &m->queue[m->queued];

    siphash_128(m->key, key, put->hash);
    if (m->n == m->n_max && !find_slot(m, put->hash)->next)
        return false;
    put->next = offset + 1;
    m->queued++;
    /* Near the limit, the queue is stored at once, so that the test above sees the true number of keys. */
    if (m->queued == CLEAN_MAP_QUEUE || m->n + m->queued >= m->n_max)
        store_queued(m);
    return true;
}

int64_t clean_map_get(struct clean_map *m, struct slice key)
{
    uint64_t hash[2];

    store_queued(m);
    siphash_128(m->key, key, hash);
    return find_slot(m, hash)->next - 1;
}

/* ---- the bitmap ---- */

int64_t clean_map_count_outdated(struct clean_map *m, int64_t first, int64_t last)
{
    int64_t n = 0;

    if (!has_bit(m, first) || !has_bit(m, last))
        return -1;
    if (m->queued > 0)
        store_queued(m);
    for (uint64_t bit = (uint64_t)(first - m->bitmap_from); bit <= (uint64_t)(last - m->bitmap_from); bit++)
        n += m->bitmap[bit / 8] >> bit % 8 & 1;
    return n;
}

void clean_map_drop_bitmap(struct clean_map *m)
{
    heap_free(m->heap, m->bitmap);
    m->bitmap = NULL;
    m->bitmap_upto = m->bitmap_from;
}
