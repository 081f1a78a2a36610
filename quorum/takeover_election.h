/* The decisions of a takeover (takeover.h): who stands for election, who gets a vote, and when the barrier has committed. The controllers
 * only tell each other their status, again and again. One that has voted for itself thereby asks for votes.
 *
 * Loop:   any single loop. No clock, no file, no socket.
 * Order:  the caller stores own.epoch, and syncs the log up to own.end, before it sends `own` or acts on a result.
 * Always: 1. own.epoch never decreases.
 *         2. This node votes once in an epoch, and never in the epoch with which it has started. So the vote needn't be stored.
 *         3. It votes only for a log that is at least as new as its own.
 *         4. Majorities are those of the newest voters in this node's log, committed or not, each with its directory. */
#pragma once
#include "quorum/entries.h"
#include "quorum/peers.h"
#include "quorum/quorum_state.h"

/* What the last attempt to connect has found at a controller's address. */
enum address_state { ADDRESS_SILENT, ADDRESS_REFUSES, ADDRESS_HAS_KAFKA, ADDRESS_HAS_WEIR };

struct takeover_status {
    int32_t epoch;
    int32_t voted; /* a node id; -1: none, or not known */
    bool leads;
    struct snapshot_id end; /* of the log, with the epoch of its last batch */
};

struct takeover_peer {
    int32_t node;
    enum address_state address;
    struct uuid directory_id;
    struct takeover_status status;
    int64_t present_until_ms; /* 0: it has sent no status */
};

struct takeover_election {
    /* The caller keeps these and own.end up to date. */
    int32_t node;
    struct uuid directory_id;
    int32_t election_ms;
    struct takeover_permission permission;
    struct voters voters;
    /* This node was a voter before the last change of the voters. The others may need its log to commit that change. */
    bool was_voter;

    struct takeover_status own;
    struct takeover_peer peers[NODES_MAX];
    int n_peers;
    bool may_vote;
    int attempts;
    int64_t quiet_until_ms; /* an election or a copy is under way */
    int64_t stand_at_ms;    /* 0: this node couldn't win */
};

/* Compares the ends of two logs as Raft does: by epoch, and then by offset. */
bool log_end_reaches(struct snapshot_id end, struct snapshot_id other);

/* `epoch` is the last one in which this directory may have voted. What is known of the addresses stays. */
void election_start(struct takeover_election *e, int32_t epoch);
void election_set_address(struct takeover_election *e, int32_t node, enum address_state state);
/* Returns a voter that holds up the takeover because its address is in that state, ADDRESS_HAS_KAFKA or ADDRESS_SILENT. -1: none. */
int32_t election_find_blocker(const struct takeover_election *e, enum address_state state);
bool election_is_blocked(const struct takeover_election *e);
bool election_is_present(const struct takeover_election *e, const struct voter *v, int64_t now_ms);
void election_receive(struct takeover_election *e, int32_t node, struct uuid directory_id,
                      const struct takeover_status *status, int64_t now_ms);
void election_postpone(struct takeover_election *e, int64_t now_ms);
/* This leader can't finish. It leaves the next elections to the others for a while. */
void election_resign(struct takeover_election *e, int64_t now_ms);

enum election_result {
    ELECTION_WAITS,
    ELECTION_STANDS,   /* in a new epoch */
    ELECTION_WON,      /* append the barrier before the next call */
    ELECTION_COMMITTED /* a majority has this node's whole log */
};
/* Call it regularly and after each event, until it returns ELECTION_WAITS or ELECTION_COMMITTED. */
enum election_result election_step(struct takeover_election *e, int64_t now_ms, uint32_t random);
