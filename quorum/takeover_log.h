/* A controller's metadata log while weir takes that log over from Kafka (takeover.h). Kafka may have written
 * any part of the log. So the batches have offsets and epochs, but no Raft indexes on which the voters agree.
 *
 * Loop:   a DISK loop, or a thread without a loop, because the calls block. Each change is on disk when its
 *         call returns.
 * Errors: the first error is kept in files.err and files.what. After an error, only takeover_log_close() may
 *         be called.
 * Always: `entries`, `draft` and `voters` reflect the whole log, including batches that haven't committed. */
#pragma once
#include "quorum/quorum_files.h"

struct takeover_log {
    struct quorum_files files;
    struct takeover_permission permission; /* what `weir migrate take-over` has stored */
    int32_t epoch;          /* the stored epoch: the last epoch in which this directory may have voted */
    struct entries entries; /* the batches after the newest snapshot */
    struct image *draft;
    struct voters voters; /* the voters that have a vote, as Kafka would find them */
    bool names_voters;    /* `voters` comes from the log; otherwise it comes from the settings */
    bool was_voter;       /* this node was a voter before the last change of the voters */
};

/* Opens and reads the log. Call takeover_log_close() afterwards, even after an error. */
enum err takeover_log_open(struct takeover_log *l, struct io *io, const struct quorum_settings *settings);
enum err takeover_log_close(struct takeover_log *l);

struct snapshot_id takeover_log_end(const struct takeover_log *l);
/* Finds the last batch whose epoch is `epoch` or earlier, and returns that batch's end offset and epoch. If
 * no batch after the snapshot is that old, returns the snapshot's end. */
struct snapshot_id takeover_log_epoch_end(const struct takeover_log *l, int32_t epoch);

/* Writes the epoch and l->permission to Kafka's file quorum-state. */
enum err takeover_log_store_epoch(struct takeover_log *l, int32_t epoch);
/* Appends the leader's batches, which must continue the log. */
enum err takeover_log_append(struct takeover_log *l, struct slice batches);
/* Appends the LeaderChange batch with which a new leader begins its epoch, for the epoch in l->epoch. Also
 * aborts an open metadata transaction, because no snapshot may end inside a transaction. */
enum err takeover_log_begin_epoch(struct takeover_log *l);
enum err takeover_log_truncate(struct takeover_log *l, int64_t offset);
/* Replaces the log with the snapshot `id`, which has been fetched from another node and checked. */
enum err takeover_log_install(struct takeover_log *l, struct snapshot_id id);
/* Writes a snapshot of the whole log, all of which must have committed, and replaces the log with that
 * snapshot. Unlike Kafka's snapshots, this one has the Raft indexes (numbers of batches) that weir's Raft
 * needs. If the disk has no space for the snapshot, returns E_FULL without keeping that error in
 * files.err. */
enum err takeover_log_write_snapshot(struct takeover_log *l);
/* Completes the takeover, so that the directory belongs to weir instead of Kafka. The directory must hold a
 * snapshot with Raft indexes, and no batch after that snapshot. */
enum err takeover_log_finish(struct takeover_log *l);
