/* A restore point is a whole cluster at one moment. It is written after all objects that it needs, and needs no other point.
 * Nothing refers to it, so it has its own checksum.
 *
 * A request may take effect at any later time, when those objects are gone. So a point or a draft counts only with its receipt: an object
 * that the writer adds once it knows that the point has arrived in time. Without the point, a late receipt means nothing.
 *
 * A point is complete, or else partial. A complete point has all partitions as of one cut, and each transaction whole or not at all. A
 * partial point has what could be had, for example while one partition had no leader.
 *
 * A lineage is the points that one history of the cluster has written. If the cluster burns down, and an empty one gets the same id, that
 * one begins a new lineage in the same folder. The numbers go on rising, so a lineage is a range of numbers, and is named by the first.
 *
 * Memory: all parts of a point are in the arena that is passed along. */
#pragma once
#include "base/containers/map.h"
#include "bucket/format/receipt.h"
#include "bucket/format/snapshot.h"

/* Its records are those of the catalog from `start` to `runs_from`, and then those of the runs of its series up to `end`. These follow
 * each other without a gap, and the first may begin earlier. A new base begins a new series. */
struct point_partition {
    struct uuid topic;
    int32_t index;
    int64_t start, runs_from, end;
    struct object_ref catalog; /* no object: it isn't tiered, and runs_from is `start` */
    uint64_t series;           /* random */
    int64_t base_ms;           /* when the series began */
    int64_t bytes;             /* about those of its runs */
    int32_t n_runs;
    uint32_t last_digest; /* batch_digest(); it tells the next point whether the log continues the series */
    /* Only in a partial point. It has what was uploaded earlier: it may end too early, be empty, or begin with deleted records. */
    bool is_stale;
};

struct restore_point {
    struct object_id id;       /* its stamp is that of the cut */
    struct object_id previous; /* the point that it continues, which may have expired */
    struct slice cluster_id;
    struct slice topic_defaults;               /* config/topic_config.h */
    int32_t generation;                        /* for the writer of the next point */
    struct snapshot_parts snapshot;            /* of the metadata */
    VECTOR(struct point_partition) partitions; /* by topic id and index */
    /* In no order. They may still list runs that no partition needs; the packs of those are kept too. */
    VECTOR(struct run_page) pages;
    uint32_t lineage;         /* 0: the first one in its folder */
    struct slice partial_why; /* a clause for the operator, in printable ASCII; empty: it is complete */
    /* Of a partial point: the newest complete point of its lineage. No object: there is none. */
    struct object_id last_complete;
    struct receipt receipt; /* zeros, until point_read_receipt() has found one */
};
static inline bool point_is_partial(const struct restore_point *point)
{
    return point->partial_why.len > 0;
}
/* Points are numbered, because clocks jump. Two may get the same number. `newest` may be NULL. */
struct object_id point_id_after(struct io *io, struct object_stamp stamp, const struct object_id *newest);
static inline uint32_t point_number(const struct object_id *id)
{
    return (uint32_t)(id->random >> 32);
}

/* With an id of the kind OBJECT_DRAFT it can't be restored, and any part may be missing. A draft expires when a point or
 * another draft follows it. `deadline` is by io_clock(). E_IO: try again, but with a new id. */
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
    VECTOR(struct object_id) unconfirmed; /* these have no receipt, and concern only the sweeper */
    struct object_id last_receipt;        /* the newest, of a point or a draft, even if that wasn't listed */
};
enum err points_list(struct bucket_call *c, struct arena *a, struct point_ids *out); /* the oldest first */
enum err drafts_list(struct bucket_call *c, struct arena *a, struct point_ids *out);
int point_ids_compare(const void *a, const void *b); /* the order of points_list() */

/* ---- the runs (point_runs.c). A point may have 100 million, so a reader takes a few partitions at a time ---- */

/* Returns the runs of some partitions in their order, as an array beside `chosen`. That has `n` indexes into point->partitions; NULL
 * chooses all. Call point_read_receipt() first, or all pages are read. If a partition's runs have a gap, object_is_lost() holds for the
 * error, and *out has all runs that could be read. */
enum err point_read_runs(struct bucket_call *c, const struct restore_point *point, const int *chosen, int n,
                         struct arena *a, struct runs **out);
enum { CHOSEN_RUNS_MAX = 1 << 25 };
bool point_runs_are_complete(const struct point_partition *p, const struct runs *runs);
/* For runs that the caller has read, with their gaps. It reorders `all`, and the result points into it. */
struct runs *point_assign_runs(const struct restore_point *point, struct runs all, struct arena *a);

/* Those partitions, for a reader that looks at each page once and keeps no runs. */
struct point_choice {
    const struct restore_point *point;
    const int *chosen;
    int n;
    VECTOR(const struct run_page *) pages; /* that can list their runs */
    struct map by_series;
};
void point_choice_init(struct point_choice *x, struct bucket_call *c, const struct restore_point *point,
                       const int *chosen, int n);
void point_choice_drop(struct point_choice *x);
const struct point_partition *point_choice_at(const struct point_choice *x, int i);
/* Returns the chosen partition that needs this run, or NULL. Any thread may call it. */
const struct point_partition *point_choice_find(const struct point_choice *x, const struct run *run);
