/* The parts of the scenario `cluster`: topology.c draws its nodes, faults.c causes faults,
 * scenario_cluster.c runs it. */
#pragma once
#include "admin_client.h"
#include "judge_messages.h"
#include "tests/sim/clients/clients.h"
#include "tests/sim/node/weir_node.h"

enum { NODES_MAX = 13, CLIENTS = 20, RECORDS };

struct world {
    struct sim *s;
    int voters, n;    /* nodes 1 .. voters vote; the others, up to n, are brokers outside */
    uint32_t brokers; /* as bits */
    struct whole *nodes[NODES_MAX + 1];
    bool stopping[NODES_MAX + 1];
    /* Disks fail. Then the power doesn't: data whose sync failed may stay in the page cache, where a new
     * process reads it and can't know that it isn't on the disk. */
    bool errors;
    bool calm;
    int64_t settled_ns; /* until then, ended faults may still have effects */
    int64_t session_ms;
    struct cbook *book;
    struct cwire *wire;
    struct cclients *clients;
    /* Clients of partitions whose only replica is on `keeper`; NULL: there are none. */
    struct clients *records;
    int keeper; /* that broker */
};

/* Draws three or five voters, and brokers: among the voters, up to eight apart from them, or both. Starts none. */
void cworld_shape(struct world *w);

/* Starts clients that produce and read, in some worlds. */
void cworld_records(struct world *w);
void cworld_records_judge(struct world *w, int i, bool power); /* it is down */
void cworld_records_clock(struct world *w, int i);             /* its wall clock has jumped */

void cworld_start(struct world *w, int i); /* if it is down */
void cworld_stop(struct world *w, int i);  /* in order, if it is up */
void cworld_crash(struct world *w, int i, enum sim_crash how);
/* Returns true if the node is down, also by a planned fault. Its disk is judged then. */
bool cworld_down(struct world *w, int i);
void cworld_chaos(struct world *w);     /* causes one fault */
void cworld_calm_some(struct world *w); /* ends some faults */
void cworld_heal(struct world *w);      /* ends all faults and starts all nodes */
