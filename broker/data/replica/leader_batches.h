/* Keeps a follower from copying a wrong offset or leader epoch from its leader's disk. No CRC covers these two fields, so one of the two
 * brokers has to know them without that disk:
 *
 *     at the tail    the follower does: the leader has appended these batches itself, in its epoch, and can't have compacted them
 *     elsewhere      the leader does: it checks each header before it sends it (log_limits.checks_header)
 *
 * So a follower that keeps up costs its leader no read. Kafka doesn't check what it sends. Pure. */
#pragma once
#include "proto/batch.h"

/* What both brokers know of a fetch. */
struct follower_position {
    int64_t end;        /* the fetch offset */
    int32_t last_epoch; /* of the follower's log; -1: none */
    int32_t leader_epoch;
    int64_t leader_hw; /* in the response */
};

bool follower_is_at_tail(const struct follower_position *at);
/* Returns the whole batches at the start of a response whose offsets and epochs the follower may copy. The append checks their CRCs. */
struct slice batches_from_leader(struct slice records, const struct follower_position *at);
