/* What the parts of the scenario `slow` share. The nodes 1 to 3 are the voters, and every node is a broker. */
#pragma once
#include "tests/sim/bottlenecks.h"
#include "tests/sim/damage/cluster_watch.h"
#include "tests/sim/scenario.h"
#include "tests/sim/tally.h"

enum { VOTERS = VIEW_VOTERS, BROKERS_MAX = 6, REPLICAS = 3, CLIENTS = 20 };
enum { PARTITIONS = 6, BALLAST_PARTITIONS_MAX = 48 };
#define TOPIC         "orders"  /* the judge follows each of its records */
#define BALLAST_TOPIC "ballast" /* it gives the loops partitions, and a returning broker something to copy */

enum { SLOW_DISK = 1, SLOW_LINK = 2, SLOW_PROCESSOR = 4 };

/* How slow one machine is. */
struct slowness {
    int64_t sync_ns; /* the longest sync; 0: the disk is fast */
    struct sim_access_link link;
    int slowdown; /* of the processor */
};

struct world {
    struct sim *s;
    struct heap *heap;
    int n;
    int loops; /* the serving loops of each node */
    struct weir_node *nodes[BROKERS_MAX + 1];
    struct cluster_watch view; /* of TOPIC */
    struct judge *judge;
    struct workload *workload;

    int slow_kinds;        /* a bit for each */
    struct slowness worst; /* the three kinds of slowness, each of which some nodes have */
    struct slowness of_node[BROKERS_MAX + 1];
    bool is_slow; /* false: the slowness is yet to begin */
    /* A real broker has thousands of replicas. It needs this much of a real core if all of them change at once. */
    int64_t change_all_ns;
    int ballast_partitions;
    int64_t ballast_bytes;
    bool is_durable, has_balancer, elects_preferred;
    bool has_lost_power;
    int leaving; /* the broker that is being drained; 0: none */
};

static inline int64_t slow_draw(struct world *w, int64_t min, int64_t max)
{
    return min + (int64_t)sim_below(w->s, (uint64_t)(max - min + 1));
}
