/* Requests changes of the voters from leaders, and checks the results. A pending change is requested until it is made.
 *
 * Thread: call voter_changes_tick() on the control loop, the others from outside of loops. */
#pragma once
#include "voter.h"

/* Sometimes requests a change from the node, if it leads. Call it at each of the node's ticks. */
void voter_changes_tick(struct qnode *n);
/* Adds a pending change. Pending changes are requested in order. */
void voter_changes_add(struct qcluster *c, enum qchange what, int node, const struct uuid *directory);
/* Makes the node hand over its leadership at once, if it leads. */
void voter_changes_hand_over(struct qnode *n);
bool voter_changes_done(const struct qcluster *c); /* true if no change is pending */
