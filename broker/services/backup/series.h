/* The backup of one partition, as a pure core. A series is the runs that were copied from a log, one after the other. A new base begins
 * a new series.
 *
 * Always: 1. start <= runs_from <= end, and the series has runs exactly if runs_from < end
 *         2. it grows, and goes into a point, only when the leader has shown in its epoch that its log has the last batch
 *         3. no id is used for two bases, so the runs of an old one never count for a new one */
#pragma once
#include "broker/data/replica/log_mark.h"
#include "bucket/format/point.h"

/* What a point must have of a partition. */
struct series_goal {
    struct log_mark log;
    int64_t start, runs_from; /* tiered storage has what lies between */
};

struct series {
    struct point_partition saved;
    struct series_goal goal;
    int32_t proven_epoch; /* by rule 2; -1: none */
    int32_t rewrites;     /* of the log at the last copy in that epoch; -1: unknown */
};

/* For new bases. */
struct series_source {
    uint64_t last_id;
    int64_t now_ms;
};

struct series series_from_point(const struct point_partition *saved);
bool series_has_runs(const struct series *s);
bool series_is_proven(const struct series *s);
bool series_is_complete(const struct series *s);
int64_t series_backlog_bytes(const struct series *s); /* an estimate */

/* Follows the start of the log. Returns false if it has to begin a new base because the log has lost or changed records. */
bool series_set_goal(struct series *s, const struct series_goal *goal, struct series_source *source);
void series_begin_base(struct series *s, struct series_source *source);
bool series_add_run(struct series *s, const struct run *run); /* false: it doesn't fit */
/* Returns true, and no longer counts the run, if the start has passed it. */
bool series_drop_run(struct series *s, const struct run *run);

/* Whether a new base would free enough of the bucket. */
enum renewal {
    RENEWAL_NONE,
    RENEWAL_DUE,    /* points go on with this series until the new one has caught up */
    RENEWAL_OVERDUE /* that hasn't worked, so points wait for the new one */
};
struct renewal_limits {
    int64_t now_ms, retention_ms;
    int64_t runs_max; /* of a series with small runs, so that a point stays below POINT_RUNS_MAX */
};
enum renewal series_renewal(const struct series *s, bool is_compacted, const struct renewal_limits *limits);
