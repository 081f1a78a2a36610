/* The parts of `weir cluster` that it shares with `weir api-versions` and `weir metadata-quorum`.
 * Loop: the main thread, after session_begin(). */
#pragma once
#include "proto/schema/DescribeCluster.h"
#include "proto/schema/Metadata.h"
#include "tools/cli/tool.h"

/* Asks each of these nodes for its APIs, and prints them. */
void nodes_print_api_versions(struct tool *t, const struct MetadataResponse_MetadataResponseBroker *nodes,
                              int n);
/* Returns NULL if it has reported an error. */
const struct DescribeClusterResponse *cluster_describe(struct tool *t);
/* Returns false if it has reported an error. */
bool controller_unregister(struct tool *t, int id);
