/* Measures the lag of the consumer groups that this broker coordinates, in these steps:
 *
 * 1. The serving loops copy the committed offsets, a few thousand at a time.
 * 2. ListOffsets requests get the end offsets of those partitions from their leaders, which may be any
 *    brokers.
 * 3. Where a group has records left to read, RecordAges requests get the age of the first unread record.
 * 4. The differences between end offsets and committed offsets are added up for each group and topic.
 * 5. Share groups have no committed offsets, so share_survey.h measures their lag.
 *
 * Loop:   the monitor's loop.
 * Memory: the result is in the arena. Its topic names point into the metadata image.
 * Always: a lag is either exact, or marked as a lower bound. If a partition's leader is silent for
 *         GROUP_LAG_MS, the partition counts with its last known end offset, and as "unmeasured". */
#pragma once
#include "base/containers/vector.h"
#include "broker/monitor/lag_source.h"
#include "broker/monitor/share_survey.h"
#include "broker/peer/end_offsets.h"
#include "broker/peer/record_ages.h"

/* How many pairs of a group and a topic get their lag measured. Each group itself counts as one more pair.
 * The limit is divided equally among the broker's partitions of __consumer_offsets, and each partition
 * reports its oldest groups first. So new groups can't push the older groups out of the metrics. */
enum { GROUP_LAG_SERIES_MAX = 500000 };
/* Groups with a longer id are left out, because the metrics repeat the id for each topic. */
enum { GROUP_LAG_ID_MAX = 512 };

struct partition_lag {
    struct slice topic;
    int32_t partition;
    int64_t committed;
    int64_t end; /* the partition's end offset; -1 if the leader didn't respond */
};

struct group_lag {
    struct net_loop *net; /* the monitor's loop; the node's serving loops must have started */
    struct lag_source *source;
    const struct image *image;
    struct arena *arena;
    struct slice only; /* the id of the only group to measure; null to measure all groups */
    /* Called when the result is complete, never inside group_lag_start(). */
    void (*done)(struct group_lag *l);
    /* the result */
    struct group_numbers *groups;
    int n;
    VECTOR(struct group_activity) activities;
    /* The lag of each partition; filled only for the group that `only` names. */
    VECTOR(struct partition_lag) partitions;
    struct share_survey shares; /* the numbers of share groups; empty if `only` is set */
    /* private */
    struct arena scratch; /* memory for everything except the result */
    /* The committed offsets: one copy for each partition of __consumer_offsets that this broker leads. */
    struct offsets_copy *copies;
    int n_copies;
    int copying; /* how many of the copies are in progress */
    /* Index of the next entry of `copies` whose record ages are requested, or whose lag is added up. */
    int next_copy;
    struct end_offsets ends;
    struct record_ages ages;
    struct msg step;
};
void group_lag_start(struct group_lag *l);
