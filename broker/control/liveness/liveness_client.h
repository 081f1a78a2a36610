/* Lets every voter detect this broker's death. The broker keeps a connection to each of them and sends
 * BrokerHeartbeat on it. When the process ends, the kernel closes the connection; when the machine vanishes, the heartbeats
 * stop. So the next active controller knows of a dead broker, even if the leader changes at the same time (broker_liveness.h).
 *
 *     control loop                   net[0]
 *     liveness_client_set_voters ─┐
 *     liveness_client_set_epoch  ─┴─► each voter: connect, send BrokerHeartbeat ──► api/nodes/brokers.c counts it
 *                                        ▲
 *                                        └── again when the connection ended, with a new epoch, or by timer
 *
 * Voters:    those of the newest configuration, the active controller included.
 * Heartbeat: its CurrentMetadataOffset is -1, so it never unfences this broker, and the response isn't used.
 *            The active controller may close the connection to see whether the broker is alive; the broker
 *            reconnects after LIVENESS_RECONNECT_DELAY_MS.
 * Fast:      if broker.heartbeat.interval.ms is below FULL_HEARTBEAT_MS, the heartbeat names that interval and is repeated.
 *            Such a fast heartbeat only says that the process runs. It waits for neither this node's control loop
 *            nor a commit of the controller. The full heartbeats, which carry the broker's state and which the active
 *            controller decides, are those of registration/registration.h.
 * Kafka:     a voter that runs Apache Kafka gets the connection, but no heartbeat: it would take -1 for this broker's progress.
 * Reports:   ops.voter_dead() reports a voter as dead when the voter's port refuses connections, and as
 *            alive when it responds again or is no longer a voter.
 * Loop:      functions and callbacks run on the control loop. Connections live on net[0].
 * Memory:    one connection and one request for each voter. There is space for LIVENESS_VOTERS_MAX voters, and
 *            former voters keep their place until the process ends. */
#pragma once
#include "broker/node/node.h"
#include "quorum/quorum.h"

enum { LIVENESS_RECONNECT_DELAY_MS = 100, LIVENESS_VOTERS_MAX = 32, FULL_HEARTBEAT_MS = 2000 };

struct liveness_client;

struct liveness_client_ops {
    void (*voter_dead)(void *arg, int32_t node, bool dead);
    void *arg;
};

/* How often this broker sends full heartbeats. */
int64_t full_heartbeat_interval_ms(const struct config *c);
/* The same under Apache Kafka's controllers: what a Kafka broker with these settings would do. */
int64_t kafka_heartbeat_interval_ms(const struct config *c);

struct liveness_client *liveness_client_new(struct node *node, struct loop *control,
                                            const struct liveness_client_ops *ops);
/* No voter is dialled before this call. */
void liveness_client_open(struct liveness_client *p, struct net_loop *net);
void liveness_client_set_voters(struct liveness_client *p, const int32_t *nodes, int n);
/* This broker has registered with that epoch. */
void liveness_client_set_epoch(struct liveness_client *p, int64_t epoch);
/* Closes the connections. Returns `call` when all are gone. Call it once. */
void liveness_client_stop(struct liveness_client *p, struct msg *call);
void liveness_client_drop(struct liveness_client *p);
