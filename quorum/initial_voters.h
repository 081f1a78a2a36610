/* The first start of a cluster with fixed voters (controller.quorum.voters). Nobody knows the voters' directory
 * ids yet. So an empty disk may belong to a new cluster, or to a voter that lost its log. Each voter with an
 * empty disk reports that to the others, and waits as an observer. When all voters have reported it since this process
 * started, they begin the log together (quorum_state.founder). If there is a leader already, this node becomes a
 * voter when the leader has recorded its directory id.
 *
 *  1. No committed record is lost. A committed record is on the disks of a majority of the voters, and no log is
 *     begun while the disk of any voter isn't empty.
 *  2. A voter whose disk was empty when it reported that has acknowledged nothing, so it may vote like any other. A
 *     removed voter never counts as empty, even if its log was truncated to the first batch: it may have acknowledged
 *     records that it no longer has.
 *  3. A founder still responds that it was empty while its log has only the first batch, so a lost message does no
 *     harm. After that there is, or will be, a leader, which records the directory ids.
 *  4. The first leader counts no vote until each voter has taken part in an election, and so is a founder. Otherwise a
 *     voter that stops too early would have no vote, and one lost disk would end the majority. */
#pragma once
#include "quorum/messages.h"

struct initial_voters {
    const struct quorum_env *env;
    struct messages *messages;

    /* ---- initial_voters.c's own ---- */
    /* It is indexed like settings.voters, and true for a voter that has reported an empty disk. */
    bool empty[QUORUM_VOTERS_MAX];
    bool votes[QUORUM_VOTERS_MAX]; /* the same for rule 4 */
    int64_t warned_ns;             /* when the missing voters were last logged */
};

/* Call this regularly while this node's disk is empty. Returns true once all voters have reported an empty disk. Until then it asks the
 * missing ones again. */
bool initial_voters_agree(struct initial_voters *v);
/* Call this for each message. Returns true if nothing else may handle it. lacks_log: this fixed voter has at most the first batch. */
bool initial_voters_take(struct initial_voters *v, int32_t node, const Quorum__Message *m, bool lacks_log);
