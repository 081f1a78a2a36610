/* Watches the lag of the groups that this broker coordinates, to find the groups that fall further and
 * further behind. The lag is measured every LAG_SAMPLE_MS, so that one look at `weir status` or the status
 * page shows the trend. The module also keeps the latest numbers of the share groups, so that `weir status`
 * waits for no serving loop.
 *
 * A group is falling behind in a topic if all of this holds over the last LAG_SAMPLES measurements:
 * 1. The lag was never below the threshold of the finding CONSUMERS_BEHIND or SHARE_GROUPS_BEHIND of `weir
 *    status`.
 * 2. The lag has grown.
 * 3. The group still hasn't read the records that the topic had at the first of those measurements. This rule
 *    is needed because the lag of a healthy group also grows, between two commits.
 *
 * Each measurement also gives each group a verdict (lag_verdict.h): the age of its oldest uncommitted record,
 * and the cause. When a group's unread records begin to be deleted, an event is recorded.
 *
 * Loop:   the monitor's loop.
 * Memory: the history of at most LAG_HISTORIES_MAX pairs of a group and a topic, and LAG_VERDICTS_MAX
 *         verdicts. At those limits, the oldest groups are preferred. */
#pragma once
#include "broker/monitor/group_lag.h"
#include "broker/monitor/lag_verdict.h"
#include "proto/schema/NodeStatus.h"

enum { LAG_SAMPLE_MS = 15000, LAG_HISTORIES_MAX = 1000, LAG_VERDICTS_MAX = 20000, LAG_TROUBLES_MAX = 200 };

struct NodeStatusResponse;
struct lag_watch;

/* Creates the watcher of the groups' lag, without starting to measure. `net` is the monitor's event loop, and
 * `slot` has the newest metadata image. */
struct lag_watch *lag_watch_new(struct net_loop *net, struct image_slot *slot, struct lag_source *source);
/* Starts the measurements. Call it once the node's serving loops run and the node has a metadata image. */
void lag_watch_start(struct lag_watch *w);
/* For each of the `n` groups in `groups`, adds to `out` the latest judgment of how far and why the group is
 * behind (its verdict, lag_verdict.h), allocated from `a`. Groups without a verdict are left out. */
void lag_watch_answer(const struct lag_watch *w, const struct slice *groups, int n, struct arena *a,
                      struct GroupLagResponse *out);
/* Puts the results of the latest lag measurements into a NodeStatus response: sets out->lagging_groups,
 * out->troubled_groups, out->late_groups and out->share_groups, allocated from `a`. */
void lag_watch_report(const struct lag_watch *w, struct arena *a, struct NodeStatusResponse *out);
/* Stops measuring. The message `call` is returned when no measurement is in progress. */
void lag_watch_stop(struct lag_watch *w, struct msg *call);
void lag_watch_drop(struct lag_watch *w);
