/* One turn of a tiered partition: its leader uploads some segments, or trims the catalog, and has the controller commit the result.
 *
 *     the quota ─► the controller's time ─► the catalog ─┬► read ────────────► upload a run ─┬► write the catalog ─► AlterTier
 *                                                        │   ▲─────────┴─────────────────────┤
 *                                                        └► trim ────────────────────────────┘
 *
 * A turn that *heals* uploads the records from a lost object up to the tier's end again, and replaces their runs (upload_draft.h).
 *
 * Loop:   the partition's. `done` runs once, and never inside upload_start().
 * Memory: one pack, and only during the turn.
 * Always: 1. A turn begins from the committed metadata, and only the controller's commit changes anything. So it may fail at any step.
 *         2. It reads the controller's clock before it writes, and its AlterTier counts only for half of bucket.grace.ms from then.
 *         3. If it fails after some runs, it still commits those. But a turn that heals commits all or nothing, because the end never falls. */
#pragma once
#include "broker/data/replica/export.h"
#include "broker/data/replica/tier/hole_reader.h"
#include "broker/data/replica/tier/upload_draft.h"
#include "broker/node/reports.h"

/* What a partition keeps from turn to turn, within one leader epoch. */
struct upload_task {
    struct partition_id id;
    int32_t leader_epoch;
    int *small_packs;    /* what is left of its user's budget (upload_rules.h) */
    int64_t suspect;     /* the next turn heals, if the object with this offset is lost; -1: none */
    bool has_trimmed;    /* or tried to, in its last turn. So a trim that fails doesn't block uploads */
    bool has_held_sweep; /* because of a hole */
    struct outcomes outcomes;
};

struct upload {
    /* The result. */
    bool has_committed;
    bool heals;               /* or tried to; the turn has done no other work */
    char why[BUCKET_WHY_MAX]; /* it has failed; empty: it hasn't, or no longer leads */

    /* ---- upload.c's own ---- */
    struct serving_loop *owner;
    struct pool_queue *queue;
    struct upload_task *task;
    void (*done)(struct upload *u);
    atomic_bool is_stopped;
    struct timer timer;
    void (*after_timer)(struct upload *u); /* NULL: it isn't set */
    struct arena arena;
    struct tier_changes call;
    int64_t began_ns;
    int64_t suspect, healed_from;
    struct object_ref previous_catalog; /* of a turn that heals; zeroed: not known */
    struct tier_plan plan;
    struct offset_range hole; /* other replicas supply these offsets; empty as a rule */
    struct log_config settings;
    uint32_t log_changes;
    bool has_draft, has_runs, seeks_markers;
    struct tier_draft draft;
    size_t run_bytes, run_bytes_max, turn_bytes;
    struct bytes step; /* the batches that `reader` has fetched */
    struct batch_export export;
    struct hole_reader reader;
    struct pool_job job;
    struct bucket_call bucket;
    enum err err; /* of `job` */
};

/* Returns false unless this broker leads the partition, and its topic is tiered and isn't being restored. */
bool partition_leads_tier(const struct partition *p);
struct tier_plan partition_plan_tier(const struct partition *p); /* its log must not be lent */
/* True if all its work is an upload for which its user's budget is too small. */
bool upload_must_wait(const struct upload_task *task, const struct partition *p);

void upload_init(struct upload *u, struct serving_loop *owner, struct pool_queue *queue,
                 void (*done)(struct upload *u));
void upload_start(struct upload *u, struct upload_task *task);
/* A turn ends soon, but perhaps after `call` is returned. So does a later one. */
void upload_stop(struct upload *u, struct msg *call);
