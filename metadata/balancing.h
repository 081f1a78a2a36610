/* What the balancer (broker/control/balancer) keeps in the metadata, and its decision. All of it is in cluster-wide settings, which Kafka
 * stores and ignores.
 *
 * balancer.moves lists the reassignments that the balancer has begun, its *own moves*. The version comes first, and then a word for each:
 *
 *     v1 TOPIC_ID:PARTITION:FROM:TO:REASON:BEGIN_MS …
 *
 * Loop:   any.
 * Always: 1. An entry commits with its reassignment. Only decide_balancing() adds one, and an operator's reassignment of its partition removes it.
 *         2. An entry counts only while its partition is being reassigned from broker FROM to broker TO, with no other change.
 *            Any other reassignment is the operator's. So an outdated entry does no harm.
 *         3. A list of another version counts as empty, and a malformed entry as absent. */
#pragma once
#include "metadata/controller.h"

#define SETTING_BALANCER_MOVES        "balancer.moves"
#define SETTING_BALANCER_LEAVING      "balancer.leaving.brokers"
#define SETTING_BALANCER_INITIAL_MODE "balancer.initial.mode"
#define SETTING_CLUSTER_GROWING       "cluster.growing"

enum { OWN_MOVES_MAX = 256, BALANCING_STEPS_MAX = 128, LEAVING_BROKERS_MAX = 256 };

struct own_move {
    struct uuid topic;
    int32_t index;
    int32_t from, to;
    int8_t reason;    /* enum balance_reason, or one of a later version */
    int64_t begin_ms; /* wall clock; it is only shown */
};
struct own_moves {
    VECTOR(struct own_move);
};

struct slice own_moves_text(const struct image *image);                 /* empty or null: there is no entry */
struct own_moves own_moves_decode(struct arena *a, struct slice text);  /* at most OWN_MOVES_MAX */
struct slice own_moves_encode(struct arena *a, struct own_moves moves); /* null if there are none */
bool own_move_is_running(const struct image *image, const struct own_move *m); /* invariant 2 */
/* False for a running move that only waits: its partition has no leader, or its new replica has every committed record. */
bool own_move_is_copying(const struct image *image, const struct own_move *m);
/* True if p's reassignment has an entry. */
bool own_move_find(const struct image *image, const struct record_partition *p);

struct ids leaving_brokers_decode(struct slice text, int32_t to[LEAVING_BROKERS_MAX]);
bool broker_is_leaving(const struct image *image, int32_t id);
/* True for the four settings above, and for balancer.holds. They record the state of this one cluster, and mean nothing in another. */
bool setting_is_balancer_state(struct slice name);

/* ---- the decision (decide/balancing.c) ---- */

/* It was planned on an older image, and is left out if its partition has changed since. */
struct balancing_step {
    struct own_move move; /* from and to are -1 if only the order changes */
    int32_t partition_epoch;
    struct ids replicas; /* empty: the move is to be cancelled */
};

struct balancing {
    VECTOR(struct balancing_step) steps; /* at most BALANCING_STEPS_MAX */
    int copies_max;                      /* no move begins while so many copy */
    int32_t retired; /* this broker is unregistered if it is leaving, fenced and empty; -1: none */
};

struct balancing_done {
    struct own_moves begun, finished, cancelled;
    struct own_moves stuck; /* a cancellation would have put records at risk */
    int reordered;
    bool has_unregistered;
};

/* Writes the list, unless the tip has the same. */
void own_moves_emit(const struct image *tip, struct own_moves moves, struct ctl_out *o);

/* Takes the steps that are still safe, and removes the entries and holds that no longer count. A partition gets its preferred leader when it is
 * reordered, and when its move has finished. in: struct balancing; out: struct balancing_done, zeroed. */
void decide_balancing(const struct image *tip, const void *in, void *out, struct ctl_out *o);
