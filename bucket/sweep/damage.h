/* Stores in the bucket which objects of the backup the last audit has found missing (bucket/audit/audit.h).
 * The sweeper writes this report to the object sweep/damage, and removes that object when an audit finds
 * nothing missing. The broker that writes the restore points reads the report before each attempt, and
 * uploads again what it can. Because the report is in the bucket, it outlives the broker that has made it.
 *
 * `weir backup verify` writes a second report, to sweep/verified, because it also finds damage that no audit
 * can confirm. Nothing removes that report. It does no harm once it is heeded, because the chains and objects
 * that it names are never used again. It lists no pages and no tiered partitions, which only an audit can judge
 * for the newest point. So a new report also makes the sweeper audit.
 *
 * Loop:   the functions that take a bucket_call block (store/bucket.h).
 * Memory: results are allocated from the arena that the caller passes. */
#pragma once
#include "bucket/audit/audit.h"

struct lost_tier {
    struct uuid topic;
    int32_t index;
    /* The offset after the partition's last tiered record that is missing or damaged in the bucket. */
    int64_t end;
};

struct backup_damage {
    /* The number of a usable restore point that is itself missing or damaged, or that needs such objects. 0
     * if there is no such point. */
    uint32_t point;
    /* The ids (point_partition.chain) of the partitions whose backed-up batches are partly missing or
     * damaged; sorted. */
    VECTOR(uint64_t) chains;
    /* The missing or damaged pages (objects that list uploaded batches), and the first object of each
     * metadata snapshot that is missing or damaged. */
    VECTOR(struct object_id) objects;
    /* The partitions whose tiered records, as the current metadata names them, are partly missing or damaged
     * in the bucket. */
    VECTOR(struct lost_tier) tiers;
    struct slice why; /* a message that names one missing or damaged object; empty if there is no damage */
};

/* Adds to the report `d` the missing or damaged parts that `audit` has found in a restore point or a draft:
 * the partitions' batches, the objects that list those batches (pages), and the metadata snapshot. */
void damage_add_point(struct backup_damage *d, struct arena *a, const struct restore_point *point,
                      const struct audit *audit);
void damage_sort_chains(struct backup_damage *d);
bool damage_has_chain(const struct backup_damage *d, uint64_t chain);
bool damage_has_object(const struct backup_damage *d, const struct object_id *id);

enum damage_finder { FOUND_BY_AUDIT, FOUND_BY_VERIFY };
/* Downloads the report that lists the backup's missing or damaged objects. If the report itself is missing or
 * damaged, *out is empty. `cluster` is the hash of the cluster's id (object_stamp.cluster). The report must
 * have the same hash, because the report has the same name in every cluster's folder. */
enum err damage_read(struct bucket_call *c, enum damage_finder finder, uint32_t cluster, struct arena *a,
                     struct backup_damage *out);
enum err damage_write(struct bucket_call *c, enum damage_finder finder, uint32_t cluster,
                      const struct backup_damage *d);
enum err damage_remove(struct bucket_call *c); /* removes the audit's report */
