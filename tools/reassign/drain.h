/* Empties brokers, for `weir drain` and `weir cluster resize`. If the balancer is on, it moves the replicas, and the command watches.
 * Otherwise, or with --throttle, the command starts all moves itself. It also does if they cost a partition a rack, which the
 * balancer never accepts.
 *
 * Loop:   the main thread, with a session.
 * Memory: `brokers` must not come from the arena of the session, which drain_until_empty() resets.
 * Errors: false means that an error was reported. */
#pragma once
#include "tools/reassign/moves.h"

/* clang-format off */
#define FLAG_DRAIN_THROTTLE \
    {"throttle", 0, FLAG_NUMBER, "BYTES", "-1", NULL, "move all replicas at once, without the balancer; each broker copies at most so many bytes per second"}
/* clang-format on */

int drain_count_replicas(const struct view *v, struct ids brokers);
/* The caller has marked the brokers as leaving, if the cluster has a balancer. If another command removes a mark, it fails
 * and ends the time of `w`. */
bool drain_until_empty(struct tool *t, struct ids brokers, bool costs_racks, struct waiting *w);
