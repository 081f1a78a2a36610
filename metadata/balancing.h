/* The balancer (broker/control/balancer) reassigns partitions to even out the brokers' load. This header has
 * the state that the balancer keeps in the metadata, and the controller's decision that carries out the
 * balancer's plan. All of the state is in cluster-wide settings, which Kafka stores and ignores.
 *
 * An *own move* is a reassignment that the balancer has begun, as opposed to one that an operator has begun.
 * The setting balancer.moves lists the own moves. Its value is the version of the format, and then one entry
 * for each move:
 *
 *     v1 TOPIC_ID:PARTITION:FROM:TO:REASON:BEGIN_MS …
 *
 * Loop:   any.
 * Always:
 * 1. An entry commits together with its reassignment. Only decide_balancing() adds entries. When an operator
 *    reassigns the partition, the entry is removed.
 * 2. An entry counts only while its partition is being reassigned from broker FROM to broker TO, with no
 *    other change. Any other reassignment counts as the operator's. So an outdated entry does no harm.
 * 3. A list with another version counts as empty, and a malformed entry counts as absent. */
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
    int8_t reason;    /* an enum balance_reason, or a value that only a later version of weir knows */
    int64_t begin_ms; /* when the move began, on the wall clock; only for display */
};
struct own_moves {
    VECTOR(struct own_move);
};

/* Returns the value of the setting balancer.moves, which lists the reassignments that the balancer has begun.
 * The value is empty or null if there are no such reassignments. */
struct slice own_moves_text(const struct image *image);
/* Parses a value of balancer.moves. Returns at most OWN_MOVES_MAX moves. */
struct own_moves own_moves_decode(struct arena *a, struct slice text);
/* Returns the value of balancer.moves that lists these moves, or a null slice if there are no moves. */
struct slice own_moves_encode(struct arena *a, struct own_moves moves);
/* Returns true while the partition of the balancer's move `m` is being reassigned from broker m->from to
 * broker m->to, with no other change of its replicas (invariant 2 at the head of this file). */
bool own_move_is_running(const struct image *image, const struct own_move *m);
/* Returns true if the balancer's running move `m` (a reassignment of one replica) is copying records. Returns
 * false if the move only waits, because its partition has no leader, or because its new replica already has
 * every committed record. */
bool own_move_is_copying(const struct image *image, const struct own_move *m);
/* Returns true if the balancer, and not an operator, has begun the partition's current reassignment. That is
 * so if the setting balancer.moves lists the reassignment. */
bool own_move_find(const struct image *image, const struct record_partition *p);

struct ids leaving_brokers_decode(struct slice text, int32_t to[LEAVING_BROKERS_MAX]);
bool broker_is_leaving(const struct image *image, int32_t id);
/* Returns true for balancer.moves, balancer.leaving.brokers, balancer.initial.mode, cluster.growing and
 * balancer.holds. These settings record the state of this one cluster, and mean nothing in another
 * cluster. */
bool setting_is_balancer_state(struct slice name);

/* ---- the decision (decide/balancing.c) ---- */

/* One change of one partition that the balancer has planned. The plan was made on older metadata, so the
 * controller skips the step if the partition's epoch is no longer `partition_epoch`. */
struct balancing_step {
    struct own_move move; /* `from` and `to` are -1 if only the order of the replicas changes */
    int32_t partition_epoch;
    /* The partition's new replicas; an empty list cancels the partition's running move. */
    struct ids replicas;
};

struct balancing {
    VECTOR(struct balancing_step) steps; /* at most BALANCING_STEPS_MAX */
    int copies_max;                      /* no move begins while this many moves are copying records */
    /* The id of a broker to unregister, or -1. The broker is unregistered only if balancer.leaving.brokers
     * lists it, and it is fenced and has no replicas. */
    int32_t retired;
};

struct balancing_done {
    struct own_moves begun, finished, cancelled;
    struct own_moves stuck; /* moves that weren't cancelled, because that would have put records at risk */
    int reordered;
    bool has_unregistered;
};

/* Adds a metadata record to `o` that sets balancer.moves to `moves`. Adds no record if the setting already
 * has that value in `tip`, the newest metadata. */
void own_moves_emit(const struct image *tip, struct own_moves moves, struct ctl_out *o);

/* Writes the metadata records for one round of the balancer's plan. Carries out the planned reassignments and
 * leader changes that are still safe, and removes the outdated entries of the settings balancer.moves and
 * balancer.holds. A partition's preferred leader is elected when the plan reorders the partition's replicas,
 * and when the partition's reassignment has finished. `in` is a struct balancing, and `out` is a zeroed
 * struct balancing_done. */
void decide_balancing(const struct image *tip, const void *in, void *out, struct ctl_out *o);
