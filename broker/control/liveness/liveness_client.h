/* Lets every voter detect this broker's death quickly. The broker keeps a connection to each voter, and sends
 * BrokerHeartbeat requests on that connection. When the broker's process ends, the kernel closes the
 * connections. When the machine vanishes, the heartbeats stop. So the next active controller knows of a dead
 * broker, even if the active controller changes at the same time (broker_liveness.h).
 *
 *     control loop                   net[0]
 *     liveness_client_set_voters ─┐
 *     liveness_client_set_epoch  ─┴─► each voter: connect, send BrokerHeartbeat ──► api/nodes/brokers.c counts it
 *                                        ▲
 *                                        └── again when the connection ended, with a new epoch, or by timer
 *
 * Voters:    all voters in the quorum's newest list, including the active controller.
 * Heartbeat: the heartbeat's CurrentMetadataOffset is -1, so it never unfences this broker.
 *            The active controller may close the connection to see whether the broker is alive.
 *            The broker then reconnects after LIVENESS_RECONNECT_DELAY_MS.
 * Fast:      if broker.heartbeat.interval.ms is below FULL_HEARTBEAT_MS, the heartbeat names that interval,
 *            and is repeated at that interval. Such a *fast* heartbeat only says that the process runs. It
 *            waits neither for this node's control loop nor for a commit of the controller. The *full*
 *            heartbeats are Kafka's usual ones, which carry the broker's state and which the active
 *            controller decides. registration/registration.h sends those.
 * Lease:     the response to a fast heartbeat renews this broker's lease (node/lease.h).
 * Kafka:     a voter that runs Apache Kafka gets the connection, but no heartbeat, because Kafka would take
 *            the offset -1 for this broker's progress.
 * Reports:   ops.voter_dead() reports a voter as dead when the voter's port refuses connections, and as alive
 *            when that node responds again or is no longer a voter.
 * Loop:      functions and callbacks run on the control loop. The connections live on the loop net[0].
 * Memory:    one connection for each voter, and the heartbeats that wait for a response. There is space for
 *            LIVENESS_VOTERS_MAX voters, and former voters keep their place until the process ends. */
#pragma once
#include "broker/node/node.h"
#include "quorum/quorum.h"

enum { LIVENESS_RECONNECT_DELAY_MS = 100, LIVENESS_VOTERS_MAX = 32, FULL_HEARTBEAT_MS = 2000 };

struct liveness_client;

struct liveness_client_ops {
    void (*voter_dead)(void *arg, int32_t node, bool dead);
    void *arg;
};

/* Returns the time between two full heartbeats, which are the heartbeats that carry this broker's state to
 * the active controller. */
int64_t full_heartbeat_interval_ms(const struct config *c);
/* Returns the time between two heartbeats while the controllers run Apache Kafka. That is the interval that a
 * Kafka broker with these settings would use. */
int64_t kafka_heartbeat_interval_ms(const struct config *c);

struct liveness_client *liveness_client_new(struct node *node, struct loop *control,
                                            const struct liveness_client_ops *ops);
/* Lets this broker begin to connect to the voters, on the event loop `net`. No connection is opened before
 * this call. */
void liveness_client_open(struct liveness_client *p, struct net_loop *net);
void liveness_client_set_voters(struct liveness_client *p, const int32_t *nodes, int n);
/* Tells the client that this broker has registered with this broker epoch. */
void liveness_client_set_epoch(struct liveness_client *p, int64_t epoch);
/* Closes the connections, and completes `call` (base/call.h) when all are closed. Call it only once. */
void liveness_client_stop(struct liveness_client *p, struct msg *call);
void liveness_client_drop(struct liveness_client *p);
