/* Checks that the bucket still has some tiered records of a replica, and uploads lost packs again from the replica's log.
 *
 *     read the catalog, and up to 32 runs ─┬─────────────────────────────────────────────────────┬─► the next runs ─► done
 *                                          └► a pack is lost ─► rebuild it ─► put it back ───────┘
 *
 * An object is *lost* if it is missing, archived, cut short or damaged. A run's index lies at the end of its pack, so one small request for
 * the index shows all of these but damage among the records.
 *
 * A tiered pack has one run, and its bytes follow from the log. The catalog has the checksum of the run's index, and the index has those of
 * the records. So any replica may rebuild a pack, even one whose log is in doubt, and put the same bytes under the same name. That changes no
 * metadata, and also heals the restore points that name the pack. A lost page or catalog needs the leader (upload_draft.h).
 *
 * Loop:   the partition's. `done` runs once, and never inside copy_check_start().
 * Memory: one pack for each loop, because its checks rebuild one at a time. */
#pragma once
#include "broker/data/replica/export.h"
#include "bucket/format/pack.h"
#include "log/past.h"

/* What the checks of a loop share. */
struct copy_checks {
    struct serving_loop *owner;
    _Atomic uint32_t n_answers; /* of the bucket; it wraps around */
    struct list rebuilds;       /* the first one is under way */
};
void copy_checks_init(struct copy_checks *all, struct serving_loop *owner);

struct copy_check {
    /* Set by the caller, who zeroes the rest. */
    struct copy_checks *all;
    struct pool_queue *queue;
    struct partition_id id;
    struct object_ref catalog;
    struct offset_range offsets; /* if it is empty, only the catalog is read */
    bool reads_records;    /* and not only each run's index. It then ends at an object that stays lost */
    struct log_past *past; /* is filled from the catalog, which must end at past->end */
    void (*done)(struct copy_check *c);

    /* Results. */
    enum err err;             /* the check is incomplete: the bucket has failed, or the catalog is lost */
    struct offset_range lost; /* the offsets of the first object that stays lost; empty: there is none */
    enum err loss;            /* what the read of that object has returned */
    int64_t next_lost;        /* the first offset of the second such object; 0: there is none */
    char why[BUCKET_WHY_MAX]; /* for `lost`, or else for `err` */

    /* ---- copy_check.c's own ---- */
    atomic_bool is_canceled;
    struct bucket_call call;
    struct pool_job job;
    int64_t next; /* the runs before it are checked */
    int n_runs;   /* in this step */
    bool has_past;
    struct run run; /* the last one that was read */
    enum err run_err;
    struct list link;
    struct batch_export export;
    struct aborted_list aborted;
    enum err put_err;
};

void copy_check_start(struct copy_check *c);
void copy_check_cancel(struct copy_check *c); /* `done` runs soon */
