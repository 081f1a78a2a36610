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
 *  2. The next step depends only on the last configuration. So a new leader continues a change that its predecessor began.
 *  3. A removed server gets no more heartbeats, so it asks the other voters for their votes. A node notifies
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
    bool transfers; /* this leader is transferring leadership; its epoch ends even if the transfer fails */
    bool postponed; /* `change` is checked again once the voters have responded to this leader */

    /* ---- membership.c's own ---- */
    struct quorum_change *change; /* requested by a client; NULL: none */
    bool raises_version;          /* raise kraft.version when this node leads */
    int64_t handed_over_ns;  /* when this node last transferred leadership because of its disk; 0: never */
    int64_t disk_replace_ns; /* no disk is replaced before this time */
    struct core_event decision;
    struct voters next; /* the configuration that `decision` points to */
};

/* Begins the change, or calls its `done` with an error. */
const struct core_event *membership_change(struct membership *m, struct quorum_change *c);
/* Returns the next step of a change once the previous step has ended. Call it after each event. */
const struct core_event *membership_continue(struct membership *m);
/* Transfers leadership while this node's disk is full or hangs. fails: it can't store anything; else it still has its reserve. */
const struct core_event *membership_hand_over(struct membership *m, bool fails);
void membership_end_change(struct membership *m, enum err err); /* also ends a leadership transfer */
void membership_raise_version(struct membership *m);
void membership_directory_reported(struct membership *m, int32_t node);
/* Another node reports that this server isn't in configuration `index`, and that an entry of `epoch` has committed. Returns true if this
 * server should accept that it was removed. */
bool membership_accepts_removal(const struct membership *m, int32_t epoch, uint64_t index);
/* Call it at each heartbeat. If a voter has registered with another endpoint than the configuration has, the leader records the new one. */
const struct core_event *membership_record_endpoints(struct membership *m);
