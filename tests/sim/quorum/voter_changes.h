/* Asks leaders for changes of the voters, and judges the results. A wish is a change that is asked for until it is made.
 *
 * Thread: qmoves_tick() from the control loop, the others from outside of loops. */
#pragma once
#include "voter.h"

/* The leader is asked for a change now and then: call it at each of its ticks. */
void qmoves_tick(struct qnode *n);
/* Adds a wish. Wishes are asked for in their order. */
void qmoves_wish(struct qcluster *c, enum qchange what, int node, const struct uuid *directory);
/* Makes the node hand its leadership over at once, if it leads. The next leader isn't asked to. */
void qmoves_yield(struct qnode *n);
bool qmoves_over(const struct qcluster *c); /* nothing is left to ask for */
