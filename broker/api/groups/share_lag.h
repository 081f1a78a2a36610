/* The channel on which DescribeShareGroupOffsets gets end offsets: net_loop.lag_channel. */
#pragma once
#include "broker/peer/channel.h"

struct channel *share_lag_channel_new(struct net_loop *net);
