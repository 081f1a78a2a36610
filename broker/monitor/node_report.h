/* Builds the response to NodeStatus, a request of weir's own in which a node reports about itself. The
 * reports go to `weir status`, and to the status pages of all nodes, this node's included. cluster/view.h
 * reads the reports. */
#pragma once
#include "broker/monitor/collect.h"
#include "broker/monitor/group_details.h"
#include "proto/schema/NodeStatus.h"

struct node_report {
    const struct NodeStatusRequest *in;
    struct NodeStatusResponse out;
    struct arena arena; /* has all that `out` points to; only one loop at a time may use it */
    /* `done` is called when node_report_add_numbers() has finished. */
    void (*done)(struct node_report *r);
    void *arg;
    /* A counter that all reports share: how many reads of a group's details are in progress. */
    int *group_reads;
    struct lag_source *lag_source;
    const struct numbers *numbers;
    const struct net_loop *net;
    struct group_details group;
};

void node_report_init(struct node_report *r, struct heap *heap, const struct NodeStatusRequest *in);
/* Adds the node's health problems, its memory for clients' state, and its view of the quorum and of the
 * bucket to the NodeStatus response r->out. That is all that `weir status` asks for (a brief report), except
 * the lagging groups (lag_watch.h). Call it on the control loop. */
void node_report_add_health(struct node_report *r, const struct node *node);
/* Adds the expiry of the node's certificates, and the ages of its open transactions and due compactions. */
void node_report_add_times(struct node_report *r, const struct numbers *n);
/* Adds all that the diagnosis needs from the metrics `n`, except the lagging groups. Call it on the monitor's
 * event loop, which is `net`. */
void node_report_add_facts(struct node_report *r, const struct net_loop *net, const struct numbers *n);
/* Adds the node's metrics `n` to the NodeStatus response r->out, except the lagging groups. Then calls
 * r->done, perhaps inside this call. `n` must stay valid until then. Call it on the monitor's event loop,
 * which is `net`. */
void node_report_add_numbers(struct node_report *r, struct net_loop *net, const struct numbers *n);
/* Returns this node's view of the controller quorum. Call it on the control loop. At kraft.version 0, Kafka's
 * metadata log names no voters, so the voters are then taken from controller.quorum.voters. */
struct quorum_view node_report_quorum(const struct node *node);
