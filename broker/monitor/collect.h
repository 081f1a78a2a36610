/* Collects the metrics of this node from its loops.
 *
 *   monitor ──► control loop: the list of loops, the state of the quorum
 *      ├──────► the pool: the process and the space of the directories (system.h)
 *      ├──────► every loop: fills in its share, in short steps ──► merged into struct numbers
 *      └──────► serving loops and other brokers: the lag of consumer groups (group_lag.h)
 *
 * Loop:   the monitor's loop; the shares are filled in on the other loops.
 * Memory: each loop writes into a share of its own. If a loop hasn't responded after COLLECT_MS, the collection ends
 *         without it, and its share is freed when it comes back. So the monitor never reads memory that a loop may
 *         still write. Requests that arrive at about the same time get the same collection.
 * Always: a step of a share takes a loop less than a millisecond, whatever the number of partitions. */
#pragma once
#include "broker/monitor/numbers.h"
#include "broker/node/node.h"

enum { COLLECT_MS = 3000 };

struct collector;
struct collection {
    struct numbers numbers;
    /* private */
    struct collector *of;
    int refs;
    struct arena arena;
    struct published *held; /* the image */
    struct list shares;
    int awaited;
    int64_t began_ns, ended_ns;
    struct timer deadline;
    struct list waiting; /* struct collect_wait.link */
};

struct collect_wait {
    struct list link;
    /* It is never called inside collect(), and gets a reference to `c`. */
    void (*done)(struct collect_wait *w, struct collection *c);
};

/* net: the monitor's loop. slot: has the newest image; if it is NULL,
 * only the loops that never wait for a log directory are asked, which is quick. */
struct collector *collector_new(struct net_loop *net, struct image_slot *slot);
void collect(struct collector *c, struct collect_wait *w);
/* Call it with true when too many controllers are dead to elect a leader; the metrics then show no active controller. Any loop. */
void collector_set_quorum_lost(struct collector *c, bool is);
void collection_hold(struct collection *c);
void collection_release(struct collection *c);
/* After this call, collect() must not be called. `call` is returned when no other loop has a share any more. */
void collector_stop(struct collector *c, struct msg *call);
void collector_drop(struct collector *c);
