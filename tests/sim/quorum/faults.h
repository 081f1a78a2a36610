/* The voters and observers of the `quorum` scenario, and fault injection for them. */
#pragma once
#include "voter.h"

enum { QVOTERS_CAPACITY = 8 };

struct qworld {
    struct sim *s;
    struct qcluster cluster;
    struct qnode nodes[QVOTERS_CAPACITY]; /* from 1 on */
    int founders;                         /* the number of initial voters */
    bool young;                           /* all nodes keep their whole log, for qschedule_first() */
    bool fixed;                           /* the voters are fixed (kraft.version 0) */
    int disks;                            /* disks lost so far */
    /* Disk errors are injected. That excludes power failures: data whose sync failed may stay in the page cache, and a new process can't
     * know that it isn't on the disk. */
    bool errors;
    bool calm;    /* random faults have ended for good */
    int64_t goal; /* the number of committed batches to reach */
};

void qfault_start(struct qworld *w, int i);
void qfault_stop(struct qworld *w, int i); /* SIGTERM */
/* Crashes a node that is up, and checks its disk. */
void qfault_crash(struct qworld *w, int i, enum sim_crash how);
void qfault_random_crash(struct qworld *w, int i); /* a process crash or a power failure */
bool qfault_is_down(struct qworld *w, int i);      /* checks its disk when it first notices that */
void qfault_any(struct qworld *w);                 /* injects one random fault, often at the leader */
/* Waits for a new leader or candidate, and then causes a fault there, at once or a little later. */
void qfault_hit_new_leader(struct qworld *w);
int qfault_await_leader(struct qworld *w); /* waits for a new leader and returns it; 0: none in time */
/* The node goes down and gets an empty disk with another directory id. It is an observer until it is added as a voter; the
 * leader does that while kraft.version is 0. */
void qfault_new_disk(struct qworld *w, int i);
/* True if all nodes know the same leader in the same epoch. */
bool qfault_all_follow(const struct qworld *w);
/* Runs one of the fault sequences in fault_sequences.c. */
void qschedule_any(struct qworld *w);
void qschedule_first(struct qworld *w); /* the sequence for a log that has just begun */
/* Ends some faults, and starts some of the nodes that are down. */
void qfault_calm_some(struct qworld *w);
/* Ends the node's disk faults and its pause, but not its network faults. */
void qfault_end_faults(struct qworld *w, int i);
void qfault_restart(struct qworld *w, int i); /* stops it if it has failed, starts it if it is down */
void qfault_heal(struct qworld *w);           /* ends all faults, and starts every node */
