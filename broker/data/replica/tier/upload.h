/* Runs one "turn" of work for a tiered partition. The partition's leader uploads some segments to the bucket,
 * or trims expired records from the catalog, and then has the controller commit the result. A "run" is the
 * batches of one uploaded object, and the "catalog" is the object that lists the partition's runs. A turn
 * takes these steps:
 *
 * - Wait for the upload quota, get the controller's time, and read the current catalog.
 * - Either read batches and upload them as runs, one run after the other, or trim the catalog.
 * - Write the new catalog, and send AlterTier to the controller.
 *
 * If the bucket has lost an object, a turn "heals" instead. It uploads the records from the lost object up to
 * the end of the tiered records again, and replaces their runs (upload_draft.h).
 *
 * Loop:   the partition's serving loop. The callback `done` runs once, and never inside upload_start().
 * Memory: one object with records (a pack), and only during the turn.
 * Always: 1. A turn begins from the committed metadata, and only the controller's commit changes anything. So
 *            a turn may fail at any step.
 *         2. A turn reads the controller's clock before it writes, and its AlterTier is valid only for half
 *            of bucket.grace.ms from then.
 *         3. If a turn fails after uploading some runs, it still commits those runs. But a turn that heals
 *            commits all or nothing, because the end of the tiered records never falls. */
#pragma once
#include "broker/data/replica/export.h"
#include "broker/data/replica/tier/hole_reader.h"
#include "broker/data/replica/tier/upload_draft.h"
#include "broker/node/reports.h"

/* The state that a tiered partition keeps from one upload to the next, within one leader epoch. */
struct upload_task {
    struct partition_id id;
    int32_t leader_epoch;
    /* How many more small objects the topic's owner may upload for now (rule 5 of upload_rules.h). */
    int *small_packs;
    /* An offset whose object may be missing or damaged in the bucket. The partition's next upload checks that
     * object, and if necessary uploads the records again. -1 if there is no such offset. */
    int64_t suspect;
    /* True if the partition's last turn of work has removed expired records from tiered storage, or tried to.
     * The flag keeps a removal that fails again and again from blocking uploads. */
    bool has_trimmed;
    /* True if this partition has stopped the removal of unused objects from the bucket, because records are
     * missing between the tiered records and the log. */
    bool has_held_sweep;
    struct outcomes outcomes;
};

struct upload {
    /* The result: true if the controller has committed the change of the tiered records. */
    bool has_committed;
    /* True if this upload has replaced objects that are missing or damaged in the bucket, or tried to; it has
     * then done no other work. */
    bool heals;
    /* Why the upload has failed; empty if it hasn't failed, or if this broker no longer leads. */
    char why[BUCKET_WHY_MAX];

    /* ---- upload.c's own ---- */
    struct serving_loop *owner;
    struct pool_queue *queue;
    struct upload_task *task;
    void (*done)(struct upload *u);
    atomic_bool is_stopped;
    struct timer timer;
    /* The function to call when `timer` fires; NULL if the timer isn't set. */
    void (*after_timer)(struct upload *u);
    struct arena arena;
    struct tier_changes call;
    int64_t began_ns;
    int64_t suspect, healed_from;
    /* While missing or damaged objects are being replaced: the previous version of the object that lists the
     * tiered records (the catalog); zeroed if not known. */
    struct object_ref previous_catalog;
    struct tier_plan plan;
    /* The offsets that other replicas must supply, because this log lacks them; normally empty. */
    struct offset_range hole;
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
    enum err err; /* the result of `job` */
};

/* Returns true if this broker leads the partition, and the partition's topic is tiered and isn't being
 * restored. */
bool partition_leads_tier(const struct partition *p);
/* Returns the work that is due for the tiered partition, such as segments to upload or records to expire
 * (upload_rules.h). Don't call it while a job of the thread pool has the partition's log. */
struct tier_plan partition_plan_tier(const struct partition *p);
/* Returns true if the partition's only work is an upload that must wait, because the topic's owner has used
 * up its budget of small objects (upload_rules.h). */
bool upload_must_wait(const struct upload_task *task, const struct partition *p);

void upload_init(struct upload *u, struct serving_loop *owner, struct pool_queue *queue,
                 void (*done)(struct upload *u));
void upload_start(struct upload *u, struct upload_task *task);
/* Stops the uploads of `u` for good, and completes `call`. A running upload ends soon, though perhaps only
 * after `call` is completed. Any upload that is started later also ends soon. */
void upload_stop(struct upload *u, struct msg *call);
