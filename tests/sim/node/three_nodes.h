/* Three nodes that are controllers and brokers, and their faults: for scenarios about what the three do together. */
#pragma once
#include "weir_node.h"

enum { THREE = 3 };

struct three {
    struct sim *s;
    int clients; /* the node on which clients are */
    struct whole *nodes[THREE + 1];
    uint64_t crashes, cuts, pauses;
    bool power_cut; /* one has lost its power */
};

/* sets: settings "name=value" beside those that three nodes need. They are started. */
void three_init(struct three *t, struct sim *s, int clients, const char *const *sets, int n_sets);
void three_drop(struct three *t);
void three_crash(struct three *t, int i); /* if it is up */
/* Causes one fault, at node i or between it and others. */
void three_chaos(struct three *t, int i);
/* Ends some faults or all of them, and starts nodes that are down. */
void three_heal(struct three *t, bool all);
