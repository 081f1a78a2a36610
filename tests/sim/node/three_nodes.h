/* Three nodes that are both controllers and brokers, with fault injection, for scenarios that need a small cluster. */
#pragma once
#include "tests/sim/damage/bad_disks.h"
#include "weir_node.h"

enum { THREE = 3 };

struct three {
    struct sim *s;
    int clients; /* the clients' node */
    struct weir_node *nodes[THREE + 1];
    uint64_t crashes, cuts, pauses, lasting_faults;
    bool durable; /* the scenario has set log.durable */
    int weak;     /* without log.durable, only this node loses power */
};

/* Creates and starts the nodes. sets: additional settings as "name=value". */
void three_init(struct three *t, struct sim *s, int clients, const char *const *sets, int n_sets);
/* Without log.durable, a power cut is a fault of the disk too. So both then hit the same node. */
struct bad_disks *three_new_bad_disks(struct three *t);
void three_drop(struct three *t);
void three_crash(struct three *t, int i); /* if it is up */
/* Causes one fault, at node i or between it and others. */
void three_random_fault(struct three *t, int i);
/* Ends some faults or all of them, and starts nodes that are down. */
void three_heal(struct three *t, bool all);
/* Runs for about 20 s, in which random faults begin and end. Some are left. injector: NULL for no damage. */
void three_run_faults(struct three *t, struct bad_disks *injector);
/* Ends all faults, and runs until `reached`. Returns false if that takes longer than `seconds`. */
bool three_run_healed(struct three *t, bool (*reached)(void *arg), void *arg, int64_t seconds);
