/* Finds what this broker knows about share groups:
 *   - The lag of those that it coordinates. It sends ListGroups to itself, and then DescribeShareGroupOffsets for each group.
 *   - What has happened to the records of the partitions that it leads. It visits one serving loop after the other.
 *
 * Loop:   the monitor's; the node's serving loops must have started.
 * Memory: the result is in the arena, and has the names of topics from the image.
 * Always: a group whose lag isn't known within the channel's timeout is left out. So are the groups whose turn hasn't come
 *         by the deadline. */
#pragma once
#include "broker/monitor/numbers.h"
#include "broker/peer/channel.h"
#include "proto/schema/DescribeShareGroupOffsets.h"

enum {
    SHARE_SURVEY_GROUPS_MAX = 1000, /* whose lag is measured */
    SHARE_SURVEY_SERIES_MAX = 10000 /* pairs of a group and a topic, in each of the two lists */
};

struct DescribeShareGroupOffsetsRequest;

struct share_survey {
    struct net_loop *net;
    struct channel *channel; /* to the brokers */
    const struct image *image;
    struct arena *arena;
    int64_t deadline;                  /* loop_now() from which it makes no new calls */
    struct share_group_numbers result; /* starts as zeros */
};

/* Returns `call` when the result is complete. */
void share_survey_start(struct share_survey *s, struct msg *call);
/* Adds up the rows of one group, from index *at on, and moves *at to the next group. */
struct delivery_numbers share_deliveries_of_group(const struct share_group_numbers *n, int *at);
/* Builds a request for all partitions of one group. */
const struct DescribeShareGroupOffsetsRequest *share_offsets_request(struct arena *a, struct slice group);
