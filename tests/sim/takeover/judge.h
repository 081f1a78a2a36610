/* Judges takeovers from the disks and from weir's log lines. log_tree.h has the rules for single batches and snapshots.
 *
 * Always: once a weir node has applied a batch, the judge treats it as committed;
 *         nodes at the same offset have the same metadata;
 *         if Kafka started now, on any of the machines, it could elect no leader that lacks committed metadata, and none for an epoch
 *         that has had one;
 *         a takeover doesn't change who votes;
 *         no takeover begins while Kafka has been running on a voter, unless the operator has said not to wait for that voter. */
#pragma once
#include "kafka.h"

struct judge {
    struct kafka *kafka;
    uint32_t excused;                        /* a bit for each voter that a permission has named */
    int64_t started_at[CONTROLLERS_MAX + 2]; /* of the program on each machine; the last one is the broker */
    int64_t image_ends[CONTROLLERS_MAX + 2];
    struct stored_log logs[CONTROLLERS_MAX + 1]; /* as of the last check */
    int n_judged;                                /* of the tree's batches */
};

/* Call it before a program starts, and before Kafka stops. */
void judge_check_disks(struct judge *j);
void judge_on_start(struct judge *j, int node);
void judge_on_line(void *judge, int node, struct slice line); /* a sim_log_hook */
void judge_on_path(void *judge, int node, const char *path);  /* a sim_path_hook */
/* A client has been told that the marker was stored. */
void judge_check_stored(const struct judge *j, const char *marker);
/* A client has read these markers from the broker. Returns the last offset before which they were the committed ones. */
int64_t judge_check_read(const struct judge *j, uint64_t markers);
