/* Three nodes that are both controllers and brokers, with fault injection, for scenarios that need a small cluster. */
#pragma once
#include "weir_node.h"

enum { THREE = 3 };

struct three {
    struct sim *s;
    int clients; /* the clients' node */
    struct weir_node *nodes[THREE + 1];
    uint64_t crashes, cuts, pauses;
    bool power_cut; /* a node has already lost power once */
};

/* Creates and starts the nodes. sets: additional settings as "name=value". */
void three_init(struct three *t, struct sim *s, int clients, const char *const *sets, int n_sets);
void three_drop(struct three *t);
void three_crash(struct three *t, int i); /* if it is up */
/* Causes one fault, at node i or between it and others. */
void three_random_fault(struct three *t, int i);
/* Ends some faults or all of them, and starts nodes that are down. */
void three_heal(struct three *t, bool all);
