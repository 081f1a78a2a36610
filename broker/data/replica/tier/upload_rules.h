/* What a leader has to do for a tiered partition. Pure, and it needs nothing from the bucket.
 *
 * 1. Closed segments are uploaded in their order, when they are below the last stable offset and remote.copy.lag.* allows it.
 * 2. retention.ms and retention.bytes apply to the runs in the bucket and then to the segments after them. No byte counts twice.
 * 3. An offset that neither the bucket nor the log has is a hole. Nothing is uploaded beyond it. Unless the log has deleted it on
 *    purpose, nothing expires either.
 * 4. The log's start becomes the tier's only if it is confirmed, and the bucket has nothing that this would drop.
 * 5. Each pack is a paid request, and each turn a record in the metadata. So a user has a budget of packs below SMALL_PACK_BYTES. Within the
 *    budget a run ends with its segment, and so expires no later than the segment would. Beyond it, small segments share a run or wait. */
#pragma once
#include "log/extents.h"
#include "metadata/kinds/tiers.h"

struct tier_facts {
    const struct log_config *settings;
    const struct image_tier *tier;  /* may be NULL */
    const struct extents *segments; /* from the one with the tier's end on */
    int64_t local_start;
    bool is_start_confirmed; /* the records before it were deleted on purpose */
    int64_t trusted_end;     /* the rows of the manifest below it don't rest on the word of one disk */
    int64_t hw, last_stable;
    int64_t now_ms; /* wall clock */
};

struct tier_plan {
    int64_t start; /* to tell the controller; -1: none. Then nothing else is due */
    bool has_hole;
    bool trims;          /* the catalog begins with a run that isn't needed */
    int64_t upload_end;  /* 0: no upload is due */
    int64_t lag_bytes;   /* of the segments up to there */
    int64_t local_bytes; /* at least this much follows the tier's end */
};
struct tier_plan tier_plan(const struct tier_facts *f);

/* For the oldest run or segment of a partition, which `later_bytes` follow. */
bool tier_has_expired(const struct log_config *settings, int64_t now_ms, int64_t max_timestamp,
                      int64_t later_bytes);

enum { SMALL_PACK_BYTES = 1 << 20 };
/* Rule 5: where the run ends that begins in the first of `segments`, with `upload_end` as in the plan. 0: the run must wait.
 * A small run is paid from *budget. */
int64_t tier_next_run_end(const struct log_config *settings, const struct extents *segments,
                          int64_t upload_end, int *budget);
