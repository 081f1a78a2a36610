/* The parts of `weir cluster` that it shares with `weir api-versions` and `weir metadata-quorum`.
 * Loop: the main thread, after session_begin(). */
#pragma once
#include "proto/schema/DescribeCluster.h"
#include "proto/schema/Metadata.h"
#include "tools/cli/tool.h"

/* Asks each of these nodes which API versions it supports, and prints them. */
void nodes_print_api_versions(struct tool *t, const struct MetadataResponse_MetadataResponseBroker *nodes,
                              int n);
/* Sends DescribeCluster, and returns the response. Returns NULL after printing an error. */
const struct DescribeClusterResponse *cluster_describe(struct tool *t);
/* Unregisters the controller with this id. Returns false after printing an error. */
bool controller_unregister(struct tool *t, int id);
