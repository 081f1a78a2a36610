/* Makes a "fan-out" of calls to share coordinators (share_state_calls.h), such as one call for each partition
 * of a topic. A fan-out may have any number of calls, but only a limited number run at a time.
 *
 * Loop:   any serving loop. All callbacks run on that loop, never inside a function of this header.
 * Memory: the fan-out must stay valid until `done` or share_state_fanout_cancel().
 * Errors: once a call has timed out, the calls that haven't begun get the same error. So a fan-out doesn't
 *         wait for many timeouts in a row. */
#pragma once
#include "broker/services/share/state/share_state_calls.h"

struct share_state_fanout {
    struct serving_loop *owner;
    uint64_t user; /* the `user` of all calls in the fan-out */
    int32_t n;
    /* Returns the arguments of call number i. The callback doesn't set the call's `done`. */
    struct share_state_call (*prepare)(struct share_state_fanout *s, int32_t i);
    void (*result)(struct share_state_fanout *s, int32_t i, const struct share_state_call *call);
    void (*done)(struct share_state_fanout *s); /* called after all results; it may free the fan-out */
    /* private; zero before the start */
    struct fanout_slot *slots;
    int32_t slots_n;
    int32_t started, running;
    struct timer begin;
};

void share_state_fanout_start(struct share_state_fanout *s);
/* Cancels the fan-out, so that no more of its callbacks run. Does nothing if the fan-out isn't running. */
void share_state_fanout_cancel(struct share_state_fanout *s);
