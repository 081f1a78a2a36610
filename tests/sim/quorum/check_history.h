/* Records what the quorum reports to each node (commits, images, leaders), and checks it at once.
 *
 * Always: a batch that was reported as committed has the same bytes at its offset on every node, for ever;
 *         each voter sees all offsets in order, and no fewer after a restart than before;
 *         the epochs that a voter sees never decrease, even across restarts; an observer's don't within one run;
 *         a new leader knows everything that committed before it;
 *         what was reported to a voter as committed is on its disk after any crash;
 *         every image equals the result of replaying the batches.
 * Memory: its own heap; it keeps no pointers into a node's. */
#pragma once
#include "check_messages.h"
#include "check_voters.h"
#include "metadata/image.h"

struct quorum_history;

struct quorum_history *quorum_history_new(struct sim *s);
void quorum_history_drop(struct quorum_history *b);
/* Call it when a node starts: nothing has been reported to it yet. */
void quorum_history_start(struct quorum_history *b, int node);
/* Call it when a node gets its first disk or a replacement. The old disk's contents are forgotten. */
void quorum_history_disk(struct quorum_history *b, int node, const struct uuid *directory, bool begins_log);
/* The node was notified of its removal. It keeps only the part of its log that it knows to have committed. That may be less than it
 * once knew. */
void quorum_history_removed(struct quorum_history *b, int node);
/* Call these when the quorum reports a committed batch, a loaded or installed image, or a leader to the node. */
void quorum_history_committed(struct quorum_history *b, int node, struct slice batch);
void quorum_history_image(struct quorum_history *b, int node, const struct image *image, struct heap *h);
void quorum_history_leader(struct quorum_history *b, int node, int leader, int32_t epoch, bool self,
                           int64_t next_offset, bool observes);
/* Checks that the disk of a node that is down has its committed batches, its epoch and its vote. Returns true if its log's end is torn. */
bool quorum_history_check_disk(struct quorum_history *b, int node);
struct raft_check *quorum_history_wire(struct quorum_history *b);
struct qvoters *quorum_history_voters(struct quorum_history *b);
/* The offset after the newest batch that was reported as committed to any node. */
int64_t quorum_history_end(const struct quorum_history *b);
int64_t quorum_history_known(const struct quorum_history *b,
                             int node); /* the end of what it knows as committed; -1: nothing yet */
/* Checks at the end that the node knows all batches and has the right image. */
void quorum_history_check_end(struct quorum_history *b, int node, const struct image *image, struct heap *h);
int64_t quorum_history_rows(const struct quorum_history *b);
int64_t quorum_history_elections(const struct quorum_history *b);
