/* Checks the set of voters, using the committed log, the requested changes and the messages, but no voter's internal state.
 *
 * Always: consecutive committed configurations differ by at most one voter, so their majorities overlap;
 *         each change was requested from that epoch's leader, except the removal of a server that doesn't vote yet;
 *         a server is in the configuration before it votes, and by then its disk has all earlier entries;
 *         kraft.version never decreases. While it is 0, voters change only when the leader replaces a lost disk, one at a time;
 *         an acknowledged change is in the newest configuration;
 *         an epoch begins with the barrier of a leader that votes in the preceding configuration and won its majority;
 *         a node that is notified of its removal has been removed;
 *         a directory sends no voter messages unless it was an initial voter or was added, nor after it becomes an observer.
 * Memory: the heap of struct quorum_history. */
#pragma once
#include "disk_reader.h"
#include "metadata/batches.h"

enum qchange { QCHANGE_ADD, QCHANGE_REMOVE, QCHANGE_UPGRADE };

struct qvoters;
struct qvoters *qvoters_new(struct sim *s, struct heap *h);
/* Call it when a node gets its first disk or a replacement. begins_log: the node is an initial voter. */
void qvoters_disk(struct qvoters *v, int node, const struct uuid *directory, bool begins_log);
void qvoters_asked(struct qvoters *v, enum qchange what, int node, const struct uuid *directory,
                   int32_t epoch);
void qvoters_acknowledged(struct qvoters *v, enum qchange what, int node, const struct uuid *directory);
/* A control batch has committed; first: it is the first batch of its epoch. */
void qvoters_batch(struct qvoters *v, const struct batch_content *c, struct arena *a, bool first);
/* True if the batch is a configuration in which `node` is the only server. */
bool qvoters_leaves_only(const struct batch_content *c, struct arena *a, int node);
bool qvoters_was_removed(const struct qvoters *v, int node);
void qvoters_check_sender(struct qvoters *v, int node);
void qvoters_voted(struct qvoters *v, int32_t server, int32_t candidate, int64_t epoch);
void qvoters_removed(struct qvoters *v, int node); /* the node was notified of its removal */
/* Call it when a removed voter has become an observer. */
void qvoters_observes(struct qvoters *v, int node);
/* Queries about the newest configuration. qvoters_votes(): is this node's disk a voter? qvoters_voting(): how many voters are there?
 * qvoters_all_vote(): do all its servers vote, and does each fixed voter have the disk that it names? */
bool qvoters_votes(const struct qvoters *v, int node);
bool qvoters_knows(const struct qvoters *v, int node); /* it votes, and its directory id is recorded */
int qvoters_voting(const struct qvoters *v);
bool qvoters_all_vote(const struct qvoters *v);
int qvoters_version(const struct qvoters *v);
