/* Keeps a follower from copying a batch whose base offset or leader epoch the leader's disk has changed. The
 * batch's CRC doesn't cover these two fields, so one of the two brokers has to know the right values without
 * that disk:
 *
 * - If the follower is "at the tail", which means that it has all committed records and has reached the
 *   leader's epoch, then the follower knows the values. The next batch must begin at the follower's end and
 *   have the leader's epoch, because the leader has appended that batch itself, and can't have compacted it.
 * - Otherwise the leader knows the values: it checks each batch's header before it sends the batch
 *   (log_limits.checks_header).
 *
 * So a follower that keeps up costs its leader no read. A leader that runs Kafka doesn't check what it sends.
 * The functions are pure. */
#pragma once
#include "proto/batch.h"

/* The facts about one follower's fetch that both the leader and the follower know. */
struct follower_position {
    int64_t end;        /* the fetch offset */
    int32_t last_epoch; /* the leader epoch of the follower's last batch; -1 if it has none */
    int32_t leader_epoch;
    int64_t leader_hw; /* the high watermark in the leader's response */
};

bool follower_is_at_tail(const struct follower_position *at);
/* Returns the batches at the start of `records` that the follower may copy: the whole batches up to the first
 * whose offset or leader epoch can't be right. The CRCs are checked later, by the append. */
struct slice batches_from_leader(struct slice records, const struct follower_position *at);
