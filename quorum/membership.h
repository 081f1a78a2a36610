/* Decides how voters are added, removed and replaced (KIP-853), and when a leader hands over its leadership.
 * A *configuration* is a control batch in the log that lists the voters. A configuration is in force as soon
 * as it is in the log, even before it commits.
 *
 * The functions return their decision as an event for the Raft core (core.h), or NULL if there is nothing to
 * do. The caller passes that event to the core before the next call.
 *
 *     add       a configuration with the new voter, without a vote ─► it copies the log ─► one in which it votes
 *                                                                              └─► too slow: one without it
 *     remove    a configuration without the voter. A leader can't remove itself: it transfers leadership, and the
 *               request must go to the new leader
 *     replace   a fixed voter has come back with another directory: its old directory is removed, and the new one added
 *
 * 1. A configuration is written only when the previous configuration has committed (core_may_configure). So a
 *    log has at most one uncommitted configuration, and the majorities of two successive configurations
 *    overlap.
 * 2. The next step depends only on the last configuration. So a new leader continues a change that its
 *    predecessor began.
 * 3. A removed server gets no more heartbeats, so it asks the other voters for their votes. Any node whose
 *    newest committed configuration lacks that server answers that the server was removed. That node may be a
 *    leader, a follower or an observer. */
#pragma once
#include "quorum/delivery.h"
#include "quorum/peers.h"

struct membership {
    const struct quorum_env *env;
    const struct core *core;
    const struct peers *peers;
    const struct delivery *delivery;
    bool transfers; /* this leader is transferring leadership; its epoch ends even if the transfer fails */
    bool postponed; /* `change` waits, and is checked again once the voters have responded to this leader */

    /* ---- membership.c's own ---- */
    struct quorum_change *change; /* the change of the voters that a client has requested, or NULL */
    bool raises_version;          /* raise kraft.version when this node leads */
    /* When this node last handed over its leadership because of its disk. 0 if it never has. */
    int64_t handed_over_ns;
    int64_t disk_replace_ns; /* no voter with a new disk is replaced in the list of voters before this time */
    struct core_event decision;
    struct voters next; /* the new list of voters, to which `decision` points */
};

/* Begins a client's change of the voters, or calls c->done with an error. Returns the event to pass to the
 * Raft core, or NULL. */
const struct core_event *membership_change(struct membership *m, struct quorum_change *c);
/* Returns the next step of a change of the voters, as an event for the Raft core, once the previous step has
 * ended. Otherwise returns NULL. Call it after each event. */
const struct core_event *membership_continue(struct membership *m);
/* Call this while this node's disk is full or hangs. Returns an event for the Raft core that transfers the
 * leadership to a better voter, or NULL. `fails` is true if the disk can't store anything, and false if it is
 * full but still has its reserved space. */
const struct core_event *membership_hand_over(struct membership *m, bool fails);
/* Ends the client's change of the voters, if there is one, with the result `err`. Also ends a transfer of the
 * leadership. */
void membership_end_change(struct membership *m, enum err err);
void membership_raise_version(struct membership *m);
void membership_directory_reported(struct membership *m, int32_t node);
/* Returns true if this server should believe another node that says that this server was removed from the
 * voters. That node reports that the list of voters at entry `index` lacks this server, and that an entry of
 * `epoch` has committed. */
bool membership_accepts_removal(const struct membership *m, int32_t epoch, uint64_t index);
/* Call this at each heartbeat. If a voter has registered with another endpoint than the log's list of voters
 * has, the leader gets an event for the Raft core that records the new endpoint. Otherwise returns NULL. */
const struct core_event *membership_record_endpoints(struct membership *m);
