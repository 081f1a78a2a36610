/* The metadata log, replicated with Raft: batches are submitted to the leader and commit once a majority of the
 * voters has stored them. No raft types and no networking here: the caller connects ops.send() and quorum_deliver()
 * to its connections.
 *
 *     <metadata.log.dir>/__cluster_metadata-0/   the log, its snapshots and the vote (quorum_files.h)
 *
 * Loop:   all calls and callbacks run on the control loop. Files are written on a DISK loop of the quorum's own, so
 *         no call waits for a disk.
 * Memory: a quorum_entry is embedded in its owner, which must keep it and its bytes valid until `done`.
 * Order:  entries commit in the order submitted; many share one sync. No callback runs inside a call.
 * Errors: the first file that fails stops the quorum: `failed` reports it once, and later and pending entries end
 *         with that error. What was reported as committed is there after the next start.
 * Full:   on a full disk, entries use a reserve and ops.on_reserve() reports it. When the reserve is used up too, a
 *         leader hands over to a voter that has stored more. If there is none, entries wait, in order, until the
 *         disk has space. Snapshots are postponed, and so is a start. Only a new epoch or vote can't wait: without
 *         space for weir-quorum-state the quorum fails with E_FULL. After quorum_end_waits() nothing waits, and a full
 *         disk is an error. */
#pragma once
#include "base/call.h"
#include "base/containers/histogram.h"
#include "log/log.h"
#include "log/read.h"
#include "metadata/program.h"
#include "metadata/snapshot.h"

struct quorum;

struct quorum_entry {
    struct msg msg;     /* private to the quorum */
    void *owner;        /* private to the quorum */
    struct slice bytes; /* one record batch; it has its base offset and epoch, and gets its stamp */
    int64_t base_offset;
    int64_t last_offset;
    void (*done)(struct quorum_entry *e, enum err err); /* E_OK: committed */
};

enum {
    QUORUM_VOTERS_MAX = 7,
    QUORUM_STEP_BYTES =
        1 << 14 /* the most batch bytes that one callback delivers, unless a single batch is larger */
};

struct quorum_settings {
    const char *dir;               /* metadata.log.dir; exists */
    atomic_uint *reserve_releases; /* for log_reserve_update() */
    const char *cluster_id;        /* for stamp.h. It must outlive the quorum */
    int32_t node_id;
    struct uuid directory_id;
    /* The node ids of a new log's initial voters, and their directory ids if known (else zero). If there are none, this node is the only
     * voter. An existing log has its own list of voters. */
    int32_t voters[QUORUM_VOTERS_MAX];
    struct uuid voter_directories[QUORUM_VOTERS_MAX];
    struct voter_endpoint voter_endpoints[QUORUM_VOTERS_MAX]; /* zero if `fixed` */
    int n_voters;
    const char *listener; /* the one between controllers; may be NULL. It must outlive the quorum */
    /* true: a new log begins with kraft.version 0. Its voters are those of controller.quorum.voters, the same at every start,
     * until QUORUM_UPGRADE. false: with kraft.version 1, whose voters are added and removed at run time. */
    bool fixed;
    bool joins;    /* this node doesn't begin a log; it observes until its directory is added to the voters */
    bool observes; /* this node is an observer and never votes */
    /* quorum.election.ms (weir only): how long the leader may be silent before an election. */
    int32_t election_ms;
    int32_t heartbeat_ms;   /* between two heartbeats of the leader */
    int64_t snapshot_bytes; /* metadata.log.max.record.bytes.between.snapshots */
    /* The most entries kept in memory after a snapshot, for voters that lag; 0: the default, some thousands. */
    int32_t trailing_entries;
    int64_t snapshot_ms;   /* metadata.log.max.snapshot.interval.ms; 0: never by time */
    int64_t segment_bytes; /* metadata.log.segment.bytes */
    int64_t segment_ms;
    int64_t retention_bytes; /* metadata.max.retention.bytes; -1: no limit */
    int64_t retention_ms;
};

