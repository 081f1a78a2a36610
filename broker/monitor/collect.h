/* Collects the metrics of this node, which are spread over the node's event loops. A "collection" is one
 * request to all loops for their numbers. A "share" is the part of the numbers that one loop fills in.
 *
 *     monitor ──► control loop: the list of loops, the state of the quorum
 *        ├──────► the pool: the process and the space of the directories (system.h)
 *        ├──────► every loop: fills in its share, in short steps ──► merged into struct numbers
 *        └──────► serving loops and other brokers: the lag of consumer groups (group_lag.h)
 *
 * Loop:   the monitor's loop. The shares are filled in on the other loops.
 * Memory: each loop writes only into its own share. If a loop hasn't responded after COLLECT_MS, the
 *         collection ends without that loop, and the loop's share is freed when it comes back. So the monitor
 *         never reads memory that a loop may still write. Requests that arrive at about the same time get the
 *         same collection.
 * Always: one step of filling in a share takes a loop less than a millisecond, whatever the number of
 *         partitions. */
#pragma once
#include "broker/monitor/numbers.h"
#include "broker/node/node.h"

enum { COLLECT_MS = 3000, COLLECT_QUICKLY_MS = 400 };

enum collector_kind {
    COLLECT_ALL,
    /* Leaves out the lag and the system's numbers, and ends after COLLECT_QUICKLY_MS. So a loop that is
     * reported as late may only be busy. */
    COLLECT_QUICKLY,
    COLLECT_PULSE /* asks only the loops that never wait for a log directory */
};

struct collector;
struct lag_source;
struct collection {
    struct numbers numbers;
    /* private */
    struct collector *of;
    int refs;
    struct arena arena;
    struct published *held; /* keeps the metadata image alive */
    struct list shares;
    int awaited;
    int64_t began_ns, ended_ns;
    struct timer deadline;
    struct list waiting; /* the callers that wait for this collection, linked by collect_wait.link */
};

struct collect_wait {
    struct list link;
    /* Called when the metrics are collected, but never inside collect(). The callback gets a reference to
     * `c`, which it must release. */
    void (*done)(struct collect_wait *w, struct collection *c);
};

/* Creates the collector of the node's metrics, on the monitor's event loop `net`. `slot` has the newest
 * metadata image. Only COLLECT_ALL needs a `lag_source`. */
struct collector *collector_new(struct net_loop *net, struct image_slot *slot, struct lag_source *lag_source,
                                enum collector_kind kind);
void collect(struct collector *c, struct collect_wait *w);
/* Sets whether too many controllers are dead to elect a leader. While `is` is true, the metrics show no
 * active controller. Any event loop may call this function. */
void collector_set_quorum_lost(struct collector *c, bool is);
void collection_hold(struct collection *c);
void collection_release(struct collection *c);
/* Stops the collector; collect() must not be called afterwards. The message `call` is returned when no other
 * loop is filling in numbers for the collector any more. */
void collector_stop(struct collector *c, struct msg *call);
void collector_drop(struct collector *c);
