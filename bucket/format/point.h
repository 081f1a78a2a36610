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
 * partition had no leader.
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
 * and `catalog` lists them. Its records from `runs_from` to `end` are in the backup's own runs (pack.h),
 * which carry the id `series`. Those runs follow each other without a gap, and the first run may begin before
 * `runs_from`. Whenever the backup has to upload the partition from its start again (a new "base"), the
 * partition gets a new series id. */
struct point_partition {
    struct uuid topic;
    int32_t index;
    int64_t start, runs_from, end;
    struct object_ref catalog; /* "no object" if the partition isn't tiered; runs_from then equals `start` */
    uint64_t series;           /* a random id, which all runs of this partition carry */
    int64_t base_ms;           /* when the first upload of this series began */
    int64_t bytes;             /* about the bytes of the partition's runs */
    int32_t n_runs;
    /* batch_digest() of the last batch in the backup. The writer of the next point compares it with the log,
     * to see whether the log continues these records. */
    uint32_t last_digest;
    /* Only in a partial point: this partition has only what was uploaded earlier. So it may end too early, be
     * empty, or begin with records that were deleted since. */
    bool is_stale;
};

struct restore_point {
    struct object_id id;       /* its stamp has the time at which the partitions' offsets were chosen */
    struct object_id previous; /* the point that this point continues, which may have expired */
    struct slice cluster_id;
    /* The brokers' defaults for topic settings (config/topic_config.h). */
    struct slice topic_defaults;
    /* The value of backup.generation, for the writer of the next point. */
    int32_t generation;
    struct snapshot_parts snapshot;            /* the objects with the cluster's metadata */
    VECTOR(struct point_partition) partitions; /* sorted by topic id and index */
    /* The objects that list the partitions' runs, in no particular order. A page may still list runs that no
     * partition needs. The packs with those runs are kept too. */
    VECTOR(struct run_page) pages;
    /* The number of the first point in this point's lineage (see above), or 0 for the folder's first
     * lineage. */
    uint32_t lineage;
    /* Why the point is partial: a clause for the operator, in printable ASCII. Empty if the point is
     * complete. */
    struct slice partial_why;
    /* Only in a partial point: the newest complete point of the same lineage, or "no object" if there is
     * none. */
    struct object_id last_complete;
    struct receipt receipt; /* all zeros until point_read_receipt() has found the receipt */
};
static inline bool point_is_partial(const struct restore_point *point)
{
    return point->partial_why.len > 0;
}
/* Returns a new id for a restore point, whose number is one above that of `newest`. `newest` is NULL for the
 * first point. Points are ordered by number and not by time, because clocks jump. Two points may get the same
 * number. */
struct object_id point_id_after(struct io *io, struct object_stamp stamp, const struct object_id *newest);
static inline uint32_t point_number(const struct object_id *id)
{
    return (uint32_t)(id->random >> 32);
}

/* Uploads the restore point, and then its receipt. It fails if `deadline`, an io_clock() time, passes before
 * the receipt is written. After E_IO, try again with a new id.
 * If the id has the kind OBJECT_DRAFT, the object is a draft: it can't be restored, and any of its parts may
 * be missing. A draft expires when a point or another draft follows it. */
enum err point_write(struct bucket_call *c, const struct restore_point *point, int64_t deadline);
static inline struct object_id point_receipt(const struct object_id *point)
{
    return (struct object_id){OBJECT_RECEIPT, point->stamp, point->random};
}
enum err point_read(struct bucket_call *c, const struct object_id *id, struct arena *a,
                    struct restore_point *out);
struct point_partition *point_find_partition(const struct restore_point *point, struct uuid topic,
                                             int32_t index);

struct point_ids {
    VECTOR(struct object_id);
    /* The points that have no receipt, and so don't count. Only the sweeper looks at them. */
    VECTOR(struct object_id) unconfirmed;
    /* The newest receipt of any point or draft, even if the listing didn't show that point or draft. */
    struct object_id last_receipt;
};
/* Lists the restore points in the cluster's folder, the oldest first. */
enum err points_list(struct bucket_call *c, struct arena *a, struct point_ids *out);
enum err drafts_list(struct bucket_call *c, struct arena *a, struct point_ids *out);
int point_ids_compare(const void *a, const void *b); /* for qsort(); the order of points_list() */

/* ---- a point's runs (point_runs.c). A point may have 100 million runs, so a reader takes a few partitions
 * at a time ---- */

/* Reads the lists of runs of some partitions of a restore point. `chosen` has `n` indexes into
 * point->partitions, or is NULL for all partitions. (*out)[i] gets the runs of the partition chosen[i], in
 * the order of their offsets.
 * Call point_read_receipt() first. Without the receipt, all pages of the point are read. If a partition's
 * runs have a gap, the result is an error for which object_is_lost() is true, and *out has all runs that
 * could be read. */
enum err point_read_runs(struct bucket_call *c, const struct restore_point *point, const int *chosen, int n,
                         struct arena *a, struct runs **out);
enum { CHOSEN_RUNS_MAX = 1 << 25 };
bool point_runs_are_complete(const struct point_partition *p, const struct runs *runs);
/* Distributes the runs in `all`, which the caller has read itself, among the point's partitions. Returns an
 * array with one list for each of point->partitions. The lists may have gaps. The function reorders `all`,
 * and the result points into it. */
struct runs *point_assign_runs(const struct restore_point *point, struct runs all, struct arena *a);

/* Some chosen partitions of a restore point, for a reader that looks at each page of runs once, and keeps no
 * runs in memory. `chosen` and `n` are as for point_read_runs(). */
struct point_choice {
    const struct restore_point *point;
    const int *chosen;
    int n;
    VECTOR(const struct run_page *) pages; /* the pages that can list runs of the chosen partitions */
    struct map by_series;
};
void point_choice_init(struct point_choice *x, struct bucket_call *c, const struct restore_point *point,
                       const int *chosen, int n);
void point_choice_drop(struct point_choice *x);
const struct point_partition *point_choice_at(const struct point_choice *x, int i);
/* Returns the chosen partition that needs this run, or NULL. Any thread may call it. */
const struct point_partition *point_choice_find(const struct point_choice *x, const struct run *run);
