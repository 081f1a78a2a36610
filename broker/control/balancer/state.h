/* What the balancer is doing, for `weir status`, the status page and the metrics. Every node knows three
 * things from the metadata: the balancer's mode, its running moves, and the holds (the topics and brokers
 * that it leaves alone). Only the active controller knows the rest, as of the balancer's last round.
 *
 * Loop:   the control loop.
 * Memory: balancer_state() copies everything into the caller's arena. */
#pragma once
#include "cluster/balance.h"

struct balancer; /* get it from control_balancer() */

enum balancer_mode { BALANCER_OFF, BALANCER_PROPOSE, BALANCER_ON };

struct balancer_move {
    struct slice topic;
    int32_t partition;
    /* The brokers between which the replica moves. In a proposal that only changes the preferred leader,
     * `from` is -1, and `to` is the new preferred leader. */
    int32_t from, to;
    enum balance_reason reason;
    int64_t begin_ms;      /* when the move began, on the wall clock; 0 in a proposal */
    int64_t bytes, copied; /* the sizes of the partition and of its new replica; -1 if unknown */
};

struct balancer_state {
    enum balancer_mode mode;
    VECTOR(struct balancer_move) moves; /* the moves that are in progress */
    /* A text that names the topics and brokers that the balancer leaves alone (metadata/holds.h). NULL if
     * there are none. */
    const char *holds;
    /* True if this node is the active controller, and has finished a round of the balancer. Otherwise the
     * fields below are empty. */
    bool has_plan;
    /* In the mode BALANCER_PROPOSE, in which the balancer only suggests changes: the first replica moves and
     * leader changes that the balancer would make. */
    VECTOR(struct balancer_move) proposals;
    /* How many steps (replica moves and leader changes) the balancer's plan still needs, including the moves
     * in progress. */
    int steps_left;
    int64_t bytes_left;
    /* `pause` says what the balancer is waiting for. `obstacle` names a problem that only the operator can
     * solve, such as too few brokers. Each is NULL if there is nothing to say. */
    const char *pause, *obstacle;
};

struct balancer_state balancer_state(const struct balancer *b, struct arena *a);
