/* Decides what a leader has to do for a tiered partition: which segments to upload, and what has expired. The
 * functions are pure, and need nothing from the bucket. The "tier" is the range of offsets in the bucket. A
 * "pack" is an uploaded object, and a "run" is the batches in that object.
 *
 * 1. Closed segments are uploaded in their order, once they are below the last stable offset and
 *    remote.copy.lag.* allows it.
 * 2. retention.ms and retention.bytes apply to the runs in the bucket, and then to the local segments that
 *    follow the runs. No byte counts twice.
 * 3. An offset that neither the bucket nor the log has is a "hole". Nothing is uploaded beyond a hole. Unless
 *    the log has deleted the hole's records on purpose, nothing expires either.
 * 4. The log's start becomes the tier's start only if the records before it are known to have been deleted on
 *    purpose, and the bucket has nothing that this would drop.
 * 5. Each pack costs a paid request to the bucket, and each turn of uploading costs a record in the metadata.
 *    So each user has a budget of packs that are smaller than SMALL_PACK_BYTES. Within the budget, a run ends
 *    with its segment, and so expires no later than the segment would. Beyond the budget, small segments
 *    share a run, or wait. */
#pragma once
#include "log/extents.h"
#include "metadata/kinds/tiers.h"

struct tier_facts {
    const struct log_config *settings;
    /* The partition's tiered records according to the metadata; may be NULL. */
    const struct image_tier *tier;
    /* The log's segments, beginning with the segment in which the tiered records end. */
    const struct extents *segments;
    int64_t local_start;
    bool is_start_confirmed; /* true if the records before `local_start` were deleted on purpose */
    /* The records below this offset are verified, so they may be uploaded: there the log's manifest doesn't
     * just repeat what one disk says. */
    int64_t trusted_end;
    int64_t hw, last_stable;
    int64_t now_ms; /* by the wall clock */
};

struct tier_plan {
    /* A new start offset of the partition to tell the controller, or -1. While a new start offset is due, no
     * other work is planned. */
    int64_t start;
    bool has_hole;
    /* True if the oldest uploaded object is no longer needed, and should be removed from the list of tiered
     * records. */
    bool trims;
    int64_t upload_end;  /* the offset up to which segments are due for upload; 0 if no upload is due */
    int64_t lag_bytes;   /* the size of the segments that are due for upload */
    int64_t local_bytes; /* the log has at least this many bytes after the end of the tiered records */
};
struct tier_plan tier_plan(const struct tier_facts *f);

/* Returns true if retention has expired a partition's oldest uploaded object or oldest segment.
 * `max_timestamp` is the largest timestamp in that object or segment, and `later_bytes` is the size of all
 * records that follow it. */
bool tier_has_expired(const struct log_config *settings, int64_t now_ms, int64_t max_timestamp,
                      int64_t later_bytes);

enum { SMALL_PACK_BYTES = 1 << 20 };
/* Returns the offset at which the next object to upload (a run) ends. The object begins in the first of
 * `segments`, and segments are due for upload up to `upload_end`. An object below SMALL_PACK_BYTES is paid
 * from *budget, the number of small objects that the user may still upload. Returns 0 if the upload must wait
 * for a new budget (rule 5). */
int64_t tier_next_run_end(const struct log_config *settings, const struct extents *segments,
                          int64_t upload_end, int *budget);
