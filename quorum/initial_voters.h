/* The first start of a cluster with fixed voters (controller.quorum.voters). Nobody knows the voters' directory
 * ids yet. So an empty disk may belong to a new cluster, or to a voter that lost its log. Each voter with an
 * empty disk tells the other voters so, and waits as an observer. When all voters have said so since this process
 * started, they begin the log together (quorum_state.founder). If there is a leader already, this node becomes a
 * voter when the leader has recorded its directory id.
 *
 *  1. No committed record is lost. A committed record is on the disks of a majority of the voters, and no log is
 *     begun while the disk of any voter isn't empty.
 *  2. A voter whose disk was empty when it said so has acknowledged nothing, so it may vote like any other. A
 *     removed voter never counts as empty, even if its log was cut to the first batch: it may have acknowledged
 *     records that it no longer has.
 *  3. A founder still answers that it was empty while its log has only the first batch, so a lost message does no
 *     harm. After that there is, or will be, a leader, which records the directory ids. */
#pragma once
#include "quorum/messages.h"

struct initial_voters {
    const struct quorum_env *env;
    struct messages *messages;

    /* ---- initial_voters.c's own ---- */
    bool empty[QUORUM_VOTERS_MAX]; /* as settings.voters: the voter has said that it has no log */
    int64_t warned_ns;             /* when it was last logged which voters are missing */
};

/* Call it regularly while this disk is empty. Returns true if all voters have said that theirs are; else asks those that haven't. */
bool initial_voters_agree(struct initial_voters *v);
/* That node's disk is empty. answer: tell it that this one is, too. */
void initial_voters_reported(struct initial_voters *v, int32_t node, bool answer);
