/* Hands the quorum's results to the rest of the node, called "the broker" here, through the callbacks of
 * struct quorum_ops. The module reports committed entries and changes of the leader, and completes the
 * broker's requests that wait for them.
 *
 * 1. Until this node has caught up with a leader, committed entries are replayed into an image inside this
 *    module. During that time, only deleted topics are reported to the broker.
 * 2. When this node stops leading, the broker is told so before its submitted entries fail.
 * 3. The `done` of each submitted entry runs exactly once: when the entry is delivered, or with an error when
 *    the leadership ends.
 * 4. The broker removes the records of a topic that is reported as deleted, so the deletion must be certain.
 *    It is certain if a committed entry removes the topic. If the topic is merely missing from the leader's
 *    snapshot, the metadata may instead have been restored from a backup that is older than the topic. Such a
 *    restore needs a restart of the controllers. So a missing topic is reported only if this node's own copy
 *    of the metadata had the topic, and also had the registration of the very process that leads now. */
#pragma once
#include "quorum/entries.h"
#include "quorum/env.h"

struct delivery {
    const struct quorum_env *env;
    /* The Raft index of the last committed entry that was delivered to the rest of the node. */
    uint64_t index;
    struct snapshot_id reached; /* the end offset and the epoch of the last entry that was delivered */
    /* The epoch of the last barrier that was delivered. A barrier is the first entry of a leader's epoch. */
    int32_t barrier_epoch;
    int64_t bytes; /* the bytes of all entries that were delivered since the start */
    bool loaded;   /* the rest of the node has been given its first metadata image */
    /* The quorum's leader and epoch, as last reported to the rest of the node; -1 if none was reported. */
    int32_t leader, epoch;
    bool leads;            /* the rest of the node was told that this node leads the quorum */
    int32_t leader_epoch;  /* the last reported epoch that had a leader, or -1 */
    int32_t last_leader;   /* the leader of `leader_epoch` */
    struct msg *submitted; /* the oldest struct quorum_entry that waits for its commit, or NULL */
    /* The requests of quorum_confirm() that wait for the voters to confirm that this node still leads. */
    struct list confirms;

    /* ---- delivery.c's own ---- */
    struct msg **submitted_end;
    /* The metadata image into which committed entries are replayed, until `loaded` is set. */
    struct image *draft;
    /* This node's own older copy of the metadata, if a snapshot from the leader has replaced that copy while
     * the node starts. A comparison with it shows which topics were deleted (rule 4). Kept only until
     * `loaded` is set. */
    struct image *replaced;
};

void delivery_init(struct delivery *d, const struct quorum_env *env);
void delivery_drop(struct delivery *d);
/* Keeps this node's own copy of the metadata when a snapshot from the leader replaces that copy while the
 * node starts. A later comparison with the copy shows which topics were deleted (rule 4). Call this after the
 * log's files were reopened. `log` has the entries from before the reopening, and `snapshot_offset` is the
 * new snapshot's end. Does nothing unless the snapshot ends after `log`. */
void delivery_keep_replaced(struct delivery *d, const struct entries *log, int64_t snapshot_offset);
/* Sets the position from which committed entries are delivered to the rest of the node, after the log's files
 * were opened or reopened. `image` is the metadata of the snapshot in those files, `epoch` is the epoch of
 * the snapshot's last entry, and `log` has the entries after the snapshot. If the snapshot is ahead of what
 * was delivered so far, `image` replaces the node's metadata. Takes over the caller's reference to
 * `image`. */
void delivery_resume(struct delivery *d, const struct entries *log, struct image *image, int32_t epoch);
/* Hands the committed entry `e`, which must be the entry after d->index, to the rest of the node. If this
 * node has submitted the entry, the submitter's callback `done` runs. Otherwise the entry is replayed into
 * the node's metadata, and its size in bytes is added to *replayed. */
enum err delivery_deliver_entry(struct delivery *d, const struct entry *e, size_t *replayed,
                                char why[REFUSAL_TEXT_MAX]);
/* Gives the rest of the node its first metadata image, through quorum_ops.loaded. Does nothing if that has
 * already happened. Call this when this node has caught up with the quorum's leader. */
void delivery_caught_up(struct delivery *d, int32_t leader);
/* Reports the quorum's leader to the rest of the node, through quorum_ops.leader, if the leader has changed.
 * If this node leads, `next_offset` is the offset of the next record; otherwise it is -1. */
void delivery_report_leader(struct delivery *d, int32_t leader, int32_t epoch, int64_t next_offset);
/* Notes that this node no longer leads the quorum, without calling quorum_ops.leader. Used when the log's
 * files are being closed. */
void delivery_stop_leading(struct delivery *d);

void delivery_await_entry(struct delivery *d, struct quorum_entry *e);
void delivery_end_entries(struct delivery *d, enum err err);
void delivery_await_confirm(struct delivery *d, struct quorum_confirm *c);
void delivery_end_confirms(struct delivery *d, int64_t last_inquiry, enum err err);
