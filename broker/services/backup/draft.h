/* The next restore point, as far as it is uploaded. This "draft" has a chain of uploaded runs for each
 * partition (chain.h), and the pages, which are the objects that list those runs.
 *
 * After a successful cut (cut.h), the draft is published as a restore point. Without a cut, it is published
 * as an object of the kind OBJECT_DRAFT. Such an object can't be restored, but it keeps the sweeper from
 * removing the uploads, and lets them survive a restart.
 *
 * Loop:   a thread of the pool, because the functions that take a bucket_call block.
 * Memory: an entry for each partition, the runs since the last publication, and a few pages at a time
 *         (pages.h).
 * Always:
 * 1. `pages` and `new_runs` together have all runs of all chains.
 * 2. Every object that the draft refers to is also referred to by `base`, or was written after draft_open().
 * 3. The draft continues no chain, page or snapshot that an audit has found damaged before draft_open(). */
#pragma once
#include "broker/node/bucket_health.h"
#include "broker/services/backup/chain.h"
#include "broker/services/backup/cut.h"
#include "bucket/sweep/damage.h"

struct draft_entry {
    struct chain chain;
    /* A new upload of the whole partition, which will replace `chain` once it has caught up. NULL if there
     * is none. */
    struct chain *renewal;
    /* Some of the partition's tiered records below this offset are missing or damaged in the bucket. 0 if
     * none are. */
    int64_t lost_tier_end;
    /* The fields from here to `keeps_records` are copied from the cluster's metadata. */
    int32_t leader, leader_epoch;
    uint8_t step;       /* the enum cut_step in which the leader reports this partition's offsets */
    uint8_t lifetime;   /* how long the topic keeps its records, as an enum lifetime (chain.h) */
    bool can_commit;    /* the partition has a leader, and isn't below min.insync.replicas */
    bool keeps_records; /* the topic's setting backup.enable */
    /* The partition's progress in the current attempt to write a restore point (attempt.c). */
    bool may_copy; /* the leader has reported the partition's offsets, and nothing has failed since */
    /* The restore point needs this partition, and chain.goal has the offsets chosen for that point. */
    bool is_cut;
    bool has_failed; /* the partition has failed in this attempt, so the point can't be complete */
    /* The partition belongs to a user's topic, and has failed while it couldn't commit. The point
     * can still be nearly complete (bucket/format/point.h). */
    bool is_skipped;
};

struct draft {
    struct heap *heap;
    struct chain_source source;
    /* How many calls of draft_publish() in a row have failed because a page (an object that lists uploaded
     * batches) was missing or damaged. After a few such failures, draft_open() searches for all such
     * pages. */
    int n_page_failures;
    /* The restore point or draft object that was last read from the bucket or written there, and that this
     * draft continues. Its `kind` is 0 if there is none. */
    struct object_id base;
    /* Of the objects that are known to be in the bucket: the newest that is either a restore point or a draft
     * (`newest`), and the newest restore point (`newest_point`). */
    struct object_id newest, newest_point;
    int32_t generation;
    VECTOR(struct draft_entry) entries; /* sorted by topic id and partition index */
    /* The objects that list the uploaded runs (ranges of batches). The first page in this vector is the next
     * to be checked for runs that no partition needs any more (pages.h). */
    VECTOR(struct run_page) pages;
    struct runs new_runs;
    struct snapshot_parts snapshot;
    uint64_t snapshot_hash;
    /* The partitions in which the last check of the bucket has found tiered records missing.
     * draft_follow_image() copies this list into draft_entry.lost_tier_end. */
    VECTOR(struct lost_tier) lost_tiers;
    /* The fields from here on are the state that each restore point hands on to the next point. */
    uint32_t lineage;
    /* The newest restore point in the bucket was written by a cluster that has no log directory in common
     * with this cluster, and so is probably another cluster with the same id (bucket/format/receipt.h). */
    bool has_foreign_disks;
    struct last_points last; /* of this cluster's history */
    /* Objects of the restore point last.usable are missing or damaged, or may be. Or that point lacks a stale partition's records,
     * because the bucket has lost them. */
    bool is_broken;
    struct topic_names names;
    /* Bytes that may be uploaded again only to save space; see renewal_credit_after(). */
    int64_t renewal_credit;
};

/* Prepares the draft (the uploads for the next restore point) for an attempt to write that point. If d->base,
 * the object that the draft continues, is still in the bucket, the draft in memory is kept. Otherwise the
 * draft is loaded from the newest readable restore point or draft in the bucket. If that object was written
 * with another backup.generation, the draft starts empty. Finally, the draft forgets the uploads that the
 * sweeper or `weir backup verify` has found damaged, so that they are uploaded again.
 * For the first call, pass a closed draft: one that is zeroed, except for its `heap`. */
enum err draft_open(struct draft *d, struct bucket_call *c, int32_t generation, const struct image *image,
                    struct object_stamp now);
void draft_close(struct draft *d); /* forgets the uploads that aren't published, and frees all memory */
/* Returns the number, the time and the state of the last usable restore point, as the open draft knows
 * them. The state is POINT_UNKNOWN if there is no such point, or if the metadata `image` shows that the
 * points in the bucket don't belong to this cluster's history. */
struct complete_point draft_complete_point(const struct draft *d, const struct image *image);

/* Brings the draft's entries in line with the metadata `p`. It adds an empty entry for each new partition,
 * and removes the entries of partitions that were deleted or are being restored. */
void draft_follow_image(struct draft *d, const struct published *p);
/* Returns the partition's entry, or NULL if the draft has none. */
struct draft_entry *draft_find(const struct draft *d, struct uuid topic, int32_t index);
void draft_drop_renewal(struct draft *d, struct draft_entry *entry);
bool draft_entry_lacks_tiered_records(const struct draft_entry *entry, const struct image *image);
/* True if a restore point with the metadata `image` would lack some of the partition's records, and so would
 * have to be partial. */
bool draft_entry_is_stale(const struct draft_entry *entry, const struct image *image);

struct publication {
    enum object_kind kind;   /* OBJECT_POINT or OBJECT_DRAFT */
    const char *partial_why; /* why the point is partial; empty for a complete point */
    struct object_stamp stamp;
    const char *cluster_id;
    /* The metadata to store. For a point, the controller must have confirmed it as current after
     * draft_open(). If the newest point in the bucket doesn't fit this metadata's history, a new lineage
     * begins (bucket/format/point.h). */
    const struct published *metadata;
    /* The io_clock() time by which draft_publish() must be done. After that time, the bucket's garbage
     * collection may be about to remove objects that the draft refers to. */
    int64_t deadline;
};
/* Writes the draft to the bucket, as a restore point or as a draft object, as p->kind says. After an error,
 * the draft is closed, as by draft_close(). */
enum err draft_publish(struct draft *d, struct bucket_call *c, const struct publication *p);
