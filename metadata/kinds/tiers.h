/* What each partition has in tiered storage. The metadata only names a catalog in the bucket, so its size doesn't depend on the data's.
 *
 * Always: 1. the partition exists; its tier is removed with its topic
 *         2. 0 <= start <= end, and no size is negative
 *         3. there is a catalog exactly if start < end. Whether it can be decoded isn't checked here */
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
    int32_t last_epoch; /* of the last batch; -1: there is no catalog */
    /* `start` is where the log began when this tier did. If the metadata has gone back, the bucket may have the records before it. */
    bool is_first_start;
    /* The partition's start, for all replicas. It may be inside a batch, and above the catalog's start. */
    int64_t start;
    int64_t end;          /* the bucket has the records below it */
    int64_t bytes;        /* of the catalog's batches */
    struct slice catalog; /* an encoded object_ref (bucket/format/object.h); empty: none */
    /* These tell when retention is due, without a request to the bucket. All are unknown if oldest_end is 0. */
    int64_t max_timestamp;
    int64_t oldest_end, oldest_bytes, oldest_timestamp; /* of the catalog's first run */
};

const struct image_tier *image_tier(const struct image *i, struct uuid topic, int32_t index); /* or NULL */
IMAGE_WALK(tier, tiers)                                    /* by topic id and index */
struct TierRecord tier_record(const struct image_tier *t); /* lent by the image */

/* True if the topic has remote.storage.enable. Below WEIR_VERSION_TIERS, that is Kafka's tiered storage, which weir can't read. */
bool topic_asks_for_tiering(const struct image *i, struct slice topic);
bool topic_is_tiered(const struct image *i, struct slice topic); /* by weir */
