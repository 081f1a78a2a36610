#include "log/clean/map.h"
#include <endian.h>

enum { SLOTS_MIN = 2 };
enum { BITMAP_SHARE = 32 }; /* of the memory: by default 4 MiB, for 33 million offsets */

/* ---- the hash ---- */

static uint64_t rotl(uint64_t x, int by)
{
    return x << by | x >> (64 - by);
}

static inline void sip_round(uint64_t v[4])
{
    v[0] += v[1];
    v[1] = rotl(v[1], 13) ^ v[0];
    v[0] = rotl(v[0], 32);
    v[2] += v[3];
    v[3] = rotl(v[3], 16) ^ v[2];
    v[0] += v[3];
    v[3] = rotl(v[3], 21) ^ v[0];
    v[2] += v[1];
    v[1] = rotl(v[1], 17) ^ v[2];
    v[2] = rotl(v[2], 32);
}

static inline uint64_t sip_finish(uint64_t v[4])
{
    for (int i = 0; i < 4; i++)
        sip_round(v);
    return v[0] ^ v[1] ^ v[2] ^ v[3];
}

static uint64_t load_le(const uint8_t *p, size_t len)
{
    uint64_t v = 0;

    if (len == sizeof(v)) {
        memcpy(&v, p, sizeof(v));
        return le64toh(v);
    }
    for (size_t i = 0; i < len; i++)
        v |= (uint64_t)p[i] << (8 * i);
    return v;
}

void siphash_128(const uint64_t key[2], struct slice in, uint64_t out[2])
{
    uint64_t v[4] = {key[0] ^ 0x736f6d6570736575u, key[1] ^ 0x646f72616e646f6du ^ 0xee,
                     key[0] ^ 0x6c7967656e657261u, key[1] ^ 0x7465646279746573u};
    size_t whole = in.len & ~(size_t)7;

    for (size_t at = 0; at <= whole; at += 8) {
        uint64_t word =
            at < whole ? load_le(in.p + at, 8) : load_le(in.p + at, in.len - at) | (uint64_t)in.len << 56;
        v[3] ^= word;
        sip_round(v);
        sip_round(v);
        v[0] ^= word;
    }
    v[2] ^= 0xee;
    out[0] = sip_finish(v);
    v[1] ^= 0xdd;
    out[1] = sip_finish(v);
}

/* ---- the table ---- */

void clean_map_open(struct clean_map *m, struct heap *h, int64_t from, int64_t upto, uint64_t bytes,
                    const uint64_t key[2])
{
    const uint64_t offsets = (uint64_t)(upto - from), bits_max = bytes / BITMAP_SHARE * 8;
    const uint64_t bits = offsets < bits_max ? offsets : bits_max, bitmap_bytes = (bits + 7) / 8;
    const uint64_t fit = (bytes - bitmap_bytes) / sizeof(struct clean_slot);

    *m = (struct clean_map){.heap = h,
                            .key = {key[0], key[1]},
                            .slots = heap_alloc(h, SLOTS_MIN * sizeof(*m->slots)),
                            .n_slots = SLOTS_MIN,
                            .n_slots_max = fit > SLOTS_MIN ? fit : SLOTS_MIN,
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

static struct clean_slot *first_slot(const struct clean_map *m, const uint64_t hash[2])
{
    return &m->slots[(uint64_t)((unsigned __int128)hash[0] * m->n_slots >> 64)];
}

/* Returns the key's slot, or the slot where it belongs. The table always has a free slot. */
static struct clean_slot *find_slot(const struct clean_map *m, const uint64_t hash[2])
{
    struct clean_slot *s = first_slot(m, hash);

    while (s->next > 0 && (s->hash[0] != hash[0] || s->hash[1] != hash[1]))
        s = s + 1 == m->slots + m->n_slots ? m->slots : s + 1;
    return s;
}

/* It grows in place, because two tables wouldn't fit into the memory. A key that is in the way and hasn't moved yet moves next. That is
 * rare, because nearly all keys move up, and the highest go first. */
static void grow_table(struct clean_map *m)
{
    const uint64_t old = m->n_slots;

    m->n_slots = 2 * old < m->n_slots_max ? 2 * old : m->n_slots_max;
    m->slots = heap_resize(m->heap, m->slots, m->n_slots * sizeof(*m->slots));
    memset(m->slots + old, 0, (m->n_slots - old) * sizeof(*m->slots));
    for (uint64_t i = 0; i < old; i++)
        m->slots[i].next = -m->slots[i].next;
    for (uint64_t i = old; i-- > 0;)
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

        if (put->next <= s->next)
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
    if (++m->queued == CLEAN_MAP_QUEUE || m->n + m->queued >= m->n_max)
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
