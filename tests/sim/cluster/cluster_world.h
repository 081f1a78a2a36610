/* The parts of the `cluster` scenario: topology.c chooses its nodes, faults.c injects faults, and scenario_cluster.c runs it. */
#pragma once
#include "admin_client.h"
#include "check_messages.h"
#include "tests/sim/clients/clients.h"
#include "tests/sim/node/weir_node.h"

enum { NODES_MAX = 13, CLIENTS = 20, RECORDS };

struct world {
    struct sim *s;
    int voters, n;    /* nodes 1 .. voters vote; the others, up to n, are only brokers */
    uint32_t brokers; /* a bit set of nodes */
    struct weir_node *nodes[NODES_MAX + 1];
    bool stopping[NODES_MAX + 1];
    /* Disk errors are injected. That excludes power failures: data whose sync failed may stay in the page cache, and a new process can't
     * know that it isn't on the disk. */
    bool errors;
    bool calm;
    int64_t settled_ns; /* until then, ended faults may still have effects */
    int64_t session_ms;
    struct metadata_check *history;
    struct traffic_check *wire;
    struct admin_clients *clients;
    /* Clients of partitions whose only replica is on `keeper`; NULL: there are none. */
    struct clients *records;
    int keeper; /* the broker that `records` uses */
};

/* Chooses three or five voters, and the brokers: the voters themselves, up to eight other nodes, or both. Starts no node. */
void cworld_shape(struct world *w);

/* Starts producers and consumers, for a third of the seeds. */
void cworld_records(struct world *w);
void cworld_records_check(struct world *w, int i, bool power); /* checks the disk of node i, which is down */
void cworld_records_clock(struct world *w, int i); /* call it after node i's wall clock has jumped */

void cworld_start(struct world *w, int i); /* does nothing if the node is up */
void cworld_stop(struct world *w, int i);  /* a clean shutdown, if the node is up */
void cworld_crash(struct world *w, int i, enum sim_crash how);
/* Returns true if the node is down, e.g. after a fault set by sim_fail_at(). Checks its disk when it first notices that. */
bool cworld_down(struct world *w, int i);
void cworld_random_fault(struct world *w); /* causes one fault */
void cworld_calm_some(struct world *w);    /* ends some faults */
void cworld_heal(struct world *w);         /* ends all faults and starts all nodes */
