/* A controller's metadata log during a takeover (takeover.h). Kafka may have written any part of it, so it has offsets and epochs, but no
 * Raft indexes that others share.
 *
 * Loop:   a DISK loop, or a thread without one; blocking calls. Each change is on disk when its call returns.
 * Errors: the first one is kept in files.err and files.what. After it, only takeover_log_close() may be called.
 * Always: the entries, the image and the voters are those of the whole log, committed or not. */
#pragma once
#include "quorum/quorum_files.h"

struct takeover_log {
    struct quorum_files files;
    struct takeover_permission permission; /* what `weir migrate take-over` has stored */
    int32_t epoch;          /* as stored: the last one in which this directory may have voted */
    struct entries entries; /* after the newest snapshot */
    struct image *draft;
    struct voters voters; /* those that vote, as Kafka would find them */
    bool names_voters;    /* the log has them; otherwise they come from the settings */
    bool was_voter;       /* this node was one before their last change */
};

/* Call takeover_log_close() afterwards, even after an error. */
enum err takeover_log_open(struct takeover_log *l, struct io *io, const struct quorum_settings *settings);
enum err takeover_log_close(struct takeover_log *l);

struct snapshot_id takeover_log_end(const struct takeover_log *l);
/* Returns where the last batch of `epoch` or an earlier one ends, with its epoch. That is the snapshot's end if no entry is so old. */
struct snapshot_id takeover_log_epoch_end(const struct takeover_log *l, int32_t epoch);

/* Writes the epoch and l->permission to Kafka's quorum-state. */
enum err takeover_log_store_epoch(struct takeover_log *l, int32_t epoch);
/* Appends the leader's batches, which must continue the log. */
enum err takeover_log_append(struct takeover_log *l, struct slice batches);
/* Appends the barrier of the stored epoch, and aborts an open transaction, because no snapshot may end inside of one. */
enum err takeover_log_begin_epoch(struct takeover_log *l);
enum err takeover_log_truncate(struct takeover_log *l, int64_t offset);
/* Replaces the log with a snapshot that has been fetched and checked. */
enum err takeover_log_install(struct takeover_log *l, struct snapshot_id id);
/* Replaces the log, all of which has committed, with the first snapshot that has Raft indexes. If there is no space for the
 * snapshot, it returns E_FULL without keeping that error. */
enum err takeover_log_write_snapshot(struct takeover_log *l);
/* Makes the directory weir's. It must hold a snapshot with Raft indexes, and nothing after it. */
enum err takeover_log_finish(struct takeover_log *l);
