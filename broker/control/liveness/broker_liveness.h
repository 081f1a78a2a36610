/* Tracks which brokers are alive, so that the active controller can fence a dead broker quickly, often long
 * before its session would time out. For each broker, this module knows when the last heartbeat came, whether
 * a connection is open, and whether the broker's port refuses connections. This state is in memory only, and
 * a new active controller builds its own. The module does no I/O. liveness_verdict.h has the rules that judge
 * one broker.
 *
 * A broker is *suspected* when its last connection to this controller has closed. The controller then
 * *probes* the broker: it tries to connect to the broker's port. *Full* heartbeats carry the broker's state,
 * and *fast* heartbeats only say that its process runs (liveness_client.h).
 *
 *   unfenced ── its last connection closes ──► suspected ── its port refuses ──► fenced
 *      ▲                                           │
 *      └── no refusal in broker.fence.grace.ms ────┘
 *   unfenced or suspected ── session timeout ──► fenced
 *
 * A suspected broker is probed at once, and then at most every 50 ms. A probe waits for its answer for as
 * long as a session lasts.
 *
 * 1. Only the active controller suspects, probes and fences brokers, and notes full heartbeats. Every
 *    controller counts connections and notes fast heartbeats.
 * 2. What is known of a broker belongs to one broker epoch, and is forgotten when the next epoch begins.
 *    Connections of an epoch that isn't in this node's metadata yet are counted, and apply once it is.
 * 3. A new active controller treats each broker as if the broker had just sent a heartbeat. But if this
 *    controller has been getting a broker's fast heartbeats, that broker's session continues, with at least
 *    half of the session left. The new controller at once suspects the brokers whose last connection to it
 *    has closed. After LIVENESS_PROBE_MS, it also suspects the brokers that have neither connected nor sent a
 *    heartbeat. A Kafka broker connects only to the active controller, and only with its next heartbeat. So a
 *    Kafka broker gets a whole session, and is suspected only when a connection closes later.
 * 4. Each broker has at most one probe and one fencing in progress. The broker in this process is never
 *    checked.
 * 5. After a power failure, a broker's old connection may stay open here, although the old process is gone.
 *    When a new process registers with the same log directories, the registration waits until two fast
 *    heartbeats of the old process are overdue by LIVENESS_RECONNECT_MS. If the old process sent no fast
 *    heartbeats, the controller closes those of its connections that exist only for liveness
 *    (liveness_client.h), because a live broker reconnects. If the old process doesn't reconnect within
 *    LIVENESS_RECONNECT_MS, it no longer blocks the registration. A new process with other directories waits
 *    for the session timeout.
 * 6. Time doesn't count while a check is overdue, because the controller is then paused or busy, and
 *    heartbeats may be waiting for it. So that the controller notices such a pause, checks are due several
 *    times in each session. After a pause longer than rules.session_min_ms, brokers may need seconds to
 *    connect again. So each broker then gets the full broker.session.timeout.ms until its next fast
 *    heartbeat.
 *
 * Loop:  the control loop. ops.probe and ops.fence run only inside broker_liveness_check(), and ops.reconnect
 *        only inside broker_liveness_before_registration().
 * Times: milliseconds of one monotonic clock. */
#pragma once
#include "broker/control/liveness/liveness_verdict.h"
#include "metadata/controller.h"
#include "proto/schema/BrokerHeartbeat.h"

struct BrokerHeartbeatResponse;
struct broker_liveness;

struct broker_liveness_ops {
    void (*probe)(void *arg, const struct image_broker *b);
    /* Asks the caller to fence the broker. When the attempt to fence has ended, the caller must call
     * broker_liveness_fence_done(). */
    void (*fence)(void *arg, int32_t id, int64_t epoch, const char *why);
    /* Asks the caller to close those connections of the broker that exist only to show that it is alive. The
     * caller then calls broker_liveness_disconnected(). A live broker reconnects, so that
     * broker_liveness_connected() and a heartbeat follow. */
    void (*reconnect)(void *arg, int32_t id, int64_t epoch);
    void *arg;
};

struct broker_liveness *broker_liveness_new(struct heap *h, int32_t self, const struct liveness_rules *rules,
                                            const struct broker_liveness_ops *ops);
void broker_liveness_drop(struct broker_liveness *w);

/* Sets the newest committed metadata. The image must stay valid until the next image is set. */
void broker_liveness_set_image(struct broker_liveness *w, const struct image *image);
void broker_liveness_set_active(struct broker_liveness *w, bool leads, int64_t now_ms);
/* Sets the broker epoch of the broker that runs in this same process. The module never checks whether that
 * broker is alive. */
void broker_liveness_set_own_epoch(struct broker_liveness *w, int64_t epoch);
/* These two functions count a broker's open connections to this controller, which are a sign that the broker
 * is alive. Call broker_liveness_connected() when the broker has sent its first heartbeat on a connection,
 * and broker_liveness_disconnected() when such a connection has closed. */
void broker_liveness_connected(struct broker_liveness *w, int32_t id, int64_t epoch);
void broker_liveness_disconnected(struct broker_liveness *w, int32_t id, int64_t epoch, int64_t now_ms);
void broker_liveness_fast_heartbeat(struct broker_liveness *w, const struct BrokerHeartbeatRequest *in,
                                    int64_t now_ms);
/* Notes that a Raft message or a fetch of the metadata has come from the node `id`. If that node's fast
 * heartbeats are overdue, its broker's short session is doubled for LIVENESS_LOSSY_MS. */
void broker_liveness_other_message(struct broker_liveness *w, int32_t id, int64_t now_ms);
/* Returns for how long after its last heartbeat the broker won't be fenced (node/lease.h), or 0 if this voter
 * can't promise that. The active controller returns -1 for a broker that is unknown, fenced or being fenced.
 * `active_controller` is the node that this voter takes for the active controller, or -1.
 *
 * The active controller makes that promise to the other brokers. The broker in its own process could be
 * fenced only by the next active controller. So the other voters make the promise to that broker, for as long
 * as they follow its node. */
int64_t broker_liveness_lease_ms(const struct broker_liveness *w, int32_t id, int64_t epoch,
                                 int32_t active_controller);
void broker_liveness_probed(struct broker_liveness *w, int32_t id, int64_t epoch, bool refused,
                            int64_t now_ms);
void broker_liveness_fence_done(struct broker_liveness *w, int32_t id);
/* Checks whether each broker is still alive. Calls ops.probe to test the port of a broker whose connections
 * have closed, and ops.fence for a dead broker. Returns the time at which to call this function again if
 * nothing else happens, or INT64_MAX if no further check is needed. */
int64_t broker_liveness_check(struct broker_liveness *w, int64_t now_ms);

/* Call these three functions just before or after the controller decides a broker's request:
 * - broker_liveness_before_registration() stores in `r` whether the broker's previous process still has a
 *   session and a connection.
 * - broker_liveness_before_heartbeat() notes that the broker is alive, and stores in `b` how far the broker's
 *   controlled shutdown has got.
 * - broker_liveness_after_heartbeat() notes from the response `out` whether a controlled shutdown has begun.
 *   `after` is the offset at which the decision's metadata records end. */
void broker_liveness_before_registration(struct broker_liveness *w, struct broker_registration *r,
                                         int64_t now_ms);
void broker_liveness_before_heartbeat(struct broker_liveness *w, struct broker_heartbeat *b, int64_t now_ms);
void broker_liveness_after_heartbeat(struct broker_liveness *w, const struct broker_heartbeat *b,
                                     const struct BrokerHeartbeatResponse *out, int64_t after);
