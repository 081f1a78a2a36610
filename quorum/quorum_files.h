/* Reads and writes the files of the quorum, with blocking calls. In a running voter or observer, opening.c
 * and storage.c use this module. recover.c uses it offline.
 *
 *     <metadata.log.dir>/__cluster_metadata-0/
 *         <offset>.log, its indexes, …    the log, as Kafka writes it (log/README.md, metadata/voters.h)
 *         <offset>-<epoch>.checkpoint     snapshots, which Kafka can read (metadata_snapshot.h)
 *         weir-quorum-state               epoch and vote (quorum_state.h)
 *         weir-*.next                     space for storing a vote on a full disk (quorum_state.h)
 *         weir-log-end                    how far the log was synced (quorum_files.c)
 *         weir-log-batches                which batches the log has (stored_batches.h)
 *
 * Kafka writes a file named quorum-state at each start (quorum_state.h). A directory in which Kafka wrote
 * that file belongs to Kafka, and weir changes none of the files there. A weir controller refuses to start on
 * such a directory until `weir migrate take-over` has run (takeover.h). A node that is only a broker then
 * keeps its own copy of the metadata in the subdirectory weir/, with the same layout.
 *
 * Loop:   all calls run on one DISK loop.
 * Memory: the image that is built when the files are opened belongs to that loop, until it is handed over
 *         with its only reference.
 * Always: the first error is kept in `err`, and every later call returns that error without touching the
 *         disk. */
#pragma once
#include "log/log.h"
#include "quorum/entries.h"
#include "quorum/metadata_snapshot.h"
#include "quorum/quorum.h"
#include "quorum/quorum_state.h"
#include "quorum/stored_batches.h"

/* The error message of a controller that finds a log or snapshot of Kafka's, but not Kafka's file
 * quorum-state. */
#define KAFKA_STATE_MISSING                                                                                  \
    "Apache Kafka has written this metadata, but its file " KAFKA_STATE_FILE                                 \
    " is missing. Start and stop Kafka here once, then run `weir migrate take-over --config FILE`. "         \
    "If Kafka has never run here, the files are damaged: see \"The metadata is damaged\" in "                \
    "troubleshooting.md."

struct quorum_files {
    struct io *io;
    const struct quorum_settings *settings;
    const char *name; /* the name of the log's directory, relative to metadata.log.dir */
    char *path;       /* the full path of the log's directory */
    struct codec_cache *codecs;
    struct log_config config;
    struct log_env *env;
    struct log *log; /* NULL while the log isn't open */
    /* The file weir-log-end, which records the offset up to which the log was last synced. NULL until the
     * file is first written. */
    struct file *end_file;
    int64_t reached; /* the offset that weir-log-end records; -1 if it records none */
    /* The end offset that the log is known to have had before this start. If the log ends earlier, records at
     * its end are missing. 0 if no end is required. */
    int64_t least;
    /* Set this before loading, to accept a log from whose end synced records are missing. */
    bool gives_up;
    /* Set this before loading, to open files that Kafka has written (takeover_log.h). */
    bool takes_over;
    /* The log ends before the offset in `least`, so synced records are missing from its end. */
    bool lacks;
    enum kafka_state_owner kafka_state; /* which program wrote the file quorum-state that loading found */
    struct stored_batches stored;
    struct free_list free_list;
    struct voters voters;
    struct snapshot_id newest; /* the newest snapshot; its offset is 0 if there is none */
    uint64_t snapshot_readers; /* how many readers have begun to read the newest snapshot */
    struct metadata_snapshot_writer writer;
    bool writing;
    bool on_reserve; /* the disk is full, and the log uses its reserved space (log/dir/reserve.h) */
    enum err err;    /* the first error */
    char what[600];  /* the file and the operation that failed, for the log */
};

