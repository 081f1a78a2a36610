/* A restore point is a whole cluster at one moment. It is written after all objects that it needs, and needs no other point.
 * Nothing refers to it, so it has its own checksum.
 *
 * A request may take effect at any later time, when those objects are gone. So a point or a draft counts only with its receipt: an object
 * that the writer adds once it knows that the point has arrived in time. Without the point, a late receipt means nothing.
 *
 * Memory: all parts of a point are in the arena that is passed along. */
#pragma once
#include "bucket/format/catalog.h"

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
};

struct restore_point {
    struct object_id id;       /* its stamp is that of the cut */
    struct object_id previous; /* the point that it continues, which may have expired */
    struct slice cluster_id;
    struct slice topic_defaults;               /* config/topic_config.h */
    int32_t generation;                        /* for the writer of the next point */
    struct object_ref snapshot;                /* of the metadata (metadata/snapshot.h) */
    VECTOR(struct point_partition) partitions; /* by topic id and index */
    /* In no order. They may still list runs that no partition needs; the packs of those are kept too. */
    VECTOR(struct run_page) pages;
};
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
};
enum err points_list(struct bucket_call *c, struct arena *a, struct point_ids *out); /* the oldest first */
enum err drafts_list(struct bucket_call *c, struct arena *a, struct point_ids *out);
int point_ids_compare(const void *a, const void *b); /* the order of points_list() */

/* Returns the runs of each partition in their order, as an array beside point->partitions. E_CORRUPT_MESSAGE also if they have a gap. */
enum err point_read_runs(struct bucket_call *c, const struct restore_point *point, struct arena *a,
                         struct runs **out);
/* The same for runs that the caller has read, with their gaps. It reorders `all`, and the result points into it. */
struct runs *point_assign_runs(const struct restore_point *point, struct runs all, struct arena *a);
enum { POINT_RUNS_MAX = 1 << 25 }; /* in all its pages */
