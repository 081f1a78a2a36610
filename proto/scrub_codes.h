/* The codes of Scrub, weir's API for checking a broker's logs for damaged records. Each action responds with
 * the status of the selected partitions. A restart of the broker ends a running scrub, so a client that polls
 * should check that the field Incarnation stays the same in all responses. */
#pragma once

enum scrub_action {
    SCRUB_STATUS,
    SCRUB_START,
    /* Declares the damaged offsets in the requested range to be lost for good. Send this to the partition's
     * leader. The response is INVALID_REQUEST if the range has no damaged offsets, and
     * OPERATION_NOT_ATTEMPTED if a repair is running. */
    SCRUB_SKIP,
    /* Starts a quick check, which only looks for logs whose first segments are missing. The check has
     * finished when the response's StartsLeft is 0. */
    SCRUB_CHECK_STARTS,
};

enum scrub_outcome {
    /* The outcomes from SCRUB_REPAIRED to SCRUB_LOST each come with a range of damaged offsets. */
    SCRUB_REPAIRED,
    SCRUB_REPAIRING,
    /* The repair waits, because an attempt has failed or another replica couldn't be asked. */
    SCRUB_REPAIR_WAITS,
    SCRUB_LOST, /* no replica has the damaged records */
    /* The remaining outcomes come without a range of offsets. */
    SCRUB_REINDEXED,
    SCRUB_UNREADABLE,
    SCRUB_OUTCOMES
};
