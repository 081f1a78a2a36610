/* An audit finds out whether the bucket still has all objects of a restore point, without downloading any
 * records. It reads the objects that say where the records are (pages and catalogs, see format/object.h), and
 * looks up each object with records (pack) in a listing of the bucket. The sweeper, the plan of a restore and
 * `weir backup verify --quick` all use it. An object that was moved to archive storage counts as missing.
 * Damage inside a pack isn't found.
 *
 * Loop:   these functions block (store/bucket.h), and use the threads of the bucket_call (store/jobs.h).
 * Memory: the filter with the listing, a few pages at a time, and 200 bytes for each partition. */
#pragma once
#include "bucket/audit/filter.h"
#include "bucket/format/point.h"

/* The range from a partition's first lost offset to its last lost offset. Some offsets between the two may be
 * intact. */
struct lost_offsets {
    int64_t first, end; /* equal if nothing is lost */
    /* One of the lost objects. It is "no object" if the offsets are lost because no readable page lists
     * them. */
    struct object_id object;
};
struct partition_losses {
    struct lost_offsets runs, tiered;
};

struct audit {
    struct partition_losses *partitions; /* one entry for each of point->partitions */
    int n_damaged;                       /* how many partitions have lost records */
    VECTOR(struct object_id) lost_pages; /* the lost ones among point->pages; not the pages of catalogs */
    bool is_snapshot_lost;
    char why[BUCKET_WHY_MAX]; /* a text that names one lost object; empty if none is lost */
};

static inline bool range_is_lost(const struct lost_offsets *r)
{
    return r->first < r->end;
}

enum { AUDIT_PROBES = 10 };
/* Lists the packs and snapshots in a cluster's folder into the filter `out`, with one request for every 1,000
 * objects. Choose the restore points to audit first, because the listing must be newer than those points.
 * Call object_filter_drop(out) even after an error. */
enum err audit_list_objects(struct bucket_call *c, struct object_filter *out);
/* Finds out which objects of the restore point are lost. `listed` has the objects that a listing of the
 * bucket has shown. If it is NULL, only the pages and catalogs are checked. `chosen` has `n` indexes into
 * point->partitions, or is NULL for all partitions. Lost objects are no error: they are reported in *out,
 * which is allocated from the arena. */
enum err audit_point(struct bucket_call *c, const struct object_filter *listed,
                     const struct restore_point *point, const int *chosen, int n, struct arena *a,
                     struct audit *out);
