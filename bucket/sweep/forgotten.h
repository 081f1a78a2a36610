/* Finds tiered records that the metadata has forgotten, after it has gone back in time. Any catalog may be used for that, because each
 * has only committed records.
 *
 * Loop: these functions wait (store/bucket.h). Memory: from the arena. */
#pragma once
#include "bucket/format/catalog.h"

/* The newest catalog of a partition. */
struct forgotten_tier {
    struct uuid topic; /* the image may lack it */
    int32_t partition, last_epoch;
    int64_t start, end, bytes;
    int64_t known_end; /* by the image */
    struct object_ref catalog;
};
struct forgotten_tiers {
    VECTOR(struct forgotten_tier); /* by topic id and partition */
};

/* Reads all catalogs. Finds those that go further than the image's, or can replace one that is lost. */
enum err forgotten_tiers_find(struct bucket_call *c, const struct image *image, struct arena *a,
                              struct forgotten_tiers *out);
/* Checks that the packs beyond the known end are there. */
enum err forgotten_tier_check(struct bucket_call *c, const struct forgotten_tier *f);
