/* A simulated voter or observer: a `struct quorum` on a control loop, its connections, and a minimal broker that keeps an image. While
 * it leads, it proposes records and sometimes confirms its leadership. It reports everything to check_history.h.
 *
 * Memory: struct qnode survives restarts; everything else is on the node's heap.
 * Thread: call the functions from outside of loops. */
#pragma once
#include "check_history.h"
#include "check_voters.h"
#include "connections.h"
#include "quorum/quorum.h"

struct qnode_tally {
    uint64_t proposed, committed, lost, installs, snapshots, confirms, confirms_refused, truncations, deaths,
        full, failed, bad_messages, additions, additions_late, additions_of_new_disks, removals,
        removals_of_leaders, removals_of_down, removals_refused, upgrades, changes_at_0, transfers,
        changes_refused, became_voters, became_observers, observers_installs, hand_overs;
};

enum { PENDING_CHANGES_MAX = 4 };

/* A change of the voters that is requested again and again until it is made. */
struct pending_change {
    int64_t number;
    enum qchange what;
    int node;
    struct uuid directory;
    bool led; /* the leader handed over its leadership instead, and the next one may refuse */
};

/* All nodes of one quorum. */
struct qcluster {
    struct sim *sim;
    struct quorum_history *history;
    int n;
    struct qnode *nodes; /* from 1 on */
    int64_t number;      /* a counter for unique topic names and values */
    bool quiet;          /* no node proposes records */
    bool big;            /* every batch has a large value */
    bool moves;          /* voters are added and removed in this seed */
    bool still;          /* random voter changes are suspended */
    struct pending_change pending[PENDING_CHANGES_MAX];
    int n_pending;
    int64_t last_change_number;
    struct qnode_tally tally;
};

struct snapshot_request {
    bool active;
    struct snapshot_id id;
    int64_t at;
    int node;
    struct timer timeout;
};

/* The state of an observer's fetch. */
struct observer {
    bool asked, unanswered;
    int from; /* the node that it fetches from; 0: none yet */
    int64_t offset;
    int32_t epoch, number, reported_leader, reported_epoch;
    struct timer timeout;
};

enum qkind { QKIND_RAFT = 1, QKIND_SNAPSHOT_REQUEST, QKIND_PIECE, QKIND_FETCH, QKIND_FETCHED };

struct qnode {
    struct sim *sim;
    struct qcluster *cluster;
    struct quorum_history *history; /* the cluster's */
    int node;
    struct quorum_settings settings;
    /* The state of the current run. io is NULL while the node is down. */
    struct io *io;
    struct loop *control;
    struct quorum *quorum;
    struct qnet net;
    struct free_list free_list;
    struct image *committed; /* NULL: not loaded */
    bool leads, on_reserve;
    int32_t epoch, leader;
    int64_t next;
    int in_flight, reading, confirming, changing, held;
    enum err failed;
    const char *what;
    struct snapshot_request ask;
    struct observer follow;
    struct uuid hello_directories
        [QNET_VOTERS]; /* directory ids reported by quorum_note_directory() in this run; zero: none */
    struct timer propose;
    struct msg start, stop, stopped, gone, yield;
    bool stop_requested, stopping, over;
    uint64_t removals; /* how often it was removed in this run */
    bool observes;     /* it has fetched the log, and sent no voter message since */
    bool yielding;     /* a hand-over of its leadership is pending */
    bool ending;       /* quorum_stop() was called */
    int64_t over_at;
};

/* workload.c: the minimal broker. Call these on the control loop. */
void qwork_start(struct qnode *n);                     /* starts proposing and confirming */
void qwork_apply(struct qnode *n, struct slice batch); /* applies a committed batch */

void qnode_read_over(struct qnode *n); /* ends one of the reads in n->reading; on the control loop */

void qnode_start(struct qnode *n);
void qnode_stop(struct qnode *n); /* SIGTERM; then qnode_over() */
void qnode_crash(struct qnode *n, enum sim_crash how);
/* Returns true if the node has crashed or finished stopping. After a stop, it ends the process and checks for leaked memory and files. */
bool qnode_over(struct qnode *n);
