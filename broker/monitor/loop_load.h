/* Notices when a serving loop is nearly out of processor time. A loop can use only one core, so such a broker
 * slows its clients down although the machine may look idle. `weir status` then advises more loops.
 *
 * Loop: the monitor's loop, except for loop_load_overloaded_at(). */
#pragma once
#include "broker/node/node.h"

struct loop_load {
    const struct node *node;
    struct loop *loop;
    struct timer timer;
    int64_t sampled_at;
    int64_t *cpu_ns; /* each serving loop's processor time at `sampled_at`; NULL before the start */
    _Atomic int64_t overloaded_at;
};

/* Begins to watch the node's serving loops, which must exist by now. `load` must be zeroed. */
void loop_load_start(struct loop_load *load, const struct node *node, struct loop *loop);
/* Ends the watch, if it has begun. Call it before the serving loops end. */
void loop_load_stop(struct loop_load *load);
/* Returns the end of the last minute in which a serving loop was overloaded, or 0 if there was none. Any loop
 * may call this. */
int64_t loop_load_overloaded_at(const struct loop_load *load);
