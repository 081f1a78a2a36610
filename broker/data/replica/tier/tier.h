/* Tiered storage (KIP-405) of one partition, as the metadata describes it. The partition's "tier" is the
 * range of offsets whose records are in the bucket. partition_settings() says what the topic's settings
 * demand.
 *
 *     tier start          local start        tier end                 high watermark
 *         ├──────── the bucket ─┼────────────────┤
 *                               ├────────── this replica's log ─────────────┼───
 *
 * Loop:   the partition's serving loop.
 * Always: 1. The tier's start is the partition's start. DeleteRecords and retention first raise the tier's
 *            start in the metadata, and the replicas then follow the metadata.
 *         2. So a replica of a tiered topic deletes nothing while the metadata has no tier, and nothing at or
 *            above the tier's end. */
#pragma once
#include "metadata/kinds/tiers.h"

struct partition;

/* Returns the metadata about the partition's tiered records, which is valid until the loop's current callback
 * returns. Returns NULL if the topic isn't tiered, or if the leader hasn't told the controller the
 * partition's start offset yet. */
const struct image_tier *partition_tier(const struct partition *p);
/* Carries out DeleteRecords on the leader of a tiered topic: asks the controller to raise the partition's
 * start to `offset`. partition_start() rises when the controller has committed that. The bucket isn't needed
 * for this. */
void tier_delete_before(struct partition *p, int64_t offset);
/* Has a leader soon check whether the object with the tiered record `offset` is missing or damaged in the
 * bucket. If it is, the leader uploads the records again under new names, provided that any replica still has
 * them. Call it when that object seems to be missing or damaged. On a follower the function does nothing. */
void tier_suspect_loss(const struct partition *p, int64_t offset);
