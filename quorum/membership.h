/* Decides how voters are added, removed and replaced, and when a leader hands over. A decision is an event for the core, which the caller
 * carries out before the next call; NULL: there is nothing to do. Each configuration is a control batch in the log, and is in force as soon
 * as it is in the log.
 *
 *     add       a configuration with the new voter, without a vote ─► it copies the log ─► one in which it votes
 *                                                                             └─► too slow: one without it
 *     remove    a configuration without the voter. A leader can't remove itself: it transfers leadership, and the
 *               request must go to the new leader
 *     replace   a fixed voter has come back with another directory: its old one is removed, and the new one added
 *
 *  1. A configuration is written when the one before has committed (core_may_configure). So a log has at most one
 *     uncommitted configuration, and the majorities of two successive ones overlap.
 *  2. What comes next follows from the last configuration. So a new leader continues what another one has begun.
 *  3. A removed server hears of no leader any more, so it asks the other voters for their votes. A node tells
 *     it that it was removed if the newest committed configuration doesn't have that server, whether the node is
 *     leader, follower or observer. */
#pragma once
#include "quorum/delivery.h"
#include "quorum/peers.h"

struct membership {
    const struct quorum_env *env;
    const struct core *core;
    const struct peers *peers;
    const struct delivery *delivery;
    bool transfers; /* this leader hands over, so its epoch ends in any case */
    bool postponed; /* `change` is checked again when the voters have answered this new leader */

    /* ---- membership.c's own ---- */
    struct quorum_change *change; /* asked for by a client; NULL: none */
    bool raises_version;          /* kraft.version, when this node leads */
    int64_t handed_over_ns;       /* because of this node's disk; 0: never */
    int64_t disk_replace_ns;      /* no disk is replaced before this time */
    struct core_event decision;
    struct voters next; /* of `decision` */
};

/* Begins the change, or calls its `done` with the reason why not. */
const struct core_event *membership_change(struct membership *m, struct quorum_change *c);
/* The next step of a change, if the last one has ended. Call it after each event. */
const struct core_event *membership_continue(struct membership *m);
/* Call it while this node's disk lacks space or hangs. fails: it can't store at all; else it still has its reserve. */
const struct core_event *membership_hand_over(struct membership *m, bool fails);
void membership_end_change(struct membership *m, enum err err); /* and a hand-over */
void membership_raise_version(struct membership *m);
void membership_directory_named(struct membership *m, int32_t node);
/* A node says that this server isn't in configuration `index`, and that an entry of `epoch` has committed. True if that is believed. */
bool membership_is_removed(const struct membership *m, int32_t epoch, uint64_t index);
/* Call it at each heartbeat. If a voter has registered with another endpoint than the configuration has, the leader records the new one. */
const struct core_event *membership_record_endpoints(struct membership *m);
