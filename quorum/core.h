/* The Raft algorithm for one server: events go in, effects come out. It uses raft_step() of the raft library. Only core.c calls that
 * library, and lists the rules that it needs.
 *
 *     core_set_event(core, &event, now);
 *     while (core_step(core, &effects))
 *         carry them out, in the order of struct core_effects
 *
 * Loop:   any single loop. No clock, no file, no socket: time arrives with each event.
 * Memory: effects are valid until the next core_step(), an event until core_step() returns false.
 * Always: core_committed() never decreases, and everything up to it is on this node's disk and in `log`, or in the snapshot. */
#pragma once
#include "metadata/snapshot.h"
#include "metadata/voters.h"
#include "quorum/entries.h"
#include <raft.h>

/* Debian 12 has an older raft.h, with other structures. */
#ifndef RAFT_VERSION_NUMBER
#error "weir needs libraft 0.22.1: see deploy/libraft.mk"
#endif

/* A snapshot, or only its position in the log. `voters` also has the indexes of its
 * last entry and of its configuration. An offset of -1 means that there is none. */
struct core_snapshot {
    struct snapshot_id id;
    struct voters voters;
};

struct core_settings {
    const char *cluster_id;
    int32_t election_ms, heartbeat_ms;
    uint32_t seed; /* a random seed, so that servers don't all stand for election at the same time */
};

enum core_event_type {
    CORE_TIMEOUT,   /* core_deadline() has passed */
    CORE_MESSAGE,   /* from another server, with the `entries` of an append */
    CORE_SUBMIT,    /* this leader appends `batch`, which has its offsets, epoch and stamp */
    CORE_CONFIGURE, /* this leader appends the new configuration `voters` */
    CORE_STORED,    /* `write` is on disk */
    CORE_SNAPSHOT,  /* this server has written a snapshot; `trailing` entries before its end stay in memory */
    CORE_CATCH_UP, /* this leader starts replicating to `server`, which doesn't vote yet; see core_catch_up_status() */
    CORE_TRANSFER,  /* this leader transfers leadership to `server`; see core_is_transferring() */
    CORE_STEP_DOWN, /* this leader becomes a follower */
    CORE_STAND      /* this follower stands for election at once, because its leader is dead */
};

struct core_event {
    enum core_event_type type;
    struct raft_message *message;
    /* The entries of an append; the core takes ownership of the batches that it adds to its log. */
    struct entry *entries;
    const struct core_snapshot *snapshot;
    struct slice batch;
    const struct voters *voters;
    uint64_t write;
    unsigned trailing;
    int32_t server;
};

struct core_now {
    int64_t ms;      /* monotonic */
    int64_t wall_ms; /* for the time in control batches */
};

/* The caller must carry these out in this order. */
struct core_effects {
    bool failed;    /* the leader's log contradicts entries that have committed here: this server must stop */
    bool vote;      /* epoch or vote has changed: store it before doing any of the following */
    uint64_t first; /* the index of the first entry to write; the log on disk is truncated there first */
    unsigned n;     /* the number of entries to write */
    bool cut;       /* existing entries from `first` on are discarded */
    const struct raft_message *messages; /* to send; an append refers to its entries in `log` by index */
    unsigned n_messages;
};

struct core {
    struct entries log;
    struct voters_log voters;
    int32_t server_id;
    bool observes;   /* the library doesn't run, and the caller adds to `log` and `voters` */
    uint64_t stored; /* the last entry on this server's disk */

    /* ---- core.c's own ---- */
    struct heap *heap; /* NULL: the library isn't running */
    const char *cluster_id;
    struct raft_heap raft_heap;
    struct raft raft;
    struct snapshot_id snapshot; /* the end offset and epoch of the library's snapshot */
    uint64_t snapshot_index;
    uint64_t commit;
    uint64_t settled; /* the last configuration that the library knows to be committed */
    uint64_t writes;
    int32_t led; /* the epoch of `barrier` */
    uint64_t barrier;
    const struct core_event *event;
    struct core_now now;
    unsigned at; /* the next of the event's entries to pass to the library */
    bool begun;
};

/* The state on disk with which a server starts. */
struct core_disk {
    int32_t server_id;
    bool observes;        /* this node doesn't vote, or not yet */
    int32_t epoch, voted; /* voted is a server id; 0: none */
    struct core_snapshot snapshot;
    struct entries log; /* after the snapshot */
    struct voters_log voters;
};
void core_load(struct core *c, const struct core_disk *disk); /* takes ownership of the entries */
/* Starts the raft library for a voter, after core_load(). Call core_step() afterwards, and carry out the effects. */
void core_start(struct core *c, const struct core_settings *s, const struct core_disk *disk,
                struct core_now now);
void core_close(struct core *c); /* the caller must free `log` */

void core_set_event(struct core *c, const struct core_event *e, struct core_now now);
bool core_step(struct core *c, struct core_effects *out); /* false: nothing is left to do */

int64_t core_deadline(const struct core *c); /* ms: when CORE_TIMEOUT is due */
int32_t core_epoch(const struct core *c);
int32_t core_voted(const struct core *c); /* server id; 0: nobody */
bool core_leads(const struct core *c);
int32_t core_leader(const struct core *c);      /* the server id of this follower's leader; 0: unknown */
uint64_t core_last_index(const struct core *c); /* index of the last entry */
uint64_t core_committed(const struct core *c);
bool core_may_configure(const struct core *c); /* this leader may begin a new configuration now (rule 6a) */
/* Index of the barrier, the first entry of this leader's epoch. When it
 * has committed, so has everything before it. 0: this server doesn't lead. */
uint64_t core_barrier(const struct core *c);
/* The last entry that the server has stored; 0: unknown. */
uint64_t core_match(const struct core *c, int32_t server);
/* True if this server has voted for another one, or leads other voters. Other servers may then have entries of this epoch. */
bool core_vote_affects_others(const struct core *c);
bool core_is_transferring(const struct core *c);
int core_catch_up_status(const struct core *c, int32_t server); /* RAFT_CATCH_UP_… */
/* The offset at which the entry ends, and its epoch. An offset of -1 means that the entry isn't in memory. */
struct snapshot_id core_position_after(const struct core *c, uint64_t index);
