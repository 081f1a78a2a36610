/* Builds the struct view (cluster/view.h) in which the status page looks for the cluster's problems. The
 * inputs are this node's metadata and the NodeStatus responses of all nodes. This code does no I/O.
 * Memory: from the arena. The view also points into the metadata image and the responses. */
#pragma once
#include "broker/monitor/numbers.h"
#include "cluster/view.h"
#include "proto/schema/NodeStatus.h"

/* A node's response to NodeStatus. */
struct node_response {
    int32_t node;
    enum err err;                            /* E_OK if a response came */
    const struct NodeStatusResponse *status; /* NULL unless a response came */
};

/* Returns a text that says why the node's response has no numbers. Returns NULL if the response has
 * numbers. */
const char *node_response_error(const struct node_response *r);
/* Builds the description of the cluster in which the status page looks for problems, from the metadata
 * n->image and the NodeStatus responses `nodes`. n->image must be set. Healthy partitions are left out, so
 * that a large and healthy cluster costs little. */
struct view page_view(struct arena *a, const struct numbers *n, const struct node_response *nodes,
                      int n_nodes);
/* Returns the command-line flags with which a `weir` command connects to this cluster. diagnose() puts the
 * flags into the commands that it suggests. */
const char *page_connection_flags(struct arena *a, const struct numbers *n, const struct view *v);