struct quorum_ops {
    /* Called before loaded(), for topics that the committed log has deleted: the first image can't tell them from topics that restored
     * metadata has never known (delivery.h). A deletion in a transaction may still be aborted. May be NULL. */
    void (*topic_deleted)(void *arg, const struct image_topic *topic);
    /* Called once, before any callback below, when this node first leads or has caught up with a leader. The caller gets the reference
     * to the committed image. An older image is never reported, because partitions created since would look like stray directories. */
    void (*loaded)(void *arg, struct image *image);
    /* The leader has changed; -1: unknown. self: this node leads, its first entry has committed, and the next record gets next_offset.
     * The epoch never decreases while this node votes. On an observer, the epochs of known leaders never decrease. */
    void (*leader)(void *arg, int32_t leader, int32_t epoch, bool self, int64_t next_offset);
    /* This node leads and the quorum has appended a control batch: the next record gets this offset. The only callback that
     * runs inside the call that caused it. Neither it nor send() may call the quorum. */
    void (*skipped)(void *arg, int64_t next_offset);
    /* A batch has committed that was submitted elsewhere, or whose `done` had reported an error. If it can't be replayed, the
     * quorum fails with this error and `why`. So no later batch is applied, and no snapshot lacks this one. */
    enum err (*committed)(void *arg, struct slice batch, char why[REFUSAL_TEXT_MAX]);
    /* A snapshot of the leader replaced the state of this node; the reference is the caller's. */
    void (*installed)(void *arg, struct image *image);
    /* Returns a reference to the committed image for writing a snapshot; released() gives it back. Called after a commit, for one
     * snapshot at a time. May return NULL while a transaction is open; it is then called again after a later commit. */
    struct image *(*hold)(void *arg);
    void (*released)(void *arg, struct image *image);
    /* `what` names the file, and the operation that failed. */
    void (*failed)(void *arg, enum err err, const char *what);
    /* true: the disk is full and entries use the reserve (log/dir/reserve.h), so only changes that free space should be submitted.
     * false: there is space again. May be NULL. */
    void (*on_reserve)(void *arg, bool on_reserve);
    /* Sends a message to that node's quorum_deliver(). `bytes` is valid only during the call. Messages to one node arrive in order or
     * not at all. Returns false if the message was dropped because there is no connection or too much is queued on it. */
    bool (*send)(void *arg, int32_t node, struct slice bytes);
    /* Sends FetchSnapshot to a voter, for the piece that begins at byte `at`. Pass the response to quorum_snapshot_piece(). */
    void (*fetch_snapshot)(void *arg, int32_t node, struct snapshot_id id, int64_t at);
    /* An observer fetches committed batches from `offset` on. `epoch` is that of the preceding batch; -1: none. Pass the response to
     * quorum_fetched() once there is something new. There is one fetch at a time, and none after quorum_stop(). If a voter doesn't
     * respond, the caller tries the next one. NULL: this node never observes. */
    void (*fetch)(void *arg, int64_t offset, int32_t epoch);
    /* The log has a new configuration of voters; quorum_view() has it. It may not have committed yet, and may be undone.
     * Connections should follow it at once, since a new voter must be reached before it knows that it is one. May be NULL. */
    void (*voters)(void *arg);
    /* Returns the endpoint with which a controller has registered, or the zero endpoint. The leader records it in the
     * configuration. It must not call the quorum. May be NULL. */
    struct voter_endpoint (*endpoint)(void *arg, int32_t node);
    /* The log has this address for a voter. Called before voters(), and must not call the quorum. May be NULL. */
    void (*address)(void *arg, int32_t node, const struct voter_endpoint *endpoint);
    void *arg;
};

/* Opens or creates the directory and starts; `loaded` and `leader` follow, or `failed`. Strings of `settings` are copied. This
 * node is a voter if the newest configuration in the log (or, without a log, the settings) names its directory. Else it is an
 * observer and uses ops.fetch(). When it is added to the voters or removed from them, it changes its role by itself. */
struct quorum *quorum_start(struct io *io, struct loop *control, struct free_list *free_list,
                            const struct quorum_settings *settings, const struct quorum_ops *ops);

/* The response to ops.fetch(). Bytes that don't continue this node's log are dropped and fetched again. If the voter's log contradicts
 * this one, the quorum stops, because committed batches are never truncated. */
