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
#include "log/follow.h"

struct partition;
struct partitions;

struct local_tiers *local_tiers_new(struct partitions *ps);
void local_tiers_stop(struct local_tiers *all, struct msg *call);
void local_tiers_drop(struct local_tiers *all);

/* Brings the replica's log in step with tiered storage, for example by deleting the records before the start
 * of the tiered records. Call it when the metadata, the log or the log's damage may have changed, or when the
 * leader has confirmed that this log matches the leader's log. */
void local_tier_check(struct partition *p);
/* Brings the replica's log in step with tiered storage (local_tier_check()), but in a later callback. Use it
 * where the partition's role and log must not change during the call. */
void local_tier_check_soon(struct partition *p);
/* Cancels the replica's checks of tiered storage, and frees their state. Call it before the partition is
 * freed. */
void local_tier_forget(struct partition *p);

/* Returns the offset up to which retention may remove local segments, because the bucket's copy was just
 * checked (rule 2). If retention would remove more, starts another check of the bucket, after which retention
 * runs again. */
int64_t local_tier_retention_end(struct partition *p);
/* Returns true while a reassignment that will delete this leader's replica must not finish: the bucket isn't
 * checked yet, or lacks tiered records that this log still has (rule 2). Starts the check of the bucket if
 * needed. */
bool local_tier_delays_move(struct partition *p);

/* A catalog is the object in the bucket that lists a partition's tiered records. `current` is the last
 * catalog that this replica has committed as the leader, and `previous` is the catalog from which `current`
 * was made. */
struct catalog_succession {
    struct object_ref previous, current;
};
/* Returns the references to the last two versions of the object that lists the partition's tiered records
 * (the catalog), as this leader has committed them. Returns NULL if the partition has no tiered records. */
struct catalog_succession *local_tier_succession(struct partition *p);

/* Returns true if the replica must neither lead nor follow yet, because its log doesn't continue the tiered
 * records, and must first be emptied and begin anew at their end (rule 3). When that wait ends,
 * partition_apply_metadata() is called. */
bool local_tier_holds_back(struct partition *p);
/* For a follower whose next record the leader has only in tiered storage, so that the follower's log must
 * begin anew at the end of the tiered records. That needs the leader epochs and the producers' state of the
 * tiered records (their "past"), which this function asks for. Returns true if the follower should keep
 * waiting, because newer metadata or the bucket may still supply that state. */
bool local_tier_awaits_past(struct partition *p);
void local_tier_describe_source(const struct partition *p, struct follow_source *source);

/* ---- rule 4: the bucket repairs a log ---- */
/* Returns true if the log's first damage lies among the tiered records, so that the bucket may repair it. */
bool local_tier_may_repair(const struct partition *p);
/* Returns true if this replica can't tell yet where the leader epoch `epoch` ends. That offset is only in the
 * bucket, in the object that lists the tiered records (the catalog), which this replica hasn't read yet. */
bool local_tier_awaits_epoch(const struct partition *p, int32_t epoch);
/* Returns true if the log lacks the leader epochs and the producers' state (log/past.h) of the records that
 * are only in tiered storage, and the bucket may still supply that state. */
bool local_tier_expects_past(const struct partition *p);
/* Returns true if the batch must not be appended yet, because it may be a duplicate. The log lacks the
 * producers' state of the records that are only in tiered storage, and waits for that state from the bucket.
 * The missing state may include the batch's producer. */
bool local_tier_may_hide_duplicate(const struct partition *p, struct slice batch);
void local_tier_note_unverified(struct partition *p, int64_t end);
