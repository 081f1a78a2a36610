/* Logs and counts what the committed metadata says has happened to partitions: the controller's decisions
 * that can give up acknowledged records (losses.def), and changes of ISRs.
 *
 * A broker reports these, and not the controller that has decided. So a failover of the controller loses no
 * report, Kafka's controllers are covered too, and `weir status`, which reaches only brokers, sees them.
 *
 * Loop:   the control loop.
 * Always: one broker reports a change: the partition's leader if it runs weir, and otherwise the running
 *         broker of weir's with the lowest id. */
#pragma once
#include "broker/node/node.h"

/* Call it for each image that the node publishes. `before` is NULL for the first image. */
void partition_changes_report(const struct node *node, const struct image *before, const struct image *after);
