/* The partitions of one DISK loop: open logs, high watermarks, and the requests that wait for them.
 *
 * Loop:   the DISK loop that owns the partitions.
 * Memory: a partition that wasn't used since the start costs its name and three offsets. A loaded partition
 *         that nobody uses costs some hundred bytes and no file descriptor. Timers belong to the loop, not to
 *         partitions.
 * Order:  the loop writes all appends of one turn, then syncs those that must be on disk, then answers. The
 *         high watermark rises before the answer is sent. Waiting consumers are told at that moment, followers
 *         a little later.
 * Always: 1. high watermark <= log end; on the leader also log start <= high watermark
 *         2. with log.durable, high watermark <= what is on disk
 *         3. the high watermark of a partition never moves back while this process leads it */
#pragma once
#include "base/list.h"
#include "broker/node/node.h"
#include "broker/replica/fetcher.h"
#include "broker/replica/replication.h"
#include "broker/replica/scatter.h"
#include "broker/replica/verification.h"
#include "log/checkpoint.h"
#include "log/log.h"

enum { PARTITION_KEY = 20, SYNC_MAX = 256 /* logs that one flush takes */ };

/* What a fetch may see: all records, those below the high watermark, or those below the last stable offset. */
enum reader { READS_ALL, READS_REPLICATED, READS_COMMITTED };

struct partition {
    uint8_t key[PARTITION_KEY]; /* topic id, index in big endian */
    struct uuid topic_id;
    int32_t index;
    struct replication rep; /* role, epochs, high watermark, ISR */
    int64_t warm_from;      /* the log's end when it was loaded: later records are probably in memory */
    struct log *log;
    struct log_config *own_config; /* NULL: the topic has no settings, partitions.defaults apply */
    struct list watchers;          /* struct watch.link */
    struct list changed;           /* in partitions.changed */
    uint64_t change;               /* partitions.changes when it was added there */
    struct list waits;             /* struct hw_wait.link, in order of arrival */
    struct list start_waits;       /* struct hw_wait.link */
    struct list verifications;     /* transactions that begin to write here: verification.h */
    int64_t unseen_bytes;          /* appended since the high watermark rose last */
    int64_t stable;                /* the last stable offset when the high watermark last rose … */
    bool stable_behind;            /* … and whether it was below the high watermark */
    int64_t propose_ns;            /* after a refused ISR: loop time before which no other is proposed */
    struct following following;    /* a follower's place in a fetch stream */
    struct directory_move *move;   /* its move to another log directory; NULL: there is none */
    bool throttled_leader;         /* leader.replication.throttled.replicas names it on this broker … */
    bool throttled_follower;       /* … or follower.replication.throttled.replicas does */
    struct list unsynced;          /* in partitions.unsynced while a flush is due */
    struct list risen;             /* in partitions.risen while followers don't know its new high watermark */
    struct list to_flush;          /* in maintenance's list while its flush.ms runs */
    struct list to_retain;         /* in maintenance's list while it has more segments to delete */
    uint64_t received_bytes;       /* appended by producers and coordinators while this process led it … */
    uint64_t received_records;     /* … and how many records that were */
    bool appended;                 /* to, since the last round of retention */
    bool compacted;
};

/* A partition that has, or will have, a directory. */
struct stored_partition {
    struct slice name;
    int dir;                /* index in log.dirs */
    bool fresh;             /* placed since this start and not loaded yet: it has no directory */
    int64_t recovery_point; /* of a loaded one: as the checkpoint has it */
    int64_t start;
    int64_t hw;
    struct partition *loaded; /* NULL: not loaded, and the offsets above are current */
};

/* Tells a loop that a log directory has failed on another loop. */
struct dir_down {
    struct msg msg;
    atomic_flag told;
    struct partitions *partitions;
    int dir;
};

struct partitions {
    struct disk_loop *disk;
    struct io *io;
    struct heap *heap;
    struct codec_cache *codecs;
    struct log_env *env;
    struct log_dir **dirs; /* as log.dirs */
    struct log_dir_past *past;
    struct dir_down *down;
    struct uuid *dir_ids; /* zero: the directory couldn't be read at the start */
    uint32_t *dir_counts; /* rows of `resting` in each directory */
    int n_dirs;
    bool unlisted;              /* partitions_unlisted() was called */
    struct log_config defaults; /* of topics without settings of their own */
    struct map loaded;          /* key → struct partition */
    struct map stored;          /* name → struct stored_partition; loaded ones too */
    struct list unsynced;       /* partitions with appends that wait for the flush of this turn */
    struct list commits;        /* struct shard.commit: answered after that flush */
    struct msg commit;          /* to this loop itself: flushes after the messages that are queued now */
    bool commit_posted;
    struct list waits; /* struct hw_wait.all, in order of arrival */
    struct timer wait_timer;
    int64_t wait_due;         /* loop time that wait_timer is set to; INT64_MAX: not set */
    struct list changed;      /* partitions that have had news for followers, the latest at the end */
    uint64_t changes;         /* how often partitions had some */
    struct list followers;    /* struct watcher.link: followers' fetches that wait */
    struct list risen;        /* partitions whose followers don't know the new high watermark … */
    struct timer risen_timer; /* … and hear of it now, unless new records have brought it */
    struct timer isr_timer;
    bool isr_ticks;
    bool closing;
    uint64_t questions;        /* number of requests to transaction coordinators */
    struct list answered;      /* verifications that wait for no coordinator, oldest first */
    int verifications_n;       /* of all partitions */
    uint64_t replicated_bytes; /* copied from leaders */
    struct fetchers *fetchers;
    struct maintenance *maintenance;
    struct cleaner *cleaner;
    struct directory_moves *moves;
    bool run;        /* it has applied a metadata image … */
    bool registered; /* … in which this process is registered. Older ones show the time before its start */
    bool moved;      /* an offset in the checkpoint files may be out of date */
    int stale_rows;  /* how many checkpoints to wait until the files have no row of a replica that is gone */
    struct msg close;
    bool *dir_ok;
    struct msg *closed;
};

