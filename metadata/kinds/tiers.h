/* A partition's *tier* is what the metadata knows about that partition's records in tiered storage. The
 * records are in the bucket (S3), where an object called the *catalog* lists them. The metadata only refers
 * to the catalog, so the size of the metadata doesn't depend on the amount of tiered data.
 *
 * Always:
 * 1. A tier's partition exists. The tier is removed with its topic.
 * 2. 0 <= start <= end, and no size is negative.
 * 3. A tier has a catalog exactly if start < end. This module doesn't check whether the catalog can be
 *    decoded. */
#pragma once
#include "metadata/image.h"
#include "proto/records/TierRecord.h"

#define SETTING_TIERED "remote.storage.enable"
#define TIERED_POLICY_TEXT                                                                                   \
    "Remote log storage only supports topics with cleanup.policy=delete or cleanup.policy being an empty "   \
    "list."
enum { TIER_CATALOG_MAX = 128 };

struct image_tier {
    struct pval ref;
    uint8_t key[PARTITION_KEY_BYTES];
    struct uuid topic;
    int32_t index;
    int32_t last_epoch; /* the leader epoch of the last tiered batch; -1 if no records are tiered */
    /* True while `start` is still the offset at which the partition's log began when this struct was first
     * created. If the metadata has been rolled back to an earlier state, the bucket may still have records
     * before that offset. */
    bool is_first_start;
    /* The partition's log start offset, which applies to all replicas. The offset may lie inside a batch, and
     * may be higher than the first offset that is still stored in the bucket (S3). */
    int64_t start;
    int64_t end;   /* the bucket has the partition's records below this offset */
    int64_t bytes; /* the total size of the partition's batches in tiered storage */
    /* The reference to the catalog, which is the object that lists the tiered records: an encoded object_ref
     * (bucket/format/object.h). Empty if no records are tiered. */
    struct slice catalog;
    /* The highest timestamp of the tiered records. Together with oldest_end, oldest_bytes and
     * oldest_timestamp, it shows when retention must delete records, without a request to the bucket (S3). If
     * oldest_end is 0, all four fields are unknown. */
    int64_t max_timestamp;
    /* The end offset, size and highest timestamp of the partition's oldest run in tiered storage. A run is a
     * range of consecutive batches that are stored together in one object of the bucket. */
    int64_t oldest_end, oldest_bytes, oldest_timestamp;
};

/* Returns what the partition has in tiered storage, or NULL if the metadata has nothing about that. */
const struct image_tier *image_tier(const struct image *i, struct uuid topic, int32_t index);
IMAGE_WALK(tier, tiers) /* in the order of topic id and partition number */
/* Returns the metadata record that would create the tiered-storage state `t`. The record points into the
 * image. */
struct TierRecord tier_record(const struct image_tier *t);

/* Returns true if the topic has remote.storage.enable=true. While weir.version is below WEIR_VERSION_TIERS,
 * that setting means Kafka's tiered storage, which weir can't read. */
bool topic_asks_for_tiering(const struct image *i, struct slice topic);
/* Returns true if the topic uses weir's own tiered storage, and not Kafka's. */
bool topic_is_tiered(const struct image *i, struct slice topic);
