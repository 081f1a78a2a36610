/* Tells the broker what has committed and who leads, and ends its requests that wait for either.
 *
 *  1. The broker hears nothing before this node has caught up with a leader. Until then, entries are replayed into an image here.
 *  2. When this node stops leading, the broker hears that before its submitted entries end.
 *  3. `done` of each submitted entry runs exactly once: when the entry is delivered, or with an error when leadership ends. */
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
    int32_t leader, epoch;      /* as the broker was told last; -1: none */
    bool leads;                 /* the broker was told that this node leads */
    int32_t leader_epoch;       /* the last epoch in which the broker was told of a leader; -1: none */
    struct msg *submitted;      /* the first struct quorum_entry that waits; NULL: none */
    struct list confirms;       /* struct quorum_confirm, which wait */

    /* ---- delivery.c's own ---- */
    struct msg **submitted_end;
    struct image *draft; /* until `loaded` */
};

void delivery_init(struct delivery *d, const struct quorum_env *env);
void delivery_drop(struct delivery *d);
/* The files were opened, perhaps again: `log` begins after the snapshot `image`, whose last entry is of `epoch`. If the snapshot has more
 * than was delivered, it replaces the broker's image. Takes over the reference. */
void delivery_resume(struct delivery *d, const struct entries *log, struct image *image, int32_t epoch);
/* Delivers the entry after `index`, which has committed. Adds to *replayed how many bytes had to be replayed for it. */
enum err delivery_next(struct delivery *d, const struct entry *e, size_t *replayed,
                       char why[REFUSAL_TEXT_MAX]);
/* This node has everything that its leader had committed: the broker gets its first image, unless it has one. */
void delivery_caught_up(struct delivery *d);
/* Tells the broker who leads, if that is news. next_offset: of the next record if this node leads, else -1. */
void delivery_report_leader(struct delivery *d, int32_t leader, int32_t epoch, int64_t next_offset);
void delivery_stop_leading(struct delivery *d); /* the files are closed; the broker isn't told */

void delivery_await_entry(struct delivery *d, struct quorum_entry *e);
void delivery_end_entries(struct delivery *d, enum err err);
void delivery_await_confirm(struct delivery *d, struct quorum_confirm *c);
void delivery_end_confirms(struct delivery *d, int64_t last_round, enum err err);
