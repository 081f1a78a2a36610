/* The files of the quorum, as blocking calls on a DISK loop. opening.c and storage.c call them for voters and
 * observers, recover.c offline.
 *
 *     <metadata.log.dir>/__cluster_metadata-0/
 *         <offset>.log, its indexes, …    the log, as Kafka writes it (log/README.md, metadata/voters.h)
 *         <offset>-<epoch>.checkpoint     snapshots, which Kafka reads (metadata_snapshot.h)
 *         weir-quorum-state               epoch and vote (quorum_state.h)
 *         weir-*.next                     space for storing a vote on a full disk (quorum_state.h)
 *         weir-log-end                    how far the log was synced (quorum_files.c)
 *         weir-log-batches                which batches it has (stored_batches.h)
 *
 * Kafka writes a file named quorum-state at each start (quorum_state.h). A directory in which Kafka wrote that file belongs to Kafka,
 * and weir changes none of its files. A controller refuses to start on it, until `weir migrate take-over` has run (takeover.h).
 * A node that is only a broker keeps its own copy of the metadata in the subdirectory weir/, with the same layout.
 *
 * Loop:   one DISK loop for all of it.
 * Memory: the image that opening builds is handed over with its only reference; until then it belongs to this loop.
 * Always: the first error is kept in `err`, and every later call returns it without touching the disk. */
#pragma once
#include "log/log.h"
#include "quorum/entries.h"
#include "quorum/metadata_snapshot.h"
#include "quorum/quorum.h"
#include "quorum/quorum_state.h"
#include "quorum/stored_batches.h"

/* What a controller says of Kafka's log or snapshot if Kafka's quorum-state has been deleted. */
#define KAFKA_STATE_MISSING                                                                                  \
    "Apache Kafka has written this metadata, but its file " KAFKA_STATE_FILE                                 \
    " is missing. Start and stop Kafka here once, then run `weir migrate take-over --config FILE`. "         \
    "If Kafka has never run here, the files are damaged: see \"The metadata is damaged\" in "                \
    "troubleshooting.md."

struct quorum_files {
    struct io *io;
    const struct quorum_settings *settings;
    const char *name; /* of the log's directory, relative to metadata.log.dir */
    char *path;       /* of the log's directory */
    struct codec_cache *codecs;
    struct log_config config;
    struct log_env *env;
    struct log *log; /* NULL: not open */
    /* weir-log-end, which has the end of the log as last synced. NULL: not written yet. */
    struct file *end_file;
    int64_t reached;                    /* the offset in weir-log-end; -1: none */
    int64_t least;                      /* the log must reach this offset, unless `gives_up` is set */
    bool gives_up;                      /* set before loading, to accept a log that has lost its end */
    bool takes_over;                    /* set before loading, to open Kafka's files (takeover_log.h) */
    bool lacks;                         /* the log ends before `least` */
    enum kafka_state_owner kafka_state; /* who wrote the quorum-state that loading found */
    struct stored_batches stored;
    struct free_list free_list;
    struct voters voters;
    struct snapshot_id newest; /* the newest snapshot; offset 0: none */
    uint64_t snapshot_readers; /* how many have begun to read it */
    struct metadata_snapshot_writer writer;
    bool writing;
    bool on_reserve; /* the disk is full and the reserve in use (log/dir/reserve.h) */
    enum err err;    /* the first error */
    char what[600];  /* the file and the operation that failed, for the log */
};

/* `settings` must stay valid until quorum_files_close(). */
void quorum_files_init(struct quorum_files *d, struct io *io, const struct quorum_settings *settings);
/* Opens the log and reads the newest intact snapshot (*image; NULL: none) and weir-quorum-state. In an empty directory the log begins
 * with the configuration `first`, if it has voters. */
enum err quorum_files_load(struct quorum_files *d, const struct voters *first, struct image **image,
                           struct quorum_state *state);
/* Calls metadata_snapshot_load(). A controller needs the Raft indexes that only weir's snapshots have, except during a takeover. If they
 * are missing, this returns E_INCONSISTENT_VOTER_SET. */
enum err quorum_files_load_snapshot(struct quorum_files *d, struct snapshot_id id, bool part,
                                    struct image **image, struct voters *voters);
/* Appends a configuration and syncs. */
enum err quorum_files_append_voters(struct quorum_files *d, const struct voters *voters, int32_t epoch,
                                    int64_t now_ms);
/* Reads the log from the end of `out` on, and adds the entries to `out`. `epoch` is that of the preceding batch. */
enum err quorum_files_read_entries(struct quorum_files *d, int32_t epoch, struct entries *out);
/* Keeps the first error and the operation that failed; returns the kept error. */
enum err quorum_files_record_error(struct quorum_files *d, enum err err, const char *what);
/* Writes weir-quorum-state. */
enum err quorum_files_write_state(struct quorum_files *d, const struct quorum_state *state);
/* Appends complete batches that already have offsets and an epoch. After E_FULL, which isn't stored in `err`, the caller may retry. */
enum err quorum_files_append(struct quorum_files *d, struct slice bytes);
/* Updates d->on_reserve. */
void quorum_files_check_reserve(struct quorum_files *d);
enum err quorum_files_sync(struct quorum_files *d);
/* Makes weir-log-batches and weir-log-end durable. Beyond that end, a start takes a zeroed sector for an incomplete append,
 * and forgets the rest of the log. */
void quorum_files_sync_end(struct quorum_files *d);
enum err quorum_files_truncate(struct quorum_files *d, int64_t offset); /* durable when it returns */
/* Gives the leader's snapshot, which was fetched completely, its final name, and restarts the log after it. */
enum err quorum_files_install(struct quorum_files *d, struct snapshot_id id);
/* Deletes the log, all of which the newest snapshot replaces. */
enum err quorum_files_restart_log(struct quorum_files *d);
/* Writes a snapshot in short steps, with the same arguments each time. *more is false at the end. A full disk postpones it, which is
 * no error. */
enum err quorum_files_snapshot_step(struct quorum_files *d, struct snapshot_id id, const struct image *image,
                                    const struct voters *voters, bool *more);
/* The first offset that others can read. Nothing confirms the batches before it, so their readers get the snapshot. */
int64_t quorum_files_log_start(const struct quorum_files *d);
/* Reads a part of the committed log or of a snapshot. A storage error is kept. */
void quorum_files_read(struct quorum_files *d, struct quorum_read *r);
/* Syncs, closes and frees everything. Returns the first error of all. */
enum err quorum_files_close(struct quorum_files *d);
