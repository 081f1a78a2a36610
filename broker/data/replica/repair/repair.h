/* Heals the replicas of one serving loop whose logs are damaged or unverified, with the help of the other
 * replicas. A log is damaged if it can't serve some of its records; the damaged segments are then replaced. A
 * log is unverified if no manifest proves it complete; the log is then either "believed", which means
 * accepted as complete, or copied from another replica. Both states are reported to the controller, which
 * then prefers other replicas as leaders.
 *
 * If an attempt to heal a replica doesn't succeed, it is repeated after a back-off, or at once when the
 * partition's metadata changes or more damage is found. flaws.h says what the replica may do meanwhile.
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
#include "broker/data/replica/flaws.h"
#include "broker/data/replica/repair/repair_rules.h"
#include "log/read.h"

struct partition;
struct partitions;
struct repairer;

/* Returns true while the repair of this damaged replica may still find records. That holds until a whole
 * attempt has brought no progress, and holds again when the replica's damage or metadata changes. A destroyed
 * batch header hides the good batches behind it, which the repair may uncover. So while this function returns
 * true, no other replica treats these records as lost for good. An attempt never waits for another replica's
 * repair, so two replicas never wait for each other. */
bool partition_is_repairing(const struct partition *p);
/* Returns true while the repair may still replace the batch at `offset` of a damaged segment. That also holds
 * for a stalled repair if an intact replica has the offset: the repair may go on once that replica has caught up.
 * The intact replica with the longest log needs no such offset, so it never waits for itself. */
bool partition_may_repair_offset(const struct partition *p, int64_t offset);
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

/* Returns true while partition_corrections() may still rise, because the log is damaged or unverified. */
bool partition_may_be_corrected(const struct partition *p);

/* ---- for a replica from which other replicas copy ---- */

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
struct replica_facts partition_facts(const struct partitions *ps, const struct partition *p);
/* Keeps compaction of the log from beginning for longer than a repair's back-off, so that another replica can
 * copy the log. */
void partition_hold_compaction(struct partitions *ps, struct partition *p);

/* ---- the repairer ---- */

/* Creates the loop's repairer, and attaches it to owner->partitions (hooks.h), with which it stops. */
struct repairer *repairer_new(struct serving_loop *owner);
/* Starts or updates the repair of the replica, if its log is damaged or unverified. Call it when log_damage()
 * has grown (`has_grown`) or may have changed, and when the log was loaded or scanned. */
void repair_check(struct partition *p, bool has_grown);
void repairer_drop(struct repairer *rr);
