/* Plans one round of the balancer. It builds a view of the cluster from the metadata and the brokers'
 * responses, finds the running moves that can't finish, and asks balance_next() for new steps. The code is
 * pure.
 *
 * A *move* is a reassignment of one replica that the balancer has begun, and its *target* is the broker that
 * gets the replica. A *step* is one planned change: a new move, or a new preferred leader. A move is *urgent*
 * unless it only evens out the load or spreads replicas over racks.
 *
 * Loop:   any. With many partitions, planning takes too long for the control loop.
 * Memory: the plan is in the arena, and points into nothing else. Its size doesn't grow with the number of
 *         partitions.
 * Always:
 * 1. Only the mode BALANCER_ON begins a step or unregisters a broker. Moves that have already begun are
 *    followed to their end in every mode.
 * 2. Only the balancer's own moves are cancelled. A move is cancelled if its target is gone, is leaving the
 *    cluster, or can't write. A move that isn't urgent is also cancelled when another replica of its
 *    partition has to be replaced.
 * 3. No step begins while a broker runs Kafka, which wouldn't throttle the move.
 * 4. If the limit moves_max holds up a step, a move whose target is down is cancelled to make room. If the
 *    step helps to empty a broker, a move that isn't urgent is cancelled for it too.
 * 5. Tiered topics aren't changed while any broker can't use the bucket. If that broker became their leader,
 *    it couldn't serve their older records.
 * 6. Only moves that are copying records count against moves_max. So moves that can't finish hold up no other
 *    moves, until OWN_MOVES_MAX moves are listed. */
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
    bool is_overdue;                            /* see watch_is_overdue() */
    const struct DescribeLogDirsResponse *dirs; /* NULL if the broker hasn't responded */
    const struct NodeStatusResponse *status;    /* NULL if the broker hasn't responded */
    struct listed_replicas damaged;
};

struct round_input {
    const struct image *image;
    /* The settings with which this node started. The dynamic settings aren't used, because they may be freed
     * while another thread makes the plan. */
    const struct config *config;
    VECTOR(struct round_broker) brokers; /* the brokers that the image has, in the order of their ids */
    enum balancer_mode mode;
    int moves_max;
    struct slice leader_rack;
    /* Copied from the previous round's plan. True if earlier rounds of the balancer have begun to even out
     * the cluster, and haven't finished. */
    bool is_under_way;
};

struct round_plan {
    struct balancing decision;
    /* The balancer's state for display. state.moves includes the reassignments that `decision` is yet to
     * begin. */
    struct balancer_state state;
    bool is_under_way;
};

struct round_plan round_plan(struct arena *a, const struct round_input *in);
/* Describes which topics and brokers the balancer leaves alone after an operator's reassignment
 * (metadata/holds.h), for example "topic orders, broker 4, for 23 h 5 min". Returns NULL if there are
 * none. */
const char *round_describe_holds(struct arena *a, const struct image *image, int64_t now_ms, int64_t hold_ms);
/* Describes a replica move that the balancer has begun and that still runs, for display. The result's sizes
 * `bytes` and `copied` are -1, which means unknown. */
struct balancer_move round_describe_move(struct arena *a, const struct image *image,
                                         const struct own_move *m);
