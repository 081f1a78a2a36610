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

/* The offsets of one partition whose objects are lost (missing or damaged) in the bucket, as one range from
 * the first lost offset to the last. Some offsets within the range may be intact. */
struct lost_offsets {
    int64_t first, end; /* `end` is exclusive; the two are equal if no offset is lost */
    /* One of the missing or damaged objects that had these offsets. Its `kind` is 0 if the offsets are lost
     * because no readable page (an object that says where batches are stored) lists them. */
    struct object_id object;
};
struct partition_losses {
    struct lost_offsets runs, tiered;
};

struct audit {
    struct partition_losses *partitions; /* one entry for each of point->partitions */
    /* How many partitions have records that are missing or damaged in the bucket. */
    int n_damaged;
    /* The ids of the restore point's own pages (point->pages) that are missing or damaged. A page is an
     * object that says where uploaded batches are stored. The pages of tiered storage are never in this
     * list. */
    VECTOR(struct object_id) lost_pages;
    bool is_snapshot_lost;
    char why[BUCKET_WHY_MAX]; /* a message that names one missing or damaged object; empty if there is none */
};

static inline bool range_is_lost(const struct lost_offsets *r)
{
    return r->first < r->end;
}

enum { AUDIT_PROBES = 10 };
/* Lists the objects with records (packs) and the metadata snapshots in a cluster's folder, and adds them to
 * the Bloom filter `out`. That takes one request for every 1,000 objects. Choose the restore points to audit
 * before this call, because the listing must be newer than those points. Call object_filter_drop(out) even
 * after an error. */
enum err audit_list_objects(struct bucket_call *c, struct object_filter *out);
/* Finds out which objects of the restore point are lost (missing or damaged), and reports them in *out, which
 * is allocated from the arena. Lost objects are no error. `listed` is the result of audit_list_objects(). If
 * `listed` is NULL, only the objects that say where the records are (pages and catalogs) are checked.
 * `chosen` selects the partitions to check: it has `n` indexes into point->partitions, or is NULL for all
 * partitions. */
enum err audit_point(struct bucket_call *c, const struct object_filter *listed,
                     const struct restore_point *point, const int *chosen, int n, struct arena *a,
                     struct audit *out);
