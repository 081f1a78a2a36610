/* The kinds of event in a node's history, which `weir events` shows. They are the values of the field Kind in
 * the response of NodeEvents, which is one of weir's own APIs. */
#pragma once

#define EVENT_NODE      "node"      /* a node starts, stops, fails or becomes the active controller */
#define EVENT_PARTITION "partition" /* partitions get other leaders, or their ISRs change */
#define EVENT_BALANCER  "balancer"
#define EVENT_CHANGE    "change" /* a user changes topics, settings, ACLs, quotas, passwords or replicas */
/* A group rebalances, or records are deleted before a group has committed them. */
#define EVENT_GROUP     "group"
#define EVENT_CLIENT    "client" /* a client exceeds a quota, or fetches records that were deleted */
#define EVENT_LOSS      "loss"   /* a decision may have given up acknowledged records */
/* Any other warning or error in a node's log. For some problems, also the message that the problem has
 * ended. */
#define EVENT_PROBLEM   "problem"
#define EVENT_KINDS                                                                                          \
    EVENT_NODE, EVENT_PARTITION, EVENT_BALANCER, EVENT_CHANGE, EVENT_GROUP, EVENT_CLIENT, EVENT_LOSS,        \
        EVENT_PROBLEM

/* The most names, such as those of partitions, that one event of a node's history lists. */
enum { EVENT_NAMES_MAX = 10 };
