/* The metadata log, replicated with Raft, as in KRaft (KIP-595). The caller submits batches of metadata
 * records to the leader, and a batch commits once a majority of the voters has stored it. This header is all
 * that the rest of the node sees of the quorum. The quorum has no networking of its own: the caller connects
 * ops.send() and quorum_deliver() to its connections.
 *
 * An *entry* is one record batch of the log. A *configuration* is an entry that lists the voters. An
 * *observer* is a node that copies the log without voting. The *reserve* is disk space that is kept for when
 * the disk is full (log/dir/reserve.h).
 *
 *     <metadata.log.dir>/__cluster_metadata-0/   the log, its snapshots and the vote (quorum_files.h)
 *
 * Loop:   all calls and callbacks run on the control loop. The log and the snapshots are written on a DISK
 *         loop, a thread of the quorum's own. The control loop waits for the disk only to store a new epoch
 *         or vote (storage.h), and during a takeover from Kafka (takeover.h).
 * Memory: the caller owns a struct quorum_entry, and must keep the struct and its bytes valid until `done`.
 * Order:  entries commit in the order in which they were submitted, and many entries share one sync. A
 *         request's `done` never runs inside the call that made the request. The callbacks of struct
 *         quorum_ops may run inside a call, such as quorum_deliver().
 * Errors: the first failed file operation stops the quorum. ops.failed() reports the error once, and pending
 *         and later entries end with that error. Whatever was reported as committed is still there after the
 *         next start.
 * Full:   on a full disk, entries use the reserve, and ops.on_reserve() reports that. When the reserve is
 *         used up too, a leader hands its leadership to a voter that has stored more. If there is no such
 *         voter, entries wait, in order, until the disk has space. Snapshots are postponed, and so is the
 *         quorum's start. Only a new epoch or vote can't wait: without space for weir-quorum-state, the
 *         quorum fails with E_FULL. After quorum_end_waits(), nothing waits for space, and a full disk is
 *         an error. */
#pragma once
#include "base/call.h"
#include "base/containers/histogram.h"
#include "log/log.h"
#include "log/read.h"
#include "metadata/program.h"
#include "metadata/snapshot.h"

struct quorum;

struct quorum_entry {
    struct msg msg; /* private to the quorum */
    void *owner;    /* private to the quorum */
    /* One record batch, with its base offset and epoch already set. The quorum changes these bytes: it adds a
     * stamp, which ties the batch to this cluster, offset and epoch (stamp.h). */
    struct slice bytes;
    int64_t base_offset;
    int64_t last_offset;
    void (*done)(struct quorum_entry *e, enum err err); /* gets E_OK once the batch has committed */
};

enum {
    QUORUM_VOTERS_MAX = 7,
    /* The most bytes of committed batches that the quorum passes to its callbacks in one iteration of the
     * event loop. A single larger batch is still passed whole. */
    QUORUM_STEP_BYTES = 1 << 14
};

struct quorum_settings {
    const char *dir; /* metadata.log.dir, which must exist */
    /* Counts how often the reserved disk space was released (log/dir/reserve.h). */
    atomic_uint *reserve_releases;
    /* The cluster id, with which each batch is marked as belonging to this cluster (stamp.h). The string must
     * outlive the quorum. */
    const char *cluster_id;
    int32_t node_id;
    struct uuid directory_id;
    /* The node ids of the first voters, for when a new log is created. voter_directories has their directory
     * ids, or zero where those aren't known. If no voters are given, this node is the only voter. An existing
     * log has its own list of voters, which is used instead. */
    int32_t voters[QUORUM_VOTERS_MAX];
    struct uuid voter_directories[QUORUM_VOTERS_MAX];
    struct voter_endpoint voter_endpoints[QUORUM_VOTERS_MAX]; /* all zero if `fixed` is set */
    int n_voters;
    /* The name of the listener between controllers, or NULL. The string must outlive the quorum. */
    const char *listener;
    /* If true, a new log begins with kraft.version 0: its voters are those of controller.quorum.voters, the
     * same at every start, until QUORUM_UPGRADE. If false, a new log begins with kraft.version 1, where
     * voters can be added and removed at run time. */
    bool fixed;
    /* If true, this node never creates a new log. It copies the log as an observer, without voting, until its
     * directory is added to the voters. */
    bool joins;
    bool observes; /* this node is an observer and never votes */
    /* quorum.election.ms, a setting that only weir has: how long the leader may be silent before an election
     * begins. */
    int32_t election_ms;
    int32_t heartbeat_ms;   /* the time between two heartbeats of the leader */
    int64_t snapshot_bytes; /* metadata.log.max.record.bytes.between.snapshots */
    /* The most entries that stay in memory although a snapshot covers them, so that they can be sent to
     * voters that lag. 0 chooses the default, which is some thousands. */
    int32_t trailing_entries;
    int64_t snapshot_ms;   /* metadata.log.max.snapshot.interval.ms; with 0, time alone causes no snapshot */
    int64_t segment_bytes; /* metadata.log.segment.bytes */
    int64_t segment_ms;
    int64_t retention_bytes; /* metadata.max.retention.bytes; -1 means no limit */
    int64_t retention_ms;
};