struct quorum_fetched {
    int64_t offset; /* the offset that was requested */
    int32_t node;   /* the responding voter; its snapshot may be fetched next */
    enum err err;   /* E_OFFSET_OUT_OF_RANGE if that voter leads and its log ends before `offset` */
    bool diverges;  /* the voter has a different batch before `offset` */
    enum node_program program; /* the voter's; if that is Kafka, it leads */
    int32_t leader;            /* as that voter knows; -1: unknown */
    int32_t epoch;             /* the newest that it knows */
    int64_t committed;
    /* The snapshot to fetch first, because the voter has deleted the log before it; offset -1: none. */
    struct snapshot_id snapshot;
    struct slice batches; /* committed batches, valid only during the call; the last may be incomplete */
};
void quorum_fetched(struct quorum *q, const struct quorum_fetched *f);

/* `done` gets E_NOT_CONTROLLER if leadership was lost; the next leader may commit the batch all the same. */
void quorum_submit(struct quorum *q, struct quorum_entry *e);
enum directory_source {
    DIRECTORY_FROM_HELLO, /* on a new connection */
    DIRECTORY_FROM_FETCH  /* it only confirms the last hello */
};
/* A node has reported its directory id. Call this before delivering its messages. They are dropped if the
 * configuration has another directory id for that node, because an emptied disk must not vote. */
void quorum_note_directory(struct quorum *q, int32_t node, const struct uuid *id, enum directory_source from);
/* A message of another controller node has arrived. false: it was malformed, dropped, and logged. A field or a kind of message that
 * only a later version knows is ignored, and isn't malformed. */
bool quorum_deliver(struct quorum *q, int32_t node, struct slice bytes);
/* The response to ops.fetch_snapshot(): either one piece of a file of `size` bytes, or an error. */
void quorum_snapshot_piece(struct quorum *q, struct snapshot_id id, int64_t at, int64_t size,
                           struct slice bytes, enum err err);
/* That node's process has ended for certain (its connections are closed and its port refuses). If it led, the remaining voter
 * with the lowest id stands for election at once. */
void quorum_node_died(struct quorum *q, int32_t node);
/* An attempt to connect to that node has failed. E_REFUSED: its port refuses. E_UNSUPPORTED_VERSION: Kafka answers there. */
void quorum_node_unreachable(struct quorum *q, int32_t node, enum err why);
/* That node is reachable. */
void quorum_node_returned(struct quorum *q, int32_t node);

/* Asks the voters whether this node still leads. `done` gets E_OK when a majority knows of no later epoch, E_NOT_CONTROLLER
 * when this node no longer leads. All callers of one turn of the loop share a round. */
struct quorum_confirm {
    struct list link;
    int64_t round;
    void (*done)(struct quorum_confirm *c, enum err err);
};
void quorum_confirm(struct quorum *q, struct quorum_confirm *c);

/* Reads the committed log or a snapshot, for Fetch, FetchSnapshot and tools. The caller begins `call` on any loop (call_begin()). The
 * quorum's DISK loop returns it, always before quorum_stop() ends. Errors: E_SNAPSHOT_NOT_FOUND, E_POSITION_OUT_OF_RANGE,
 * E_OFFSET_OUT_OF_RANGE, E_KAFKA_STORAGE_ERROR. */
struct quorum_read {
    struct msg call;
    void *owner;        /* private to the quorum */
    int64_t offset;     /* in the log; or the byte position in the snapshot */
    int32_t last_epoch; /* of the reader's batch before `offset`, to be compared with ours; -1: not given */
    size_t max_bytes;
    bool truncates; /* the reader may have uncommitted batches, and removes those that diverge */
    bool is_snapshot;
    struct snapshot_id snapshot;
    /* out */
    enum err err;
    struct log_range range; /* of a snapshot; the caller must drop it */
    struct bytes batches;   /* of the log; the caller must drop them */
    int64_t log_start, committed, size;
    bool needs_snapshot;   /* with `truncates`: the two logs can agree only before the start of this one */
    bool diverges;         /* this log has a different batch before `offset` */
    int32_t ours_epoch;    /* if it diverges: this log's latest epoch that isn't above last_epoch */
    int64_t ours_end;      /* the end offset of that epoch in this log */
    int64_t end;           /* of the log, with entries that haven't committed */
    int32_t leader, epoch; /* as in quorum_view */
    struct snapshot_id newest; /* offset 0: none */
};
void quorum_read(struct quorum *q, struct quorum_read *r);
/* Writes a snapshot of the committed image now, unless one is being written. */
void quorum_snapshot(struct quorum *q);
/* Makes a snapshot due until there is one that covers everything before `offset`. */
void quorum_require_snapshot(struct quorum *q, int64_t offset);

