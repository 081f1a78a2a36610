/* The codes of the API Scrub. Each action responds with the status of the selected partitions. A restart ends a scrub, so a client that
 * polls compares the responses' Incarnation. */
#pragma once

enum scrub_action {
    SCRUB_STATUS,
    SCRUB_START,
    /* Gives up the damaged offsets in the range, on the partition's leader. INVALID_REQUEST: there are none. OPERATION_NOT_ATTEMPTED: a
     * repair is running. */
    SCRUB_SKIP,
    /* Only looks for missing first segments, until StartsLeft is 0. weir 0.3.0 responds with INVALID_REQUEST. */
    SCRUB_CHECK_STARTS,
};

enum scrub_outcome {
    /* Of damaged offsets. */
    SCRUB_REPAIRED,
    SCRUB_REPAIRING,
    SCRUB_REPAIR_WAITS, /* an attempt has failed, or a replica couldn't be asked */
    SCRUB_LOST,         /* no replica has them */
    /* These have no offsets. */
    SCRUB_REINDEXED,
    SCRUB_UNREADABLE,
    SCRUB_OUTCOMES
};
