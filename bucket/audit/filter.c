#include "bucket/audit/filter.h"
#include "base/containers/map.h"

enum { BYTES_PER_OBJECT = 32, OBJECTS_MIN = 2048 };

void object_filter_init(struct object_filter *f, struct bucket_call *c, int64_t expected_objects,
                        size_t bytes_max, int probes_max)
{
    const uint64_t objects = (uint64_t)max(expected_objects, OBJECTS_MIN);
    const size_t bytes = min(objects, bytes_max / BYTES_PER_OBJECT) * BYTES_PER_OBJECT;
    /* A Bloom filter is most exact when half of its bits are set. That takes ln 2, or about 2/3, probes for
     * each bit that the filter has per object. */
    const uint64_t best_probes = bytes * 8 / objects * 2 / 3;

    *f = (struct object_filter){.heap = c->heap,
                                .bits = heap_alloc(c->heap, bytes),
                                .n_bits = 8 * bytes,
                                .n_probes = (int)min(max(best_probes, 1), (uint64_t)probes_max)};
    io_random(bucket_io(c->bucket), &f->seed, sizeof(f->seed));
}

void object_filter_drop(struct object_filter *f)
{
    heap_free(f->heap, f->bits);
    f->bits = NULL;
}

/* Returns the position of a key's next bit in the filter. *state begins as the key's hash, and advances as a
 * linear congruential generator does. Multiplying by n_bits and keeping the upper half scales *state to the
 * filter's size without a division. */
static uint64_t next_bit(const struct object_filter *f, uint64_t *state)
{
    *state = *state * UINT64_C(6364136223846793005) + 1;
    return (uint64_t)((unsigned __int128)*state * f->n_bits >> 64);
}

void object_filter_add(struct object_filter *f, uint64_t key)
{
    uint64_t state = map_hash(f->seed, slice_of(&key, sizeof(key)));

    for (int i = 0; i < f->n_probes; i++) {
        const uint64_t bit = next_bit(f, &state);

        f->bits[bit / 8] |= (uint8_t)(1 << bit % 8);
    }
}

bool object_filter_may_have(const struct object_filter *f, uint64_t key)
{
    uint64_t state = map_hash(f->seed, slice_of(&key, sizeof(key)));

    for (int i = 0; i < f->n_probes; i++) {
        const uint64_t bit = next_bit(f, &state);

        if (!(f->bits[bit / 8] >> bit % 8 & 1))
            return false;
    }
    return true;
}
