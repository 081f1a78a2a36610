/* Builds the view that the status page diagnoses, from this node's metadata and the reports of all nodes. Pure.
 * Memory: from the arena; the view also points into the image and the reports. */
#pragma once
#include "broker/monitor/numbers.h"
#include "cluster/view.h"
#include "proto/schema/NodeStatus.h"

/* A node's response to NodeStatus. */
struct node_response {
    int32_t node;
    enum err err;                            /* E_OK: a response came */
    const struct NodeStatusResponse *status; /* NULL unless a response came */
};

/* Returns why the response has no numbers. NULL: it has them. */
const char *node_response_error(const struct node_response *r);
/* n->image must be set. Partitions that are as they should be are left out, so that a large and healthy cluster costs little. */
struct view page_view(struct arena *a, const struct numbers *n, const struct node_response *nodes,
                      int n_nodes);
/* Returns the flags with which a command reaches the cluster, for diagnose(). */
const char *page_connection_flags(struct arena *a, const struct numbers *n, const struct view *v);
