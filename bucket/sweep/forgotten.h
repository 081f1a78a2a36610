/* Finds tiered records that are in the bucket, but that the cluster's metadata no longer knows, because the
 * metadata has gone back in time (`weir bucket reattach`). It looks at all catalogs in the bucket, each of
 * which lists the tiered records of one partition. Any of them is safe to use, because every catalog has only
 * committed records.
 *
 * Loop:   these functions block (store/bucket.h).
 * Memory: results are allocated from the arena. */
#pragma once
#include "bucket/format/catalog.h"

/* A catalog (the object that lists one partition's tiered records) that was found in the bucket. The
 * partition should get this catalog in place of the catalog that the metadata names. */
struct forgotten_tier {
    struct uuid topic; /* the metadata may lack this topic */
    int32_t partition, last_epoch;
    int64_t start, end, bytes;
    int64_t known_start, known_end; /* the tiered offsets that the metadata knows */
    struct object_ref catalog;
    /* A second catalog (list of tiered records), for the records from the offset `start` up to the first
     * record of `catalog`. Usually there is none, and its id.kind is 0. */
    struct object_ref older;
    struct object_id last_pack;
    /* The catalog (list of tiered records) that the metadata names has other records at some of these
     * offsets, so that catalog must not be replaced. */
    bool has_forked;
};
struct forgotten_tiers {
    VECTOR(struct forgotten_tier); /* sorted by topic id and partition */
};

/* Finds tiered records that the metadata `image` has forgotten. It reads all catalogs (the objects that list
 * one partition's tiered records) in the bucket. It returns those that reach further than the catalog that
 * `image` names for the partition, or that can replace a missing or damaged catalog. If the metadata had
 * forgotten all tiered records of a partition, the leader has begun a new catalog at its local start offset.
 * The function then also finds the records before that offset (forgotten_tier.older). */
enum err forgotten_tiers_find(struct bucket_call *c, const struct image *image, struct arena *a,
                              struct forgotten_tiers *out);
/* If `f` has two catalogs (lists of tiered records), f->older and f->catalog, this uploads one catalog that
 * joins them, and sets f->catalog to the new catalog. Otherwise it does nothing. */
enum err forgotten_tier_join(struct bucket_call *c, struct forgotten_tier *f);
/* Checks that the bucket still has the records that f->catalog lists and that the metadata doesn't know yet.
 * Returns an error if an object with such records is missing. */
enum err forgotten_tier_check(struct bucket_call *c, const struct forgotten_tier *f);
