/* A cluster's metadata from outside: what nodes say in rows of the trace (their images, who leads), and the bytes of
 * __cluster_metadata on all disks.
 *
 * Always: an epoch has one leader, of one life;
 *         what a node shows as its image lies on a majority of the voters' disks, in the same bytes, and does so for ever;
 *         offsets have no gap, and epochs never fall;
 *         images of one offset are equal on all nodes, in all lives;
 *         a node's image never goes back, not even by a restart, and its own disk has all of it after any crash.
 * Memory: its own heap. */
#pragma once
#include "committed_metadata.h"

struct cbook;

/* copies: snapshots that nodes outside the quorum have taken over, of all the installs. */
struct cbook_seen {
    int64_t elections, images, snapshots, installs, copies, truncations, dead, follows;
};

/* Nodes 1 .. n, of which the first vote; the others keep copies. */
struct cbook *cbook_new(struct sim *s, int voters, int n);
void cbook_drop(struct cbook *b);
void cbook_life(struct cbook *b, int node);               /* the node starts */
void cbook_new_disk(struct cbook *b, int node);           /* the node is down, and has an empty disk */
void cbook_line(void *book, int node, struct slice line); /* a sim_ear */
/* The node is down. Returns true if the end of its log is torn. */
bool cbook_judge_disk(struct cbook *b, int node);
void cbook_judge_kept(struct cbook *b); /* all that has committed is on a majority of the voters' disks */
/* All nodes show the newest image. */
bool cbook_agree(const struct cbook *b);
int cbook_leader(const struct cbook *b);              /* the last leader; 0: there was none */
int64_t cbook_image(const struct cbook *b, int node); /* -1: none in this life */
int64_t cbook_end(const struct cbook *b);             /* the offset after what is known to have committed */
const struct truth *cbook_truth(const struct cbook *b);
const struct cbook_seen *cbook_seen(const struct cbook *b);
