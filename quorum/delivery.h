/* Reports committed entries and leader changes to the broker, and completes the broker's requests that wait for them.
 *
 *  1. Only deleted topics are reported before this node has caught up with a leader. Until then, entries are replayed into an image here.
 *  2. When this node stops leading, the broker is notified before its submitted entries fail.
 *  3. `done` of each submitted entry runs exactly once: when the entry is delivered, or with an error when leadership ends.
 *  4. The broker removes the records of a topic that is reported as deleted, so that must be certain. It is if a committed entry removes
 *     the topic. If the leader's snapshot just lacks it, the metadata may have been restored from a backup that is older than the topic.
 *     That takes a restart of the controllers. So the topic is reported only if this node's own copy had it, and had the registration
 *     of the very process that leads now. */
#pragma once
#include "quorum/entries.h"
#include "quorum/env.h"

struct delivery {
    const struct quorum_env *env;
    uint64_t index;             /* of the last entry that was delivered */
    struct snapshot_id reached; /* where that entry ends, and its epoch */
    int32_t barrier_epoch;      /* of the last barrier that was delivered */
    int64_t bytes;              /* delivered since the start */
    bool loaded;                /* the broker has its first image */
    int32_t leader, epoch;      /* as last reported to the broker; -1: none */
    bool leads;                 /* the broker was notified that this node leads */
    int32_t leader_epoch;       /* the last reported epoch that had a leader; -1: none */
    struct msg *submitted;      /* the oldest pending struct quorum_entry; NULL: none */
    struct list confirms;       /* the pending struct quorum_confirm */

    /* ---- delivery.c's own ---- */
    struct msg **submitted_end;
    struct image *draft;    /* the image being built until `loaded` is set */
    struct image *replaced; /* until then: this node's own copy, if the leader's snapshot has replaced it */
};

void delivery_init(struct delivery *d, const struct quorum_env *env);
void delivery_drop(struct delivery *d);
/* Call this when the files were reopened, with the log from before. Does nothing unless their snapshot ends after that log. */
void delivery_keep_replaced(struct delivery *d, const struct entries *log, int64_t snapshot_offset);
/* Call this after the files were opened or reopened. `log` begins after the snapshot `image`, whose last entry has `epoch`. If the
 * snapshot is ahead of what was delivered, it replaces the broker's image. Takes over the reference to `image`. */
void delivery_resume(struct delivery *d, const struct entries *log, struct image *image, int32_t epoch);
/* Delivers the next committed entry, the one after `index`. Adds the number of bytes that it replayed to *replayed. */
enum err delivery_deliver_entry(struct delivery *d, const struct entry *e, size_t *replayed,
                                char why[REFUSAL_TEXT_MAX]);
/* Call this when this node has caught up with its leader. Gives the broker its first image, unless it has one. */
void delivery_caught_up(struct delivery *d, int32_t leader);
/* Reports the leader to the broker if it has changed. next_offset is the next record's offset if this node leads, else -1. */
void delivery_report_leader(struct delivery *d, int32_t leader, int32_t epoch, int64_t next_offset);
void delivery_stop_leading(struct delivery *d); /* for closing the files; doesn't notify the broker */

void delivery_await_entry(struct delivery *d, struct quorum_entry *e);
void delivery_end_entries(struct delivery *d, enum err err);
void delivery_await_confirm(struct delivery *d, struct quorum_confirm *c);
void delivery_end_confirms(struct delivery *d, int64_t last_round, enum err err);
