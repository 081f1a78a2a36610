/* Lists the restore points in a cluster's folder of the bucket, and chooses one of them. Each choice takes
 * only a few requests, however many points there are. A *partial* point lacks the newest records of some
 * partitions; any other point is *complete*. A point is *usable* if it is complete, or partial only because
 * users' partitions couldn't commit (bucket/format/point.h).
 *
 * Loop:   the main thread.
 * Memory: from the tool's arena.
 * Errors: a function that returns false has printed an error. */
#pragma once
#include "tools/backup/source.h"

/* A lineage is the restore points that one history of the cluster's metadata has written. A cluster that
 * begins again on empty disks starts a new lineage. The oldest point comes first. */
struct lineage {
    uint32_t number;
    struct point_ids points; /* never empty */
};

struct folder_points {
    struct point_ids all;
    /* One lineage for each time that the cluster began on empty disks; the newest first. */
    VECTOR(struct lineage) lineages;
};
bool backup_list_points(struct backup_source *s, struct folder_points *out);

/* Finds the restore point that the flag --point names. A time means the last usable point before that time.
 * Without the flag, the result is the newest usable point of the newest lineage. If no point is usable, the
 * newest point is taken. */
bool backup_find_point(struct backup_source *s, const struct folder_points *points, struct object_id *out);
/* Finds the restore point for a restore of `topic`, or of the whole cluster if `topic` is NULL, as
 * backup_find_point() does. But without --point, the function fails and lists the choices wherever only the
 * operator can decide: between lineages, between topics with the same name, or whether a point will do that
 * isn't usable. */
bool backup_find_point_to_restore(struct backup_source *s, const struct folder_points *points,
                                  const char *topic, struct object_id *out);

/* Returns true if the restore point `newer` has the same topic as the point `older`, and not just another
 * topic of that name. Prints no error. */
bool backup_topic_lives_on(struct backup_source *s, const char *topic, const struct object_id *older,
                           const struct object_id *newer);

/* Returns the size of all records of a restore point, whether they are tiered or not. */
static inline int64_t backup_summary_bytes(const struct point_summary *summary)
{
    return summary->bytes < INT64_MAX - summary->tiered_bytes ? summary->bytes + summary->tiered_bytes
                                                              : INT64_MAX;
}
