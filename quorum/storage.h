/* The quorum's DISK loop. It opens the log, and then writes batches in the order requested. Writes that arrive during a sync share the
 * next one. This node's own snapshots are written between them, step by step.
 *
 * Loop:   calls and callbacks on the control loop. Only storing a vote waits for the disk.
 * Order:  writes end in the order requested. One that ends without an error is on disk.
 * Errors: the first one is reported once, by `failed`, and ends all writes.
 * Full:   on a full disk, writes and the opening wait and keep their order. After storage_end_waits() a full disk is an error. */
#pragma once
#include "base/call.h"
#include "quorum/env.h"
#include "quorum/opening.h"

/* The disk's space as the control loop knows it. It is updated by each completed write, and regularly while the disk is full. */
struct disk_space {
    bool on_reserve; /* writes use the reserve (log/dir/reserve.h) */
    bool is_full;    /* the reserve is used up too, so writes wait */
};

struct storage_write {
    uint64_t id;        /* entry.write of its entries */
    struct slice bytes; /* batches, one after the other; owned */
    int64_t offset;     /* of the first batch; the log is truncated to this offset first */
    int32_t epoch;      /* of the last batch */
    void (*done)(struct storage_write *w);
    struct storage *storage;
    enum err err;
    struct disk_space space;
    int64_t sync_ns; /* of the writes that share a sync, the first has its duration */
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
    bool last; /* the last piece; the complete file is then validated by loading it */
    enum err err;
};

/* Changes to make to the files before they are opened. */
struct storage_changes {
    bool begin_log;             /* begins the log, as the fixed voters have agreed */
    struct snapshot_id install; /* replaces the log with this fetched snapshot; offset 0: none */
    /* Records that the configuration with this index has removed this server; 0: none has. */
    int64_t removed_by;
    int64_t delivered; /* the log must still reach this offset; a removal truncates it there */
    struct takeover_permission takeover; /* if it names any voters: takes part in a takeover */
};

struct storage {
    const struct quorum_env *env;
    void (*opened)(struct storage *s);
    void (*failed)(struct storage *s, enum err err, const char *what);
    /* The writing of a snapshot has ended. `good` is false if it was postponed, or has failed. */
    void (*written)(struct storage *s, bool good);
    bool waits_ended; /* storage_end_waits() was called */
    struct disk_space space;
    int writes;          /* the number of writes in flight */
    struct opened found; /* the result of opening the files, for opened() */
    int64_t log_start;   /* the log's first offset */
    struct core_snapshot newest;
    int64_t newest_bytes;      /* the size of its file; valid in written() */
    struct quorum_state state; /* as on disk */
    struct histogram syncs;

    /* ---- storage.c's own ---- */
    struct loop *loop;
    struct storage_changes changes;
    struct msg open, snapshot_call, stop, report; /* calls; `report` comes from the DISK loop */
    struct msg fail, end_waits;
    bool open_succeeded;
    int32_t closed_epoch; /* Kafka would not vote in this epoch or before */
    bool has_kafka_state; /* weir's version of Kafka's quorum-state is on disk */
    const struct image *image;
    struct core_snapshot snapshot;
    bool snapshot_good;
    int64_t snapshot_log_start;
    struct msg *stopped;
    struct disk_space space_seen, space_opened; /* passed to the control loop by `report` and by `open` */
    int64_t responded_ns; /* the DISK loop's last response, or the first write after an idle time */
    int64_t silence_ns;   /* how long it hadn't responded when that was last logged; 0: not logged */
    /* DISK loop */
    struct quorum_files files;
    struct list queue; /* of struct storage_write */
    bool working, is_full, unopened, ending, failure_reported, watching;
    int64_t end_sync_due_ns;
    struct timer retry;
    struct msg work;
};

/* Opens the files. The caller has set `env` and the callbacks. */
void storage_start(struct storage *s);
/* Opens or reopens the files, and then calls opened() or failed(). No write may be in flight. */
void storage_open(struct storage *s, struct storage_changes changes);

/* Writes copies of the entries from `first` on. */
void storage_write(struct storage *s, const struct entries *log, uint64_t first,
                   void (*done)(struct storage_write *w));
/* Returns true if writes have waited at least `least_ns` for the disk. Logs that, and again each time the wait has doubled. */
bool storage_hangs(struct storage *s, int64_t least_ns);

/* Stores epoch and vote before it returns. The control loop waits for the disk. */
enum err storage_write_vote(struct storage *s, int32_t epoch, int32_t voted);
/* Keeps Kafka from using the stored epoch again (quorum_state.h). The first call in an epoch may wait for the disk, as above. */
enum err storage_close_epoch_to_kafka(struct storage *s);
/* Writes a snapshot of the image, which must stay valid until written(). Only one snapshot is written at a time. */
void storage_write_snapshot(struct storage *s, const struct image *image, const struct core_snapshot *place);
/* Writes a piece of a fetched snapshot. `p` must stay valid until `done` is called. */
void storage_write_piece(struct storage *s, struct storage_piece *p, msg_fn done);
/* Carries out quorum_read(); the caller has set what this node knows of the log and its leader. */
void storage_read(struct storage *s, struct quorum_read *r);

void storage_end_waits(struct storage *s);
/* Closes the files, ends the DISK loop, and returns the call `stopped`. */
void storage_stop(struct storage *s, struct msg *stopped);
