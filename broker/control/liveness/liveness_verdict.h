/* Decides whether a broker is alive, from what the controller has seen of it. Pure: no I/O, no clock.
 *
 * If the broker's process has ended, its connections have closed and its port refuses new ones: it is dead at
 * once. If the broker is paused or its machine is gone, its port doesn't refuse: it is dead when its session
 * times out. A broker that sends fast heartbeats (liveness_client.h) has a shorter session. All times are of one monotonic clock. */
#pragma once
#include <stdbool.h>
#include <stdint.h>

enum {
    LIVENESS_PROBE_MS = 50,
    LIVENESS_RECONNECT_MS = 250, /* the time that a live broker gets to reconnect */
    LIVENESS_MISSED_MAX = 5,     /* a short session ends after this many intervals without a heartbeat */
    /* Fast heartbeats don't come from the broker's control loop. So they keep it alive only this long after its last full heartbeat, or
     * for its session if that is longer. */
    LIVENESS_FAST_ONLY_MS = 9000
};

struct liveness_evidence {
    int64_t heard_ms; /* when its last heartbeat of either kind arrived */
    /* When the broker's last liveness connection closed; -1: one is open. If a new controller gets no connection within
     * LIVENESS_PROBE_MS, this is the end of that period. */
    int64_t closed_ms;
    int64_t refused_ms;  /* when its port refused a connection; -1: never */
    int64_t full_ms;     /* when its last full heartbeat arrived */
    int32_t interval_ms; /* of its fast heartbeats; 0: it sends none */
};

struct liveness_rules {
    int64_t grace_ms;       /* broker.fence.grace.ms */
    int64_t session_ms;     /* broker.session.timeout.ms */
    int64_t session_min_ms; /* fast heartbeats shorten a session down to this; at most session_ms */
};

/* The session timeout of a broker with that evidence. */
int64_t liveness_session_ms(const struct liveness_evidence *l, const struct liveness_rules *rules);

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
