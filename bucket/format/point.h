/* A restore point is the backup of a whole cluster at one moment: the metadata, and a range of offsets for
 * each partition. The choice of those offsets is called the "cut". The point's object is written after all
 * objects that it needs, and it needs no other point. Nothing refers to a point, so it carries its own
 * checksum.
 *
 * A "draft" has the same format, but only records the uploads for a point that isn't finished. A draft can't
 * be restored.
 *
 * A request to the bucket may take effect at any later time, even after the objects that the point needs were
 * removed. So a point or a draft counts only with its "receipt" (receipt.h): an object that the writer adds
 * once it knows that the point has arrived in time. A receipt that arrives late does no harm, because it
 * means nothing without its point.
 *
 * A point is either complete or partial. A complete point has all partitions as of one cut, and has each
 * transaction whole or not at all. A partial point has only what was available, for example while one
 * broker couldn't reach the bucket.
 *
 * A partial point is "nearly complete" if its only flaw is that partitions of users' topics couldn't commit:
 * they had no leader, or too few in-sync replicas. Those partitions are stale. All other partitions are as
 * in a complete point: of each transaction, they have all their records or none.
 * Complete and nearly complete points are "usable": a restore takes them without
 * being asked to.
 *
 * A "lineage" is the points that one history of the cluster has written. If the cluster is destroyed, and an
 * empty cluster gets the same id, the new cluster begins a new lineage in the same folder. The points'
 * numbers go on rising. So a lineage is a range of numbers, and is named by its first number.
 *
 * Memory: all parts of a point are allocated from the arena that the caller passes. */
#pragma once
#include "base/containers/map.h"
#include "bucket/format/receipt.h"
#include "bucket/format/snapshot.h"

/* One partition in a restore point. Its records from the offset `start` to `runs_from` are in tiered storage,
 * and the object `catalog` lists them. Its records from `runs_from` to `end` were uploaded by the backup
 * itself, as runs (ranges of batches, see pack.h) that carry the id `chain`. Those runs follow each other
 * without a gap, and the first run may begin before `runs_from`. Whenever the backup has to upload the
 * partition from its start again, the partition gets a new chain id. */
struct point_partition {
    struct uuid topic;
    int32_t index;
    int64_t start, runs_from, end;
    /* The object that lists the partition's tiered records. Its id.kind is 0 if the partition isn't tiered,
     * and `runs_from` then equals `start`. */
    struct object_ref catalog;
    /* A random id, which marks the uploaded ranges of batches (runs) as this partition's. */
    uint64_t chain;
    int64_t base_ms; /* when the backup last began to upload this partition from its start */
    int64_t bytes;   /* about how many bytes of the partition's batches the backup has uploaded */
    int32_t n_runs;
    /* batch_digest() of the last batch in the backup. The writer of the next point compares it with the log,
     * to see whether the log continues these records. */
    uint32_t last_digest;
    /* Only in a partial point: this partition has only what was uploaded earlier. So it may end too early, be
     * empty, or begin with records that were deleted since. */
    bool is_stale;
};

struct restore_point {
    struct object_id id;       /* id.stamp has the time at which the partitions' offsets were chosen */
    struct object_id previous; /* the earlier restore point that this point continues; it may have expired */
    struct slice cluster_id;
    /* The brokers' defaults for topic settings (config/topic_config.h). */
    struct slice topic_defaults;
    /* The value of backup.generation, for the writer of the next point. */
    int32_t generation;
    struct snapshot_parts snapshot;            /* the objects with the cluster's metadata */
    VECTOR(struct point_partition) partitions; /* sorted by topic id and index */
    /* The objects (pages) that list the runs, which are the uploaded ranges of batches. The pages are in no
     * particular order. A page may still list runs that no partition needs, and the objects with those
     * batches then stay in the bucket too. */
    VECTOR(struct run_page) pages;
    /* The number of the first restore point in this point's lineage, or 0 for the folder's first lineage. A
     * new lineage begins when a cluster starts again empty, with its old cluster id. */
    uint32_t lineage;
    /* Why the point is partial: a clause for the operator, in printable ASCII. Empty if the point is
     * complete, and NEARLY_COMPLETE_WHY if it is nearly complete. */
    struct slice partial_why;
    /* Only in a partial point: the newest better point from the same history of the cluster (lineage). A
     * nearly complete point names the last complete point, and any other partial point names the last usable
     * point. Its `kind` is 0 if there is none. */
    struct object_id last_complete;
    /* The small object that confirms and summarizes the point; zeroed until point_read_receipt() finds it. */
    struct receipt receipt;
};
static inline bool point_is_partial(const struct restore_point *point)
{
    return point->partial_why.len > 0;
}
/* This exact text is part of the format. weir 0.4.0 takes such a point for an ordinary partial one. */
#define NEARLY_COMPLETE_WHY "some partitions couldn't commit, and nothing else is missing"
static inline bool point_is_nearly_complete(const struct restore_point *point)
{
    return slice_eq(point->partial_why, SLICE(NEARLY_COMPLETE_WHY));
}
static inline bool point_is_usable(const struct restore_point *point)
{
    return !point_is_partial(point) || point_is_nearly_complete(point);
}
/* Returns a new id for a restore point, whose number is one above that of `newest`. `newest` is NULL for the
 * first point. Points are ordered by number and not by time, because clocks jump. Two points may get the same
 * number. */
