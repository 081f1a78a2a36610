/* The clients of the scenario `slow`. Each broker has two writers, with acks=1 and acks=all. Each of them sends a record for every partition,
 * whether its broker leads or not. So no gap comes from a client's timeouts or its old metadata, and a deposed leader gets records too.
 * An operator carries out one order at a time. */
#pragma once
#include "world.h"

enum order {
    ORDER_NONE,
    ORDER_CREATE_TOPICS,
    ORDER_WRITE_BALLAST,
    ORDER_ELECT_PREFERRED,
    ORDER_REASSIGN, /* takes a partition away from its leader, or at least the first place among the replicas */
    ORDER_DRAIN     /* sets balancer.leaving.brokers to world.leaving */
};

struct workload *slow_workload_start(struct world *w);
void slow_workload_drop(struct workload *k);
/* The operator repeats the request until a broker has responded. */
void slow_workload_order(struct workload *k, enum order order);
bool slow_workload_is_order_done(const struct workload *k);
/* Makes the writers of that broker send many requests for a while, so that some of them meet a handover. */
void slow_workload_hurry(struct workload *k, int node);
void slow_workload_stop_writers(struct workload *k);
bool slow_workload_have_writers_stopped(const struct workload *k);
