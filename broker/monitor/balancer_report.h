/* The balancer's state as another node or a tool gets it: an encoded BalancerStatus.
 *
 * Loop:   the control loop.
 * Memory: from the arena that is given. */
#pragma once
#include "broker/node/node.h"

/* Empty until the node has loaded the metadata. */
struct slice balancer_report(const struct node *node, struct arena *a);
