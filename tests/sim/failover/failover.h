/* A cluster of any size goes through a failover: the scenario `failover` at small sizes, and `sim failover …` at the given one. */
#pragma once
#include "tests/sim/sim.h"

enum { FAILOVER_BROKERS_MIN = 5, FAILOVER_BROKERS_MAX = SIM_NODES_MAX - 2, FAILOVER_TOPIC_PARTITIONS = 100 };

/* Runs the scenario, and prints how many connections, requests and bytes the cluster needed. `partitions` is a multiple of
 * FAILOVER_TOPIC_PARTITIONS. The number of serving loops follows from the option `cores`. */
void failover_measure(struct sim *s, int brokers, int partitions);