struct quorum_ops {
    /* Called while the node starts, before loaded(), for each topic that the committed log has deleted. From
     * the first metadata image alone, the broker couldn't tell a deleted topic from a topic that is missing
     * because the metadata was restored from an older backup (delivery.h). If the deletion is part of a
     * metadata transaction, the deletion may still be aborted. May be NULL. */
    void (*topic_deleted)(void *arg, const struct image_topic *topic);
    /* Delivers the node's first image of the committed metadata, and the callback gets the reference to that
     * image. Called once, before any of the callbacks below, when this node first leads or has caught up with
     * a leader. An older image is never delivered, because the broker would take the directories of
     * partitions that were created since for strays. */
    void (*loaded)(void *arg, struct image *image);
    /* Called when the quorum's leader has changed. `leader` is -1 if the leader is unknown. `self` is true if
     * this node leads and its first entry has committed; the next record then gets `next_offset`. While this
     * node is a voter, `epoch` never decreases. On an observer, it never decreases from one known leader to
     * the next. */
    void (*leader)(void *arg, int32_t leader, int32_t epoch, bool self, int64_t next_offset);
    /* Called on the leader when the quorum has appended a control batch of its own, so that the caller's next
     * record gets the offset `next_offset`. This callback and send() run in the middle of a step of the Raft
     * algorithm, so neither may call the quorum. */
    void (*skipped)(void *arg, int64_t next_offset);
    /* Asks the caller to apply a committed batch to its metadata. Either another node has submitted the
     * batch, or this node has, but the submission's callback `done` reported an error. If the callback can't
     * apply the batch, it returns an error and fills `why`, and the quorum fails with that error. So no later
     * batch is applied, and no snapshot is written without this batch. */
    enum err (*committed)(void *arg, struct slice batch, char why[REFUSAL_TEXT_MAX]);
    /* Called when a snapshot from the leader has replaced this node's metadata. The caller gets the reference
     * to the new image. */
    void (*installed)(void *arg, struct image *image);
    /* Returns a reference to the committed image, of which the quorum wants to write a snapshot. The quorum
     * gives the reference back through released(). Called after a commit, for one snapshot at a time. May
     * return NULL while a metadata transaction is open; the quorum then asks again after a later commit. */
    struct image *(*hold)(void *arg);
    void (*released)(void *arg, struct image *image);
    /* Called once when an error has stopped the quorum. `what` names the file, and the operation that
     * failed. */
    void (*failed)(void *arg, enum err err, const char *what);
    /* Called with true when the disk is full, and entries use the reserved space (log/dir/reserve.h). The
     * caller should then submit only changes that free space. Called with false when there is space again.
     * May be NULL. */
    void (*on_reserve)(void *arg, bool on_reserve);
    /* Sends a message to the node `node`, which must pass it to quorum_deliver(). `bytes` is valid only
     * during the call. Messages to one node arrive in order or not at all. Returns false if the message was
     * dropped, because there is no connection or too much is queued on the connection. */
    bool (*send)(void *arg, int32_t node, struct slice bytes);
    /* Sends a FetchSnapshot request to a voter, for the piece of the snapshot that begins at byte `at`. Pass
     * the response to quorum_snapshot_piece(). */
    void (*fetch_snapshot)(void *arg, int32_t node, struct snapshot_id id, int64_t at);
    /* Called on an observer (a node that doesn't vote), to fetch committed batches from the voters, from
     * `offset` on. `epoch` is the epoch of the batch before `offset`, or -1 if there is no such batch. Pass
     * the response to quorum_fetched() once there is something new. If a voter doesn't respond, the
     * callback's owner tries the next voter. There is one fetch at a time, and none after quorum_stop(). NULL
     * if this node is never an observer. */
    void (*fetch)(void *arg, int64_t offset, int32_t epoch);
    /* Called when the log has a new list of voters, which quorum_view() returns. The list may not have
     * committed yet, and may still be undone. The caller should connect to the new voters at once, because a
     * new voter must be reached before it knows that it is a voter. May be NULL. */
    void (*voters)(void *arg);
    /* Returns the endpoint with which the controller `node` has registered, or an endpoint of all zeros. The
     * leader records that endpoint in the log's list of voters. The callback must not call the quorum. May be
     * NULL. */
    struct voter_endpoint (*endpoint)(void *arg, int32_t node);
    /* Reports the address that the log has for a voter. Called before voters(). The callback must not call
     * the quorum. May be NULL. */
    void (*address)(void *arg, int32_t node, const struct voter_endpoint *endpoint);
    void *arg;
};

