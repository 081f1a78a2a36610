/* The kinds of event in a node's history, which `weir events` shows. They are the values of the field Kind in
 * the response of NodeEvents, which is one of weir's own APIs. */
#pragma once

#define EVENT_NODE      "node"      /* a node starts, stops, fails or becomes the active controller */
#define EVENT_PARTITION "partition" /* partitions get other leaders, or their ISRs change */
#define EVENT_BALANCER  "balancer"
#define EVENT_CHANGE    "change" /* a user changes topics, settings, ACLs, quotas, passwords or replicas */
#define EVENT_GROUP     "group"  /* a group rebalances, or loses records */
#define EVENT_CLIENT    "client" /* a client exceeds a quota, or fetches records that were deleted */
/* Any other warning or error in a node's log. For some problems, also the message that the problem has
 * ended. */
#define EVENT_PROBLEM   "problem"
#define EVENT_KINDS                                                                                          \
    EVENT_NODE, EVENT_PARTITION, EVENT_BALANCER, EVENT_CHANGE, EVENT_GROUP, EVENT_CLIENT, EVENT_PROBLEM

enum { EVENT_NAMES_MAX = 10 }; /* the most names that one event lists */
