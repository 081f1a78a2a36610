/* Gathers what this broker knows about share groups, for monitoring:
 * - The lag of the share groups that this broker coordinates. The broker sends ListGroups to itself, and then
 *   DescribeShareGroupOffsets for each group.
 * - What has happened to the records of the partitions that this broker leads. The survey asks one serving
 *   loop after the other.
 *
 * Loop:   the monitor's loop. The node's serving loops must have started.
 * Memory: the result is in the arena. Its topic names point into the metadata image.
 * Always: a group whose lag isn't known within the timeout of `channel` is left out. So are the groups whose
 *         turn hasn't come by `deadline`. */
#pragma once
#include "broker/monitor/numbers.h"
#include "broker/peer/channel.h"
#include "proto/schema/DescribeShareGroupOffsets.h"

enum {
    SHARE_SURVEY_GROUPS_MAX = 1000, /* how many groups get their lag measured */
    SHARE_SURVEY_SERIES_MAX = 10000 /* pairs of a group and a topic, in each of the two lists of the result */
};

struct DescribeShareGroupOffsetsRequest;

struct share_survey {
    struct net_loop *net;
    struct channel *channel; /* carries the requests to the brokers */
    const struct image *image;
    struct arena *arena;
    /* From this value of loop_now() on, the survey sends no new requests. */
    int64_t deadline;
    struct share_group_numbers result; /* starts as zeros */
};

/* Starts to gather the lag and the delivery counts of this broker's share groups into s->result, and
 * completes `call` when the result is complete. The caller sets the other fields of `s` first. */
void share_survey_start(struct share_survey *s, struct msg *call);
/* Returns the sum of the rows of one group in n->deliveries, which begin at index *at. Advances *at to the
 * first row of the next group. */
struct delivery_numbers share_deliveries_of_group(const struct share_group_numbers *n, int *at);
/* Builds a DescribeShareGroupOffsets request for all partitions of one share group. */
const struct DescribeShareGroupOffsetsRequest *share_offsets_request(struct arena *a, struct slice group);
/* Returns true if the lag of this partition of a response is missing because of a failure. A partition that the
 * group hasn't begun to read has no lag either, but that is no failure. */
bool is_share_lag_unmeasured(
    const struct DescribeShareGroupOffsetsResponse_DescribeShareGroupOffsetsResponsePartition *p);