/* Opens or creates the log's directory, and starts the quorum. Later, ops.loaded() and ops.leader() are
 * called, or ops.failed(). settings->dir is copied.
 *
 * This node is a voter if the newest list of voters in the log names its directory; without a log, the
 * settings decide. Otherwise the node is an observer, and copies the log with ops.fetch(). When the node is
 * added to the voters or removed from them, it changes its role by itself. */
struct quorum *quorum_start(struct io *io, struct loop *control, struct free_list *free_list,
                            const struct quorum_settings *settings, const struct quorum_ops *ops);

/* The response to an observer's ops.fetch(). Bytes that don't continue this node's log are dropped, and
 * fetched again. If the voter's log contradicts this node's log, the quorum stops, because an observer has
 * only committed batches, and those are never truncated. */
struct quorum_fetched {
    int64_t offset; /* the offset that was requested */
    int32_t node;   /* the voter that responded; a snapshot is fetched from this voter too */
    enum err err;   /* E_OFFSET_OUT_OF_RANGE if that voter leads and its log ends before `offset` */
    bool diverges;  /* the voter has a different batch before `offset` */
    /* Whether the voter runs weir or Kafka; a Kafka voter that responds is the leader. */
    enum node_program program;
    int32_t leader; /* the leader that the voter knows; -1 if it knows none */
    int32_t epoch;  /* the newest epoch that the voter knows */
    int64_t committed;
    /* The snapshot to fetch first, because the voter has deleted its log before that snapshot. Its offset is
     * -1 if no snapshot is needed. */
    struct snapshot_id snapshot;
    /* Committed batches, valid only during the call. The last batch may be incomplete. */
    struct slice batches;
};
void quorum_fetched(struct quorum *q, const struct quorum_fetched *f);

/* Appends the entry's batch to the log, and calls e->done once the batch has committed. `done` gets
 * E_NOT_CONTROLLER if this node doesn't lead, or loses its leadership; the next leader may still commit the
 * batch. */
void quorum_submit(struct quorum *q, struct quorum_entry *e);
enum directory_source {
    DIRECTORY_FROM_HELLO, /* the node has named its directory id on a new connection */
    /* The directory id comes from a Fetch request. Such an id counts only if it equals the id that the node
     * last named on a new connection. */
    DIRECTORY_FROM_FETCH
};
/* Tells the quorum which metadata directory a node has reported. Call this before delivering that node's
 * messages. The node's messages are dropped if the list of voters has another directory id for the node,
 * because a voter whose disk was emptied must not vote. */
void quorum_note_directory(struct quorum *q, int32_t node, const struct uuid *id, enum directory_source from);
/* Passes a message from another controller to the quorum. Returns false if the message was malformed; it is
 * then dropped and logged. A field or a kind of message that only a later version of weir knows is ignored,
 * and doesn't count as malformed. */
bool quorum_deliver(struct quorum *q, int32_t node, struct slice bytes);
/* Passes the response to ops.fetch_snapshot() to the quorum. The response is either the error `err`, or the
 * piece `bytes` that begins at byte `at` of a snapshot file of `size` bytes. */
