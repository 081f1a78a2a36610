/* What a replica may do while its log has a flaw. There are three flaws: the log is damaged, it is unverified
 * (no manifest proves it complete), or it lacks its "past", which is the leader epochs and the producers of
 * the records that are only in the bucket (log/past.h).
 *
 * The core doesn't mend flaws. repair/ does that with the other replicas, and tier/ with the bucket. These
 * two publish their progress in the structs below, to which the partition points. The functions here read
 * only these structs, the log and the metadata. For a log without a flaw, they hold nothing back.
 *
 * Loop: the partition's serving loop. No function here changes the log. */
#pragma once
#include "broker/data/replica/partitions.h"
#include "broker/node/reports.h"

enum repair_state {
    REPAIR_NONE,    /* the replica isn't damaged */
    REPAIR_RUNNING, /* the repair is running, or waits for its turn */
    REPAIR_WAITING, /* the last attempt has failed, or couldn't ask every replica, and will be repeated */
    REPAIR_IMPOSSIBLE, /* every other replica has answered, and together they can't replace the damaged segments */
};

/* Says whether other replicas have more trustworthy ("better") logs than this unverified log, and what that
 * means for the consumers and followers that read this log meanwhile. */
struct better_logs {
    bool is_known; /* true if all running replicas have answered */
    /* True if another replica's more trustworthy log has all committed records, so that consumers should wait
     * until that log has replaced this log. */
    bool is_at_hand;
    bool may_take_over; /* true if a replica with a more trustworthy log could lead now */
    /* No follower may copy past a gap that this log has before this offset, because another replica may have
     * the missing records. Normally this is the end of the longest of the more trustworthy logs. It is
     * INT64_MAX while a replica's answer is still awaited. */
    int64_t end;
};

/* What repair/ publishes about a replica, as long as it works on that replica. */
struct repair_status {
    enum repair_state state;
    int64_t found_ms;             /* when the damage was found */
    enum replica_damage reported; /* the last report to the controller */
    /* Whether that report is known to have arrived. This is the only field that the core changes. */
    enum { REPORT_NEW, REPORT_AWAITED, REPORT_DELIVERED } delivery;
    /* The highest offset at which damage has blocked a follower's fetch, or 0 if no fetch was ever blocked. Only
     * the newest leader epoch with such a fetch counts. */
    struct {
        int32_t leader_epoch;
        int64_t offset;
    } blocked;

    /* The remaining fields are for an unverified log. */
    /* True if the log is scanned, and the running replicas have had time to reveal holes in it. */
    bool may_be_followed;
    int64_t epoch_began_ms;    /* when the current leader epoch began; readers have waited since then */
    struct better_logs better; /* as the last attempt in that epoch has found them */
};

/* What tier/ publishes about a replica of a tiered partition. */
struct tier_status {
    bool lacks_objects; /* true if the last check has found an object missing in the bucket */
};

/* ---- what may still be mended ---- */

/* Returns the state of the repair of the replica's damaged records. log_damage() has the damaged offsets. */
enum repair_state partition_repair_state(const struct partition *p);
/* Returns true if `tier`, which may be NULL, has records, and the log's records below its end are known to be
 * those in the bucket. */
bool partition_matches_tier(const struct partition *p, const struct image_tier *tier);
/* Returns true if the log's first damage lies among the tiered records, so that the bucket may repair it. */
bool partition_bucket_may_repair(const struct partition *p);
/* Returns true if the log lacks the leader epochs and the producers' state (log/past.h) of the records that
 * are only in tiered storage, and the bucket may still supply that state. */
bool partition_expects_past(const struct partition *p);

/* ---- a leader's producers ---- */

/* Returns true if the batch must not be appended yet, because its sequence can't be checked: the producer's
 * last batch may be among the damaged records, or in the missing past. */
bool partition_may_hide_duplicate(const struct partition *p, struct slice batch);
/* Returns true if a batch that seems out of order may be the retry of a batch that the log can't see now. The
 * log may know a producer's last batch, while an earlier batch is damaged or only in the bucket. Such a retry
 * must wait too: after OUT_OF_ORDER_SEQUENCE_NUMBER, the producer would send the records again in a new
 * epoch. */
bool partition_may_hide_original(const struct partition *p, struct slice batch);

/* ---- the readers and followers of an unverified log ---- */

/* Returns true if compaction may have removed records from the log. */
bool partition_may_be_compacted(const struct partitions *ps, const struct partition *p);
/* Returns true while followers must not truncate their logs to match this leader's log. That is so while this
 * log is unverified (no manifest proves it complete), and a scan of the log or a comparison with the running
 * replicas may still reveal damage in it. The leader doesn't wait for replicas that are down, because the
 * partition may need its followers to accept writes. */
bool partition_holds_back_followers(const struct partition *p);
/* Returns true while consumers and coordinators must wait before they read this compacted log. The log is
 * unverified (no manifest proves it complete), and a more trustworthy replica's log is
 * about to replace it. Readers wait at most log.verification.max.wait.ms to learn whether such a log exists,
 * and don't wait for a broker that is down. */
bool partition_holds_back_readers(const struct partition *p);

/* ---- the report to the controller ---- */

/* Returns true if the replica has reported a problem, and the report may not have reached the controller
 * yet. */
bool partition_has_pending_report(const struct partition *p);
/* Completes `call` when this broker's reports of problems so far have reached the controller, or with an
 * error in *result. */
void partition_await_report(struct partitions *ps, struct partition *p, enum err *result, struct msg *call);
/* Notes that the controller has received the replica's report of damage, so that
 * partition_has_pending_report() becomes false. Call it when the wait of partition_await_report() has
 * succeeded. A report that was made after that wait began stays pending. */
void partition_on_report_delivered(struct partition *p);
