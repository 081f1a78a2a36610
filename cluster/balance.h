/* Decides what a cluster does next to stay balanced. It takes the first steps of the plans in plan.h, if they are safe now.
 *
 * Loop:   any; with many partitions it takes too long for the control loop.
 * Memory: from the arena that is given.
 * Always: 1. the same input gives the same round, and rounds on an unchanging cluster come to rest
 *         2. a step replaces at most one replica, and may reorder them. So a partition keeps its number of replicas
 *         3. no step leaves a partition with fewer racks, or with fewer replicas that are in sync and undamaged
 *         4. a partition doesn't change while it has no leader, is being moved, or is being repaired
 *         5. a broker that is down keeps its replicas and its place in their order, until it is gone or is to leave
 *         6. no step takes a disk to the warning of `weir status`, counting a day's growth, unless the operator empties a broker */
#pragma once
#include "cluster/view.h"

/* The metadata has these numbers. */
enum balance_reason {
    BALANCE_LEAVING,   /* its broker is to leave */
    BALANCE_GONE,      /* its broker has been down for long */
    BALANCE_RACKS,     /* the partition could be in more racks */
    BALANCE_FULL_DISK, /* its disk is nearly full */
    BALANCE_SHARE,     /* a broker has less than its share, as a new one has */
    BALANCE_LEADERS,   /* the topic's leaders are uneven, or outside the preferred rack */
    BALANCE_SPREAD,    /* a broker has less than its share of the topic */
    BALANCE_TRAFFIC,   /* a broker has less than its share of the traffic */
    BALANCE_REASONS
};
const char *balance_reason_text(enum balance_reason reason); /* a clause for the operator */
/* True if the step only evens out the brokers, and so can wait. */
static inline bool balance_only_evens_out(enum balance_reason reason)
{
    return reason >= BALANCE_SHARE;
}

struct balance_input {
    const struct view *view; /* with all partitions, their sizes, and the brokers' statuses */
    struct ids leaving, gone;
    struct ids unsettled;     /* brokers that have only just started, or are stopping */
    struct view_names pinned; /* sorted topics, whose replicas move only off brokers that leave or are gone */
    /* What an operator has placed recently (metadata/holds.h). Evening out leaves these sorted topics alone, and gives these brokers nothing. */
    struct view_names held_topics;
    struct ids held_brokers;
    struct slice leader_rack; /* empty: none is preferred */
    int copies_max;           /* how many more steps may copy a replica now */
    bool is_under_way;        /* earlier rounds have begun to even out, and haven't come to rest */
};

struct balance_step {
    const struct view_partition *partition;
    int32_t *replicas; /* as many as before, the preferred leader first */
    int32_t from, to;  /* -1: only the order changes */
    int64_t bytes;     /* to copy */
    enum balance_reason reason;
};

enum { BALANCE_STEPS_MAX = 512 }; /* changes of order fill a round up to this */

struct balance_round {
    VECTOR(struct balance_step) steps; /* the most urgent first, and at most one for a partition */
    int steps_left;                    /* of the whole plan, with these */
    int replacements; /* steps off leaving or gone brokers that could begin now, whatever copies_max is */
    int64_t bytes_left;
    const char *pause;    /* what it waits for, as a clause; NULL: nothing. Urgent steps may go on */
    const char *obstacle; /* what only the operator can solve, such as too few brokers; NULL: nothing */
};
struct balance_round balance_next(struct arena *a, const struct balance_input *in);
