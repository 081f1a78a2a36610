/* Checks a cluster's metadata from outside, using the nodes' log lines (their images and leaders) and the bytes of __cluster_metadata on
 * all disks.
 *
 * Always: an epoch has one leader, which doesn't lead it again after a restart;
 *         every batch in a node's image is on a majority of the voters' disks, byte for byte, and stays there;
 *         offsets have no gaps, and epochs never decrease;
 *         images of the same offset are equal on all nodes, across restarts;
 *         a node's image never goes backwards, even across a restart, and its own disk has all of it after any crash.
 * Memory: its own heap. */
#pragma once
#include "committed_metadata.h"

struct metadata_check;

/* Counts of events. `copies` counts the snapshots among `installs` that observers installed. */
struct metadata_check_seen {
    int64_t elections, images, snapshots, installs, copies, truncations, dead, follows;
};

/* Of the nodes 1 .. n, the first `voters` vote and the others are observers. */
struct metadata_check *metadata_check_new(struct sim *s, int voters, int n);
void metadata_check_drop(struct metadata_check *b);
void metadata_check_node_started(struct metadata_check *b, int node); /* call it when the node starts */
void metadata_check_new_disk(struct metadata_check *b,
                             int node); /* call it when a stopped node gets an empty disk */
void metadata_check_line(void *history, int node, struct slice line); /* a sim_log_hook */
/* Checks the disk of a node that is down. Returns true if the end of its log is torn. */
bool metadata_check_disk(struct metadata_check *b, int node);
/* Checks that a majority of the voters' disks has every committed batch. */
void metadata_check_majority(struct metadata_check *b);
/* True if all nodes have published the newest image. */
bool metadata_check_agree(const struct metadata_check *b);
int metadata_check_leader(const struct metadata_check *b); /* the last leader; 0: there was none */
int64_t metadata_check_image(const struct metadata_check *b,
                             int node); /* its image's offset; -1: none since it started */
/* The offset after what is known to have committed. */
int64_t metadata_check_end(const struct metadata_check *b);
const struct model *metadata_check_model(const struct metadata_check *b);
const struct metadata_check_seen *metadata_check_seen(const struct metadata_check *b);
