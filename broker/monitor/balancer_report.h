/* Reports the state of the balancer, which moves replicas and leaders to even out the load. The report is an
 * encoded BalancerStatus message, for another node or a tool.
 *
 * Loop:   the control loop.
 * Memory: from the arena that is given. */
#pragma once
#include "broker/node/node.h"

/* Returns the balancer's state as an encoded BalancerStatus. The result is empty until the node has loaded
 * the metadata. */
struct slice balancer_report(const struct node *node, struct arena *a);
