/* Keeps the log of each replica in step with what the controller has committed as tiered (metadata/kinds/tiers.h).
 *
 *              the tier's start          the log's start       the tier's end        the log's end
 *     deleted        │   only in the bucket     │      in both       │   only on the disks  │
 *
 * 1. Every replica deletes the records before the tier's start. Nothing else deletes tiered records.
 * 2. A replica drops tiered records only if it has just checked the bucket's copy itself (copy_check.h). What the bucket has lost is uploaded
 *    again, and stays on the disk until then. This holds for local retention (log/past.h), for rules 3 and 4, and for a leader that moves away.
 * 3. A replica whose log doesn't continue the tier starts anew at the tier's end, with the past from the catalog. Until then it doesn't lead.
 *    A follower does so only if it is empty, or its leader has offloaded what it lacks. So a restart costs it no local records.
 *    It can't wait for a loss to heal, so it sets aside its copy of lost records.
 *    It waits only briefly for a bucket that is down. It then copies what the leader has on its disk, and gets its past later.
 * 4. A log that is flawed below the tier's end offloads all before that end, once it has read all of it back from the bucket. Flaws are a
 *    missing past, damage that no other replica has repaired, and unverified batches that no other replica has any more.
 * 5. A log that starts after the tier's end stays as it is. The metadata was put back, and the bucket has more than it says.
 *
 * Only rules 2 to 4 need the bucket.
 *
 * Loop:   the partition's. The pool reads the bucket.
 * Memory: a small struct for each tiered partition, and a past while it is installed. */
#pragma once
#include "base/io.h"
#include "bucket/format/object.h"
#include "log/follow.h"

struct partition;
struct partitions;

struct local_tiers *local_tiers_new(struct partitions *ps);
void local_tiers_stop(struct local_tiers *all, struct msg *call);
void local_tiers_drop(struct local_tiers *all);

/* Call it when the metadata, the log, its damage or its agreement with the leader may have changed. */
void local_tier_check(struct partition *p);
/* For callers that can't have the role or the log change now. */
void local_tier_check_soon(struct partition *p);
void local_tier_forget(struct partition *p); /* before the partition is freed */

/* Rule 2: retention may remove the segments up to this offset. If it wants more, the bucket is checked, and retention runs again. */
int64_t local_tier_retention_end(struct partition *p);
/* Rule 2, on a leader whose replica a reassignment will delete: true while the move must not end. */
bool local_tier_delays_move(struct partition *p);

/* The last catalog that this replica has committed as the leader, and the one from which that was made. */
struct catalog_succession {
    struct object_ref previous, current;
};
struct catalog_succession *local_tier_succession(struct partition *p); /* NULL: it has no tier */

/* Rule 3: true if the replica must neither lead nor follow yet. partition_apply_metadata() is called when that ends. */
bool local_tier_holds_back(struct partition *p);
/* The leader has offloaded the follower's next record. True if a newer image or the bucket may still give it a past. */
bool local_tier_awaits_past(struct partition *p);
void local_tier_describe_source(const struct partition *p, struct follow_source *source);

/* Rule 4. */
bool local_tier_may_repair(const struct partition *p);                  /* its first damage */
bool local_tier_awaits_epoch(const struct partition *p, int32_t epoch); /* only the catalog has its end */
bool local_tier_expects_past(const struct partition *p); /* it is missing, and the bucket may have it */
/* True if the batch must wait for a missing past, which may know its producer. */
bool local_tier_may_hide_duplicate(const struct partition *p, struct slice batch);
void local_tier_note_unverified(struct partition *p, int64_t end);
