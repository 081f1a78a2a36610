/* Decides which partition reassignments the balancer starts next, to keep the cluster balanced. In each
 * "round", balance_next() computes a whole plan, with the same planner as plan.h, and returns the plan's
 * first steps if they are safe now. A "step" is the reassignment of one partition. A broker is "leaving" if
 * the operator wants it emptied, and "gone" if it has been down for long.
 *
 * Loop:   any. With many partitions a round takes too long for the controller's own loop.
 * Memory: results are allocated from the given arena.
 *
 * 1. The same input gives the same round. If the cluster doesn't change otherwise, the rounds eventually have
 *    no more steps.
 * 2. A step replaces at most one replica, and may reorder the replicas. So a partition keeps its number of
 *    replicas.
 * 3. No step leaves a partition with fewer replicas that are in sync and undamaged. Nor does a step leave it in
 *    fewer racks, except to replace a replica of an overdue broker whose rack has no room.
 * 4. No step changes a partition that has no leader, is being reassigned, or is being repaired.
 * 5. A broker that is down keeps its replicas, and its position in their order, until the broker is gone or
 *    leaving.
 * 6. No step fills a disk to the level at which `weir status` warns, even after a day's growth of the logs.
 *    The exception is a broker that the operator empties. */
#pragma once
#include "cluster/view.h"

/* Why the balancer reassigns a partition. The metadata stores these numbers, so they must not change. */
enum balance_reason {
    BALANCE_LEAVING,   /* the operator wants the replica's broker emptied */
    BALANCE_GONE,      /* the replica's broker has been down for a long time */
    BALANCE_RACKS,     /* the partition's replicas could be spread over more racks */
    BALANCE_FULL_DISK, /* the replica's disk is nearly full */
    BALANCE_SHARE,     /* a broker, such as a new one, has less than its share of bytes or replicas */
    BALANCE_LEADERS,   /* The topic's leaders are spread unevenly, or are outside the preferred rack. */
    BALANCE_SPREAD,    /* a broker has less than its share of this topic's replicas */
    BALANCE_TRAFFIC,   /* a broker has less than its share of the traffic */
    BALANCE_REASONS
};
/* Returns the reason as a clause for a message to the operator. */
const char *balance_reason_text(enum balance_reason reason);
/* Returns true if a reassignment for this reason only evens out the brokers' load, and so isn't urgent. */
static inline bool balance_only_evens_out(enum balance_reason reason)
{
    return reason >= BALANCE_SHARE;
}

struct balance_input {
    /* The cluster's state. It must include all partitions, their sizes, and the brokers' statuses. */
    const struct view *view;
    struct ids leaving, gone;
    struct ids overdue;   /* those of `gone` that have been down for a day */
    struct ids unsettled; /* brokers that have only just started, or are stopping */
    /* Topics that the balancer leaves alone, except that it moves their replicas off brokers that are being
     * emptied or have long been down. Sorted by name. */
    struct view_names pinned;
    /* The topics and brokers whose placement an operator has recently changed by hand (metadata/holds.h). To
     * even out the load, the balancer doesn't change these topics, and gives these brokers nothing.
     * `held_topics` is sorted. */
    struct view_names held_topics;
    struct ids held_brokers;
    struct slice leader_rack; /* the rack that should have the leaders, or empty if no rack is preferred */
    /* The most reassignments that copy a replica which this call of balance_next() may return. */
    int copies_max;
    /* True if the balancer has begun to even out the load, and hasn't finished. It then tolerates smaller
     * differences between the brokers than it does before it begins. */
    bool is_under_way;
};

struct balance_step {
    const struct view_partition *partition;
    int32_t *replicas; /* The partition's new replicas: as many as before, with the preferred leader first. */
    /* The brokers from and to which a replica moves. Both are -1 if only the order of the replicas
     * changes. */
    int32_t from, to;
    int64_t bytes; /* the bytes that the step copies */
    enum balance_reason reason;
};

/* balance_next() adds reassignments that only reorder a partition's replicas to its result until the result
 * has this many reassignments. */
enum { BALANCE_STEPS_MAX = 512 };

struct balance_round {
    /* The reassignments to start now, the most urgent first. A partition has at most one step. */
    VECTOR(struct balance_step) steps;
    int steps_left; /* The number of reassignments in the whole plan, including those in `steps`. */
    /* How many moves off brokers that are being emptied or have long been down could begin now, if copies_max
     * didn't limit them. */
    int replacements;
    int64_t bytes_left;
    /* What the balancer is waiting for, as a clause for a message. NULL if it isn't waiting. Urgent steps may
     * proceed during such a pause. */
    const char *pause;
    /* A problem that only the operator can solve, such as too few brokers. NULL if there is none. */
    const char *obstacle;
};
struct balance_round balance_next(struct arena *a, const struct balance_input *in);
