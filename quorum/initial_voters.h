/* Decides when a cluster with fixed voters (controller.quorum.voters) may create its metadata log. At the
 * first start, nobody knows the voters' directory ids yet. So a voter with an empty disk can't tell whether
 * the cluster is new, or whether it has lost its own log.
 *
 * Each voter with an empty disk therefore reports that to the others, and waits as an observer. When all
 * voters have reported an empty disk since this process started, they begin the log together, and are called
 * its *founders* (quorum_state.founder). If there is a leader already, this node becomes a voter when that
 * leader has recorded its directory id.
 *
 * 1. No committed record is lost. A committed record is on the disks of a majority of the voters, and no new
 *    log is begun while any voter's disk isn't empty.
 * 2. A voter that reports an empty disk has acknowledged nothing, so it may vote like any other. A removed
 *    voter never counts as empty, even if its log was truncated to the first batch, because it may have
 *    acknowledged records that it no longer has.
 * 3. While a founder's log has only the first batch, the founder still responds that its disk was empty, so a
 *    lost message does no harm. Once the log has more, there is or will be a leader, which records the
 *    directory ids.
 * 4. The first candidate counts no vote until each voter has taken part in an election, and so is a founder.
 *    Otherwise a voter that stops too early would have no vote, and one lost disk would end the majority. */
#pragma once
#include "quorum/messages.h"

struct initial_voters {
    const struct quorum_env *env;
    struct messages *messages;

    /* ---- initial_voters.c's own ---- */
    /* empty[i] is true if the voter settings.voters[i] has reported an empty disk. */
    bool empty[QUORUM_VOTERS_MAX];
    /* votes[i] is true if the voter settings.voters[i] has taken part in an election (rule 4). */
    bool votes[QUORUM_VOTERS_MAX];
    int64_t warned_ns; /* when the missing voters were last logged */
};

/* Checks whether the fixed voters may begin a new metadata log. Returns true once all voters have reported
 * that their disks are empty. Until then, each call sends a message to the voters that haven't reported that
 * yet. Call this regularly while this node's own disk is empty. */
bool initial_voters_agree(struct initial_voters *v);
/* Notes from a message of the controller `node` whether that controller has an empty disk or takes part in
 * elections, and answers its question about this node's disk. Call this for each message, before any other
 * code handles the message. Returns true if this function has consumed the message, so that no other code may
 * handle it. `lacks_log` is true if this node is a fixed voter whose log has at most the first batch. */
bool initial_voters_take(struct initial_voters *v, int32_t node, const Quorum__Message *m, bool lacks_log);