void quorum_snapshot_piece(struct quorum *q, struct snapshot_id id, int64_t at, int64_t size,
                           struct slice bytes, enum err err);
/* Tells the quorum that the node's process has certainly ended: its connections are closed, and its port
 * refuses new ones. If that node was the leader, the remaining voter with the lowest id stands for election
 * at once. */
void quorum_node_died(struct quorum *q, int32_t node);
/* Tells the quorum that an attempt to connect to the node has failed. `why` is E_REFUSED if the node's port
 * refuses connections, and E_UNSUPPORTED_VERSION if Kafka answers at that address. */
void quorum_node_unreachable(struct quorum *q, int32_t node, enum err why);
/* Tells the quorum that the node is reachable. */
void quorum_node_returned(struct quorum *q, int32_t node);

/* A request for quorum_confirm(), which asks the voters whether this node still leads. `done` gets E_OK when
 * a majority has answered that it knows of no later epoch, and E_NOT_CONTROLLER when this node no longer
 * leads. All requests from one turn of the loop share one inquiry, which is one message to each voter. */
struct quorum_confirm {
    struct list link;
    int64_t inquiry; /* private to the quorum: the number of the inquiry that answers this request */
    void (*done)(struct quorum_confirm *c, enum err err);
};
void quorum_confirm(struct quorum *q, struct quorum_confirm *c);

/* A request for quorum_read(), which reads a part of the committed log or of a snapshot, for Fetch,
 * FetchSnapshot and tools. The caller prepares the field `call` with call_begin(), on any event loop. The
 * quorum's disk thread completes that call when it has read the data, and always before quorum_stop() ends.
 * The possible errors are E_SNAPSHOT_NOT_FOUND, E_POSITION_OUT_OF_RANGE, E_OFFSET_OUT_OF_RANGE and
 * E_KAFKA_STORAGE_ERROR. */
struct quorum_read {
    struct msg call;
    void *owner;    /* private to the quorum */
    int64_t offset; /* the offset in the log, or the byte position in the snapshot */
    /* The epoch of the reader's own batch before `offset`, which is compared with this log. -1 if the reader
     * gives none. */
    int32_t last_epoch;
    size_t max_bytes;
    /* True if the reader is one, like a Kafka broker, whose own log may end with uncommitted batches. Such a
     * reader truncates the batches that differ from this log. */
    bool truncates;
    bool is_snapshot;
    struct snapshot_id snapshot;
    /* The results: */
    enum err err;
    struct log_range range; /* the piece of a snapshot's file; the caller must drop it */
    struct bytes batches;   /* the batches from the log; the caller must drop them */
    int64_t log_start, committed, size;
    /* True if the reader must fetch the snapshot, because the reader's log can agree with this log only at
     * offsets that this log has already deleted. Set only if `truncates` is true. */
    bool needs_snapshot;
    bool diverges;             /* this log and the reader's log differ before `offset` */
    int32_t ours_epoch;        /* if the logs differ: this log's latest epoch that isn't above last_epoch */
    int64_t ours_end;          /* the offset at which ours_epoch ends in this log */
    int64_t end;               /* the log's end offset, including entries that haven't committed */
    int32_t leader, epoch;     /* the quorum's leader and epoch, as in struct quorum_view */
    struct snapshot_id newest; /* the newest snapshot; its offset is 0 if there is none */
};
void quorum_read(struct quorum *q, struct quorum_read *r);
/* Writes a snapshot of the committed image now, unless one is being written. */
void quorum_snapshot(struct quorum *q);
/* Asks the quorum to write a snapshot that covers all records before `offset`. Until such a snapshot exists,
 * the quorum treats a new snapshot as due. */
void quorum_require_snapshot(struct quorum *q, int64_t offset);

