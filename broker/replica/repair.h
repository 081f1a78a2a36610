/* Repairs the damaged replicas of one serving loop from the other replicas, one at a time. log/damage/repair.h works on the log, and
 * api/records/read_replica.c is the other side. Damage is reported to the controller, which then prefers other leaders.
 * A replica withdraws its report if it must lead before it can be repaired.
 *
 * A round asks each other replica in turn, and ends early when the log is whole:
 *
 *     next source ──► does it have any of the offsets? ──► prepare ──► pass ──► finish ──► next source … ──► back-off
 *
 * The operator's permission to skip offsets is the last source. A round doesn't use it if the pass with a replica that has some of the
 * offsets was interrupted: the next round may still copy them. A round that doesn't end the damage is repeated after a back-off, or at
 * once when the partition's metadata changes or more damage is found.
 *
 * Loop:   the partitions'.
 * Memory: a struct for each damaged replica, and one response.
 * Always: only committed batches are copied, within one leader epoch. The source's log agrees with the leader's. So does the damaged one,
 *         or it is in the ISR or ELR. */
#pragma once
#include "base/io.h"
#include "log/damage/ranges.h"

struct partition;
struct partitions;
struct repairer;

enum repair_state {
    REPAIR_NONE,       /* the replica isn't damaged */
    REPAIR_RUNNING,    /* or it waits for its turn */
    REPAIR_WAITING,    /* the last round has failed, or couldn't ask every replica; it is repeated */
    REPAIR_IMPOSSIBLE, /* every other replica has answered that it lacks these offsets too */
};

/* If the offset before `end` is damaged, returns the first offset of that damage. Otherwise returns -1. */
int64_t partition_damaged_from(const struct partition *p, int64_t end);
/* log_damage() has the offsets. */
enum repair_state partition_repair_state(const struct partition *p);
/* Turns the error of a read into the one for a consumer. Clients retry after E_KAFKA_STORAGE_ERROR, and find the next leader.
 * E_CORRUPT_MESSAGE reaches the application, so they get it only if no repair is possible. */
static inline enum err partition_error_for_consumer(const struct partition *p, enum err err)
{
    return err == E_CORRUPT_MESSAGE && partition_repair_state(p) != REPAIR_IMPOSSIBLE ? E_KAFKA_STORAGE_ERROR
                                                                                      : err;
}
uint64_t partitions_damage_found(
    const struct partitions *ps); /* how often a replica's damage has begun or grown */
/* Gives up the damaged offsets within `range` on a leader. The repair asks the other replicas once more, and then puts empty batches in
 * place of those that are still damaged. In a compacted log it now takes another replica's batches even if a deleted key could come back.
 * The repair has ended when log_damage() no longer has these offsets.
 * E_INVALID_REQUEST  none of these offsets is damaged
 * E_BUSY             the state is REPAIR_RUNNING */
enum err partition_skip_damage(struct partitions *ps, struct partition *p, struct offset_range range);
/* A follower's fetch has met damage at that offset. */
void partition_blocks_follower(struct partitions *ps, struct partition *p, int64_t offset);
/* A log that has lost leader-epoch-checkpoint doesn't know the epochs that began within its damage. True if the offsets before `end` are
 * damaged, and the follower certainly has the leader's batches there: it must keep them, even if the leader doesn't know their epoch. */
bool partition_may_have_lost_epoch(const struct partitions *ps, const struct partition *p, int32_t follower,
                                   int32_t last_epoch, int64_t end);

/* Call it with a follower's fetch; `end` is where its last leader epoch ends here. True if the follower must wait: the offsets before `end`
 * are damaged, and a member of the ELR may have acknowledged records after them that this leader has lost. The controller is then asked to
 * elect that member. */
bool partition_yields_to_follower(struct partitions *ps, struct partition *p, int32_t follower, int64_t end,
                                  bool diverges);

/* ---- for a replica that is the source ---- */

/* True for the leader, and for a follower whose log the leader has found to be a part of its own. */
bool partition_agrees_with_leader(const struct partition *p);
int64_t partition_compacted_below(const struct partitions *ps, const struct partition *p);
void partition_hold_compaction(struct partitions *ps, struct partition *p); /* for longer than a back-off */

/* ---- for the other files of replica/ ---- */

bool partition_has_damaged_end(const struct partition *p);
int64_t partition_damage_age_ms(const struct partitions *ps,
                                const struct partition *p); /* since it was found */
/* True for members of the ISR and the ELR. Below the high watermark their logs equal the leader's. */
bool replica_has_all_committed(const struct partitions *ps, const struct partition *p, int32_t broker);
struct repairer *repairer_new(struct partitions *ps);
/* Call it when log_damage() has grown, or may have changed. */
void repair_check(struct partitions *ps, struct partition *p, bool has_grown);
void repair_retry(struct partitions *ps, struct partition *p); /* its metadata has changed */
/* The leader has sent a batch with a wrong CRC. It checks the batch, and so finds its damage. */
void repair_alert_leader(struct partitions *ps, struct partition *p);
void repair_forget(struct partitions *ps, struct partition *p); /* before the partition is freed */
void repairer_stop(struct repairer *rr, struct msg *call);
void repairer_drop(struct repairer *rr);
