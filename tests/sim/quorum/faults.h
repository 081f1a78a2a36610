/* A quorum with the nodes that follow it, and their faults. */
#pragma once
#include "voter.h"

enum { QVOTERS_ROOM = 8 };

struct qworld {
    struct sim *s;
    struct qcluster cluster;
    struct qnode nodes[QVOTERS_ROOM]; /* from 1 on */
    int founders;                     /* the first nodes, which begin the log together */
    bool young;                       /* all nodes keep their whole log, for qschedule_first() */
    bool fixed;                       /* … with kraft.version 0 */
    int disks;                        /* lost so far */
    /* Disks fail. Then the power doesn't: data whose sync failed may stay in the page cache, where a new process
     * reads it and can't know that it isn't on the disk. */
    bool errors;
    bool calm;    /* random faults have ended for good */
    int64_t goal; /* batches */
};

void qfault_start(struct qworld *w, int i);
void qfault_stop(struct qworld *w, int i); /* SIGTERM */
/* Crashes a node that is up, and judges its disk. */
void qfault_crash(struct qworld *w, int i, enum sim_crash how);
void qfault_either(struct qworld *w, int i);  /* process or power */
bool qfault_is_down(struct qworld *w, int i); /* also if it ended by itself; its disk is judged then */
void qfault_any(struct qworld *w);            /* one fault of one or more voters, often of the leader */
/* Waits for a new leader or candidate, and then causes a fault there, at once or a little later. */
void qfault_hunt(struct qworld *w);
int qfault_rises(struct qworld *w); /* waits for the next leader of a new epoch; 0: there is none in time */
/* The node goes down and gets an empty disk with another directory id. It is an observer until somebody adds it; the
 * leader does that while kraft.version is 0. */
void qfault_new_disk(struct qworld *w, int i);
/* Each node knows the same leader, in the same epoch. */
bool qfault_all_follow(const struct qworld *w);
/* fault_sequences.c: one of them, each long enough for its story. */
void qschedule_any(struct qworld *w);
void qschedule_first(struct qworld *w); /* with a log that has just begun */
/* Ends some faults, and starts some of the nodes that are down. */
void qfault_calm_some(struct qworld *w);
/* Ends the faults of its disk and its pause, not those of its links. */
void qfault_well(struct qworld *w, int i);
void qfault_revive(struct qworld *w, int i); /* stops it if it has failed, starts it if it is down */
void qfault_heal(struct qworld *w);          /* ends all faults, and starts every node */