/* quorum_change() adds or removes one voter (KIP-853), or raises kraft.version. Only the leader accepts a
 * change, and only one change at a time. The change's `done` runs once, and never inside quorum_change():
 *
 *     E_OK                     the new list of voters has committed
 *     E_NOT_CONTROLLER         this node isn't the leader, or no longer is; the change may still happen. A leader that is asked
 *                              to remove itself hands over its leadership and returns this error: retry at the next leader
 *     E_REQUEST_TIMED_OUT      another change is under way, or the new voter didn't catch up in time (5 to 40 s) and was not added
 *     E_DUPLICATE_VOTER        the node is a voter already, with this directory or another
 *     E_VOTER_NOT_FOUND        there is no such voter with that directory
 *     E_INVALID_REQUEST        the change would lose the majority, or there are too many voters; `why` explains it
 *     E_UNSUPPORTED_VERSION    kraft.version is 0 (for QUORUM_UPGRADE: kraft.version 1 has already committed)
 *
 * A node that is to be added must run as an observer (settings.joins), and catches up before it votes. If a
 * leader fails while adding a voter, the next leader continues. A removed node gets no more heartbeats. It
 * then asks the voters that it knows, and any node with a later committed list of voters tells it that it was
 * removed. */
enum quorum_change_kind { QUORUM_ADD, QUORUM_REMOVE, QUORUM_UPGRADE /* of kraft.version, from 0 to 1 */ };
enum { QUORUM_WHY_MAX = 160 };
/* A request to change the voters, for quorum_change(). Fixed voters (kraft.version 0) can't be added or
 * removed with it. For them, the leader itself replaces a voter whose disk was emptied (membership.c), and
 * the first start needs all voters (initial_voters.h). */
struct quorum_change {
    struct msg msg; /* private to the quorum */
    void *owner;    /* private to the quorum */
    enum quorum_change_kind kind;
    int32_t node;
    struct uuid directory_id;
    char why[QUORUM_WHY_MAX]; /* the result's explanation, or "" */
    void (*done)(struct quorum_change *c, enum err err);
};
void quorum_change(struct quorum *q, struct quorum_change *c);
/* Tells the quorum that the cluster has decided on kraft.version 1. From now on, this node raises the
 * quorum's kraft.version as soon as it leads and no other change of the voters is under way. Does nothing if
 * the version is 1 already. May be called in callbacks. */
void quorum_upgrade_kraft_version(struct quorum *q);

struct quorum_view {
    int32_t leader; /* -1 if the leader is unknown, or this node hasn't caught up since its start */
    int32_t epoch;
    int64_t log_start, end, committed;
    int64_t snapshot; /* the end offset of the newest snapshot; 0 if there is none */
    /* The node ids in the log's newest list of voters, even if it hasn't committed. */
    int32_t voters[QUORUM_VOTERS_MAX];
    int n_voters;
    /* How far each voter has stored the log. This is known only while this node leads. The times are on the
     * wall clock, and -1 means unknown. For this node itself, only `end` is set. */
    struct quorum_progress {
        struct uuid directory_id; /* zero if it isn't known */
        bool votes;               /* false while a newly added voter is still catching up */
        int64_t end;
        int64_t heard_ms;          /* when the voter last responded to an append */
        int64_t caught_up_ms;      /* when the voter was last caught up with this node */
    } progress[QUORUM_VOTERS_MAX]; /* indexed like `voters` */
    struct histogram syncs;        /* the durations of the syncs of this node's log */
    int kraft_version;
    /* This node is an observer, or is still taking over the log from Kafka. */
    bool observes;
    /* Whether the last leader that this observer has followed ran weir or Kafka. */
    enum node_program leader_program;
    bool removed;    /* this node was a voter, and has been removed */
    enum err failed; /* the error that has stopped the quorum, or E_OK */
};
struct quorum_view quorum_view(const struct quorum *q);
/* Returns the node's index in v->voters and v->progress, or -1 if the node isn't a voter. */
static inline int quorum_view_voter(const struct quorum_view *v, int32_t node)
{
    for (int i = 0; i < v->n_voters; i++)
        if (v->voters[i] == node)
            return i;
    return -1;
}

/* Makes the quorum stop waiting for free disk space. From then on a full disk is an error, also for writes
 * that are already waiting for space. Unless this node is the only voter, it no longer counts as the leader,
 * and its submitted entries fail. Call this once, when the node is about to stop. */
void quorum_end_waits(struct quorum *q);
/* Stops the quorum. Waits until the submitted entries are stored, but doesn't wait for disk space. Writes a
 * snapshot if the log has grown much since the last snapshot. Then closes the files, frees `q`, and completes
 * the asynchronous call `stopped` (base/call.h). */
void quorum_stop(struct quorum *q, struct msg *stopped);
