/* Judges the balancer by the committed metadata and the disks. It uses no code of the balancer or the planner, and doesn't decode
 * balancer.moves: each change of a partition's replicas that the operator hasn't asked for is the balancer's.
 *
 * A step (judge.c):
 *  1. needs the mode `on`, and a partition that has a leader and that the operator isn't moving
 *  2. replaces at most one replica, by one on a live broker that isn't to leave, and keeps the number of racks
 *  3. takes a replica from a broker that is down, or from a pinned topic, only if its broker is to leave or is gone
 *  4. doesn't begin while a broker stops or is down but not gone, or while a rack or half of the brokers are down.
 *     A step that empties a dead broker that is to leave, or a full disk, may. A new broker isn't filled during a repair
 *  5. is one of at most balancer.max.moves that copy. No broker sends or receives them much faster than balancer.bytes.per.second
 *  6. ends with the new replica in the ISR and whole on its disk, and leaves no ISR below its minimum that wasn't so before
 *  7. changes no throttle of the operator's
 *  8. takes no disk beyond the alarm of `weir status`, unless it empties a broker that is to leave
 *  9. doesn't just even out a topic that the operator has reassigned less than balancer.hold.ms ago
 * Only a broker that is to leave, is down and is empty gets unregistered.
 *
 * A balanced cluster (balanced.c):
 *  1. moves nothing, has full ISRs, and its preferred leaders lead
 *  2. has no replicas on brokers that are to leave or are lost. Those that have left are unregistered
 *  3. has each partition in as many racks as it can be, and no replica that could move on a disk that is 90 % full
 *  4. has no replica that could move to a broker with clearly fewer bytes and fewer replicas, and narrow the gap
 *  5. has its leaders in the preferred rack. None could hand over to a replica that leads two partitions fewer of that topic */
#pragma once
#include "world.h"

struct judge *judge_begin(struct world *w); /* sets w->image; its memory goes with the world's */
void judge_end(struct judge *j);

/* The operator is about to ask for these replicas; none: to cancel the move. That may take effect at any later time. */
void judge_expect_request(struct judge *j, const struct placed *p, struct ids replicas);
void judge_forget_request(struct judge *j); /* the last one has had its effect, or never will */
/* From now on every step fails, with this reason. NULL ends that. */
void judge_forbid_steps(struct judge *j, const char *reason);

bool judge_is_operators_move(const struct judge *j, const struct placed *p);
bool judge_is_leaving(const struct judge *j, int node); /* by the committed metadata */
int judge_controller(const struct judge *j);
int judge_count_moves(const struct judge *j);        /* of the balancer, now */
int64_t judge_last_change_ns(const struct judge *j); /* of any partition's replicas */

/* Returns why the cluster isn't balanced, or NULL. */
const char *find_imbalance(const struct world *w, struct arena *a);
void print_placement(const struct world *w, struct arena *a); /* to stderr */
const char *ids_as_digits(struct arena *a, struct ids ids);
