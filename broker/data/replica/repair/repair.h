/* Heals the replicas of one serving loop whose logs are damaged or unverified, with the help of the other
 * replicas. A log is damaged if it can't serve some of its records; the damaged segments are then replaced. A
 * log is unverified if no manifest proves it complete; the log is then either "believed", which means
 * accepted as complete, or copied from another replica. Both states are reported to the controller, which
 * then prefers other replicas as leaders.
 *
 * An attempt to heal a replica that doesn't succeed is repeated after a back-off, or
 * at once when the partition's metadata changes or more damage is found.
 *
 *     repair.c           chooses the replica for the next attempt, and reports to the controller
 *     repair_attempt.h   runs one attempt
 *     repair_rules.h     decides how a damaged segment is repaired, and says why that is safe
 *     unverified.h       runs the attempt for an unverified log, as unverified_rules.h decides
 *     replica_reader.h   sends an attempt's requests to the other replicas
 *
 * Loop:   the partitions' serving loop.
 * Memory: a small struct for each damaged or unverified replica, and one attempt for each of three queues. */
#pragma once
#include "base/io.h"
#include "broker/data/replica/repair/repair_rules.h"
#include "log/read.h"

struct partition;
struct partitions;
struct repairer;

enum repair_state {
    REPAIR_NONE,    /* the replica isn't damaged */
    REPAIR_RUNNING, /* the repair is running, or waits for its turn */
    REPAIR_WAITING, /* the last attempt has failed, or couldn't ask every replica, and will be repeated */
    REPAIR_IMPOSSIBLE, /* every other replica has answered, and together they can't replace the damaged segments */
};

/* Returns the state of the repair of the replica's damaged records. log_damage() has the damaged offsets. */
enum repair_state partition_repair_state(const struct partition *p);
/* Returns true while the repair of this damaged replica may still find records. That holds until a whole
 * attempt has brought no progress, and holds again when the replica's damage or metadata changes. A destroyed
 * batch header hides the good batches behind it, which the repair may uncover. So while this function returns
 * true, no other replica treats these records as lost for good. An attempt never waits for another replica's
 * repair, so two replicas never wait for each other. */
bool partition_is_repairing(const struct partition *p);
/* Turns the error of a read into the error for a consumer. Damage normally becomes E_KAFKA_STORAGE_ERROR,
 * after which clients retry and find the next leader. E_CORRUPT_MESSAGE reaches the application, so a
 * consumer gets it only if committed records are damaged, and no repair is possible. */
enum err partition_error_for_consumer(const struct partition *p, enum err err);
/* Returns how often new damage was found in the replicas of this event loop. */
uint64_t partitions_damage_found(const struct partitions *ps);
/* On a leader, gives up the damaged offsets within `range` as lost. The repair asks the other replicas once
 * more, and then puts empty batches in place of the offsets that are still damaged. In a compacted log, the
 * repair now accepts another replica's batches even if a deleted key could come back. The repair has ended
 * when log_damage() no longer has these offsets.
 *
 * Returns E_INVALID_REQUEST if none of these offsets is damaged, and E_BUSY while the state is
 * REPAIR_RUNNING. */
enum err partition_skip_damage(struct partitions *ps, struct partition *p, struct offset_range range);
/* Notes on a leader that a follower's fetch has met damaged records at `offset`, so that the follower can't
 * catch up. If these records aren't committed, the leader reports that to the controller, and may give up its
 * leadership. */
void partition_blocks_follower(struct partitions *ps, struct partition *p, int32_t follower, int64_t offset);

/* ---- for the readers of an unverified log ---- */

/* Returns true while consumers and coordinators must wait before they read this compacted log. The log is
 * unverified (no manifest proves it complete), and a more trustworthy replica's log (unverified_rules.h) is
 * about to replace it. Readers wait at most log.verification.max.wait.ms to learn whether such a log exists,
 * and don't wait for a broker that is down. */
bool partition_holds_back_readers(const struct partition *p);
/* Returns how often missing records were found in the log, or a copy from another replica has replaced the
 * log. If the count rises, what was read from the log before may be wrong or incomplete. */
uint32_t partition_corrections(const struct partition *p);
bool partition_may_be_corrected(const struct partition *p);

/* ---- for a replica from which other replicas copy ---- */

/* Returns true while followers must not truncate their logs to match this leader's log. That is so while this
 * log is unverified (no manifest proves it complete), and a scan of the log or a comparison with the running
 * replicas may still reveal damage in it. The leader doesn't wait for replicas that are down, because the
 * partition may need its followers to accept writes. */
bool partition_holds_back_followers(const struct partition *p);
/* Returns true if this leader must not serve `offset` to a follower yet. The leader's log is unverified (no
 * manifest proves it complete), and may lack records there that a more trustworthy replica has. A follower
 * that copied the gap would record it in its own manifest as correct, and so hide the loss. Of the more
 * trustworthy replicas, the replica with the longest log never has to wait, so that this leader can
 * afterwards copy that replica's log. */
bool partition_withholds_offset(const struct partition *p, int64_t offset);
/* Returns the purge offset to tell followers: the offset from which on compaction has removed no tombstone or
 * marker. A log without a manifest doesn't know what it has purged. Such a log reports no purge, because
 * otherwise a verified follower would conclude that its own log has missed tombstones. */
int64_t partition_purged_below_for_followers(const struct partition *p);
/* Returns true for the leader, and for a follower whose log the leader has found to match its own, as far as
 * the follower's log reaches. */
bool partition_agrees_with_leader(const struct partition *p);
struct replica_facts partition_facts(const struct partitions *ps, const struct partition *p);
/* Keeps compaction of the log from beginning for longer than a repair's back-off, so that another replica can
 * copy the log. */
void partition_hold_compaction(struct partitions *ps, struct partition *p);

/* ---- for the other files of replica/ ---- */

/* Returns the time since the replica's damage was found. */
int64_t partition_damage_age_ms(const struct partitions *ps, const struct partition *p);
/* Returns true if `replica` is in the ISR or the ELR. Such a replica lacks only uncommitted records, so it
 * can take over from a leader whose damage keeps it from catching up. */
bool partition_may_hand_over_to(const struct partitions *ps, const struct partition *p, int32_t replica);
struct repairer *repairer_new(struct partitions *ps);
/* Starts or updates the repair of the replica, if its log is damaged or unverified. Call it when log_damage()
 * has grown (`has_grown`) or may have changed, and when the log was loaded or scanned. */
void repair_check(struct partitions *ps, struct partition *p, bool has_grown);
/* Has the repair try again at once. Call it when the partition's metadata has changed. */
void repair_retry(struct partitions *ps, struct partition *p);
/* Has this follower ask the leader to check a batch, so that the leader finds the damage on its own disk.
 * Call it when the leader has sent a batch with a wrong CRC. */
void repair_alert_leader(struct partitions *ps, struct partition *p);
/* Returns true if the replica has reported a problem, and the report may not have reached the controller
 * yet. */
bool repair_has_pending_report(const struct partition *p);
void repair_await_report(struct partitions *ps, struct partition *p, enum err *result, struct msg *call);
/* Notes that the controller has received the replica's report of damage, so that repair_has_pending_report()
 * becomes false. Call it when the wait of repair_await_report() has succeeded. A report that was made after
 * that wait began stays pending. */
void repair_on_report_delivered(struct partition *p);
/* Ends any repair of the replica, and withdraws its report of damage from the controller. Call it before the
 * partition is freed. */
void repair_forget(struct partitions *ps, struct partition *p);
void repairer_stop(struct repairer *rr, struct msg *call);
void repairer_drop(struct repairer *rr);
