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
 *    stopped, and nobody is going to return. A node that has waited in vain isn't counted: its stop is no sign
 *    that the others should follow.
 * 4. A node that waits for a node behind it in the queue goes to the end of the queue, because that node may
 *    need its restart to recover. Only the waiting node can know that it isn't stopping yet.
 *
 * An entry of the queue is ID:EPOCH:TIME, with ":late" appended if the node has waited in vain. A node's first
 * entry is its place, and its last entry says whether that place still counts. The place ends when the broker
 * restarts, which changes its broker epoch, or STOP_ENTRY_LIFETIME_MS after the last entry. A waiting node keeps
 * adding entries. All times are by the active controller's clock, so no other machine's clock matters. */
#pragma once
#include "cluster/roll.h"

#define SETTING_CLUSTER_STOPPING "cluster.stopping"

enum {
    STOP_RENEWAL_MS = 30000,
    /* That leaves two minutes after the wait. A clean stop may take longer, but the broker is fenced early in
     * it, and then counts as down. The margin also covers a new active controller whose clock differs. */
    STOP_ENTRY_LIFETIME_MS = STOP_RENEWAL_MS + 120000
};

enum stop_verdict { STOP_IS_HARMLESS, STOP_SHOULD_WAIT, STOP_IS_OF_WHOLE_CLUSTER };

/* What a node waits for. */
struct stop_obstacle {
    char why[ROLL_WHY_MAX];
    /* The awaited node if it is behind the waiting node in the queue, and otherwise -1. */
    int32_t node_behind;
};

/* `v` is from view_poll(), and `queue` is the value of cluster.stopping. If `node` isn't in the queue, all
 * nodes in the queue are ahead of it. `out` is valid with STOP_SHOULD_WAIT. */
enum stop_verdict stop_guard_decide(const struct view *v, struct slice queue, int32_t node,
                                    struct stop_obstacle *out);

/* Returns true if this process of the broker has a place in the queue that still counts. */
bool stop_queue_has(const struct view *v, struct slice queue, const struct view_broker *b);
/* Returns the entry with which this process of the broker joins the queue, or renews its place. */
const char *stop_queue_entry(struct arena *a, const struct view *v, const struct view_broker *b,
                             bool is_late);
/* Returns the broker's entries, separated by commas. With `keeps_place`, its first entry is left out. */
const char *stop_queue_old_entries(struct arena *a, struct slice queue, const struct view_broker *b,
                                   bool keeps_place);
