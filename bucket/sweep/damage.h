/* Stores in the bucket which objects of the backup the last audit has found missing (bucket/audit/audit.h).
 * The sweeper writes this report to the object sweep/damage, and removes that object when an audit finds
 * nothing missing. The broker that writes the restore points reads the report before each attempt, and
 * uploads again what it can. Because the report is in the bucket, it outlives the broker that has made it.
 *
 * Loop:   the functions that take a bucket_call block (store/bucket.h).
 * Memory: results are allocated from the arena that the caller passes. */
#pragma once
#include "bucket/audit/audit.h"

struct lost_tier {
    struct uuid topic;
    int32_t index;
    int64_t end; /* the offset after the partition's last lost tiered record */
};

struct backup_damage {
    /* The number of a complete restore point that is lost, or has lost objects. 0 if there is none. */
    uint32_t point;
    VECTOR(uint64_t) series; /* the point_partition.series of each partition that has lost runs; sorted */
    /* The lost pages, and the first object of each lost metadata snapshot. */
    VECTOR(struct object_id) objects;
    /* The partitions that have lost tiered records, by the current metadata. */
    VECTOR(struct lost_tier) tiers;
    struct slice why; /* a text that names one lost object; empty if there is no damage */
};

/* Adds to the report `d` what `audit` has found lost of a restore point or a draft: runs, pages and the
 * metadata snapshot. */
void damage_add_point(struct backup_damage *d, struct arena *a, const struct restore_point *point,
                      const struct audit *audit);
bool damage_has_series(const struct backup_damage *d, uint64_t series);
bool damage_has_object(const struct backup_damage *d, const struct object_id *id);

/* Reads the report of lost objects from the bucket. `cluster` is the hash of the cluster's id
 * (object_stamp.cluster). The report must have the same hash, because the report has the same name in every
 * cluster's folder. If the report itself is missing or damaged, *out is empty. */
enum err damage_read(struct bucket_call *c, uint32_t cluster, struct arena *a, struct backup_damage *out);
enum err damage_write(struct bucket_call *c, uint32_t cluster, const struct backup_damage *d);
enum err damage_remove(struct bucket_call *c);
