/* The marking in a sweep: it finds the objects that are still needed, in bounded memory, by following all
 * references from the restore points and the tiered partitions.
 *
 * A "candidate" is an object that earlier sweeps have found unneeded (rules.h). A candidate that is needed
 * again is always recognized exactly. All other needed objects are remembered in a Bloom filter. An error of
 * that filter only makes an unneeded object become a candidate in a later sweep. A page or catalog that many
 * points share is read only once.
 *
 * Loop:   the functions that return an `enum err` block (store/bucket.h).
 * Memory: 32 bytes for each object and 16 for each page or catalog, but at most 32 MiB; and one restore
 *         point. */
#pragma once
#include "bucket/audit/filter.h"
#include "bucket/sweep/rules.h"

enum { SWEEP_FILTER_BYTES_MAX = 16 << 20 };

struct marking {
    struct bucket_call *call;
    struct candidates *candidates;
    struct object_filter needed;
    struct key_set {
        uint64_t *slots; /* a hash table; 0 is a free slot */
        size_t n, capacity;
    } visited;
};
void marking_init(struct marking *m, struct bucket_call *c, struct candidates *candidates,
                  int64_t expected_objects);
void marking_drop(struct marking *m);

/* Marks all objects of the tiered partitions in `image` as needed. */
enum err mark_tiers(struct marking *m, const struct image *image);
/* Marks all objects that the restore point or draft `id` refers to as needed, so that the garbage collection
 * keeps them. Sets *previous to the id of the earlier restore point that `id` continues. */
enum err mark_point(struct marking *m, const struct object_id *id, struct object_id *previous);
