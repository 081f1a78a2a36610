/* Lets a partition's leader append the batches that `weir restore` sends from a backup, at their original
 * offsets. Until the restore has finished and "opens" the topic, clients are refused.
 *
 * The leader keeps no state for a restore: each request names the offsets that the partition must get (the
 * goal), and the log shows what is still to do. So requests may be lost, late or repeated, and may go to one
 * leader after another.
 *
 * Loop:   the partition's serving loop.
 * Always: 1. only a topic with the setting restore.point is changed
 *         2. a batch is appended only if it begins at the log's end. Followers copy such a batch like any
 *            other
 *         3. only a log without records is restarted at another offset, and only at a higher offset */
#pragma once
#include "broker/data/replica/partitions.h"

/* Returns an error that clients retry if the partition is still being restored, and otherwise E_OK. Requests
 * of other nodes are served without this check. */
static inline enum err partition_check_open(const struct partition *p)
{
    return partition_settings(p)->restoring ? E_NOT_LEADER_OR_FOLLOWER : E_OK;
}

static inline enum err partition_find_open(struct partitions *ps, const struct partition_id *id,
                                           struct partition **out)
{
    const enum err err = partition_find(ps, id, out);

    return err ? err : partition_check_open(*out);
}

/* Appends `batches`, which come from a backup, to the leader's log at their original offsets. This is one
 * step of a restore, at whose end the log has all offsets of `goal`, followed by a marker for each open
 * transaction. `batches` must have no gaps between their offsets. The errors:
 * - E_INVALID_RECORD: the batches have gaps, or are invalid otherwise.
 * - E_POLICY_VIOLATION: the topic was opened to clients before the log had the offsets.
 * - E_NOT_LEADER_OR_FOLLOWER: the empty log is being restarted at the first offset of `goal`.
 * - E_NOT_ENOUGH_REPLICAS, or an error of partition_append(). */
enum err partition_restore(struct partitions *ps, struct partition *p, struct offset_range goal,
                           struct slice batches);
/* Returns true if the topic is being undeleted, and this replica's files were gone when it was to take them back,
 * although its broker had reported them. */
bool partition_lacks_kept_log(const struct partition *p);
/* Returns true if all replicas in the ISR have the offsets `goal`, and the leader has synced them to its
 * disk. */
bool partition_is_restored(const struct partition *p, struct offset_range goal);
