/* Checks that the bucket still has some tiered records of a replica, and uploads lost records again from the
 * replica's log.
 *
 * A "run" is the batches between two offsets, with their index, and a "pack" is the object that holds the
 * run. The partition's "catalog" lists the runs. An object is "lost" if it is missing, archived, cut short or
 * damaged.
 *
 * The check reads the catalog, and then the runs, up to 32 in a step. If a pack is lost, the check rebuilds
 * the pack and puts it back. A run's index lies at the end of its pack. So one small request for the index
 * reveals every kind of loss, except damage among the records.
 *
 * A tiered pack has one run, and the pack's bytes follow from the log. The catalog has the checksum of the
 * run's index, and the index has the checksums of the records. So any replica may rebuild a pack, even a
 * replica whose log is unverified, and put the same bytes under the same name. That changes no metadata, and
 * also heals the restore points that name the pack. Only the leader can replace a lost catalog, or a lost
 * page of a catalog (upload_draft.h).
 *
 * Loop:   the partition's serving loop. The callback `done` runs once, and never inside copy_check_start().
 * Memory: one pack for each loop, because a loop's checks rebuild one pack at a time. */
#pragma once
#include "broker/data/replica/export.h"
#include "bucket/format/pack.h"
#include "log/past.h"

/* The state that all checks of the bucket on one serving loop share. */
struct copy_checks {
    struct serving_loop *owner;
    _Atomic uint32_t n_answers; /* counts the bucket's responses; it wraps around */
    /* The checks that have to rebuild a missing or damaged object (a pack) from the log; the first check is
     * doing so now. */
    struct list rebuilds;
};
void copy_checks_init(struct copy_checks *all, struct serving_loop *owner);

struct copy_check {
    /* The caller sets the fields from `all` to `done`, and zeroes all other fields. */
    struct copy_checks *all;
    struct pool_queue *queue;
    struct partition_id id;
    struct object_ref catalog;
    /* The offsets to check. If the range is empty, only the catalog, the object that lists the tiered
     * records, is read. */
    struct offset_range offsets;
    /* If true, the check downloads the records, and not only the index at the end of each object. The check
     * then ends at the first object that is missing or damaged and can't be uploaded again. */
    bool reads_records;
    /* Gets the leader epochs and the producers' state (log/past.h) from the catalog, the object that lists
     * the partition's tiered records. The caller sets past->end to the offset at which the catalog must
     * end. */
    struct log_past *past;
    void (*done)(struct copy_check *c);

    /* Results. */
    /* Not E_OK if the check is incomplete, because the bucket has failed, or the object that lists the tiered
     * records (the catalog) is missing or damaged. */
    enum err err;
    /* The offsets of the first object that is missing or damaged in the bucket, and couldn't be uploaded
     * again; empty if there is none. */
    struct offset_range lost;
    enum err loss; /* the error from reading the missing or damaged object whose offsets are in `lost` */
    /* The first offset of the second missing or damaged object that couldn't be uploaded again; 0 if there is
     * none. */
    int64_t next_lost;
    /* A message about the missing or damaged object in `lost`, or else about `err`. */
    char why[BUCKET_WHY_MAX];

    /* ---- copy_check.c's own ---- */
    atomic_bool is_canceled;
    struct bucket_call call;
    struct pool_job job;
    int64_t next; /* the uploaded objects before this offset are checked */
    int n_runs;   /* how many uploaded objects (runs) this step has read */
    bool has_past;
    struct run run; /* the catalog's entry for the uploaded object that was read last */
    enum err run_err;
    struct list link;
    struct batch_export export;
    struct aborted_list aborted;
    enum err put_err;
};

void copy_check_start(struct copy_check *c);
void copy_check_cancel(struct copy_check *c); /* Cancels the check, so that `done` runs soon. */
