/* The next restore point, as far as it is uploaded. This "draft" has a series of uploaded runs for each
 * partition (series.h), and the pages, which are the objects that list those runs.
 *
 * After a successful cut (cut.h), the draft is published as a restore point. Without a cut, it is published
 * as an object of the kind OBJECT_DRAFT. Such an object can't be restored, but it keeps the sweeper from
 * removing the uploads, and lets them survive a restart.
 *
 * Loop:   a thread of the pool, because the functions that take a bucket_call block.
 * Memory: an entry for each partition, the runs since the last publication, and a few pages at a time
 *         (pages.h).
 * Always:
 * 1. `pages` and `new_runs` together have all runs of all series.
 * 2. Every object that the draft refers to is also referred to by `base`, or was written after draft_open().
 * 3. The draft continues no series, page or snapshot that an audit has found damaged before draft_open(). */
#pragma once
#include "broker/node/bucket_health.h"
#include "broker/services/backup/cut.h"
#include "broker/services/backup/series.h"
#include "bucket/sweep/damage.h"

struct draft_entry {
    struct series series;
    /* A new upload of the whole partition, which will replace `series` once it has caught up. NULL if there
     * is none. */
    struct series *renewal;
    /* The bucket has lost tiered records of the partition below this offset. 0 if it has lost none. */
    int64_t lost_tier_end;
    /* From the cluster's metadata. */
    int32_t leader, leader_epoch;
    uint8_t step;       /* enum cut_step */
    uint8_t lifetime;   /* enum lifetime */
    bool keeps_records; /* backup.enable */
    /* For attempt.c. */
    bool may_copy;   /* the leader has reported the partition's offsets, and nothing has failed since */
    bool is_cut;     /* series.goal has the offsets of the cut, and the point needs this partition */
    bool has_failed; /* the partition has failed in this attempt, so the point can't be complete */
};

struct draft {
    struct heap *heap;
    struct series_source source;
    /* How many publications in a row have failed on a lost page. After a few, draft_open() searches for all
     * lost pages. */
    int n_page_failures;
    /* The last point or draft that was read or written, which this draft continues. "No object" if there is
     * none. */
    struct object_id base;
    /* The newest point or draft, and the newest point, that are known to be in the bucket. */
    struct object_id newest, newest_point;
    int32_t generation;
    VECTOR(struct draft_entry) entries; /* sorted by topic id and partition index */
    /* The first page is the next to be checked for unneeded runs (pages.h). */
    VECTOR(struct run_page) pages;
    struct runs new_runs;
    struct snapshot_parts snapshot;
    uint64_t snapshot_hash;
    /* The partitions that have lost tiered records, by the last audit. draft_follow_image() copies this to
     * the entries. */
    VECTOR(struct lost_tier) lost_tiers;
    /* What each restore point hands on to the next point. */
    uint32_t lineage;
    /* The newest point was written by a cluster that has no log directory in common with this cluster
     * (bucket/format/receipt.h). */
    bool has_foreign_disks;
    struct object_id last_complete; /* "no object" if the lineage has no complete point yet */
    bool is_broken;                 /* `last_complete` has lost objects, or may have */
    struct topic_names names;
    int64_t renewal_credit; /* see renewal_credit_after() in series.h */
};

/* Prepares the draft for an attempt to write a restore point. If the point or draft that it continues
 * (d->base) is still in the bucket, the draft is kept. Otherwise it is loaded from the newest point or draft
 * that can be read. If that has another backup.generation, the draft starts empty. Finally, it drops whatever
 * the sweeper has found damaged, so that this gets uploaded again.
 * For the first call, pass a closed draft: one that is zeroed, except for its `heap`. */
enum err draft_open(struct draft *d, struct bucket_call *c, int32_t generation, const struct image *image,
                    struct object_stamp now);
void draft_close(struct draft *d); /* forgets the uploads that aren't published, and frees all memory */
/* Returns what an open draft knows about the last complete restore point. The metadata `image` tells whether
 * the points in the bucket belong to this cluster's history at all. */
struct complete_point draft_complete_point(const struct draft *d, const struct image *image);

/* Brings the draft's entries in line with the metadata `p`. It adds an empty entry for each new partition,
 * and removes the entries of partitions that were deleted or are being restored. */
void draft_follow_image(struct draft *d, const struct published *p);
/* Returns the partition's entry, or NULL if the draft has none. */
struct draft_entry *draft_find(const struct draft *d, struct uuid topic, int32_t index);
void draft_drop_renewal(struct draft *d, struct draft_entry *e);
bool draft_entry_lacks_tiered_records(const struct draft_entry *e, const struct image *image);
/* True if a restore point with the metadata `image` would lack some of the partition's records, and so would
 * have to be partial. */
bool draft_entry_is_stale(const struct draft_entry *e, const struct image *image);

struct publication {
    enum object_kind kind;   /* OBJECT_POINT or OBJECT_DRAFT */
    const char *partial_why; /* why the point is partial; empty for a complete point */
    struct object_stamp stamp;
    const char *cluster_id;
    /* The metadata to store. For a point, the controller must have confirmed it as current after
     * draft_open(). If the newest point in the bucket doesn't fit this metadata's history, a new lineage
     * begins (bucket/format/point.h). */
    const struct published *metadata;
    /* The io_clock() time by which the publication must be done. Later, the sweeper may be about to remove
     * objects that the draft refers to. */
    int64_t deadline;
};
/* Writes the draft to the bucket, as a restore point or as a draft object, as p->kind says. After an error,
 * the draft is closed, as by draft_close(). */
enum err draft_publish(struct draft *d, struct bucket_call *c, const struct publication *p);
