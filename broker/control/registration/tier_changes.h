/* Takes the AlterTier requests of the data plane to the active controller (node/reports.h). They end with control_end_calls(). */
#pragma once
#include "broker/node/node.h"

struct report_inbox tier_changes_inbox(struct node *node, struct loop *control); /* for node.tier_inbox */