struct object_id point_id_after(struct io *io, struct object_stamp stamp, const struct object_id *newest);
static inline uint32_t point_number(const struct object_id *id)
{
    return (uint32_t)(id->random >> 32);
}

/* Uploads the restore point, and then its receipt, the small object without which the point doesn't count.
 * The call fails if `deadline`, an io_clock() time, passes before the receipt is written. After E_IO, try
 * again with a new point->id.
 * If point->id has the kind OBJECT_DRAFT, the object is a draft, which only records unfinished uploads. A
 * draft can't be restored, and any of its parts may be missing. A draft expires when a point or another draft
 * follows it. */
enum err point_write(struct bucket_call *c, const struct restore_point *point, int64_t deadline);
static inline struct object_id point_receipt(const struct object_id *point)
{
    return (struct object_id){OBJECT_RECEIPT, point->stamp, point->random};
}
enum err point_read(struct bucket_call *c, const struct object_id *id, struct arena *a,
                    struct restore_point *out);
struct point_partition *point_find_partition(const struct restore_point *point, struct uuid topic,
                                             int32_t index);

/* The two points that don't expire while the backup is on. A restore takes `usable`. But a stale partition may
 * be empty there, as after a raise of backup.generation, and then only `complete` has its records. A `kind` is
 * 0 if there is no such point, or if it is unknown. */
struct last_points {
    struct object_id usable, complete;
};
/* Finds the last usable and the last complete point up to `newest`. A lost point is no error. */
enum err point_find_last(struct bucket_call *c, const struct restore_point *newest, struct last_points *out);

struct point_ids {
    VECTOR(struct object_id);
    /* The restore points that don't count, because they lack the object that confirms their upload (the
     * receipt). Only the bucket's garbage collection looks at these points. */
    VECTOR(struct object_id) unconfirmed;
    /* The newest receipt (the object that confirms an upload) of any restore point or draft, even if the
     * listing didn't show that point or draft itself. */
    struct object_id last_receipt;
};
/* Lists the restore points in the cluster's folder, the oldest first. */
enum err points_list(struct bucket_call *c, struct arena *a, struct point_ids *out);
enum err drafts_list(struct bucket_call *c, struct arena *a, struct point_ids *out);
/* A qsort() comparison of two ids of restore points, which puts the older point first. */
int point_ids_compare(const void *a, const void *b);

/* ---- a point's runs (point_runs.c). A point may have 100 million runs, so a reader takes a few partitions
 * at a time ---- */

/* Finds out where the records of some partitions of a restore point are stored: it downloads the descriptions
 * of their runs (uploaded ranges of batches). `chosen` has `n` indexes into point->partitions, or is NULL for
 * all partitions. (*out)[i] gets the runs of the partition chosen[i], in the order of their offsets.
 * Call point_read_receipt() first, so that only the lists that concern those partitions are downloaded. If a
 * partition's runs have a gap, the result is an error for which object_is_lost() is true, and *out has all
 * runs that could be read. */
enum err point_read_runs(struct bucket_call *c, const struct restore_point *point, const int *chosen, int n,
                         struct arena *a, struct runs **out);
enum { CHOSEN_RUNS_MAX = 1 << 25 };
bool point_runs_are_complete(const struct point_partition *p, const struct runs *runs);
/* Sorts runs (descriptions of uploaded batches) by the partition that they belong to. `all` has the runs,
 * which the caller has already downloaded. Returns an array with one list of runs for each of
 * point->partitions. A list may have gaps in its offsets. The function reorders `all`, and the result points
 * into `all`. */
struct runs *point_assign_runs(const struct restore_point *point, struct runs all, struct arena *a);

/* A selection of partitions from a restore point. A "run" is an uploaded range of batches, and a "page" is an
 * object that lists runs. The selection tells which pages to download, and which selected partition a run
 * belongs to. So a reader can go through the pages once, without keeping the runs in memory. `chosen` has `n`
 * indexes into point->partitions, or is NULL to select all partitions. */
struct point_choice {
    const struct restore_point *point;
    const int *chosen;
    int n;
    /* Those of point->pages that can list uploaded batches of the selected partitions. */
    VECTOR(const struct run_page *) pages;
    struct map by_chain;
};
void point_choice_init(struct point_choice *x, struct bucket_call *c, const struct restore_point *point,
                       const int *chosen, int n);
void point_choice_drop(struct point_choice *x);
const struct point_partition *point_choice_at(const struct point_choice *x, int i);
/* Returns the selected partition that needs this run (an uploaded range of batches), or NULL if none of the
 * selected partitions does. Any thread may call it. */
const struct point_partition *point_choice_find(const struct point_choice *x, const struct run *run);
