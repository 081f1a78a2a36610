/* Plans one round of the balancer: builds the view, finds the moves that can't end, and asks
 * balance_next() for new steps. Pure.
 *
 * Loop:   any; with many partitions it takes too long for the control loop.
 * Memory: the plan is in the arena, and points into nothing else. It doesn't grow with the number of partitions.
 * Always: 1. Only BALANCER_ON begins a step or unregisters a broker. Moves that have begun are seen to their end in every mode.
 *         2. Only own moves are cancelled: if their target is gone, is leaving or can't write. A move that isn't urgent also gives way
 *            when another replica of its partition has to be replaced.
 *         3. No step begins while a broker runs that wouldn't throttle it.
 *         4. If moves_max holds up a step, a move whose target is down is cancelled for it. If the step empties a broker, so is a move
 *            that isn't urgent.
 *         5. Tiered topics are pinned while a broker can't use the bucket. As their leader, it couldn't serve their older records.
 *         6. Only moves that copy count for moves_max. So those that can't end hold up no others, until OWN_MOVES_MAX are listed. */
#pragma once
#include "broker/control/balancer/state.h"
#include "broker/control/balancer/watch.h"
#include "metadata/balancing.h"
#include "metadata/holds.h"
#include "proto/schema/DescribeLogDirs.h"
#include "proto/schema/NodeStatus.h"

struct round_broker {
    int32_t id;
    enum broker_phase phase;
    const struct DescribeLogDirsResponse *dirs; /* NULL: no response has come */
    const struct NodeStatusResponse *status;    /* likewise */
    struct listed_replicas damaged;
};

struct round_input {
    const struct image *image;
    const struct config *config; /* the node's, because a dynamic one may be dropped while the pool plans */
    VECTOR(struct round_broker) brokers; /* those of the image, by id */
    enum balancer_mode mode;
    int moves_max;
    struct slice leader_rack;
    bool is_under_way; /* as the last plan has it */
};

struct round_plan {
    struct balancing decision;
    struct balancer_state state; /* its moves include those that the decision is to begin */
    bool is_under_way;
};

struct round_plan round_plan(struct arena *a, const struct round_input *in);
/* A clause such as "topic orders and broker 4, for 23 h 5 min". NULL: nothing is held. */
const char *round_describe_holds(struct arena *a, const struct image *image, int64_t now_ms, int64_t hold_ms);
/* A running move without its sizes. */
struct balancer_move round_describe_move(struct arena *a, const struct image *image,
                                         const struct own_move *m);
