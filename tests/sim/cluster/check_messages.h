/* Checks the traffic between brokers and controllers, and the controllers' log lines about fencing.
 *
 * Always: a forwarded request carries the principal and the address of its client;
 *         a broker is fenced for a session timeout no sooner than that long after its last acknowledged heartbeat;
 *         a broker is fenced as dead only if its process has ended or is stopping, not if it is merely paused.
 * Memory: its own heap. A violation fails a SIM_CHECK(). */
#pragma once
#include "committed_metadata.h"

struct traffic_check;

struct traffic_check_seen {
    uint64_t forwarded, heartbeats, fenced_by_evidence, fenced_by_session;
};

/* The clients are at 10.0.0.<clients>, and at the next address. */
struct traffic_check *traffic_check_new(struct sim *s, int clients, int64_t session_ms,
                                        const struct model *model);
void traffic_check_drop(struct traffic_check *w);
void traffic_check_node_started(struct traffic_check *w, int node); /* call it when the node starts */
void traffic_check_node_stopping(struct traffic_check *w,
                                 int node); /* the node is stopping, so its port may refuse connections */
void traffic_check_line(struct traffic_check *w, int node, struct slice line);
void traffic_check_tap(void *wire, uint64_t conn, int from, int to, uint16_t port, bool dialler,
                       struct slice bytes);
const struct traffic_check_seen *traffic_check_seen(const struct traffic_check *w);
