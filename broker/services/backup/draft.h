/* The next restore point, as far as it is uploaded: a series for each partition, and the pages that list their runs. It is published as a
 * point after a cut. Without one it is published as a draft, which can't be restored, but keeps its objects and survives a restart.
 *
 * Loop:   a thread of the pool, because functions with a bucket_call wait.
 * Memory: an entry for each partition, the runs since the last publication, and a few pages at a time (pages.h).
 * Always: 1. `pages` and `new_runs` have all runs of all series
 *         2. all that it refers to is referred to by `base`, or was written after draft_open()
 *         3. no series, page or snapshot is continued that an audit has found damaged before draft_open() */
#pragma once
#include "broker/node/bucket_health.h"
#include "broker/services/backup/cut.h"
#include "broker/services/backup/series.h"
#include "bucket/sweep/damage.h"

struct draft_entry {
    struct series series;
    struct series *renewal; /* a new base that will replace it; NULL: none */
    int64_t lost_tier_end;  /* the bucket has lost tiered records below this offset; 0: none */
    /* From the image. */
    int32_t leader, leader_epoch;
    uint8_t step;       /* enum cut_step */
    uint8_t lifetime;   /* enum lifetime */
    bool keeps_records; /* backup.enable */
    /* For attempt.c. */
    bool may_copy;   /* it was marked, and nothing has failed since */
    bool is_cut;     /* its goal is that of the cut, with its records */
    bool has_failed; /* in this attempt, which then has no complete point */
};

struct draft {
    struct heap *heap;
    struct series_source source;
    int n_page_failures; /* publications in a row that have met a lost page; after a few, draft_open() looks for all of them */
    struct object_id base; /* the last point or draft that was read or written; no object: none */
    struct object_id newest, newest_point; /* that are known to be in the bucket */
    int32_t generation;
    VECTOR(struct draft_entry) entries; /* by topic id and index */
    VECTOR(struct run_page) pages;      /* the first one is cleaned next */
    struct runs new_runs;
    struct snapshot_parts snapshot;
    uint64_t snapshot_hash;
    VECTOR(struct lost_tier) lost_tiers; /* by the last audit; draft_follow_image() tells the entries */
    /* What each point hands on to the next. */
    uint32_t lineage;
    bool has_foreign_disks;         /* the newest point has (bucket/format/receipt.h) */
    struct object_id last_complete; /* no object: the lineage has no complete point */
    bool is_broken;                 /* that point has lost objects, or may have */
    struct topic_names names;
    int64_t renewal_credit; /* series.h */
};

/* Makes sure that its base still exists, or else continues the newest point or draft that can be read. Begins anew if that has another
 * backup.generation. Then it gives up what the sweeper has found damaged. A draft that is zeroed but for its heap is closed. */
enum err draft_open(struct draft *d, struct bucket_call *c, int32_t generation, const struct image *image,
                    struct object_stamp now);
void draft_close(struct draft *d); /* forgets what isn't published, and frees all memory */
/* Of an open draft. `image` tells whether the points in the bucket are this cluster's at all. */
struct complete_point draft_complete_point(const struct draft *d, const struct image *image);

/* Adds an empty entry for each new partition that a cut covers, and removes the entries of partitions that it no longer covers. */
void draft_follow_image(struct draft *d, const struct published *p);
struct draft_entry *draft_find(const struct draft *d, struct uuid topic, int32_t index); /* or NULL */
void draft_drop_renewal(struct draft *d, struct draft_entry *e);
bool draft_entry_lacks_tiered_records(const struct draft_entry *e, const struct image *image);
/* True if a point with this image would lack some of the partition's records, and so must be partial. */
bool draft_entry_is_stale(const struct draft_entry *e, const struct image *image);

struct publication {
    enum object_kind kind;   /* OBJECT_POINT or OBJECT_DRAFT */
    const char *partial_why; /* of a point; empty: it is complete */
    struct object_stamp stamp;
    const char *cluster_id;
    /* For a point it must have been confirmed after draft_open(). If the newest point doesn't fit it then, a new lineage begins. */
    const struct published *metadata;
    int64_t deadline; /* io_clock(): after it, the sweeper may be about to remove what the draft refers to */
};
/* An error closes the draft. */
enum err draft_publish(struct draft *d, struct bucket_call *c, const struct publication *p);
