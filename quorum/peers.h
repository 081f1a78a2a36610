/* What this node knows of the other voters: their directories, whether they live, who leads, and how far they have stored the log.
 * A `voter` is an index in the newest configuration, core->voters.now. */
#pragma once
#include "quorum/core.h"
#include "quorum/env.h"

enum { NODES_MAX = 32 }; /* as many controllers as a broker connects to */

struct peer {
    int32_t server;
    bool dead;
    /* These are known while this node leads. */
    struct quorum_progress progress;
    int64_t end_at_last_answer; /* where this node's log ended then */
    int64_t answered_ns;        /* 0: it hasn't answered this leader yet */
    int64_t confirmed;          /* the last round in which it confirmed that this node leads */
    bool on_reserve;            /* its disk is full */
    uint64_t probed;            /* first entry of the last append to it */
    int64_t bulk_until_ns;      /* until then, or until it answers, it gets no other long append */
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
    } leader;                  /* the last one that has sent an append */

    /* ---- peers.c's own ---- */
    int64_t leader_ns;    /* when a leader was last known */
    int32_t led;          /* the epoch in which this node has last begun to lead */
    int64_t elected_ns;   /* and when */
    struct voter unknown; /* the last sender that isn't a voter */
    struct {
        int32_t id;
        struct uuid directory_id; /* as the node has named it; zero: the row is free */
    } nodes[NODES_MAX];
};

/* The configuration may have changed. Returns true if this node has just begun to lead. */
bool peers_update(struct peers *p);
void peers_tick(struct peers *p);
bool peers_name_directory(struct peers *p, int32_t node, const struct uuid *id); /* true: it is new */
void peers_set_dead(struct peers *p, int32_t node, bool dead);

int64_t peers_patience_ns(const struct peers *p); /* a node that is silent for so long is taken for absent */
int32_t peers_node(const struct peers *p, int32_t server);        /* -1: not known */
struct uuid peers_directory(const struct peers *p, int32_t node); /* zero: it hasn't named one yet */
bool peers_directory_differs(const struct peers *p, int voter);   /* from the one that votes */
bool peers_is_responsive(const struct peers *p, int voter);       /* to this leader; true for this node */
/* True if this node was elected less than an election timeout ago, and a voter that may be alive hasn't answered it yet. */
bool peers_await_first_answer(const struct peers *p);

/* A message has arrived. Returns false if that node can't be that server. */
bool peers_check_sender(struct peers *p, int32_t node, int32_t server);
/* True if that server may raise the epoch, be voted for, and write to this log. */
bool peers_is_trusted(const struct peers *p, int32_t server);

/* ---- while this node follows ---- */
void peers_note_append(struct peers *p, int32_t node, int32_t epoch, uint64_t commit, int64_t round);
int32_t peers_leader(const struct peers *p);       /* the node that this one follows; -1: none */
bool peers_long_leaderless(const struct peers *p); /* no leader was heard for peers_patience_ns() */
/* Two reasons to stand for election without waiting for the timeout. That is safe, because a candidate that lacks committed entries isn't
 * elected. Only one voter stands at a time, so votes aren't split. If it fails, the election timeout follows as usual. */
bool peers_should_replace_leader(const struct peers *p);
bool peers_should_replace_candidate(const struct peers *p, const struct raft_request_vote *request);

/* ---- while this node leads ---- */
void peers_note_answer(struct peers *p, int voter, const struct raft_append_entries_result *r,
                       bool on_reserve, int64_t round);
/* The library wants to send the entries from `first` to `end`. Returns the index behind the last one that should be sent. */
uint64_t peers_limit_append(struct peers *p, int voter, uint64_t first, uint64_t end);
/* Each append has the number of the newest round, and each answer repeats it. So a voter confirms that it knew of no later epoch when
 * that round had begun. */
void peers_begin_round(struct peers *p);
int64_t peers_confirmed_round(const struct peers *p); /* the last one that a majority has confirmed */
