/* The election that weir's controllers hold when they take over Kafka's metadata log (takeover.h). This
 * module decides who stands for election, who gets a vote, and when the winner's first batch has committed.
 * There are no separate vote requests: the controllers only tell each other their status, again and again. A
 * controller whose status says that it has voted for itself thereby asks for votes.
 *
 * Loop:   any single loop. No clock, no file, no socket.
 * Order:  the caller stores own.epoch on disk, and syncs the log up to own.end, before it sends the status
 *         `own` or acts on a result.
 * Always:
 * 1. own.epoch never decreases.
 * 2. This node votes once in an epoch, and never in the epoch with which it has started. So the vote needn't
 *    be stored.
 * 3. This node votes only for a log that is at least as new as its own.
 * 4. A majority is counted among the newest voters in this node's log, committed or not. Each voter counts
 *    only with its recorded directory. */
#pragma once
#include "quorum/entries.h"
#include "quorum/peers.h"
#include "quorum/quorum_state.h"

/* What the last attempt to connect has found at a controller's address. */
enum address_state { ADDRESS_SILENT, ADDRESS_REFUSES, ADDRESS_HAS_KAFKA, ADDRESS_HAS_WEIR };

struct takeover_status {
    int32_t epoch;
    int32_t voted; /* the node id that got the vote in `epoch`; -1 if none did, or if that isn't known */
    bool leads;
    struct snapshot_id end; /* the log's end offset, and the epoch of its last batch */
};

struct takeover_peer {
    int32_t node;
    enum address_state address;
    struct uuid directory_id;
    struct takeover_status status;
    int64_t present_until_ms; /* `status` counts until this time; 0 if the peer has sent no status */
};

struct takeover_election {
    /* The caller must keep these fields up to date: node, directory_id, election_ms, permission, voters,
     * was_voter and own.end. */
    int32_t node;
    struct uuid directory_id;
    int32_t election_ms;
    struct takeover_permission permission;
    struct voters voters;
    /* This node was a voter before the last change of the voters. The other voters may need this node's log
     * to commit that change. */
    bool was_voter;

    struct takeover_status own;
    struct takeover_peer peers[NODES_MAX];
    int n_peers;
    bool may_vote;
    int attempts;
    /* This node doesn't stand for election before this time, because an election or a copy of the log is
     * under way. */
    int64_t quiet_until_ms;
    int64_t stand_at_ms; /* when this node will stand for election; 0 while it couldn't win */
};

/* Returns true if a log that ends at `end` is at least as new as a log that ends at `other`. As in Raft, the
 * epochs are compared first, and then the offsets. */
bool log_end_reaches(struct snapshot_id end, struct snapshot_id other);

/* Resets the election. `epoch` is the last epoch in which this directory may have voted. What is known about
 * the other controllers' addresses is kept. */
void election_start(struct takeover_election *e, int32_t epoch);
void election_set_address(struct takeover_election *e, int32_t node, enum address_state state);
/* Returns the node id of a voter because of which weir can't yet take over the metadata log from Kafka. With
 * `state` ADDRESS_HAS_KAFKA, finds a voter at whose address Kafka still answers. With ADDRESS_SILENT, finds a
 * voter whose address doesn't answer. Returns -1 if there is no such voter. */
int32_t election_find_blocker(const struct takeover_election *e, enum address_state state);
bool election_is_blocked(const struct takeover_election *e);
bool election_is_present(const struct takeover_election *e, const struct voter *v, int64_t now_ms);
void election_receive(struct takeover_election *e, int32_t node, struct uuid directory_id,
                      const struct takeover_status *status, int64_t now_ms);
void election_postpone(struct takeover_election *e, int64_t now_ms);
/* Makes this node stop leading, and leave the next elections to the other voters for a while. Call it on a
 * leader that can't finish taking over the metadata log from Kafka. */
void election_resign(struct takeover_election *e, int64_t now_ms);

enum election_result {
    ELECTION_WAITS,
    ELECTION_STANDS, /* this node stands for election, in a new epoch */
    /* This node has won the election. The caller must append the new epoch's first batch before the next
     * election_step(). */
    ELECTION_WON,
    ELECTION_COMMITTED /* a majority has this node's whole log */
};
/* Advances the election for the takeover of Kafka's metadata log, and returns what has happened. Call it
 * regularly and after each event, and each time repeat the call until it returns ELECTION_WAITS or
 * ELECTION_COMMITTED. */
enum election_result election_step(struct takeover_election *e, int64_t now_ms, uint32_t random);
