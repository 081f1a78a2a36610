/* The operator of the scenario `balancing`. It fills the cold topics, and keeps the cluster's settings as the world has them.
 * Until the world is calm, it also moves partitions, overrides and cancels the balancer's moves, sets throttles, and deletes a topic that
 * is being moved, to create it again. */
#pragma once
#include "world.h"

struct operators *operators_start(struct world *w);
bool operators_have_filled_topics(void *operators);
bool operators_are_done(const struct operators *o); /* no request is under way, or due */
void operators_drop(struct operators *o);           /* also stops their simulated machine */
