/* Checks the messages between voters as they are sent, and against the senders' disks after a crash.
 *
 * Always: an epoch has one leader, which doesn't lead it again after a restart;
 *         a voter votes for one candidate per epoch, even across restarts;
 *         a node holds a pre-vote before it stands for election, unless the leader died or asked it to stand;
 *         the epochs in a node's messages never decrease, even across restarts;
 *         the epoch and the vote that a voter has sent are on its disk after any crash. */
#pragma once
#include "check_voters.h"

struct raft_check;

struct raft_check *raft_check_new(struct sim *s, struct heap *h, struct qvoters *voters);
void raft_check_start(struct raft_check *w, int node);
void raft_check_new_disk(struct raft_check *w,
                         int node); /* the node has a new disk, so its old votes are forgotten */
void raft_check_sent(struct raft_check *w, int node, struct slice bytes);
/* Notes that `node` considers `leader` the leader of this epoch. */
void raft_check_leads(struct raft_check *w, int node, int leader, int32_t epoch);
void raft_check_disk(struct raft_check *w, int node);

/* Counts of leaders, candidacies and votes, and the latest leader and candidate, so that faults can target them. */
struct raft_check_seen {
    int64_t led, stood, granted, refused;
    int leader, candidate;
};
const struct raft_check_seen *raft_check_seen(const struct raft_check *w);
