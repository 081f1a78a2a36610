/* How an observer fetches committed batches from voters: a simple form of a broker's Fetch. A voter that has nothing new says
 * so, and is asked again a little later. If the node that was asked doesn't vote, another one is asked.
 * Thread: the control loop's callbacks. */
#pragma once
#include "voter.h"

void qfollow_ask(void *arg, int64_t offset, int32_t epoch); /* quorum_ops.fetch */
void qfollow_asked(struct qnode *n, int from, struct slice body);
void qfollow_answered(struct qnode *n, int from, struct slice body);
void qfollow_stop(struct qnode *n);
