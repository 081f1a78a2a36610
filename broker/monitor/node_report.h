/* What a node reports about itself, as the response to NodeStatus: to `weir status`, and to the status pages of all nodes, its own
 * included. view.h reads it. */
#pragma once
#include "broker/monitor/collect.h"
#include "broker/monitor/group_details.h"
#include "proto/schema/NodeStatus.h"

struct node_report {
    const struct NodeStatusRequest *in;
    struct NodeStatusResponse out;
    struct arena arena; /* has all that `out` points to. One loop at a time uses it */
    /* for node_report_add_numbers() */
    void (*done)(struct node_report *r);
    void *arg;
    int *group_reads; /* counts the reads of groups that are in progress, for all reports */
    const struct numbers *numbers;
    const struct net_loop *net;
    struct group_details group;
};

void node_report_init(struct node_report *r, struct heap *heap, const struct NodeStatusRequest *in);
/* Adds the brief part, but for the lagging groups (lag_watch.h). On the control loop. */
void node_report_add_health(struct node_report *r, const struct node *node);
/* Adds everything but the lagging groups, and calls r->done, perhaps inside this call. On the monitor's loop `net`.
 * `n` is lent until then. */
void node_report_add_numbers(struct node_report *r, struct net_loop *net, const struct numbers *n);
/* On the control loop. Kafka's log names no voters at kraft.version 0; then they are those of controller.quorum.voters. */
struct quorum_view node_report_quorum(const struct node *node);
