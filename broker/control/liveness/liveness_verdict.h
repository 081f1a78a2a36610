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
#include <stdint.h>

enum {
    LIVENESS_PROBE_MS = 50,
    LIVENESS_RECONNECT_MS = 250, /* the time that a live broker gets to reconnect */
    /* A broker that sends fast heartbeats (frequent ones that only say that its process runs) loses its
     * session after missing this many of them in a row. */
    LIVENESS_MISSED_MAX = 5,
    /* If a message of a broker arrives while two of its fast heartbeats are missing, the broker's link loses
     * packets, and TCP may need long to repeat one. So the broker's short session is doubled for this long. */
    LIVENESS_LOSSY_MS = 10000,
    /* For how long after a broker's last full heartbeat its fast heartbeats alone keep the broker alive. If
     * the broker's session timeout is longer, that timeout applies instead. A full heartbeat carries the
     * broker's state, and a fast heartbeat only says that the process runs. The limit exists because fast
     * heartbeats continue even if the broker's control loop hangs. */
    LIVENESS_FAST_ONLY_MS = 9000
};

struct liveness_evidence {
    int64_t heard_ms; /* when the broker's last heartbeat arrived, whether fast or full */
    /* When the last of the broker's heartbeat connections closed, or -1 while one is open. If a new
     * controller gets no connection from the broker within LIVENESS_PROBE_MS, this is the end of that
     * period. */
    int64_t closed_ms;
    int64_t refused_ms; /* when the broker's port refused a connection; -1 if it hasn't */
    int64_t full_ms;    /* when the broker's last full heartbeat arrived, which carries its state */
    /* The interval of the broker's fast heartbeats, which only say that its process runs. 0 if the broker
     * sends no such heartbeats. */
    int32_t interval_ms;
    int64_t lossy_until_ms; /* see LIVENESS_LOSSY_MS */
};

struct liveness_rules {
    int64_t grace_ms;   /* broker.fence.grace.ms */
    int64_t session_ms; /* broker.session.timeout.ms */
    /* The shortest session timeout for a broker that sends fast heartbeats (frequent ones that only say that
     * its process runs). It is at most session_ms. */
    int64_t session_min_ms;
};

/* Returns the session timeout of the broker that `l` describes. That is rules->session_ms, unless the broker
 * sends fast heartbeats (frequent ones that only say that its process runs). Then the timeout is
 * LIVENESS_MISSED_MAX times the interval of those heartbeats, but at least rules->session_min_ms and at most
 * rules->session_ms. */
int64_t liveness_session_ms(const struct liveness_evidence *l, const struct liveness_rules *rules);

/* Updates the evidence for any message from the broker's node that has arrived now. The message may come from a
 * newer process, so it only lengthens the session, and is no heartbeat. */
void liveness_note_message(struct liveness_evidence *l, int64_t now_ms);
/* Updates the evidence for a fast heartbeat that has arrived now, and that names this interval. */
void liveness_note_fast_heartbeat(struct liveness_evidence *l, int32_t interval_ms, int64_t now_ms);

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
