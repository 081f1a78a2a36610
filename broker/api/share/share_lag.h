/* What a loop keeps for DescribeShareGroupOffsets: its connections to the leaders, which know the partitions' end offsets. */
#pragma once
#include "broker/peer/channel.h"

struct share_lags {
    struct heap *heap;
    struct channel *to_leaders; /* NULL once it has stopped */
};

struct share_lags *share_lags_new(struct net_loop *net);
void share_lags_stop(struct share_lags *all, struct msg *call);
void share_lags_drop(struct share_lags *all);
