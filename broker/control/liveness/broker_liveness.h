/* Which brokers are alive, as this controller sees them: when each sent its last heartbeat, whether it has an
 * open connection, and whether its port refuses. This state lives in memory only; a new active controller
 * builds its own. There is no I/O here. broker/control/liveness/liveness_verdict.h has the rules.
 *
 *   unfenced ── its last connection closes ──► suspected ── its port refuses ──► fenced
 *      ▲                                           │
 *      └── no refusal in broker.fence.grace.ms ────┘
 *   unfenced or suspected ── session timeout ──► fenced
 *
 * The port of a suspected broker is probed at once, then at most every 50 ms. A probe waits for its answer as long as a session lasts.
 *
 * 1. Only the active controller suspects, probes and fences, and only it notes full heartbeats. Every controller
 *    counts connections and notes fast heartbeats (liveness_client.h).
 * 2. What is known of a broker belongs to one broker epoch and is forgotten when the next one begins.
 *    Connections of an epoch that isn't in the image yet are counted until it is.
 * 3. A new active controller treats brokers as if they had just sent a heartbeat. But if it has been getting a broker's
 *    fast heartbeats, that broker's session goes on, with at least half of it left. It suspects at once the brokers
 *    whose last connection here has closed. After LIVENESS_PROBE_MS it suspects those that have neither
 *    connected nor sent a heartbeat. A Kafka broker connects only to the active controller, and only with its next heartbeat. So it
 *    gets a whole session, and is suspected only when a connection closes later.
 * 4. Each broker has at most one probe and one fencing in progress. The broker in this process is never
 *    checked.
 * 5. After a power failure a broker's old connection may stay open here. When a new process registers with
 *    the same log directories, it waits until two fast heartbeats of the old one are overdue by LIVENESS_RECONNECT_MS.
 *    If the old one sent none, the controller closes its connections that exist only for liveness
 *    (liveness_client.h). A live broker reconnects. One that doesn't reconnect within LIVENESS_RECONNECT_MS
 *    doesn't block the registration. With other directories the new process waits for the session timeout.
 * 6. Time doesn't count while a check is overdue: the controller is paused or busy then, and heartbeats may be waiting
 *    for it. So that it notices this, checks are due several times in each session. After a pause longer than rules.session_min_ms,
 *    brokers may need seconds to connect again. So each gets the full broker.session.timeout.ms until its next fast heartbeat.
 * Loop:  the control loop. The callbacks in `ops` run only inside broker_liveness_check(); `reconnect` runs in
 *        broker_liveness_before_registration().
 * Times: milliseconds of one monotonic clock. */
#pragma once
#include "broker/control/liveness/liveness_verdict.h"
#include "metadata/controller.h"
#include "proto/schema/BrokerHeartbeat.h"

struct BrokerHeartbeatResponse;
struct broker_liveness;

struct broker_liveness_ops {
    void (*probe)(void *arg, const struct image_broker *b);
    /* Fences the broker. Report the result with broker_liveness_fence_done(). */
    void (*fence)(void *arg, int32_t id, int64_t epoch, const char *why);
    /* Closes the broker's liveness connections. broker_liveness_disconnected() follows and, if the broker is
     * alive, _connected() and a heartbeat. */
    void (*reconnect)(void *arg, int32_t id, int64_t epoch);
    void *arg;
};

struct broker_liveness *broker_liveness_new(struct heap *h, int32_t self, const struct liveness_rules *rules,
                                            const struct broker_liveness_ops *ops);
void broker_liveness_drop(struct broker_liveness *w);

/* The newest committed image, lent until the next one. */
void broker_liveness_set_image(struct broker_liveness *w, const struct image *image);
void broker_liveness_set_active(struct broker_liveness *w, bool leads, int64_t now_ms);
/* The epoch of the broker in this process. */
void broker_liveness_set_own_epoch(struct broker_liveness *w, int64_t epoch);
/* A broker has sent its first heartbeat on a connection, or such a connection has closed. */
void broker_liveness_connected(struct broker_liveness *w, int32_t id, int64_t epoch);
void broker_liveness_disconnected(struct broker_liveness *w, int32_t id, int64_t epoch, int64_t now_ms);
void broker_liveness_fast_heartbeat(struct broker_liveness *w, const struct BrokerHeartbeatRequest *in,
                                    int64_t now_ms);
void broker_liveness_probed(struct broker_liveness *w, int32_t id, int64_t epoch, bool refused,
                            int64_t now_ms);
void broker_liveness_fence_done(struct broker_liveness *w, int32_t id);
/* Checks all brokers. Returns when to check again if nothing else happens; INT64_MAX: never. */
int64_t broker_liveness_check(struct broker_liveness *w, int64_t now_ms);

/* Adds what is known of the broker to a decision's input, and learns from the response to a heartbeat. */
void broker_liveness_before_registration(struct broker_liveness *w, struct broker_registration *r,
                                         int64_t now_ms);
void broker_liveness_before_heartbeat(struct broker_liveness *w, struct broker_heartbeat *b, int64_t now_ms);
void broker_liveness_after_heartbeat(struct broker_liveness *w, const struct broker_heartbeat *b,
                                     const struct BrokerHeartbeatResponse *out, int64_t after);
