/* Makes any number of calls to share coordinators (share_state_calls.h), a limited number at a time.
 *
 * Loop:   any serving loop. All callbacks run there, never inside a function of this header.
 * Memory: the series is lent until `done` or share_state_series_cancel().
 * Errors: once a call has timed out, those that haven't begun get its error. So a series doesn't take many timeouts. */
#pragma once
#include "broker/services/share/state/share_state_calls.h"

struct share_state_series {
    struct serving_loop *owner;
    uint64_t user; /* of all its calls */
    int32_t n;
    /* Returns the arguments of call i, without `done`. */
    struct share_state_call (*prepare)(struct share_state_series *s, int32_t i);
    void (*result)(struct share_state_series *s, int32_t i, const struct share_state_call *call);
    void (*done)(struct share_state_series *s); /* after all results; it may free the series */
    /* private; zero before the start */
    struct series_slot *slots;
    int32_t slots_n;
    int32_t started, running;
    struct timer begin;
};

void share_state_series_start(struct share_state_series *s);
/* No more callbacks will run. Does nothing if the series isn't running. */
void share_state_series_cancel(struct share_state_series *s);
