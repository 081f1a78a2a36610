/* Finds out whether one serving loop can fetch from a leader, and reports each change (node/reports.h).
 *
 * A fetch may take long for good reasons: the leader has to load a log, or its disk is slow. So if fetches are silent beyond
 * replica.fetch.wait.max.ms, a probe asks the leader for its API versions on a new connection. The leader is unreachable if fetches keep
 * failing, or if neither they nor the probe get an answer. The probes then go on, even if nothing is fetched from that broker any more, until
 * it answers or is fenced. node/health_problem.h says when the problem ends.
 * Waits are counted in checks and not by the clock, so a pause of this process doesn't count.
 *
 * Loop:   the serving loop of the fetchers.
 * Memory: the watch must stay valid until the probes' channel has stopped. */
#pragma once
#include "broker/node/health_problem.h"
#include "broker/peer/channel.h"

enum { LEADER_CHECK_MS = 500 };

/* What the fetches from a leader have shown since the last check. If the streams differ, the last of these counts. */
enum fetch_progress {
    FETCH_IDLE,    /* no request was sent */
    FETCH_WAITING, /* for a response, or for a connection */
    FETCH_FAILING, /* a request has ended without a response */
    FETCH_ANSWERED /* bytes of a response have arrived */
};

struct leader_watch { /* only leader_watch.c uses the fields */
    struct serving_loop *owner;
    int32_t leader;
    int64_t silent_ms;
    struct health_problem unreachable;
    bool probing, probe_answered;
    struct arena arena;
    struct node_call probe;
};

void leader_watch_init(struct leader_watch *w, struct serving_loop *owner, int32_t leader);
/* True while the watch needs checks, even if nothing is fetched. */
bool leader_watch_is_active(const struct leader_watch *w);
/* Call it every LEADER_CHECK_MS. `probes` is a transient channel. Returns true if the leader answers again after it was unreachable. A
 * connection that is still silent then should be closed, because TCP may wait a long time before it tries again. */
bool leader_watch_check(struct leader_watch *w, enum fetch_progress progress, struct channel *probes);
