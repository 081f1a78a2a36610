/* Sends AlterTier requests to the active controller. With such a request, a partition records in the metadata
 * what it has in tiered storage. The partitions' loops hand the requests to this module (node/reports.h).
 * Requests that are in progress at a stop end with control_end_calls(). */
#pragma once
#include "broker/node/node.h"

/* Returns the inbox through which other loops send AlterTier requests to this module. The caller stores it in
 * node.tier_inbox. */
struct report_inbox tier_changes_inbox(struct node *node, struct loop *control);
