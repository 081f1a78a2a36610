/* The Raft algorithm for one server, without I/O. The caller passes in an *event*, such as a message or a
 * timeout, and gets back *effects*, such as entries to store and messages to send. The algorithm itself is
 * raft_step() of the raft library (cowsql/raft). Only core.c calls that library, and the head of core.c lists
 * the rules that the library needs.
 *
 *     core_set_event(core, &event, now);
 *     while (core_step(core, &effects))
 *         carry out the effects, in the order of the fields of struct core_effects
 *
 * An *entry* is one record batch, and Raft numbers the entries by their *index*. Raft's term is called the
 * epoch, as in Kafka.
 *
 * Loop:   any single loop. No clock, no file, no socket: the time arrives with each event.
 * Memory: effects are valid until the next core_step(). An event must stay valid until core_step() returns
 *         false.
 * Always: core_committed() never decreases. Every entry up to core_committed() is either on this node's disk
 *         and in `log`, or is covered by the snapshot. */
#pragma once
#include "metadata/snapshot.h"
#include "metadata/voters.h"
#include "quorum/entries.h"
#include <raft.h>

/* Debian 12 has an older raft.h, with other structures. */
#ifndef RAFT_VERSION_NUMBER
#error "weir needs libraft 0.22.1: see deploy/libraft.mk"
#endif

/* Describes a snapshot without its contents: where it ends in the log, and the voters at that point. `voters`
 * also has the Raft indexes of the snapshot's last entry, and of the entry that lists these voters. An
 * id.offset of -1 means that there is no snapshot. */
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
    CORE_TIMEOUT, /* core_deadline() has passed */
    CORE_MESSAGE, /* `message` has come from another server; for an append, `entries` has its entries */
    /* This leader appends the event's `batch`, which already has its offsets, epoch and stamp (stamp.h). */
    CORE_SUBMIT,
    CORE_CONFIGURE, /* this leader appends an entry with the new list of voters, `voters` */
    CORE_STORED,    /* the write with the number `write` has reached the disk */
    /* This server has finished writing the event's `snapshot`, so the entries that the snapshot covers can be
     * dropped from memory. The last `trailing` of those entries stay, for followers that lag. */
    CORE_SNAPSHOT,
    CORE_CATCH_UP, /* this leader starts replicating to `server`, which doesn't vote yet; see core_catch_up_status() */
    CORE_TRANSFER,  /* this leader transfers leadership to `server`; see core_is_transferring() */
    CORE_STEP_DOWN, /* this leader becomes a follower */
    CORE_STAND      /* this follower stands for election at once, because its leader is dead */
};

struct core_event {
    enum core_event_type type;
    struct raft_message *message;
    /* The log entries of a received append message. The Raft core takes ownership of the batches that it adds
     * to its log. */
    struct entry *entries;
    const struct core_snapshot *snapshot;
    struct slice batch;
    const struct voters *voters;
    uint64_t write;
    unsigned trailing;
    int32_t server;
};

struct core_now {
    int64_t ms;      /* on a monotonic clock, which should stand still while this server stores a vote */
    int64_t wall_ms; /* on the wall clock, for the timestamps of control batches */
};

/* What the caller must do after one step of the Raft algorithm. The caller carries out these effects in the
 * order of the fields. */
struct core_effects {
    /* The leader's log contradicts entries that this server knows to be committed, so this server must
     * stop. */
    bool failed;
    /* The epoch or the vote has changed; store both on disk before carrying out the other effects. */
    bool vote;
    /* The Raft index of the first entry to write to the disk. Before writing, truncate the log on disk at
     * that entry. */
    uint64_t first;
    unsigned n; /* the number of entries to write */
    bool cut;   /* existing entries from `first` on are discarded */
    /* The Raft messages to send to other servers. An append message doesn't contain its entries, but refers
     * to the entries in core.log by index. */
    const struct raft_message *messages;
    unsigned n_messages;
};

/* What a server knows of the elections since the last one that succeeded (rules 13 and 14 of core.c). */
struct core_election {
    int32_t base_ms;    /* the election timeout of the settings */
    int32_t timeout_ms; /* the election timeout that the raft library has now */
    int votes; /* the epochs in which this server has voted, since an epoch's first entry last committed */
    int32_t vote_epoch;               /* the last of those epochs */
    int64_t voted_ms;                 /* when this server voted in that epoch */
    struct raft_request_vote request; /* the last request for votes or pre-votes that the library has sent */
    int64_t ask_again_ms;             /* when this candidate repeats its pre-vote; 0 before the first one */
    bool has_granted[VOTERS_MAX];     /* which voters have granted that pre-vote */
    struct raft_message pre_votes[VOTERS_MAX];
};

