/* Injects faults into node i of the nodes 1 .. n, with random details. Stalls and slow directories end by themselves; fault_over() and sim_heal() end the
 * others. */
#pragma once
#include "tests/sim/sim.h"

/* Partitions the node from some other nodes. Returns true if both directions are blocked. */
bool fault_cut(struct sim *s, int i, int n);
void fault_link_slow(struct sim *s, int i, int n); /* slows its links to some other nodes */
void fault_resets(struct sim *s, int i, int n);
void fault_disk_slow(struct sim *s, int i);
void fault_disk_stall(struct sim *s, int i);
/* Makes the syncs and uncached reads of one log directory slow, or lets them hang. */
void fault_directory_slow(struct sim *s, int i, int n_dirs);
/* Fills the disk as another program would. The space of the quorum's reserve may be taken too. */
void fault_disk_fill(struct sim *s, int i);
void fault_wall_jump(struct sim *s, int i); /* the node must be up */
/* Ends the node's disk faults and its pause. */
void fault_over(struct sim *s, int i);

/* A fault that makes a broker give way, and that lasts until lasting_fault_end(). */
enum lasting_kind {
    LASTING_FULL,           /* its disk */
    LASTING_DIRECTORY_HANG, /* the syncs and uncached reads of /data/0 */
    LASTING_DISK_HANG,      /* all file calls */
    LASTING_CUT,            /* it is cut off from the other brokers, but reaches controllers and clients */
    LASTING_KINDS
};
struct lasting_fault {
    enum lasting_kind kind;
    int node; /* 0: there is no fault */
    int64_t disk_limit;
};
struct lasting_fault lasting_fault_begin(struct sim *s, enum lasting_kind kind, int i, int n);
struct lasting_fault lasting_fault_begin_random(struct sim *s, int n); /* of any kind, on any node */
/* Call it after fault_over() and fault_disk_fill(), which change the size of the disk. */
void lasting_fault_renew(struct sim *s, const struct lasting_fault *f);
void lasting_fault_end(struct sim *s, struct lasting_fault *f);
