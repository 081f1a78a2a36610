/* Reads the members of one group, of any type, and the lag of the group's partitions, for the group's view on
 * the status page. It runs on the broker that coordinates the group.
 *
 * Loop:   the monitor's loop.
 * Memory: from the arena. The lists are truncated at GROUP_MEMBERS_SHOWN and GROUP_PARTITIONS_SHOWN. The
 *         members and partitions with the most lag come first. */
#pragma once
#include "broker/monitor/group_lag.h"

enum { GROUP_MEMBERS_SHOWN = 200, GROUP_PARTITIONS_SHOWN = 200 };

/* How many reads of a group's details may be in progress at once. A read waits for a serving loop, which a
 * disk may block for any time. The limit keeps reads from piling up meanwhile. */
enum { GROUP_READS_MAX = 8 };

struct json;

struct group_details {
    struct net_loop *net; /* the monitor's loop */
    struct lag_source *lag_source;
    const struct image *image;
    struct slice id;
    struct arena *arena;
    /* Called when the details are read, never inside group_details_read(). */
    void (*done)(struct group_details *d);
    /* private */
    struct channel *channel;
    struct details_call {
        struct node_call call;
        struct group_details *of;
    } consumer, classic, streams, share, share_offsets;
    struct group_lag lag;
    int pending;
    struct msg stop;
};

/* Starts to read the members and the lag of the group d->id, and calls d->done when they are complete. First
 * set the fields of `d` from `net` to `done`. The node's serving loops must have started. */
void group_details_read(struct group_details *d);
/* Writes the group's details as JSON. Call it after d->done has run. For example:
 *     "group":{"state":"Stable", "protocol":"classic", "assignor":"range", "lag":7, "isLowerBound":false, "memberCount":1, "partitionCount":1,
 *              "members":[{"id":"…", "instance":null, "client":"…", "host":"…", "partitions":1, "lag":7}],
 *              "partitions":[{"topic":"a", "partition":0, "committed":3, "end":10, "lag":7, "member":"…", "client":"…"}]}
 * After an error, the output is "group":{"error":"…"}. "end" is -1 if the end offset is unknown. In a share
 * group, "committed" is the group's start offset, and "end" is that offset plus the lag. A partition of a
 * share group has a list of "readers", and counts for each of those members. */
void group_details_write(struct json *j, struct group_details *d);
