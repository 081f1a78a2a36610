/* Repairs the damaged replicas of one serving loop, and believes or copies the unverified ones. Both states are
 * reported to the controller, which then prefers other leaders.
 *
 *     repair.c           which replica has the next round, and what is reported
 *     repair_round.h     one round
 *     repair_rules.h     its decisions, and why they are safe
 *     unverified.h       the round of an unverified log, with unverified_rules.h
 *     replica_reader.h   its requests to the other replicas
 *
 * A round that doesn't succeed is repeated after a back-off, or at once when the partition's metadata changes or more damage is found.
 *
 * Loop:   the partitions'.
 * Memory: a small struct for each such replica, and a round for each of three queues. */
#pragma once
#include "base/io.h"
#include "broker/data/replica/repair/repair_rules.h"
#include "log/read.h"

struct partition;
struct partitions;
struct repairer;

enum repair_state {
    REPAIR_NONE,    /* the replica isn't damaged */
    REPAIR_RUNNING, /* or it waits for its turn */
    REPAIR_WAITING, /* the last round has failed, or couldn't ask every replica; it is repeated */
    REPAIR_IMPOSSIBLE, /* every other replica has answered, and together they can't replace the damaged segments */
};

/* log_damage() has the offsets. */
enum repair_state partition_repair_state(const struct partition *p);
/* True for a damaged replica until a whole round has brought no progress, and again when its damage or its metadata changes. A destroyed
 * header hides the good batches behind it, so until then no other replica takes records for lost. A round waits for no other repair, so
 * replicas never wait for each other. */
bool partition_is_repairing(const struct partition *p);
/* Turns the error of a read into the one for a consumer. Clients retry after E_KAFKA_STORAGE_ERROR, and find the next leader.
 * E_CORRUPT_MESSAGE reaches the application, so they get it only if committed records are damaged, and no repair is possible. */
enum err partition_error_for_consumer(const struct partition *p, enum err err);
/* How often a replica's damage has begun or grown. */
uint64_t partitions_damage_found(const struct partitions *ps);
/* Gives up the damaged offsets within `range` on a leader. The repair asks the other replicas once more, and then puts empty batches in
 * place of those that are still damaged. In a compacted log it now takes another replica's batches even if a deleted key could come back.
 * The repair has ended when log_damage() no longer has these offsets.
 * E_INVALID_REQUEST  none of these offsets is damaged
 * E_BUSY             the state is REPAIR_RUNNING */
enum err partition_skip_damage(struct partitions *ps, struct partition *p, struct offset_range range);
/* A follower's fetch has met damage at that offset. */
void partition_blocks_follower(struct partitions *ps, struct partition *p, int32_t follower, int64_t offset);

/* ---- for those who read an unverified log ---- */

/* True while no consumer or coordinator should rely on a compacted log being complete, because a better log (unverified_rules.h) is about
 * to replace it. Readers wait for at most log.verification.max.wait.ms to learn whether there is one, and not for a broker that is down. */
bool partition_holds_back_readers(const struct partition *p);
/* How often a hole was found in the log, or a copy has replaced it. What was read before that may be wrong or incomplete. */
uint32_t partition_corrections(const struct partition *p);
bool partition_may_be_corrected(const struct partition *p);

/* ---- for a replica that is the source ---- */

/* True while followers must not truncate to this log: it is unverified, and its scan or the running replicas may still show damage in it.
 * Replicas that are down aren't awaited for this, because the partition may need its followers to take writes. */
bool partition_holds_back_followers(const struct partition *p);
/* True if a follower must not copy from `offset` yet: this unverified log may lack records there that a better log has. The follower's
 * manifest would hide that loss. The follower with the longest of the better logs never waits, so that this log can then copy it. */
bool partition_withholds_offset(const struct partition *p, int64_t offset);
/* A log without a manifest doesn't know what it has purged. It claims no purge, because a verified follower would then doubt its own log. */
int64_t partition_purged_below_for_followers(const struct partition *p);
/* True for the leader, and for a follower whose log the leader has found to be a part of its own. */
bool partition_agrees_with_leader(const struct partition *p);
struct replica_facts partition_facts(const struct partitions *ps, const struct partition *p);
int64_t partition_compacted_below(const struct partitions *ps, const struct partition *p);
void partition_hold_compaction(struct partitions *ps, struct partition *p); /* for longer than a back-off */

/* ---- for the other files of replica/ ---- */

/* The time since the damage was found. */
int64_t partition_damage_age_ms(const struct partitions *ps, const struct partition *p);
/* True if the replica is in the ISR or the ELR. What it lacks is uncommitted, so it can replace a leader that blocks it. */
bool partition_may_hand_over_to(const struct partitions *ps, const struct partition *p, int32_t replica);
struct repairer *repairer_new(struct partitions *ps);
/* Call it when log_damage() has grown or may have changed, and when the log was loaded or scanned. */
void repair_check(struct partitions *ps, struct partition *p, bool has_grown);
void repair_retry(struct partitions *ps, struct partition *p); /* its metadata has changed */
/* The leader has sent a batch with a wrong CRC. It checks the batch, and so finds its damage. */
void repair_alert_leader(struct partitions *ps, struct partition *p);
/* True if the replica has reported a problem, which may not have reached the controller yet. */
bool repair_has_pending_report(const struct partition *p);
void repair_await_report(struct partitions *ps, struct partition *p, enum err *result, struct msg *call);
void repair_on_report_delivered(struct partition *p); /* a report that is newer than the wait stays pending */
void repair_forget(struct partitions *ps, struct partition *p); /* before the partition is freed */
void repairer_stop(struct repairer *rr, struct msg *call);
void repairer_drop(struct repairer *rr);
