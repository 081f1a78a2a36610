/* The rules for when a restore point expires, and when an object may be removed from the bucket. These
 * functions do no I/O.
 *
 * An object is removed only when seven sweeps in a row have found it unneeded. The reason: sweeps are at
 * least a quarter of the grace period (bucket.grace.ms) apart. A writer may still add a reference to an
 * object for half a grace period, which is until the third sweep that finds the object unneeded. So at the
 * seventh such sweep, nothing has needed the object for a whole grace period. */
#pragma once
#include "bucket/format/point.h"

enum { SWEEPS_PER_GRACE = 4, SWEEPS_UNTIL_REMOVAL = 7 };

struct sweep_settings {
    /* bucket.grace.ms, backup.interval.ms and backup.retention.ms. */
    int64_t grace_ms, interval_ms, retention_ms;
};

/* Returns how many of the oldest restore points are older than backup.retention.ms, and so have expired. A
 * point's age is the sum of the times between consecutive points, from that point up to the newest point.
 * `idle_ms`, the time for which the backup has been turned off, is added to that sum. The time between two
 * points counts as at most an eighth of the retention, or twice backup.interval.ms if that is more. So
 * neither an outage nor a clock that jumps expires many points. */
int count_expired_points(const struct point_ids *points, const struct sweep_settings *settings,
                         int64_t idle_ms);

/* ---- candidates: the objects that the last sweeps have found unneeded ---- */

/* The most objects that can wait for their removal at once. Further unneeded objects wait for a later
 * sweep. */
enum { CANDIDATES_MAX = 2 << 20 };

struct candidates {
    VECTOR(uint64_t); /* an object_key(), plus the number of sweeps that have found the object unneeded */
    int n_sorted;     /* the entries from this index on were added in the current sweep */
};
/* Notes that the object `key` is still needed. If the object was a candidate for removal, its count of sweeps
 * (garbage collections) that have found it unneeded goes back to 0. Each sweep first calls this function for
 * all needed objects, then candidates_count() for all listed objects, and then candidates_end_sweep(). The
 * order matters: once an object has been counted, it may already be chosen for removal. */
void candidates_spare(struct candidates *c, uint64_t key);
/* Counts the current sweep (garbage collection) towards the removal of the object `key`, which the bucket has
 * listed. Returns true if enough sweeps in a row have found the object unneeded, so that it may now be
 * removed. It returns true at most once per object and sweep. An object that isn't a candidate for removal
 * yet becomes one only if `is_unneeded` is true. */
bool candidates_count(struct candidates *c, struct heap *heap, uint64_t key, bool is_unneeded);
/* Ends a sweep (garbage collection). Only the objects that candidates_count() has counted in this sweep
 * remain candidates for removal. */
void candidates_end_sweep(struct candidates *c);
/* Forgets all candidates for removal, so that the count of sweeps begins anew for every object. */
void candidates_clear(struct candidates *c);
/* candidates_are_valid() is true if the candidates for removal are sorted, distinct, and not in the middle of
 * being counted. candidates_have_doomed() is true if enough sweeps (garbage collections) have found the
 * object `key` unneeded, so that it may be removed. Call both only between sweeps. */
bool candidates_are_valid(const struct candidates *c);
bool candidates_have_doomed(const struct candidates *c, uint64_t key);
