/* The state that each loop keeps for DescribeShareGroupOffsets. To compute a share group's lag, the handler
 * needs the partitions' end offsets, so the loop keeps connections to the partitions' leaders. */
#pragma once
#include "broker/peer/channel.h"

struct share_lags {
    struct heap *heap;
    /* The connections to the partitions' leaders. NULL after share_lags_stop(). */
    struct channel *to_leaders;
};

struct share_lags *share_lags_new(struct net_loop *net);
void share_lags_stop(struct share_lags *all, struct msg *call);
void share_lags_drop(struct share_lags *all);
