/* Divides a request's latency into phases, for the metrics. At each moment the request is in exactly one
 * phase, so the phases add up to the total time.
 *
 * Loop:   a stopwatch is a plain value. A request that calls several other loops gives each call a copy of
 *         the stopwatch, and continues with the copy of the call that returns last. So the phases are those
 *         of the slowest call.
 * Clock:  at the beginning of a callback, the cached time of loop_now() is exact enough. After doing work,
 *         use loop_clock(). */
#pragma once
#include <stdint.h>

enum request_phase {
    TIME_QUEUE,          /* the request waits for a loop: in its socket, or as a message */
    TIME_LOCAL,          /* this node works on the request, or waits for its own disk */
    TIME_REMOTE,         /* the request waits for replicas, a coordinator or the controller */
    TIME_IDLE,           /* the request waits on purpose: for records, or for the other members of a group */
    TIME_RESPONSE_QUEUE, /* the response waits for the earlier responses of its connection */
    TIME_SEND,
    REQUEST_PHASES
};

struct stopwatch {
    int64_t ns[REQUEST_PHASES];
    int64_t since; /* when the current phase began */
    enum request_phase phase;
};

/* Ends the current phase at `now`, and begins `phase`. If `now` is earlier than the last change of phase,
 * because the time was cached, no time is added. */
static inline void stopwatch_enter(struct stopwatch *w, enum request_phase phase, int64_t now)
{
    if (now > w->since) {
        w->ns[w->phase] += now - w->since;
        w->since = now;
    }
    w->phase = phase;
}
