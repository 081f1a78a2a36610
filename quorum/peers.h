/* What this node knows of the other voters: their directory ids, whether they are alive, which one leads, and their log ends.
 * A `voter` is an index in the newest configuration, core->voters.now. */
#pragma once
#include "quorum/core.h"
#include "quorum/env.h"

enum { NODES_MAX = 32 }; /* the most controllers that a broker connects to */

struct peer {
    int32_t server;
    bool dead;
    /* These are known while this node leads. */
    struct quorum_progress progress;
    int64_t end_at_last_response; /* the end of this node's log when the peer last responded */
    int64_t responded_ns;         /* 0: it hasn't responded to this leader yet */
    int64_t confirmed;            /* the last round in which it confirmed that this node leads */
    bool on_reserve;              /* its disk is full */
    uint64_t probed;              /* the index of the first entry in the last append sent to it */
    int64_t bulk_until_ns;        /* it gets no other large append before this time, unless it responds */
};

struct peers {
    const struct quorum_env *env;
    const struct core *core;
    struct peer v[VOTERS_MAX];
    int64_t round; /* how often this node has asked the voters whether it still leads */
    struct {
        int32_t node, epoch;
        uint64_t first_commit; /* the commit index of its first append */
        int64_t round;         /* of its last append */
    } leader;                  /* the last leader that sent an append */

    /* ---- peers.c's own ---- */
    int64_t leader_ns;    /* when a leader was last known */
    int32_t led;          /* the last epoch in which this node was elected */
    int64_t elected_ns;   /* when that happened */
    struct voter unknown; /* the last sender that isn't a voter */
    struct {
        int32_t id;
        struct uuid directory_id; /* as reported by the node; zero: this slot is free */
        bool is_suspended;        /* it counts as not reported */
    } nodes[NODES_MAX];
};

/* Updates the peers from the current configuration. Returns true if this node has just become leader. */
bool peers_update(struct peers *p);
void peers_tick(struct peers *p);
/* Returns true if the directory id has changed. */
bool peers_set_directory(struct peers *p, int32_t node, const struct uuid *id, enum directory_source source);
void peers_set_dead(struct peers *p, int32_t node, bool dead);

int64_t peers_timeout_ns(const struct peers *p); /* a node that is silent this long counts as absent */
int32_t peers_node(const struct peers *p, int32_t server);        /* -1: not known */
struct uuid peers_directory(const struct peers *p, int32_t node); /* zero: the node hasn't reported one */
/* True if the reported directory id isn't the configured one. */
bool peers_directory_differs(const struct peers *p, int voter);
/* True if the peer has responded recently, or is this node. */
bool peers_is_responsive(const struct peers *p, int voter);
/* True if this node was elected less than an election timeout ago, and a voter that may be alive hasn't responded yet. */
bool peers_is_first_response_pending(const struct peers *p);
void peers_describe_voters(const struct peers *p, const struct voters *v, struct quorum_view *out);

/* Checks the sender of a message. Returns false if the server id doesn't match that node and its directory. */
bool peers_check_sender(struct peers *p, int32_t node, int32_t server);
/* True if that server may raise the epoch, be voted for, and write to this log. */
bool peers_is_trusted(const struct peers *p, int32_t server);

/* ---- while this node follows ---- */
void peers_note_append(struct peers *p, int32_t node, int32_t epoch, uint64_t commit, int64_t round);
int32_t peers_leader(const struct peers *p);          /* the node that this one follows; -1: none */
bool peers_is_long_leaderless(const struct peers *p); /* no append has arrived for peers_timeout_ns() */
/* Two reasons to stand for election without waiting for the timeout. That is safe, because a candidate that lacks committed entries isn't
 * elected. Only one voter stands at a time, so votes aren't split. If it fails, the election timeout follows as usual. */
bool peers_should_replace_leader(const struct peers *p);
bool peers_should_replace_candidate(const struct peers *p, const struct raft_request_vote *request);

/* ---- while this node leads ---- */
void peers_note_response(struct peers *p, int voter, const struct raft_append_entries_result *r,
                         bool on_reserve, int64_t round);
/* The library wants to send the entries from `first` up to `end`. Returns a lower `end` if fewer should be sent. */
uint64_t peers_limit_append(struct peers *p, int voter, uint64_t first, uint64_t end);
/* Begins a round of confirming that this node still leads. Each append carries the newest round number, and each response repeats it. A
 * voter thereby confirms that it knew of no later epoch when that round began. */
void peers_begin_round(struct peers *p);
int64_t peers_confirmed_round(const struct peers *p); /* the last round that a majority has confirmed */
