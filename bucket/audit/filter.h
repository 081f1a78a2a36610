/* A Bloom filter that holds a set of the bucket's objects in bounded memory. It may claim to have an object
 * that nobody has added, but it never misses an object that was added. With the 3 million objects of a 20 TB
 * cluster and 16 MiB, fewer than one answer in a million is wrong. Each filter has its own random seed, so
 * the next filter is wrong about other objects. */
#pragma once
#include "bucket/format/object.h"

struct object_filter {
    struct heap *heap;
    uint8_t *bits;
    uint64_t n_bits, seed;
    int n_probes;
};

/* Creates an empty filter with 32 bytes for each expected object, but at most `bytes_max`. `probes_max`
 * limits the bits that are tested for each key. More probes make the filter more exact, and slower. */
void object_filter_init(struct object_filter *f, struct bucket_call *c, int64_t expected_objects,
                        size_t bytes_max, int probes_max);
void object_filter_drop(struct object_filter *f);
/* object_filter_add() adds an object to the filter, and object_filter_may_have() tests for an object. `key`
 * is the object's object_key(). */
void object_filter_add(struct object_filter *f, uint64_t key);
bool object_filter_may_have(const struct object_filter *f, uint64_t key);
