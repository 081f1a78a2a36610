/* Finds the objects that are needed, in bounded memory. Candidates are spared exactly. All others are remembered in a Bloom filter,
 * whose errors only let an object become a candidate at a later sweep. A page or catalog that many roots share is read once.
 *
 * Loop:   functions that return an error wait (store/bucket.h).
 * Memory: 64 bytes for each object and 16 for each page or catalog, but at most 48 MiB; and one point. */
#pragma once
#include "bucket/sweep/rules.h"

struct marks {
    struct bucket_call *call;
    struct candidates *candidates;
    uint8_t *filter, *listed; /* the needed objects, and those that exist */
    uint64_t filter_bits, seed;
    struct key_set {
        uint64_t *slots; /* 0: free */
        size_t n, capacity;
    } visited;
    bool seeks_missing;
    struct object_id unlisted;
};
void marks_init(struct marks *m, struct bucket_call *c, struct candidates *candidates,
                int64_t expected_objects);
void marks_drop(struct marks *m);

enum err mark_tiers(struct marks *m, const struct image *image);
enum err mark_point(struct marks *m, const struct object_id *id, struct object_id *previous); /* or a draft */
bool marks_may_have(const struct marks *m, uint64_t key);

/* After all marks, and a list of the bucket: E_NOENT if a tier or this point needs an object that is gone. It makes requests only if
 * some root does. The filter's errors may leave that to a later sweep. */
void marks_note_listed(struct marks *m, uint64_t key);
enum err marks_find_missing(struct marks *m, const struct image *image, const struct object_id *point);
