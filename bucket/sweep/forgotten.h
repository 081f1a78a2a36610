/* Finds tiered records that the metadata has forgotten, after it has gone back in time. Any catalog may be used for that, because each
 * has only committed records.
 *
 * Loop: these functions wait (store/bucket.h). Memory: from the arena. */
#pragma once
#include "bucket/format/catalog.h"

/* The catalog that a partition should get. */
struct forgotten_tier {
    struct uuid topic; /* the image may lack it */
    int32_t partition, last_epoch;
    int64_t start, end, bytes;
    int64_t known_start, known_end; /* by the image */
    struct object_ref catalog;
    struct object_ref older; /* has the records from `start` up to those of `catalog`; no object as a rule */
    struct object_id last_pack;
    bool has_forked; /* the image's catalog has other records at some of these offsets, so it must stay */
};
struct forgotten_tiers {
    VECTOR(struct forgotten_tier); /* by topic id and partition */
};

/* Reads all catalogs. Finds those that go further than the image's, or can replace one that is lost. If the image had forgotten all of a
 * tier, the leader has begun a new one at its local start. Then it also finds the records before that. */
enum err forgotten_tiers_find(struct bucket_call *c, const struct image *image, struct arena *a,
                              struct forgotten_tiers *out);
/* Writes one catalog for `older` and `catalog`, if there are two. */
enum err forgotten_tier_join(struct bucket_call *c, struct forgotten_tier *f);
/* Checks that the packs are there which the image doesn't know. */
enum err forgotten_tier_check(struct bucket_call *c, const struct forgotten_tier *f);