/* Initializes `d`. `settings` must stay valid until quorum_files_close(). */
void quorum_files_init(struct quorum_files *d, struct io *io, const struct quorum_settings *settings);
/* Opens the log, and reads weir-quorum-state and the newest intact snapshot. *image gets the snapshot's
 * metadata, or NULL if there is no snapshot. In an empty directory, a new log begins with the voters in
 * `first`, if `first` lists any. */
enum err quorum_files_load(struct quorum_files *d, const struct voters *first, struct image **image,
                           struct quorum_state *state);
/* Loads the snapshot `id` with metadata_snapshot_load(). If `part` is true, reads the temporary file of a
 * fetched snapshot. Returns E_INCONSISTENT_VOTER_SET if this node is a controller, and the snapshot lacks the
 * Raft indexes that only weir writes. That check is skipped while the controller takes over Kafka's files. */
enum err quorum_files_load_snapshot(struct quorum_files *d, struct snapshot_id id, bool part,
                                    struct image **image, struct voters *voters);
/* Appends a control batch that lists the voters to the log, and syncs the log. */
enum err quorum_files_append_voters(struct quorum_files *d, const struct voters *voters, int32_t epoch,
                                    int64_t now_ms);
/* Reads the rest of the log, beginning where the entries in `out` end, and adds the entries to `out`. `epoch`
 * is the epoch of the batch before that point. */
enum err quorum_files_read_entries(struct quorum_files *d, int32_t epoch, struct entries *out);
/* Stores `err` in d->err, and the failed operation in d->what, unless an earlier error is already stored.
 * Returns d->err. */
enum err quorum_files_record_error(struct quorum_files *d, enum err err, const char *what);
/* Stores the Raft epoch and the vote in the file weir-quorum-state. */
enum err quorum_files_write_state(struct quorum_files *d, const struct quorum_state *state);
/* Appends complete batches, whose offsets and epochs are already set. E_FULL isn't stored in d->err, so the
 * caller may try again after it. */
enum err quorum_files_append(struct quorum_files *d, struct slice bytes);
/* Checks whether the disk is full, so that the log uses its reserved space, and updates d->on_reserve. */
void quorum_files_check_reserve(struct quorum_files *d);
enum err quorum_files_sync(struct quorum_files *d);
/* Syncs weir-log-batches and weir-log-end, which record how far the log is on the disk. That matters at the
 * next start: beyond the recorded end, a zeroed sector counts as an incomplete append, and the rest of the
 * log is dropped. */
void quorum_files_sync_end(struct quorum_files *d);
/* Truncates the metadata log at `offset`. The truncation is on disk when the function returns. */
enum err quorum_files_truncate(struct quorum_files *d, int64_t offset);
/* Replaces this node's log with a snapshot that was completely fetched from the leader. Gives the snapshot's
 * file its final name, and begins an empty log after the snapshot. */
enum err quorum_files_install(struct quorum_files *d, struct snapshot_id id);
/* Deletes the whole log, because the newest snapshot replaces all of it. */
enum err quorum_files_restart_log(struct quorum_files *d);
/* Writes the next short part of a snapshot. Call it again with the same arguments until *more is false. On a
 * full disk the snapshot is postponed, which isn't an error. */
enum err quorum_files_snapshot_step(struct quorum_files *d, struct snapshot_id id, const struct image *image,
                                    const struct voters *voters, bool *more);
/* Returns the first offset that other nodes can read from this log. Earlier batches may still be on the disk,
 * but this node has no stored checksums with which to verify them (stored_batches.h). A reader of those
 * offsets gets the snapshot instead. */
int64_t quorum_files_log_start(const struct quorum_files *d);
/* Reads a part of the committed log or of a snapshot. A storage error is also kept in d->err. */
void quorum_files_read(struct quorum_files *d, struct quorum_read *r);
/* Syncs and closes the files, and frees all memory. Returns the first error that has occurred since the files
 * were opened. */
enum err quorum_files_close(struct quorum_files *d);
