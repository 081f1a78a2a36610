/* A set of objects in bounded memory: a Bloom filter. It may claim to have an object that nobody has added, but never the reverse.
 * With the 3 million objects of a 20 TB cluster and 16 MiB, fewer than one answer in a million is wrong. Each filter has another seed,
 * so the next filter makes other errors. */
#pragma once
#include "bucket/format/object.h"

struct object_filter {
    struct heap *heap;
    uint8_t *bits;
    uint64_t n_bits, seed;
    int n_probes;
};

/* It takes 32 bytes for each expected object, but at most `bytes_max`. More probes make it more exact, and slower. */
void object_filter_init(struct object_filter *f, struct bucket_call *c, int64_t expected_objects,
                        size_t bytes_max, int probes_max);
void object_filter_drop(struct object_filter *f);
/* The keys are those of object_key(). */
void object_filter_add(struct object_filter *f, uint64_t key);
bool object_filter_may_have(const struct object_filter *f, uint64_t key);
