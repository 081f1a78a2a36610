/* Where the time of a request goes. At each moment the request is in exactly one phase, so the phases add up to the whole.
 *
 * Loop:   a stopwatch is a plain value. A request that calls other loops gives each call a copy, and goes on with the copy of the call
 *         that returns last. So its phases are those of the path that it has waited for.
 * Clock:  loop_now() will do at the beginning of a callback. After work, use loop_clock(). */
#pragma once
#include <stdint.h>

enum request_phase {
    TIME_QUEUE,          /* it waits for a loop: in its socket, or as a message */
    TIME_LOCAL,          /* this node works on it, or waits for its own disk */
    TIME_REMOTE,         /* it waits for replicas, a coordinator or the controller */
    TIME_IDLE,           /* it waits on purpose: for records, or for the other members of its group */
    TIME_RESPONSE_QUEUE, /* it waits for the earlier responses of its connection */
    TIME_SEND,
    REQUEST_PHASES
};

struct stopwatch {
    int64_t ns[REQUEST_PHASES];
    int64_t since; /* when the current phase began */
    enum request_phase phase;
};

/* `now` may be out of date. It then counts as the time of the last change. */
static inline void stopwatch_enter(struct stopwatch *w, enum request_phase phase, int64_t now)
{
    if (now > w->since) {
        w->ns[w->phase] += now - w->since;
        w->since = now;
    }
    w->phase = phase;
}
