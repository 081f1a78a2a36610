/* Decides whether a broker is alive, from what the controller has seen of that broker. The code is pure: no
 * I/O, no clock.
 *
 * If the broker's process has ended, its connections have closed and its port refuses new connections. Such a
 * broker counts as dead at once. If the broker is paused or its machine is gone, its port doesn't refuse.
 * Such a broker counts as dead when its session times out.
 *
 * *Full* heartbeats carry a broker's state. A broker that also sends the frequent *fast* heartbeats
 * (liveness_client.h) has a shorter session. All times are on one monotonic clock. */
#pragma once
#include <stdbool.h>
#include <stdint.h>

enum {
    LIVENESS_PROBE_MS = 50,
    LIVENESS_RECONNECT_MS = 250, /* the time that a live broker gets to reconnect */
    /* The session of a broker that sends fast heartbeats ends after this many of their intervals without a
     * heartbeat. */
    LIVENESS_MISSED_MAX = 5,
    /* Fast heartbeats don't come from the broker's control loop, so they continue even if that loop hangs.
     * Therefore they keep a broker alive only for this long after its last full heartbeat, or for the length
     * of its session if that is longer. */
    LIVENESS_FAST_ONLY_MS = 9000
};

struct liveness_evidence {
    int64_t heard_ms; /* when the broker's last heartbeat arrived, whether fast or full */
    /* When the last of the broker's heartbeat connections closed, or -1 while one is open. If a new
     * controller gets no connection from the broker within LIVENESS_PROBE_MS, this is the end of that
     * period. */
    int64_t closed_ms;
    int64_t refused_ms;  /* when the broker's port refused a connection; -1 if it hasn't */
    int64_t full_ms;     /* when the broker's last full heartbeat arrived, which carries its state */
    int32_t interval_ms; /* the interval of the broker's fast heartbeats; 0 if it sends none */
};

struct liveness_rules {
    int64_t grace_ms;   /* broker.fence.grace.ms */
    int64_t session_ms; /* broker.session.timeout.ms */
    /* The shortest session timeout that a broker with fast heartbeats can get. It is at most session_ms. */
    int64_t session_min_ms;
};

/* Returns the session timeout of this broker. That is rules->session_ms, unless the broker sends fast
 * heartbeats. Then it is LIVENESS_MISSED_MAX of their intervals, but between rules->session_min_ms and
 * rules->session_ms. */
int64_t liveness_session_ms(const struct liveness_evidence *l, const struct liveness_rules *rules);

enum liveness_verdict {
    LIVENESS_ALIVE,
    LIVENESS_SUSPECTED, /* the broker's connections have closed: try its port now, and check again */
    LIVENESS_DEAD
};

struct liveness_result {
    enum liveness_verdict verdict;
    const char *why;     /* with LIVENESS_DEAD: the reason, for the log */
    int64_t check_at_ms; /* when to check again, if nothing happens before */
};
struct liveness_result liveness_evaluate(const struct liveness_evidence *l,
                                         const struct liveness_rules *rules, int64_t now_ms);
