/* What the balancer does, for `weir status`, the status page and the metrics. Every node knows the mode, the moves and the holds from the metadata.
 * Only the active controller knows the rest, as of its last round.
 *
 * Loop:   the control loop.
 * Memory: all of it is copied to the arena. */
#pragma once
#include "cluster/balance.h"

struct balancer; /* control_balancer() */

enum balancer_mode { BALANCER_OFF, BALANCER_PROPOSE, BALANCER_ON };

struct balancer_move {
    struct slice topic;
    int32_t partition;
    int32_t from, to; /* in a proposal that only changes the preferred leader: -1, and that leader */
    enum balance_reason reason;
    int64_t begin_ms;      /* wall clock; 0 in a proposal */
    int64_t bytes, copied; /* the sizes of the partition and of its new replica; -1: unknown */
};

struct balancer_state {
    enum balancer_mode mode;
    VECTOR(struct balancer_move) moves; /* in progress */
    const char *holds;                  /* what metadata/holds.h lists, in words; NULL: nothing */
    /* This node is the active controller, and has finished a round. Otherwise the rest is empty. */
    bool has_plan;
    VECTOR(struct balancer_move) proposals; /* with BALANCER_PROPOSE: the first steps */
    int steps_left;                         /* with the moves in progress */
    int64_t bytes_left;
    const char *pause, *obstacle; /* as in struct balance_round */
};

struct balancer_state balancer_state(const struct balancer *b, struct arena *a);
