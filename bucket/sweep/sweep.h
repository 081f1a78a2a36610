/* Expires points, and removes the objects that nothing needs. A sweeper makes a round every few minutes:
 *
 *     a fresh image ─► sweep_survey() only reads ─► another fresh image ─► sweep_conclude() writes and removes
 *
 * Most rounds only add the time that has passed to the state. One in a new epoch of the metadata also checks all stamps. After a quarter
 * of the grace period the round is a sweep.
 *
 * Each sweep also audits what the cluster relies on (inspection.h), and tells the writer of the points what is lost (damage.h). While
 * something is lost, further rounds repeat only that audit, after pauses that double. So the end of the damage is noticed soon.
 *
 * Loop:   these functions wait (store/bucket.h).
 * Always: 1. an object goes only by the rule of rules.h. So no single image or list decides that, and no wall clock has a say
 *         2. a sweep that can't read a root, misses an object, or doubts the list of points, doesn't count and removes nothing
 *         3. nothing goes during a hold (hold.h) or a restore. A break in the history (history.h) sets a hold
 *         4. time counts only while a sweeper sees that the state stays the same. So two sweepers are no faster than one
 *         5. no writer may refer to a doomed object again, so a sweeper may pause for any time
 *         6. a name that object_name() hasn't made is never touched
 *         7. only points of the newest lineage expire, and its last complete point only when the backup has been turned off for the whole cluster
 * sweep.c asserts what one round can check of these rules. */
#pragma once
#include "bucket/sweep/damage.h"
#include "bucket/sweep/state.h"

/* What a sweeper keeps between its rounds. It begins with zeros. */
struct sweep_watch {
    uint64_t version;         /* of the state */
    int64_t since;            /* io_clock() */
    int64_t n_damaged_rounds; /* since the last audit that has found nothing */
};

struct sweep_amount {
    int64_t objects, bytes;
};

/* A round goes through the first four phases in this order, and may end in any of them. */
enum sweep_phase {
    SWEEP_NEW,
    SWEEP_SURVEYED,
    SWEEP_REMOVING_ROOTS,   /* expired points, and old drafts */
    SWEEP_REMOVING_OBJECTS, /* the doomed ones; the new state is in the bucket */
    SWEEP_PREVIEWED         /* for the operator; it follows SWEEP_NEW */
};

struct sweep {
    /* The caller sets these, and zeroes the rest. */
    struct bucket_call *call;
    const char *cluster_id;
    struct sweep_settings settings;
    struct sweep_watch *watch;
    int64_t began; /* io_clock() before the first image was asked for */
    /* Returns the number of the point that the brokers report as complete by now, or 0. May be NULL. */
    uint32_t (*find_reported_point)(const struct sweep *s);

    /* Results. */
    char hold[BUCKET_WHY_MAX]; /* empty: there is none */
    bool is_due;               /* the round is a sweep */
    bool is_audited;           /* so `damage` is up to date */
    bool has_reported_damage;  /* the round's error is only that damage, which the bucket has noted */
    struct backup_damage damage;
    struct point_ids points;
    int n_older; /* so many of the first points are of older lineages */
    int n_expired;
    struct sweep_amount all, unneeded; /* a few of the latter may be left out */
    enum err roots_err;                /* rule 2 */
    char roots_why[BUCKET_WHY_MAX];
    struct sweep_state state;

    /* Only sweep.c uses these. */
    enum sweep_phase phase;
    struct arena arena;
    struct point_ids old_roots;            /* old drafts, and expired points with or without a receipt */
    int first_kept;                        /* among the points of the newest lineage */
    struct object_id draft, last_complete; /* the draft is newer than all points; each may be no object */
    uint32_t complete_point;               /* that was reported before the points were listed */
    bool had_damage, is_damage_the_error;
    bool is_backup_over; /* it has been turned off for backup.retention.ms */
    bool has_news;       /* for the state */
    VECTOR(struct object_id) doomed;
};

enum err sweep_survey(struct sweep *s, const struct image *image);
enum err sweep_conclude(struct sweep *s, const struct image *image); /* only if the survey has succeeded */

/* For the operator: a whole survey, also during a hold. It needs no watch. */
enum err sweep_preview(struct sweep *s, const struct image *image);
/* After a preview: accepts what has happened, and ends the hold. The grace period begins anew for all objects. */
enum err sweep_release(struct sweep *s, const struct image *image);

void sweep_drop(struct sweep *s);
bool setting_marks_restore(const struct image_config *c); /* it is a topic's restore.point */
