/* A partition's tiered storage, as the metadata has it. partition_settings() has what its topic's settings say.
 *
 *     tier start          local start        tier end                 high watermark
 *         ├──────── the bucket ─┼────────────────┤
 *                               ├────────── this replica's log ─────────────┼───
 *
 * Loop:   the partition's.
 * Always: 1. The tier's start is the partition's. DeleteRecords and retention raise it first, and the replicas follow the metadata.
 *         2. So a replica of a tiered topic deletes nothing while there is no tier, and nothing at or above the tier's end. */
#pragma once
#include "metadata/kinds/tiers.h"

struct partition;

/* Valid until the callback returns. NULL: the topic isn't tiered, or the leader has yet to tell the controller its start. */
const struct image_tier *partition_tier(const struct partition *p);
/* DeleteRecords, on the leader of a tiered topic. partition_start() rises when the controller has committed it. It needs no bucket. */
void tier_delete_before(struct partition *p, int64_t offset);
/* The bucket seems to have lost the object with this offset. A leader looks again soon, and uploads the records under new names if any
 * replica has them. On a follower it does nothing. */
void tier_suspect_loss(const struct partition *p, int64_t offset);
