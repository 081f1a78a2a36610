/* Decides whether a broker is alive, from what the controller has seen of it. Pure: no I/O, no clock.
 *
 * If the broker's process has ended, its connections have closed and its port refuses new ones: it is dead at
 * once. If the broker is paused or its machine is gone, its port doesn't refuse: it is dead when its session
 * times out. All times are of one monotonic clock. */
#pragma once
#include <stdbool.h>
#include <stdint.h>

enum {
    LIVENESS_PROBE_MS = 50,
    LIVENESS_RECONNECT_MS = 250 /* the time that a live broker gets to reconnect */
};

struct liveness_evidence {
    int64_t heard_ms; /* when its last heartbeat or its registration arrived */
    /* When the broker's last liveness connection closed; -1: one is open. If a new controller gets no connection within
     * LIVENESS_PROBE_MS, this is the end of that period. */
    int64_t closed_ms;
    int64_t refused_ms; /* when its port refused a connection; -1: never */
};

struct liveness_rules {
    int64_t grace_ms;   /* broker.fence.grace.ms */
    int64_t session_ms; /* broker.session.timeout.ms */
};

enum liveness_verdict {
    LIVENESS_ALIVE,
    LIVENESS_SUSPECTED, /* probe its port now, and check again */
    LIVENESS_DEAD
};

struct liveness_result {
    enum liveness_verdict verdict;
    const char *why;     /* if LIVENESS_DEAD, for the log */
    int64_t check_at_ms; /* when to check again, if nothing happens before */
};
struct liveness_result liveness_evaluate(const struct liveness_evidence *l,
                                         const struct liveness_rules *rules, int64_t now_ms);
