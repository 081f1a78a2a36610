/* Reads the members of a group of any type and the lag of its partitions, for the group's page. It runs on the group's coordinator.
 *
 * Loop:   the monitor's.
 * Memory: from the arena. The result is truncated at the limits below; the members and partitions with the most lag come first. */
#pragma once
#include "broker/monitor/group_lag.h"

enum { GROUP_MEMBERS_SHOWN = 200, GROUP_PARTITIONS_SHOWN = 200 };

/* A read waits for a serving loop, however long a disk blocks that. The limit keeps reads from piling up meanwhile. */
enum { GROUP_READS_MAX = 8 };

struct json;

struct group_details {
    struct net_loop *net; /* the monitor's */
    const struct image *image;
    struct slice id;
    struct arena *arena;
    void (*done)(struct group_details *d); /* never inside group_details_read() */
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

/* The node's serving loops must have started. */
void group_details_read(struct group_details *d);
/* Writes, after `done`:
 *   "group":{"state":"Stable", "protocol":"classic", "assignor":"range", "lag":7, "memberCount":1, "partitionCount":1,
 *            "members":[{"id":"…", "instance":null, "client":"…", "host":"…", "partitions":1, "lag":7}],
 *            "partitions":[{"topic":"a", "partition":0, "committed":3, "end":10, "lag":7, "member":"…", "client":"…"}]}
 * or "group":{"error":"…"}. An end of -1 is unknown. In a share group, "committed" is the start offset, "end" is that plus the lag, and
 * a partition counts for each of its "readers". */
void group_details_write(struct json *j, struct group_details *d);
