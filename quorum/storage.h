/* Does the quorum's file I/O on a DISK loop, a thread of its own, so that the control loop needn't wait for
 * the disk. That loop opens the log, and then writes batches in the order in which they were requested. All
 * writes that arrive during one sync share the next sync. This node's own snapshots are written between those
 * writes, step by step.
 *
 * Loop:   calls and callbacks run on the control loop. Only storage_write_vote() and
 *         storage_close_epoch_to_kafka() wait for the disk.
 * Order:  writes end in the order in which they were requested. A write that ends without an error is on
 *         disk.
 * Errors: the first error is reported once, through `failed`, and ends all writes.
 * Full:   on a full disk, writes and the opening of the files wait, and keep their order. After
 *         storage_end_waits(), a full disk is an error. */
#pragma once
#include "base/call.h"
#include "quorum/env.h"
#include "quorum/opening.h"

/* Whether the metadata disk is full, as far as the control loop knows. Each completed write updates this, and
 * it is also updated regularly while the disk is full. */
struct disk_space {
    bool on_reserve; /* the disk is full, so writes use the reserved space (log/dir/reserve.h) */
    bool is_full;    /* the reserved space is used up too, so writes wait */
};

struct storage_write {
    uint64_t id;        /* the number of this write, which its entries have in entry.write */
    struct slice bytes; /* the batches, one after the other; this struct owns them */
    int64_t offset;     /* the first batch's offset; before the write, the log is truncated to this offset */
    int32_t epoch;      /* the epoch of the last batch */
    void (*done)(struct storage_write *w);
    struct storage *storage;
    enum err err;
    struct disk_space space;
    /* The duration of the sync. If several writes share a sync, only the first write has the duration. */
    int64_t sync_ns;
    struct msg call;
    struct list link; /* in storage.queue */
};

/* One piece of a snapshot that is fetched from another node. */
struct storage_piece {
    struct msg call;
    struct storage *storage;
    struct snapshot_id id;
    int64_t at, size; /* the position of the piece, and the size of the file */
    struct slice bytes;
    bool last; /* this is the last piece; the complete file is then validated by loading it */
    enum err err;
};

/* Changes that storage_open() makes to the quorum's files before it reads them. */
struct storage_changes {
    bool begin_log;             /* create a new log, as the fixed voters have agreed (initial_voters.h) */
    struct snapshot_id install; /* replace the log with this fetched snapshot, unless its offset is 0 */
    /* The Raft index of a list of voters that has removed this server from the quorum, or 0. If it isn't 0,
     * the removal is recorded in weir-quorum-state. */
    int64_t removed_by;
    /* The rest of the node has already applied all records before this offset, so the reopened log must still
     * reach this offset. If `removed_by` is set, the log is truncated at this offset. */
    int64_t delivered;
    /* If this field names any voters, this node must join the election with which other controllers take over
     * the metadata log from Kafka (takeover.h). */
    struct takeover_permission takeover;
};

struct storage {
    const struct quorum_env *env;
    void (*opened)(struct storage *s);
    void (*failed)(struct storage *s, enum err err, const char *what);
    /* Called when the writing of a snapshot has ended. `good` is false if the snapshot was postponed, or has
     * failed. */
    void (*written)(struct storage *s, bool good);
    bool waits_ended; /* storage_end_waits() was called */
    struct disk_space space;
    int writes;          /* the number of writes that haven't ended yet */
    struct opened found; /* the result of opening the files, for opened() */
    int64_t log_start;   /* the log's first offset */
    struct core_snapshot newest;
    int64_t newest_bytes;      /* the size of the newest snapshot's file; valid in written() */
    struct quorum_state state; /* the epoch and the vote, as they are on disk */
    struct histogram syncs;

    /* ---- storage.c's own ---- */
    struct loop *loop;
    struct storage_changes changes;
    /* Messages between the two loops. `report` goes from the DISK loop to the control loop, and the others
     * begin on the control loop. */
    struct msg open, snapshot_call, stop, report;
    struct msg fail, end_waits;
    bool open_succeeded;
    /* If Kafka started on these files, it would not vote in this epoch or an earlier one. */
    int32_t closed_epoch;
    bool has_kafka_state; /* weir has written a file quorum-state for Kafka, which is still on disk */
    const struct image *image;
    struct core_snapshot snapshot;
    bool snapshot_good;
    int64_t snapshot_log_start;
    struct msg *stopped;
    /* The disk's state, which the DISK loop passes to the control loop: space_seen with `report`, and
     * space_opened with `open`. */
    struct disk_space space_seen, space_opened;
    /* When the disk thread (the DISK loop) last responded, or when the first write after an idle time was
     * requested. A hanging disk is detected from this time. */
    int64_t responded_ns;
    /* How long the DISK loop had been silent when its silence was last logged. 0 if it wasn't logged. */
    int64_t silence_ns;
    int64_t last_sync_ns; /* the duration of the log's last sync */
    /* The fields below belong to the DISK loop. */
    struct quorum_files files;
    struct list queue; /* the writes that wait: struct storage_write */
    bool working, is_full, unopened, ending, failure_reported, watching;
    int64_t end_sync_due_ns;
    struct timer retry;
    struct msg work;
};

/* Starts the DISK loop, and opens the files. The caller has set s->env and the callbacks. */
void storage_start(struct storage *s);
/* Opens or reopens the files, and then calls opened() or failed(). No write may be in flight. */
void storage_open(struct storage *s, struct storage_changes changes);

/* Writes copies of the entries of `log`, from the Raft index `first` on, to the metadata log on disk. Calls
 * `done` when the write has ended. */
void storage_write(struct storage *s, const struct entries *log, uint64_t first,
                   void (*done)(struct storage_write *w));
/* Returns true if writes have been waiting for the disk for at least `least_ns`. A disk whose last sync was
 * slow gets up to three times as long. The function logs such a wait, and logs it again each time its
 * duration has doubled. */
bool storage_hangs(struct storage *s, int64_t least_ns);

/* Stores the epoch and the vote on disk before it returns. So this call blocks the control loop. With a vote,
 * the call also does the work of storage_close_epoch_to_kafka() if it can, in the same syncs. */
enum err storage_write_vote(struct storage *s, int32_t epoch, int32_t voted);
/* Writes Kafka's file quorum-state, so that a Kafka that is later started on this directory doesn't vote
 * again in the epoch that this node has stored (quorum_state.h). Only the first call in an epoch writes, and
 * that call blocks the control loop until the file is on disk. */
enum err storage_close_epoch_to_kafka(struct storage *s);
/* Begins to write a snapshot of the metadata `image`. `place` says where the snapshot ends in the log, and
 * lists the voters. The image must stay valid until the callback s->written runs. Only one snapshot is
 * written at a time. */
void storage_write_snapshot(struct storage *s, const struct image *image, const struct core_snapshot *place);
/* Writes a piece of a fetched snapshot. `p` must stay valid until `done` is called. */
void storage_write_piece(struct storage *s, struct storage_piece *p, msg_fn done);
/* Carries out the read `r` of the log or a snapshot on the quorum's disk thread, for quorum_read(). The
 * caller has already set r->committed, r->leader and r->epoch. */
void storage_read(struct storage *s, struct quorum_read *r);

void storage_end_waits(struct storage *s);
/* Closes the files, ends the quorum's disk thread, and completes the asynchronous call `stopped`
 * (base/call.h). */
void storage_stop(struct storage *s, struct msg *stopped);
