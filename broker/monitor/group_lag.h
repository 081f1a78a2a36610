/* Finds the lag of the consumer groups that this broker coordinates. Any broker may lead the partitions that they read,
 * so it sends the same requests as a client:
 *
 *   ListGroups, OffsetFetch ─► this broker      ListOffsets ─► the leaders of the partitions
 *
 * Loop:   the monitor's loop.
 * Memory: the result is in the arena. The image is lent until `done`.
 * Always: a broker that doesn't answer within GROUP_LAG_MS costs only the lag of its partitions. */
#pragma once
#include "broker/monitor/numbers.h"
#include "broker/peer/dial.h"

enum { GROUP_LAG_MS = 700, GROUP_LAG_GROUPS_MAX = 10000 };
/* Groups with a longer id are left out, because the metrics repeat the id for each topic. */
enum { GROUP_LAG_ID_MAX = 512 };

struct group_lag {
    struct net_loop *net; /* the monitor's */
    const struct image *image;
    struct arena *arena;
    void (*done)(struct group_lag *l); /* never inside group_lag_start() */
    /* the answer */
    struct group_numbers *groups;
    int n;
    /* private */
    struct client *client;
    struct client_call *list, *offsets;
    struct client_call **ends; /* one for each leader */
    int n_ends;
    struct map wanted; /* topic id, partition → struct wanted_end */
};
void group_lag_start(struct group_lag *l);

/* Makes a client for one collection. It gets its addresses from the image: those of all brokers, or those of the controllers that aren't
 * brokers. Their listeners may ask for different logins. */
struct client *monitor_client(struct net_loop *net, enum dial_to to, const struct image *image,
                              int64_t timeout_ms);
