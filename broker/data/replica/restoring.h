/* A leader fills a partition for `weir restore`. It keeps no state for that: each request names the goal, and the log shows what is
 * still to do. So requests may be lost, late or repeated, and go to one leader after another.
 *
 * Loop:   the partition's.
 * Always: 1. only a topic with restore.point changes
 *         2. a batch is appended only if it begins at the log's end. Followers copy it as any other
 *         3. only a log without records begins anew, and only at a higher offset */
#pragma once
#include "broker/data/replica/partitions.h"

/* The error for a client, who retries after it. Other nodes are served. */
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

/* Takes a step towards having the offsets of `goal`, and after them a marker for each open transaction. `batches` have no gaps.
 * E_INVALID_RECORD: they do, or are invalid otherwise. E_POLICY_VIOLATION: the topic was opened before it had the offsets.
 * E_NOT_LEADER_OR_FOLLOWER while the log begins anew, E_NOT_ENOUGH_REPLICAS, or an error of partition_append(). */
enum err partition_restore(struct partitions *ps, struct partition *p, struct offset_range goal,
                           struct slice batches);
/* True if the ISR has reached the goal, and the leader's disk too. */
bool partition_is_restored(const struct partition *p, struct offset_range goal);
