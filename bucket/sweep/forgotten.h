/* Finds tiered records that are in the bucket, but that the cluster's metadata no longer knows, because the
 * metadata has gone back in time (`weir bucket reattach`). It looks at all catalogs in the bucket, each of
 * which lists the tiered records of one partition. Any of them is safe to use, because every catalog has only
 * committed records.
 *
 * Loop:   these functions block (store/bucket.h).
 * Memory: results are allocated from the arena. */
#pragma once
#include "bucket/format/catalog.h"

/* A catalog of tiered records that was found in the bucket, and that its partition should get in place of the
 * catalog in the metadata. */
struct forgotten_tier {
    struct uuid topic; /* the metadata may lack this topic */
    int32_t partition, last_epoch;
    int64_t start, end, bytes;
    int64_t known_start, known_end; /* the tiered offsets that the metadata knows */
    struct object_ref catalog;
    /* A second catalog, with the records from `start` up to the first record of `catalog`. Usually "no
     * object". */
    struct object_ref older;
    struct object_id last_pack;
    /* The metadata's catalog has different records at some of these offsets, so the metadata's catalog must
     * not be replaced. */
    bool has_forked;
};
struct forgotten_tiers {
    VECTOR(struct forgotten_tier); /* sorted by topic id and partition */
};

/* Reads all catalogs in the bucket. Finds those that reach further than the partition's catalog in the
 * metadata `image`, or that can replace a lost catalog. If the metadata had forgotten all tiered records of a
 * partition, the leader has begun a new catalog at its local start offset. The function then also finds the
 * records before that offset (forgotten_tier.older). */
enum err forgotten_tiers_find(struct bucket_call *c, const struct image *image, struct arena *a,
                              struct forgotten_tiers *out);
/* If `f` has two catalogs, f->older and f->catalog, this uploads one catalog that joins them, and sets
 * f->catalog to it. Otherwise it does nothing. */
enum err forgotten_tier_join(struct bucket_call *c, struct forgotten_tier *f);
/* Checks that the bucket has the packs for those offsets of f->catalog that the metadata doesn't know yet. */
enum err forgotten_tier_check(struct bucket_call *c, const struct forgotten_tier *f);
