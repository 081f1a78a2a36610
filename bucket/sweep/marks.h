/* Finds the objects that are needed, in bounded memory. Candidates are spared exactly. All others are remembered in a Bloom filter,
 * whose errors only let an object become a candidate at a later sweep. A page or catalog that many roots share is read once.
 *
 * Loop:   functions that return an error wait (store/bucket.h).
 * Memory: 32 bytes for each object and 16 for each page or catalog, but at most 32 MiB; and one point. */
#pragma once
#include "bucket/audit/filter.h"
#include "bucket/sweep/rules.h"

enum { SWEEP_FILTER_BYTES_MAX = 16 << 20 };

struct marks {
    struct bucket_call *call;
    struct candidates *candidates;
    struct object_filter needed;
    struct key_set {
        uint64_t *slots; /* 0: free */
        size_t n, capacity;
    } visited;
};
void marks_init(struct marks *m, struct bucket_call *c, struct candidates *candidates,
                int64_t expected_objects);
void marks_drop(struct marks *m);

enum err mark_tiers(struct marks *m, const struct image *image);
enum err mark_point(struct marks *m, const struct object_id *id, struct object_id *previous); /* or a draft */