/* The checkpoint files may have rows of replicas that aren't here. */
void partitions_rows_stale(struct partitions *ps);
/* Adds the rows of this loop's partitions in one directory. rows: the directory's ROWS_KINDS checkpoints.
 * saved: those of the last call are in the files. */
void partitions_checkpoint(struct partitions *ps, int dir, bool saved, struct checkpoint *rows);
/* The number that CHECKPOINT_TOPICS has for a topic. */
int64_t checkpoint_topic(const struct uuid *topic_id);

/* What the start has read about one of log.dirs. */
struct dir_at_start {
    struct log_dir_past past;
    struct uuid id;
};
struct partitions *partitions_new(struct disk_loop *disk, const struct dir_at_start *dirs, int n_dirs);
/* Adds a partition whose directory is in log.dirs[dir], or will be. Returns false if the name is known already. */
bool partitions_found(struct partitions *ps, int dir, struct slice name, int64_t recovery_point,
                      int64_t start, int64_t hw);
/* log.dirs[dir] couldn't be read at the start, so it is offline. A partition that was found nowhere may lie there, and is
 * created elsewhere only if it is newer than this start. Called before the loop's first image. */
void partitions_unlisted(struct partitions *ps, int dir);
/* The directory that the metadata names for this node's replica, as an index in log.dirs. */
enum { DIR_NOT_NAMED = -1, DIR_MISSING = -2 /* none of log.dirs has that id */ };
int partition_dir(const struct partitions *ps, const struct image_partition *ip);
void partitions_run(struct partitions *ps); /* maintenance begins */
/* Answers all requests that wait for the high watermark. The node is stopping, so followers can't fetch any
 * more, and the stop would otherwise wait for the timeouts of producers. */
void partitions_end_waits(struct partitions *ps);
/* Syncs and closes all logs, then calls `closed` on this loop. dir_ok[i] becomes false if the next start has to scan that
 * directory. partitions_checkpoint() works until partitions_drop(). */
void partitions_close(struct partitions *ps, bool *dir_ok, struct msg *call);
void partitions_drop(struct partitions *ps); /* after its loop has stopped */

/* Applies a new metadata image. */
void partitions_adopted(struct partitions *ps, const struct published *old, const struct published *now);

/* Finds a partition that this node leads, and loads it if necessary.
 * E_UNKNOWN_TOPIC_OR_PARTITION, E_UNKNOWN_TOPIC_ID, E_NOT_LEADER_OR_FOLLOWER, E_KAFKA_STORAGE_ERROR */
enum err partition_find(struct partitions *ps, const struct uuid *topic_id, int32_t index,
                        struct partition **out);
/* The same, or one that this node follows. */
enum err partition_find_replica(struct partitions *ps, const struct uuid *topic_id, int32_t index,
                                struct partition **out);
/* E_NOT_LEADER_OR_FOLLOWER: by the image, another node has to be asked. E_OK also for a replica of this node that has no
 * leader: its DISK loop knows whether a failed directory is the reason. */
enum err partition_led(const struct image_partition *ip, int32_t node_id);
/* Compares the leader epoch that a client sent, or -1, with the partition's.
 * E_FENCED_LEADER_EPOCH: older than ours; E_UNKNOWN_LEADER_EPOCH: newer */
enum err partition_epoch_check(const struct partition *p, int32_t current_leader_epoch);
/* Where the records of a leader epoch end (OffsetForLeaderEpoch). The current epoch counts even if it has no records yet.
 * The result's epoch is -1 if nothing is known. */
struct epoch_end partition_epoch_end(const struct partition *p, int32_t epoch);

/* ---- append and commit ---- */
/* Appends record batches. Sets *wait if they must be on disk before the client is answered: then the caller has to call
 * partitions_commit(). */