/* Adds or removes a voter, one at a time; only the leader takes a change. `done` runs once, never inside quorum_change():
 *
 *     E_OK                     the new configuration has committed
 *     E_NOT_CONTROLLER         this node isn't the leader, or no longer: the change may still happen. A leader that is to remove
 *                              itself transfers leadership and returns this error: retry at the next leader
 *     E_REQUEST_TIMED_OUT      another change is under way, or the new voter didn't catch up within 5 s and was not added
 *     E_DUPLICATE_VOTER        the node is a voter already, with this directory or another
 *     E_VOTER_NOT_FOUND        no such voter with that directory
 *     E_INVALID_REQUEST        the change would lose the majority, or there are too many voters; `why` explains it
 *     E_UNSUPPORTED_VERSION    kraft.version is 0 (for QUORUM_UPGRADE: it is 1, and that has committed)
 *
 * A node to be added must run as an observer (settings.joins). It catches up before it votes. A removed node gets no more
 * heartbeats. It asks the voters that it knows, and any node with a later committed configuration responds. If a leader fails while
 * adding a voter, the next leader continues. */
enum quorum_change_kind { QUORUM_ADD, QUORUM_REMOVE, QUORUM_UPGRADE /* of kraft.version, from 0 to 1 */ };
enum { QUORUM_WHY_MAX = 160 };
/* With fixed voters (kraft.version 0), the leader itself replaces a voter whose disk was emptied: membership.c. At the first start, all
 * voters are needed: initial_voters.h. */
struct quorum_change {
    struct msg msg; /* private to the quorum */
    void *owner;    /* private to the quorum */
    enum quorum_change_kind kind;
    int32_t node;
    struct uuid directory_id;
    char why[QUORUM_WHY_MAX]; /* out: an explanation, or "" */
    void (*done)(struct quorum_change *c, enum err err);
};
void quorum_change(struct quorum *q, struct quorum_change *c);
/* The cluster has decided on kraft.version 1: from now on this node raises it when it leads and no other change of voters is under
 * way. Does nothing if it is 1 already. May be called in callbacks. */
void quorum_upgrade_kraft_version(struct quorum *q);

struct quorum_view {
    int32_t leader; /* -1: unknown, or this node hasn't caught up since its start */
    int32_t epoch;
    int64_t log_start, end, committed;
    int64_t snapshot;                  /* offset of the newest; 0: none */
    int32_t voters[QUORUM_VOTERS_MAX]; /* node ids of the newest configuration, committed or not */
    int n_voters;
    /* How far each voter has stored the log, known while this node leads; times are of the wall clock, -1: unknown. For this
     * node only `end` is set. */
    struct quorum_progress {
        struct uuid directory_id; /* zero: not known */
        bool votes;               /* false: it was added, and is catching up */
        int64_t end;
        int64_t heard_ms;          /* when it last responded to an append */
        int64_t caught_up_ms;      /* when it was last caught up with this node */
    } progress[QUORUM_VOTERS_MAX]; /* indexed like `voters` */
    struct histogram syncs;        /* of this node's log */
    int kraft_version;
    bool observes;                    /* this node is an observer, or its takeover has not ended */
    enum node_program leader_program; /* of the last leader that it has observed */
    bool removed;                     /* it was a voter, and was removed */
    enum err failed;                  /* E_OK: none */
};
struct quorum_view quorum_view(const struct quorum *q);
/* The node's index in `voters` and `progress`; -1: it is no voter. */
static inline int quorum_view_voter(const struct quorum_view *v, int32_t node)
{
    for (int i = 0; i < v->n_voters; i++)
        if (v->voters[i] == node)
            return i;
    return -1;
}

/* Call this once when the node is about to stop. From then on a full disk is an error, also for writes that are waiting for space.
 * Unless it is the only voter, it no longer counts as the leader, and its submitted entries fail. */
void quorum_end_waits(struct quorum *q);
/* Stops the quorum. Waits until submitted entries are stored, but not for disk space. Writes a snapshot if the log since the last one is
 * long. Then closes the files, frees `q`, and returns the call `stopped`. */
void quorum_stop(struct quorum *q, struct msg *stopped);
