/* What this node knows about the other voters of the quorum: their directory ids, whether they are alive,
 * which of them leads, and where their logs end.
 *
 * The functions name a peer in three ways. `node` is Kafka's node.id. `server` is the id that Raft uses
 * (metadata/voters.h). `voter` is an index into the newest list of voters, core->voters.now. */
#pragma once
#include "quorum/core.h"
#include "quorum/env.h"

enum { NODES_MAX = 32 }; /* the most controllers that a broker connects to */

struct peer {
    int32_t server;
    bool dead;
    /* The fields below are known only while this node leads. */
    struct quorum_progress progress;
    /* The end offset that this node's own log had when the peer last responded. */
    int64_t end_at_last_response;
    /* When the peer last responded; 0 if it hasn't responded to this leader yet. */
    int64_t responded_ns;
    int64_t prompted_ns; /* when peers_take_heartbeat_turn() last returned true for the peer */
    /* The number of the last inquiry in which the peer confirmed that this node still leads. An inquiry is
     * one such question to all voters (peers_begin_inquiry()). */
    int64_t confirmed;
    bool on_reserve; /* the peer's disk is full, so the peer uses its reserved space */
    /* The commit index that messages_send_commit() has last sent to the peer. */
    uint64_t commit_sent;
    /* The index of the first entry in the last append that was sent to the peer. */
    uint64_t probed;
    /* Until this time, the leader sends the peer no further append message with a large entry, unless the
     * peer responds. */
    int64_t bulk_until_ns;
};

struct peers {
    const struct quorum_env *env;
    const struct core *core;
    struct peer v[VOTERS_MAX];
    int64_t inquiry; /* how often this node has asked the voters whether it still leads */
    struct {
        int32_t node, epoch;
        uint64_t first_commit; /* the commit index in this leader's first append */
        /* The number of this leader's newest request to confirm its leadership (peers_begin_inquiry()). */
        int64_t inquiry;
    } leader; /* the last leader that sent an append */

    /* ---- peers.c's own ---- */
    int64_t leader_ns;    /* the last time at which this node led, or heard from a leader */
    int32_t led;          /* the last epoch in which this node was elected */
    int64_t elected_ns;   /* when this node was last elected */
    struct voter unknown; /* the last sender of a message that isn't in the list of voters */
    struct {
        int32_t id;
        struct uuid directory_id; /* as reported by the node; zero if this slot is free */
        /* True if the directory id may be outdated, so that it is treated as if the node had reported
         * none. */
        bool is_suspended;
    } nodes[NODES_MAX];
};

/* Brings the list of peers in line with the log's newest list of voters. Returns true if this node has just
 * become the leader. */
bool peers_update(struct peers *p);
void peers_tick(struct peers *p);
/* Stores the directory id that a node has reported. Returns true if the node's known directory id has
 * changed. */
bool peers_set_directory(struct peers *p, int32_t node, const struct uuid *id, enum directory_source source);
void peers_set_dead(struct peers *p, int32_t node, bool dead);

/* Returns how long a node may be silent before it counts as absent: two election timeouts. */
int64_t peers_timeout_ns(const struct peers *p);
/* Returns the node id that belongs to a Raft server id, or -1 if it isn't known. */
int32_t peers_node(const struct peers *p, int32_t server);
/* Returns the directory id that the node has reported, or the zero id if the node has reported none. */
struct uuid peers_directory(const struct peers *p, int32_t node);
/* Returns true if the voter has reported another directory id than the list of voters has for it, for example
 * because its disk was replaced. */
bool peers_directory_differs(const struct peers *p, int voter);
/* Returns true if the voter has recently responded to this leader, or is this node itself. */
bool peers_is_responsive(const struct peers *p, int voter);
/* Returns true if this node was elected leader less than an election timeout ago, and a voter that may be
 * alive hasn't responded to it yet. */
bool peers_is_first_response_pending(const struct peers *p);
void peers_describe_voters(const struct peers *p, const struct voters *v, struct quorum_view *out);

/* Checks the sender of a message. Returns false if the Raft server id in the message doesn't belong to the
 * sending node and that node's directory. */
bool peers_check_sender(struct peers *p, int32_t node, int32_t server);
/* Returns true if this node accepts Raft messages from `server`: that server may raise the epoch, be voted
 * for, and write to this node's log. */
bool peers_is_trusted(const struct peers *p, int32_t server);

/* ---- while this node follows ---- */
void peers_note_append(struct peers *p, int32_t node, int32_t epoch, uint64_t commit, int64_t inquiry);
/* Returns the node id of the leader that this node follows, or -1 if it follows none. */
int32_t peers_leader(const struct peers *p);
/* Returns true if this node doesn't lead, and has received no append for peers_timeout_ns(). */
bool peers_is_long_leaderless(const struct peers *p);
/* Both functions return true if this node should stand for election at once, without waiting for the election
 * timeout. peers_should_replace_leader() does so when the leader's process is dead.
 * peers_should_replace_candidate() does so when the candidate that has sent `request` can't win, because its
 * log is shorter than this node's.
 *
 * An early election is safe, because a candidate that lacks committed entries isn't elected. Only one voter
 * stands at a time, so the votes aren't split. If that voter fails, the election timeout follows as usual. */
bool peers_should_replace_leader(const struct peers *p);
bool peers_should_replace_candidate(const struct peers *p, const struct raft_request_vote *request);

/* ---- while this node leads ---- */
void peers_note_response(struct peers *p, int voter, const struct raft_append_entries_result *r,
                         bool on_reserve, int64_t inquiry);
/* Limits how many entries the leader sends to a voter while it doesn't know where that voter's log ends, or
 * when it repeats an append. The raft library wants to send the entries from index `first` up to, but not
 * including, `end`. Returns `end`, or a lower index if fewer entries should be sent. */
uint64_t peers_limit_append(struct peers *p, int voter, uint64_t first, uint64_t end);
/* Returns true if a heartbeat must precede the entries that this leader is about to send to the voter. The
 * raft library sends no heartbeats while it sends entries, and a voter responds to entries only after its
 * sync. So without this heartbeat, a busy leader would take voters with slow disks for lost, and step
 * down. */
bool peers_take_heartbeat_turn(struct peers *p, int voter);
/* Returns true if this leader's whole log has committed and the voter has stored the whole log, but the
 * leader hasn't told the voter of that commit yet. Until it is told, the voter's node has old metadata. */
bool peers_awaits_commit(const struct peers *p, int voter);
bool peers_any_awaits_commit(const struct peers *p);
/* Begins an *inquiry*, in which the voters confirm that this node still leads. Each append carries the number
 * of the newest inquiry (in the field "round" of quorum.proto), and each response repeats that number. With
 * its response, a voter confirms that it knew of no later epoch when that inquiry began. */
void peers_begin_inquiry(struct peers *p);
/* Returns the number of the last inquiry in which a majority of the voters has confirmed that this node still
 * leads. An inquiry is one such question to all voters (peers_begin_inquiry()). */
int64_t peers_confirmed_inquiry(const struct peers *p);