enum err partition_append(struct partitions *ps, struct partition *p, struct log_append *a, bool *wait);
/* Calls `committed` after this turn's flush, in the order of these calls. `committed` has to check its partitions: the
 * flush may have failed, and a partition may be gone. */
void partitions_commit(struct partitions *ps, struct shard *shard, void (*committed)(struct shard *));
/* Flushes as partitions_commit() does, but calls nobody back. For callers that wait by partition_wait(). */
void partitions_flush(struct partitions *ps);
/* Finds a partition's directory. A partition without one gets the directory that the metadata names, or else one that this
 * broker chooses and reports to the controller. fresh: the partition has just been created. NULL: no directory works; or the
 * partition isn't fresh, its directory is missing, and no other broker leads it, from which it could be copied. */
struct stored_partition *partition_place(struct partitions *ps, const struct image_topic *topic,
                                         int32_t index, bool fresh);
/* Chooses the directory for a replica that this broker doesn't have yet. The choice is forgotten at a restart. */
void partition_place_in(struct partitions *ps, const struct image_topic *topic, int32_t index, int dir);
/* True if cordoned.log.dirs names the directory: it gets no new replicas. */
bool partitions_cordoned(const struct partitions *ps, int dir);
/* Finds the partition of a row, and loads it if necessary. NULL: it can't be loaded, or the metadata doesn't have it. */
struct partition *partition_of_name(struct partitions *ps, const struct stored_partition *r);
struct partition *partition_loaded(struct partitions *ps, const struct uuid *topic_id,
                                   int32_t index); /* or NULL */
/* Raises the high watermark if it can. Called after the log grew, was flushed, or (a follower's) was truncated. */
void partition_advance(struct partitions *ps, struct partition *p);

/* ---- waiting for the high watermark ---- */
/* Waits until all in-sync replicas have the record at `last_offset`, and those of earlier waits. `done` runs once, on this loop:
 * E_OK, E_NOT_ENOUGH_REPLICAS_AFTER_APPEND, E_REQUEST_TIMED_OUT, E_NOT_LEADER_OR_FOLLOWER, E_UNKNOWN_TOPIC_OR_PARTITION (the
 * topic was deleted), E_KAFKA_STORAGE_ERROR. */
struct hw_wait {
    struct list link, all;
    int64_t last_offset;
    int64_t deadline; /* loop time */
    void (*done)(struct hw_wait *w, enum err err);
};
void partition_wait(struct partitions *ps, struct partition *p, struct hw_wait *w);
/* Waits until all live replicas have deleted the records before w->last_offset. */
void partition_wait_deleted(struct partitions *ps, struct partition *p, struct hw_wait *w);

/* The last stable offset. Below it no transaction is open and all markers are replicated. Consumers with
 * isolation.level=read_committed read only up to there. */
static inline int64_t partition_last_stable(struct partition *p)
{
    return log_last_stable(p->log, p->rep.hw);
}

/* ---- what a leader does (leader.c) ---- */
/* Tells waiting fetches that `bytes` more can be read, which wakes those that have enough now. INT64_MAX wakes all. */
void partition_notify(struct partitions *ps, struct partition *p, int64_t bytes);
void partition_notify_consumers(struct partition *p, enum reader reader, int64_t bytes);
/* 0 wakes none, but the next fetch of each follower looks at the partition. */
void partition_notify_followers(struct partitions *ps, struct partition *p, int64_t bytes);
/* A follower fetches from `offset`: it has all records before it.
 * E_NOT_LEADER_OR_FOLLOWER: it isn't a replica, or that process isn't the registered one any more */
enum err partition_fetched(struct partitions *ps, struct partition *p, int32_t replica, int64_t broker_epoch,
                           int64_t log_start, int64_t offset);
bool partition_in_sync(const struct partition *p, int32_t replica);
/* The live replica in that rack from which a consumer should read on at `offset` (KIP-392); this broker: none, or itself. */
int32_t partition_nearest(const struct partitions *ps, const struct partition *p, struct slice rack,
                          int64_t offset);

/* ---- waiting for records ---- */
/* A waiting fetch on one DISK loop. It is woken once: when `need` more bytes can be read, or when a partition that it
 * watches goes away. The fetch of a follower watches all partitions that it follows here. A new high watermark wakes it, too. */
struct watcher {
    struct list link;    /* a follower's: in partitions.followers */
    struct list watches; /* a consumer's: struct watch.mine */
    struct list ready;   /* while partition_notify() picks those to tell */
    int64_t need;
    enum reader reader;
    int32_t replica; /* the follower; -1: a consumer */
    bool notified;   /* `wake` has been posted; its handler resets this */
    struct loop *disk;
    struct msg wake; /* to this loop itself */
};
struct watch {
    struct list link; /* the partition's */
    struct list mine; /* the watcher's */
    struct watcher *watcher;
};
void watcher_init(struct watcher *w, enum reader reader, int32_t replica);
void watcher_add(struct watcher *w, struct watch *watch, struct partition *p);
void watcher_clear(struct watcher *w); /* watches nothing any more */
