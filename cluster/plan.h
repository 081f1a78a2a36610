/* Computes partition reassignments for the command-line tools: to balance the cluster, to drain or demote a
 * broker, or to change a topic's number of replicas. A plan depends only on a view of the cluster (view.h),
 * and computing it does no I/O.
 *
 * Loop:   any.
 * Memory: results are allocated from the given arena.
 * Always: the same view gives the same plan. No broker gets a replica if it is fenced, doesn't respond, or
 *         has only cordoned directories. No broker gets two replicas of one partition. The replicas of a
 *         partition are spread over as many racks as possible. */
#pragma once
#include "cluster/assignment.h"
#include "cluster/view.h"

struct plan {
    struct assignments moves;  /* the new assignments of the partitions that change, sorted */
    struct assignments before; /* the present assignments of the same partitions, for reverting the plan */
    int64_t bytes;             /* the number of bytes to copy */
    int copies;                /* the number of replicas that move to a new broker */
    /* How many moves leave their partition in fewer racks than before. Only plan_drain() makes such moves,
     * and the balancer never does. */
    int fewer_racks;
    const char *why; /* the reason why no plan is possible, or NULL on success */
};

/* Plans moves that give all brokers an equal share of traffic, bytes, replicas and leaders, and that copy as
 * few bytes as possible. Partitions that are already being reassigned don't change. */
struct plan plan_balance(struct arena *a, const struct view *v);
/* Plans to move every replica off these brokers. Planning fails if there are too few other brokers, or if
 * their disks are too small. */
struct plan plan_drain(struct arena *a, const struct view *v, struct ids brokers);
/* Plans to take the leaderships away from a broker, only by reordering replicas, so that nothing is copied.
 * The broker becomes the last replica of its partitions, and so is also the last choice when another leader
 * fails. Where the broker is the leader or the preferred leader, another in-sync replica becomes the first. A
 * partition doesn't change if it has no such replica, or is being reassigned. `held` lists brokers that an
 * operator has relieved of load before. They become leaders only where no other broker can. */
struct plan plan_demotion(struct arena *a, const struct view *v, int32_t broker, struct ids held);
/* Plans to give every partition of these topics the replication factor `replicas`. If n_topics is 0, the plan
 * covers all topics. Planning fails if there are too few brokers, or if their disks are too small. */
struct plan plan_replicas(struct arena *a, const struct view *v, int replicas, const char *const *topics,
                          int n_topics);
/* Assigns the partitions of these topics to these brokers, for `weir reassign-partitions --generate`. `seed`
 * is a random number, which selects the first broker. */
struct assignments plan_generate(struct arena *a, const struct view *v, const struct slice *topics,
                                 int n_topics, const int32_t *brokers, int n_brokers, bool racks,
                                 uint32_t seed);

/* One broker's load. plan_loads() returns the load of each broker. If `moved` isn't NULL, it returns the
 * loads as they would be after those reassignments. */
struct load {
    int32_t broker;
    int64_t bytes;
    int replicas, leaders;
};
struct load *plan_loads(struct arena *a, const struct view *v, const struct assignments *moved, int *n);
