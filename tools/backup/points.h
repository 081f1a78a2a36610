/* Chooses among the restore points of a cluster's folder. Each choice takes a few requests, however many points there are.
 *
 * Loop:   the main thread. Memory: from the tool's arena.
 * Errors: a function that returns false has reported one. */
#pragma once
#include "tools/backup/source.h"

/* The points of one history of the metadata, the oldest first. */
struct lineage {
    uint32_t number;
    struct point_ids points; /* never empty */
};

struct folder_points {
    struct point_ids all;
    VECTOR(struct lineage) lineages; /* the newest first */
};
bool backup_list_points(struct backup_source *s, struct folder_points *out);

/* The point that --point names. A time means the last complete point before it. Without the flag it is the newest complete point of the
 * newest lineage. Where there are only partial points, it is the newest of them. */
bool backup_find_point(struct backup_source *s, const struct folder_points *points, struct object_id *out);
/* The same for a restore of the cluster, or of `topic` unless that is NULL. Without --point it refuses what only the operator can decide,
 * and names the choices: between lineages, between topics with the same name, and whether a partial point will do. */
bool backup_find_point_to_restore(struct backup_source *s, const struct folder_points *points,
                                  const char *topic, struct object_id *out);

/* True if the newer point has the topic, and not just another one with its name. It reports no error. */
bool backup_topic_lives_on(struct backup_source *s, const char *topic, const struct object_id *older,
                           const struct object_id *newer);

/* The bytes of all records, tiered or not. */
static inline int64_t backup_summary_bytes(const struct point_summary *summary)
{
    return summary->bytes < INT64_MAX - summary->tiered_bytes ? summary->bytes + summary->tiered_bytes
                                                              : INT64_MAX;
}
