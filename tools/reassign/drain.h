/* Moves all replicas off some brokers, for `weir drain` and `weir cluster resize`. If the cluster's balancer
 * is on, the balancer moves the replicas, and the command only watches. The command starts all moves itself
 * in three cases: the balancer is off, --throttle is given, or the moves leave some partition in fewer racks,
 * which the balancer never accepts.
 *
 * Loop:   the main thread, in a session with the cluster.
 * Memory: `brokers` must not come from the arena of the session, which drain_until_empty() resets.
 * Errors: a function that returns false has printed an error. */
#pragma once
#include "tools/reassign/moves.h"

/* clang-format off */
#define FLAG_DRAIN_THROTTLE \
    {"throttle", 0, FLAG_NUMBER, "BYTES", "-1", NULL, "move all replicas at once, without the balancer; each broker copies at most so many bytes per second"}
/* clang-format on */

int drain_count_replicas(const struct view *v, struct ids brokers);
/* Has all replicas moved off the brokers, and waits until that is done. If the cluster has a balancer, the
 * caller must have added the brokers to the setting balancer.leaving.brokers. If another command removes one
 * of them from that setting meanwhile, the function fails, and makes the deadline of `w` expire.
 * `costs_racks` says that the moves leave some partition in fewer racks. */
bool drain_until_empty(struct tool *t, struct ids brokers, bool costs_racks, struct waiting *w);
