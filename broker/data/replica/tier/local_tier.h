/* Keeps the log of each replica in step with the partition's tier, which is the range of records that the
 * controller has committed as being in the bucket (metadata/kinds/tiers.h).
 *
 *              the tier's start          the log's start       the tier's end        the log's end
 *     deleted        │   only in the bucket     │      in both       │   only on the disks  │
 *
 * To "offload" records is to remove them from the disk while the bucket keeps them. A log's "past" is what
 * the log must still know of its offloaded records: their leader epochs and the producers' state
 * (log/past.h). The tier's catalog in the bucket has the past too.
 *
 * 1. Every replica deletes the records before the tier's start. Nothing else deletes tiered records.
 * 2. A replica offloads records only if it has just checked the bucket's copy itself (copy_check.h). Records
 *    that the bucket has lost are uploaded again, and stay on the disk until then. This holds for local
 *    retention, for rules 3 and 4, and for a leader whose replica is moved away.
 * 3. A replica whose log doesn't continue the tier restarts its log at the tier's end, with the past from the
 *    catalog. Until then the replica doesn't lead. A follower restarts its log only if the log is empty, or
 *    if its leader has offloaded the records that the follower lacks. So a restart of the broker costs a
 *    follower no local records. A replica that restarts its log can't wait until the bucket's losses are
 *    healed, so it saves its copy of lost records in a separate file. A follower waits only briefly for a
 *    bucket that is down. It then copies what the leader has on its disk, and gets its past later.
 * 4. A log that has a flaw below the tier's end offloads all records before that end, once it has read all of
 *    them back from the bucket. The flaws are: a missing past, damage that no other replica has repaired, and
 *    unverified batches that no other replica has any more.
 * 5. A log that starts after the tier's end stays as it is. In that case older metadata was restored, and the
 *    bucket has more than the metadata says.
 *
 * Only rules 2 to 4 need the bucket.
 *
 * Loop:   the partition's serving loop. The thread pool reads the bucket.
 * Memory: a small struct for each tiered partition, and a past while it is being installed in a log. */
#pragma once
#include "base/io.h"
#include "bucket/format/object.h"

struct partition;
struct serving_loop;

/* Creates the loop's state, and attaches it to owner->partitions (hooks.h), with which it stops. */
struct local_tiers *local_tiers_new(struct serving_loop *owner);
void local_tiers_drop(struct local_tiers *all);

/* Brings the replica's log in step with tiered storage in a later callback. Use it
 * where the partition's role and log must not change during the call. */
void local_tier_check_soon(struct partition *p);
/* Has this replica soon check all the partition's objects in tiered storage whose records the replica still
 * has on disk, and upload the missing objects again. Call it when the bucket lacks such an object. Calls that
 * follow each other closely cause only one check. */
void partition_recheck_tier(struct partition *p);

/* A catalog is the object in the bucket that lists a partition's tiered records. `current` is the last
 * catalog that this replica has committed as the leader, and `previous` is the catalog from which `current`
 * was made. */
struct catalog_succession {
    struct object_ref previous, current;
};
/* Returns the references to the last two versions of the object that lists the partition's tiered records
 * (the catalog), as this leader has committed them. Returns NULL if the partition has no tiered records. */
struct catalog_succession *local_tier_succession(struct partition *p);

/* Returns true if this replica can't tell yet where the leader epoch `epoch` ends. That offset is only in the
 * bucket, in the object that lists the tiered records (the catalog), which this replica hasn't read yet. */
bool local_tier_awaits_epoch(const struct partition *p, int32_t epoch);
/* Notes that no other replica can confirm the log's batches before `end`, so that the bucket replaces them
 * (rule 4). */
void local_tier_note_unverified(struct partition *p, int64_t end);
