/* The backup of one partition, as a pure core. A series is the runs that were copied from a log, one after the other. A new base begins
 * a new series.
 *
 * Always: 1. start <= runs_from <= end, and the series has runs exactly if runs_from < end
 *         2. it grows, and goes into a point, only when the leader has shown in its epoch that its log has the last batch
 *         3. no id is used for two bases, so the runs of an old one never count for a new one */
#pragma once
#include "broker/data/replica/log_mark.h"
#include "bucket/format/point.h"
#include "log/log.h"
#include "metadata/kinds/tiers.h"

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
    bool has_caught_up;   /* since its base began, it has reached a goal */
};

/* For new bases. */
struct series_source {
    uint64_t last_id;
    int64_t now_ms;
};

struct series series_from_point(const struct point_partition *saved, int64_t last_complete_point_ms);
bool series_has_runs(const struct series *s);
bool series_is_proven(const struct series *s);
bool series_is_complete(const struct series *s);
int64_t series_backlog_bytes(const struct series *s); /* an estimate */

/* Follows the start of the log. Returns false if it has to begin a new base because the log has lost or changed records. */
bool series_set_goal(struct series *s, const struct series_goal *goal, struct series_source *source);
void series_begin_base(struct series *s, struct series_source *source);
bool series_add_run(struct series *s, const struct run *run);         /* false: it doesn't fit */
bool series_needs_run(const struct series *s, const struct run *run); /* false: the start has passed it */
/* Returns true, and no longer counts the run, if the series doesn't need it. */
bool series_drop_run(struct series *s, const struct run *run);
/* Returns the tier's records, and what the series has after them, for a partition whose log wasn't marked. `tier` may be NULL. */
struct point_partition series_join_tier(const struct series *s, const struct image_tier *tier);

/* ---- what is uploaded again, only to save space ----
 *
 * A pack has runs of many partitions, and stays as long as one of them is needed. So series with similar lifetimes share packs. Their
 * packs then expire as a whole, and a topic that keeps its records for a week is never uploaded again. */

/* The first ones are for up to 3 hours, 12 hours, 2 days, 8 days, 32 days and 128 days. A leader uploads in this order, and less than a MiB
 * of runs shares a pack with the next lifetime. So a long-lived run keeps at most that much of shorter-lived ones in the bucket. */
enum lifetime { LIFETIME_SHORTEST, LIFETIME_COMPACTED = 6, LIFETIME_UNLIMITED };
enum lifetime lifetime_of(const struct log_config *settings, bool is_tiered);

/* A renewal is a new base that frees enough of the bucket, or of its lists, to be worth its upload. */
enum renewal {
    RENEWAL_NONE,
    RENEWAL_DUE, /* if the budget allows it. Points go on with this series until the new one has caught up */
    RENEWAL_OVERDUE /* that hasn't worked, so complete points wait for the new one */
};
enum renewal series_renewal(const struct series *s, enum lifetime lifetime, int64_t now_ms,
                            int64_t retention_ms);

/* The budget. Each byte of new records earns a quarter of a byte for renewals, and each point a MiB. A renewal begins only while there is
 * credit, but may overdraw it. For example, after a renewal of 100 GB the next one waits until 400 GB of new records are uploaded. */
int64_t renewal_credit_after(int64_t credit, int64_t new_bytes, int64_t renewed_bytes, bool is_point);