struct core {
    struct entries log;
    struct voters_log voters;
    int32_t server_id;
    /* True if this node is an observer, which copies the log without voting. The raft library then doesn't
     * run, and the caller itself adds to the fields `log` and `voters`. */
    bool observes;
    uint64_t stored; /* the index of the last entry that is on this server's disk */

    /* ---- core.c's own ---- */
    struct heap *heap; /* NULL while the raft library isn't running */
    const char *cluster_id;
    struct raft_heap raft_heap;
    struct raft raft;
    struct snapshot_id snapshot; /* the end offset and epoch of the snapshot that the raft library knows */
    uint64_t snapshot_index;
    uint64_t commit;
    uint64_t settled; /* the index of the last list of voters that the raft library knows to be committed */
    uint64_t writes;
    /* The last epoch in which this server was the leader. The next field, `barrier`, is the Raft index of
     * that epoch's first entry. */
    int32_t led;
    uint64_t barrier;
    struct core_election election;
    const struct core_event *event;
    struct core_now now;
    unsigned at; /* the next of the event's entries to pass to the library */
    bool begun;
};

/* The state on disk with which a server starts. */
struct core_disk {
    int32_t server_id;
    bool observes;        /* this node doesn't vote, or not yet */
    int32_t epoch, voted; /* `voted` is the server id that got this server's vote in `epoch`, or 0 */
    struct core_snapshot snapshot;
    struct entries log; /* the entries after the snapshot */
    struct voters_log voters;
};
/* Initializes the core with the state from the disk, and takes ownership of the entries in disk->log. */
void core_load(struct core *c, const struct core_disk *disk);
/* Starts the raft library on a node that is a voter. Call it after core_load(). Afterwards, call core_step()
 * until it returns false, and carry out the effects that it reports. */
void core_start(struct core *c, const struct core_settings *s, const struct core_disk *disk,
                struct core_now now);
void core_close(struct core *c); /* Shuts down the Raft core. The caller must still free c->log. */

void core_set_event(struct core *c, const struct core_event *e, struct core_now now);
/* Runs one step of the Raft algorithm for the event that core_set_event() has set. `out` gets the effects
 * that the caller must carry out, such as entries to store and messages to send. Returns false if the event
 * needs no further step. */
bool core_step(struct core *c, struct core_effects *out);

/* Returns the time, on the clock of core_now.ms, at which the caller must pass in CORE_TIMEOUT. */
int64_t core_deadline(const struct core *c);
int32_t core_epoch(const struct core *c);
/* Returns the server id for which this server has voted in the current epoch, or 0 if it hasn't voted. */
int32_t core_voted(const struct core *c);
bool core_leads(const struct core *c);
/* Returns the server id of the leader that this server follows, or 0 if it follows none. */
int32_t core_leader(const struct core *c);
uint64_t core_last_index(const struct core *c); /* returns the index of the log's last entry */
uint64_t core_committed(const struct core *c);
/* Returns true if this leader may change the list of voters now. That is so when both the first entry of the
 * leader's epoch and the previous change of the voters have committed (rule 6a of core.c). */
bool core_may_configure(const struct core *c);
/* Returns the index of the barrier, which is the first entry of this leader's epoch. Once the barrier has
 * committed, so has everything before it. Returns 0 if this server doesn't lead. */
uint64_t core_barrier(const struct core *c);
/* Returns the index of the last entry that `server` is known to have stored, or 0 if that is unknown. */
uint64_t core_match(const struct core *c, int32_t server);
/* Returns true if this server has voted for another server, or leads a quorum with other voters. Other
 * servers may then have entries of the current epoch. */
bool core_vote_affects_others(const struct core *c);
bool core_is_transferring(const struct core *c);
/* Returns how far a new voter has got with copying the log, as one of the raft library's RAFT_CATCH_UP_…
 * values. */
int core_catch_up_status(const struct core *c, int32_t server);
/* Sets how long a new voter may take to catch up. That also applies to a voter that is catching up now. */
void core_limit_catch_up(struct core *c, bool is_voter_running);
/* Returns the offset after the last record of entry `index`, and the entry's epoch. The offset is -1 if the
 * entry isn't in memory. */
struct snapshot_id core_position_after(const struct core *c, uint64_t index);
