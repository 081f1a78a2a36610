/* An audit finds out whether the bucket still has all objects of a restore point, without downloading any records. It reads the point's
 * pages and catalogs, and looks up each pack in a list of the bucket. The sweeper, the plan of a restore and `weir backup verify --quick`
 * all ask this question. An archived object counts as missing. Damage inside a pack isn't found.
 *
 * Loop:   these functions wait (store/bucket.h), and use the call's threads (store/jobs.h).
 * Memory: the filter, a few pages at a time, and 200 bytes for each partition. */
#pragma once
#include "bucket/audit/filter.h"
#include "bucket/format/point.h"

/* The offsets from the first to the last one that is lost. Some offsets between them may be intact. */
struct lost_offsets {
    int64_t first, end;      /* equal: nothing is lost */
    struct object_id object; /* one of the objects concerned; no object: no readable page lists the offsets */
};
struct partition_losses {
    struct lost_offsets runs, tiered;
};

struct audit {
    struct partition_losses *partitions; /* beside point->partitions */
    int n_damaged;                       /* partitions with a loss */
    VECTOR(struct object_id) lost_pages; /* of the point itself */
    bool is_snapshot_lost;
    char why[BUCKET_WHY_MAX]; /* names one lost object; empty: none is lost */
};

static inline bool range_is_lost(const struct lost_offsets *r)
{
    return r->first < r->end;
}

enum { AUDIT_PROBES = 10 };
/* Lists the packs and snapshots of a folder, with one request for each 1,000 of them. Choose the points first: the list must be newer
 * than they are. Drop the filter also after an error. */
enum err audit_list_objects(struct bucket_call *c, struct object_filter *out);
/* `listed` has the objects that a list has shown; NULL: only the pages and catalogs are checked. `chosen` is as for point_read_runs().
 * Losses are no error. The result is in the arena. */
enum err audit_point(struct bucket_call *c, const struct object_filter *listed,
                     const struct restore_point *point, const int *chosen, int n, struct arena *a,
                     struct audit *out);
