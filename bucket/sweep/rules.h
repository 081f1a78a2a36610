/* When a point expires, and when an object may go. Pure.
 *
 * Sweeps are at least a quarter of the grace period apart. A writer may still refer to an object for half a grace period, which is
 * until the third sweep that finds it unneeded. So at the seventh in a row, nothing has needed it for a whole grace period. */
#pragma once
#include "bucket/format/point.h"

enum { SWEEPS_PER_GRACE = 4, SWEEPS_UNTIL_REMOVAL = 7 };

struct sweep_settings {
    int64_t grace_ms, interval_ms, retention_ms; /* bucket.grace.ms and backup.* */
};

/* Returns how many of the oldest points have expired. A point's age is the sum of the steps to the newest one, plus `idle_ms`, for
 * which the backup has been turned off. A long step counts only in part, so neither an outage nor a clock that jumps expires much. */
int count_expired_points(const struct point_ids *points, const struct sweep_settings *settings,
                         int64_t idle_ms);

/* ---- the objects that the last sweeps have found unneeded ---- */

enum { CANDIDATES_MAX = 2 << 20 }; /* further ones wait for a place */

struct candidates {
    VECTOR(uint64_t); /* an object_key(), plus the number of sweeps */
    int n_sorted;     /* the others are new in this sweep */
};
/* A sweep first spares all needed objects, then counts those that are listed, and then ends. Once it has been counted, an object may be
 * doomed, and it would be too late to spare it. */
void candidates_spare(struct candidates *c, uint64_t key);
/* Returns true, once in a sweep, if the object may go. It becomes a candidate only if it is known to be unneeded. */
bool candidates_count(struct candidates *c, struct heap *heap, uint64_t key, bool is_unneeded);
void candidates_end_sweep(struct candidates *c); /* keeps only those that were counted */
/* These two are for the time between sweeps. */
bool candidates_are_valid(const struct candidates *c);
bool candidates_have_doomed(const struct candidates *c, uint64_t key);
