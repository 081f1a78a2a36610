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
    uint64_t index;             /* the Raft index of the last entry that was delivered */
    struct snapshot_id reached; /* the end offset and the epoch of the last entry that was delivered */
    /* The epoch of the last barrier that was delivered. A barrier is the first entry of a leader's epoch. */
    int32_t barrier_epoch;
    int64_t bytes;         /* the bytes of all entries that were delivered since the start */
    bool loaded;           /* the broker has been given its first image */
    int32_t leader, epoch; /* as last reported to the broker; -1 if none was reported */
    bool leads;            /* the broker was notified that this node leads */
    int32_t leader_epoch;  /* the last reported epoch that had a leader, or -1 */
    struct msg *submitted; /* the oldest struct quorum_entry that waits for its commit, or NULL */
    struct list confirms;  /* the list of struct quorum_confirm that wait for the voters' answers */

    /* ---- delivery.c's own ---- */
    struct msg **submitted_end;
    struct image *draft; /* the image that is being built until `loaded` is set */
    /* Until `loaded` is set: this node's own copy of the metadata, if the leader's snapshot has replaced that
     * copy. It shows which topics were deleted (rule 4). */
    struct image *replaced;
};

void delivery_init(struct delivery *d, const struct quorum_env *env);
void delivery_drop(struct delivery *d);
/* Remembers this node's own copy of the metadata when the leader's snapshot replaces it, so that deleted
 * topics can be found (rule 4). Call this when the files were reopened, with the `log` from before the
 * reopening. Does nothing unless the new snapshot ends after that log. */
void delivery_keep_replaced(struct delivery *d, const struct entries *log, int64_t snapshot_offset);
/* Continues the delivery after the files were opened or reopened. `image` is the snapshot's metadata, `epoch`
 * is the epoch of the snapshot's last entry, and `log` has the entries after the snapshot. If the snapshot is
 * ahead of what was delivered so far, it replaces the broker's image. Takes over the reference to `image`. */
void delivery_resume(struct delivery *d, const struct entries *log, struct image *image, int32_t epoch);
/* Delivers the next committed entry, which is the entry after d->index. Adds the number of bytes that were
 * replayed to *replayed. */
enum err delivery_deliver_entry(struct delivery *d, const struct entry *e, size_t *replayed,
                                char why[REFUSAL_TEXT_MAX]);
/* Call this when this node has caught up with its leader. Gives the broker its first metadata image, unless
 * the broker already has one. */
void delivery_caught_up(struct delivery *d, int32_t leader);
/* Reports the quorum's leader to the broker, if the leader has changed. If this node leads, `next_offset` is
 * the offset of the next record; otherwise it is -1. */
void delivery_report_leader(struct delivery *d, int32_t leader, int32_t epoch, int64_t next_offset);
/* Notes that this node no longer leads, without telling the broker. Used when the files are being closed. */
void delivery_stop_leading(struct delivery *d);

void delivery_await_entry(struct delivery *d, struct quorum_entry *e);
void delivery_end_entries(struct delivery *d, enum err err);
void delivery_await_confirm(struct delivery *d, struct quorum_confirm *c);
void delivery_end_confirms(struct delivery *d, int64_t last_round, enum err err);
