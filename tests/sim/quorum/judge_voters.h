/* Who votes: what the committed log says of it, what was asked for, and what voters say to each other, judged without
 * anything that a voter thinks.
 *
 * Always: of two configurations that commit one after the other, the voters differ in one at most, so that their majorities
 *         meet; the leader of that epoch was asked for each difference, except that a server which doesn't vote yet may go;
 *         a server is in the configuration before it votes. When it votes, its disk has everything from before that;
 *         kraft.version never falls. While it is 0, voters change only when a lost disk is replaced, one node at a time,
 *         which nobody asks for;
 *         a change that was acknowledged is in the newest configuration;
 *         an epoch begins with a barrier of a leader that votes in the newest configuration before it, and has its votes;
 *         a node that is told that it was removed has been removed;
 *         a directory that was neither among the first voters nor added says nothing to voters, nor does one that has become
 *         an observer again.
 * Memory: the book's heap. */
#pragma once
#include "disk_reader.h"
#include "metadata/batches.h"

enum qchange { QCHANGE_ADD, QCHANGE_REMOVE, QCHANGE_UPGRADE };

struct qvoters;
struct qvoters *qvoters_new(struct sim *s, struct heap *h);
/* A node's disk, from its machine's begin or in the place of the one before; begins_log: it is among the first voters. */
void qvoters_disk(struct qvoters *v, int node, const struct uuid *directory, bool begins_log);
void qvoters_asked(struct qvoters *v, enum qchange what, int node, const struct uuid *directory,
                   int32_t epoch);
void qvoters_acknowledged(struct qvoters *v, enum qchange what, int node, const struct uuid *directory);
/* A control batch has committed; first: it is the first batch of its epoch. */
void qvoters_batch(struct qvoters *v, const struct batch_content *c, struct arena *a, bool first);
void qvoters_said(struct qvoters *v, int node);
void qvoters_voted(struct qvoters *v, int32_t server, int32_t candidate, int64_t epoch);
void qvoters_removed(struct qvoters *v, int node); /* it was told so */
/* It has stopped, and only follows from its next start on. */
void qvoters_observes(struct qvoters *v, int node);
/* About the newest configuration: is this node's disk a voter? How many voters are there? Do all nodes in it vote,
 * and does each fixed voter have the disk that it names? */
bool qvoters_votes(const struct qvoters *v, int node);
bool qvoters_knows(const struct qvoters *v, int node); /* … by its directory, which is noted */
int qvoters_voting(const struct qvoters *v);
bool qvoters_all_vote(const struct qvoters *v);
int qvoters_version(const struct qvoters *v);
