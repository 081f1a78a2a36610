/* Decides whether a node should put off its stop. Another program, such as Kubernetes, has already decided to
 * stop the node, so the stop can't be refused as in a rolling restart (roll.h). It can only wait for a while.
 * This module does no I/O, and reads no clock.
 *
 * 1. A node waits if its stop would cost the quorum its majority, or a partition its min.insync.replicas, and
 *    if the return of other nodes would prevent that. For example, no node waits for the sake of a partition
 *    that has only one replica.
 * 2. Nodes that are about to stop form a queue, in the cluster-wide setting cluster.stopping. For each node,
 *    the nodes ahead of it count as down already. So two nodes don't rely on each other, and stop together.
 * 3. No node waits if more than half of the running nodes are in the queue. The whole cluster is then being
 *    stopped, and nobody is going to return.
 *
 * An entry of the queue is ID:EPOCH. A broker gets a new broker epoch when it restarts, so its entry ends
 * by itself. */
#pragma once
#include "cluster/roll.h"

#define SETTING_CLUSTER_STOPPING "cluster.stopping"

enum stop_verdict { STOP_IS_HARMLESS, STOP_SHOULD_WAIT, STOP_IS_OF_WHOLE_CLUSTER };

/* `v` is from view_poll(), and `queue` is the value of cluster.stopping. If `node` isn't in the queue, all
 * nodes in the queue are ahead of it. With STOP_SHOULD_WAIT, `why` says what the node waits for. */
enum stop_verdict stop_guard_decide(const struct view *v, struct slice queue, int32_t node,
                                    char why[ROLL_WHY_MAX]);

/* Returns the entry with which this process of the broker joins the queue. */
const char *stop_queue_entry(struct arena *a, const struct view_broker *b);
/* Returns the entries that the broker's earlier processes have left in the queue, separated by commas. */
const char *stop_queue_old_entries(struct arena *a, struct slice queue, const struct view_broker *b);
