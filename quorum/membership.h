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
    /* The request in the field `change` is postponed, and is checked again once the voters have responded to
     * this leader. */
    bool postponed;

    /* ---- membership.c's own ---- */
    struct quorum_change *change; /* the change of the voters that a client has requested, or NULL */
    bool raises_version;          /* raise kraft.version when this node leads */
    /* When this node last handed over its leadership because of its disk. 0 if it never has. */
    int64_t handed_over_ns;
    /* Before this time, the leader doesn't begin to replace a voter's old directory with that voter's new,
     * empty disk in the list of voters. */
    int64_t disk_replace_ns;
    struct core_event decision;
    struct voters next; /* the new list of voters, to which `decision` points */
};

/* Begins to add or remove a voter, or to raise kraft.version, as a client has requested in `c`. If the
 * request is refused, c->done is called with the error. Returns the event that the caller must pass to the
 * Raft core, or NULL if there is none. */
const struct core_event *membership_change(struct membership *m, struct quorum_change *c);
/* Continues a change of the voters that takes several steps. If the previous step has ended, returns the next
 * step, as an event that the caller must pass to the Raft core. Otherwise returns NULL. Call it after each
 * event that the Raft core has handled. */
const struct core_event *membership_continue(struct membership *m);
/* Chooses a voter to take over the leadership from this node, whose disk is full or hangs. Returns the event
 * that transfers the leadership, which the caller must pass to the Raft core. Returns NULL if there is
 * nothing to do, for example because no voter is better off. `fails` is true if this node's disk can't store
 * anything, and false if the disk is full but still has its reserved space. */
const struct core_event *membership_hand_over(struct membership *m, bool fails);
/* Ends the client's change of the voters, if there is one, with the result `err`. Also ends a transfer of the
 * leadership. */
void membership_end_change(struct membership *m, enum err err);
/* Returns true if a voter is being added, its node has reported that voter's directory, and its process isn't
 * known to have ended. */
bool membership_is_new_voter_running(const struct membership *m);
void membership_raise_version(struct membership *m);
void membership_directory_reported(struct membership *m, int32_t node);
/* Returns true if this server should believe another node that says that this server was removed from the
 * voters. That node reports that the list of voters at entry `index` lacks this server, and that an entry of
 * `epoch` has committed. */
bool membership_accepts_removal(const struct membership *m, int32_t epoch, uint64_t index);
/* Keeps the voters' addresses in the log up to date. If this node leads, and a voter has registered with an
 * address that differs from that in the log's list of voters, returns an event that records the new address.
 * The caller must pass that event to the Raft core. Otherwise returns NULL. Call this at each heartbeat. */
const struct core_event *membership_record_endpoints(struct membership *m);
