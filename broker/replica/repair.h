/* Repairs the damaged replicas of one serving loop from the other replicas (log/repair.h). */
#pragma once
#include "base/err.h"
#include "log/ranges.h"

struct partition;
struct partitions;

enum repair_state {
    REPAIR_NONE,       /* the replica isn't damaged */
    REPAIR_RUNNING,    /* or it waits for its turn */
    REPAIR_WAITING,    /* the last attempt has failed, or couldn't ask every replica; it is repeated */
    REPAIR_IMPOSSIBLE, /* every other replica has answered that it lacks these offsets too */
};

/* log_damage() has the offsets. */
enum repair_state partition_repair_state(const struct partition *p);
/* Gives up the damaged offsets within `range` on a leader. The repair asks the other replicas once more, and then puts empty batches in
 * their place. It has ended when log_damage() no longer has them.
 * E_INVALID_REQUEST  none of these offsets is damaged
 * E_BUSY             the state is REPAIR_RUNNING */
enum err partition_skip_damage(struct partitions *ps, struct partition *p, struct offset_range range);
