/* Finds out whether one serving loop can fetch from a leader, and reports each change to the controller
 * (node/reports.h).
 *
 * A fetch may take long for good reasons: the leader has to load a log, or its disk is slow. So if the
 * fetches get no response for longer than replica.fetch.wait.max.ms, the watch sends a probe: an ApiVersions
 * request on a new connection. The leader counts as unreachable if the fetches keep failing, or if neither
 * the fetches nor the probe get a response. The probes then go on until that broker responds or is fenced,
 * even if nothing is fetched from it any more. node/health_problem.h says when the problem counts as over.
 *
 * The serving loops of a broker share their probes (shared_probes.h), so a leader that is slow already
 * doesn't get a TLS handshake and a login from each loop.
 *
 * A loop that didn't run can't tell whether the leader was silent. So waits are measured by counting checks
 * and not by the clock, and the count begins again when the loop has missed a whole check.
 *
 * Only silence that a controller could have seen too is reported. A controller fences a leader that has
 * stalled. But if most voters have stalled, as two of three nodes, there is no controller. When those nodes
 * continue, a report about both would put the blame on this broker, which is the only one that has kept
 * running. So the leader must stay silent for a second after a controller has accepted one of this broker's
 * heartbeats.
 *
 * Loop:   the serving loop that fetches.
 * Memory: the watch must stay valid until the channel for the probes has stopped, and the control loop
 *         has ended the waits of report_await_health(). */
#pragma once
#include "broker/node/health_problem.h"
#include "broker/peer/channel.h"

enum { LEADER_CHECK_MS = 500 };

/* What the fetches from one leader have shown since the last check. If the connections to that leader show
 * different things, the value that comes last in this list counts. */
enum fetch_progress {
    FETCH_IDLE,    /* no request was sent */
    FETCH_WAITING, /* a request waits for a response, or for a connection */
    FETCH_FAILING, /* a request has ended without a response */
    FETCH_ANSWERED /* bytes of a response have arrived */
};

struct leader_watch { /* only leader_watch.c uses the fields */
    struct serving_loop *owner;
    int32_t leader;
    int64_t silent_ms;
    struct health_problem unreachable;
    int64_t checked_ms; /* the time of the last check */
    bool probing, probe_answered;
    /* Whether a controller has accepted a heartbeat during the present silence. */
    enum { WITNESS_NONE, WITNESS_AWAITED, WITNESS_FOUND } witness;
    int64_t witnessed_ms; /* how long the leader has stayed silent since that heartbeat was accepted */
    struct msg heartbeat;
    enum err heartbeat_err;
    struct arena arena;
    struct node_call probe;
};

void leader_watch_init(struct leader_watch *w, struct serving_loop *owner, int32_t leader);
/* Returns true while leader_watch_check() must be called even if nothing is fetched from the leader. */
bool leader_watch_is_active(const struct leader_watch *w);
/* Returns true if the last check has found the leader unreachable. The report of that problem lasts
 * longer. */
bool leader_watch_is_unreachable(const struct leader_watch *w);
/* Decides from `progress` whether the leader is reachable, and sends a probe (an ApiVersions request) to the
 * leader on the channel `probes` if needed. Call it every LEADER_CHECK_MS; `late_ms` says how overdue this
 * call is. The channel must be `transient` (channel.h), so that each probe uses a new connection. Returns
 * true if the leader responds again after it was unreachable. The caller should then close each connection
 * that is still silent, because TCP may wait a long time before it retransmits. */
bool leader_watch_check(struct leader_watch *w, enum fetch_progress progress, int64_t late_ms,
                        struct channel *probes);
