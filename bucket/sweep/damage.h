/* What the last audit has found to be missing (bucket/audit/audit.h). The sweeper writes it to one object, and removes that object when
 * an audit finds nothing. The writer of the restore points reads it before each attempt, and uploads again what it can. So the finding
 * outlives the broker that has made it.
 *
 * Loop:   functions with a bucket_call wait (store/bucket.h).
 * Memory: from the arena that is passed along. */
#pragma once
#include "bucket/audit/audit.h"

struct lost_tier {
    struct uuid topic;
    int32_t index;
    int64_t end; /* of the last tiered offsets that are lost */
};

struct backup_damage {
    uint32_t point;          /* the number of a complete point that is lost, or has lost objects; 0: none */
    VECTOR(uint64_t) series; /* that have lost runs; sorted */
    VECTOR(struct object_id) objects; /* lost pages, and the first parts of lost snapshots */
    VECTOR(struct lost_tier) tiers;   /* by the metadata's catalogs */
    struct slice why;                 /* names one lost object; empty: there is no damage */
};

/* Adds the lost runs, pages and snapshot of a point or a draft. */
void damage_add_point(struct backup_damage *d, struct arena *a, const struct restore_point *point,
                      const struct audit *audit);
bool damage_has_series(const struct backup_damage *d, uint64_t series);
bool damage_has_object(const struct backup_damage *d, const struct object_id *id);

/* `cluster` is as in a stamp, because the object has the same name in every folder. One that is itself lost is empty. */
enum err damage_read(struct bucket_call *c, uint32_t cluster, struct arena *a, struct backup_damage *out);
enum err damage_write(struct bucket_call *c, uint32_t cluster, const struct backup_damage *d);
enum err damage_remove(struct bucket_call *c);
