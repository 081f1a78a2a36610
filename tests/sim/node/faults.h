/* Faults of node i, one of the nodes 1 .. n. Their details are drawn from the seed. Only a stall ends by itself;
 * fault_over() and sim_heal() end the others. */
#pragma once
#include "tests/sim/sim.h"

/* Cuts its links to some other nodes. true: in both directions. */
bool fault_cut(struct sim *s, int i, int n);
void fault_link_slow(struct sim *s, int i, int n); /* what it sends to some others */
void fault_resets(struct sim *s, int i, int n);
void fault_disk_slow(struct sim *s, int i);
void fault_disk_stall(struct sim *s, int i);
/* Fills the disk as another program would. The space of the quorum's reserve may be taken too. */
void fault_disk_fill(struct sim *s, int i);
void fault_wall_jump(struct sim *s, int i); /* it is up */
/* Ends the faults of its disk, and its pause. */
void fault_over(struct sim *s, int i);
