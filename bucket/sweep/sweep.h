/* The garbage collection of the bucket: it expires old restore points, and removes the objects that nothing
 * needs any more. A broker, the "sweeper", makes a "cycle" every few minutes:
 *
 * 1. It gets the current metadata, and calls sweep_survey(), which only reads the bucket.
 * 2. It gets the current metadata again, and calls sweep_conclude(), which writes and removes.
 *
 * Most cycles only add the time that has passed to the sweeper's state (state.h). The first cycle in a new
 * epoch of the metadata also checks the stamps of all objects (history.h). Once a quarter of bucket.grace.ms
 * has passed, the cycle is a "sweep": it follows all references from the "roots", which are the restore
 * points, the newest draft and the tiered partitions. An object is "doomed" when enough sweeps in a row have
 * found no root that needs it (rules.h).
 *
 * Each sweep also checks that the bucket has all objects that the cluster relies on (inspection.h), and
 * reports the lost ones to the writer of the restore points (damage.h). While something is lost, further
 * cycles repeat only that check, after pauses that double. So the end of the damage is noticed soon.
 *
 * Loop:   these functions block (store/bucket.h).
 * Always:
 * 1. An object is removed only by the rule in rules.h. So no single view of the metadata and no single
 *    listing decides that, and no wall clock does.
 * 2. A sweep doesn't count, and removes nothing, if it can't read a root, finds that a needed object is
 *    missing, or finds the listing of the points incomplete.
 * 3. Nothing is removed during a hold (hold.h) or a restore. If the metadata has gone back in time
 *    (history.h), the sweeper sets a hold.
 * 4. Time counts only while a sweeper sees that nobody else has changed the state. So two sweepers are no
 *    faster than one.
 * 5. No writer may refer to a doomed object again, so a sweeper may pause for any time.
 * 6. An object whose name object_name() hasn't made is never touched.
 * 7. Only points of the newest lineage (format/point.h) expire. Its last usable point and its last complete
 *    point expire only when the backup has been turned off for the whole cluster.
 *
 * sweep.c asserts as much of these rules as one cycle can check. */
#pragma once
#include "bucket/sweep/damage.h"
#include "bucket/sweep/state.h"

/* What the broker that runs the bucket's garbage collection keeps in memory from one cycle to the next. It
 * measures for how long no other broker has changed the sweep_state in the bucket. It begins zeroed. */
struct sweep_watch {
    uint64_t version; /* the sweep_state.version that this sweeper has seen last */
    int64_t since;    /* the io_clock() time at which this broker has first seen `version` */
    /* How many cycles have found objects missing or damaged, since the last check that found none. */
    int64_t n_damaged_cycles;
    /* Identifies the last report of `weir backup verify` that an audit has followed. */
    uint64_t verified_hash;
};

struct sweep_amount {
    int64_t objects, bytes;
};

/* The phases of one cycle of the bucket's garbage collection. A cycle goes through the first four phases in
 * this order, and may end in any of them. */
enum sweep_phase {
    SWEEP_NEW,
    SWEEP_SURVEYED,
    SWEEP_REMOVING_ROOTS,   /* removing expired restore points and old drafts */
    SWEEP_REMOVING_OBJECTS, /* removing unneeded objects; the new state is already in the bucket */
    SWEEP_PREVIEWED         /* after sweep_preview(); it follows SWEEP_NEW */
};

struct sweep {
    /* The caller sets the fields up to `find_reported_point`, and zeroes the rest. */
    struct bucket_call *call;
    const char *cluster_id;
    struct sweep_settings settings;
    struct sweep_watch *watch;
    int64_t began; /* io_clock() just before the caller asked for the metadata for sweep_survey() */
    /* Returns the number of the restore point that the brokers currently report as the last usable one, or
     * 0 if there is none. May be NULL. */
    uint32_t (*find_reported_point)(const struct sweep *s);

    /* Results. */
    char hold[BUCKET_WHY_MAX]; /* why the removal of objects is stopped (hold.h); empty if it isn't stopped */
    /* This cycle is a full garbage collection (a sweep), which may remove objects. */
    bool is_due;
    /* This cycle has checked for missing or damaged objects, so `damage` is up to date. */
    bool is_audited;
    /* The error that this cycle has returned only means that objects are missing or damaged, and the report
     * in the bucket (damage.h) already lists them. */
    bool has_reported_damage;
    struct backup_damage damage;
    struct point_ids points;
    /* How many of the first `points` were written before the cluster began anew with the same id, and so
     * belong to older lineages (format/point.h). */
    int n_older;
    int n_expired;
    struct sweep_amount all, unneeded; /* all objects, and the unneeded ones; `unneeded` may miss a few */
    /* The error that kept this sweep from finding all needed objects, so that it removes nothing (rule 2). */
    enum err roots_err;
    char roots_why[BUCKET_WHY_MAX];
    struct sweep_state state;

    /* Only sweep.c uses these. */
    enum sweep_phase phase;
    struct arena arena;
    /* The old drafts and the expired restore points that this cycle will remove, including points whose
     * upload was never confirmed by a receipt. */
    struct point_ids old_roots;
    /* The index in `points` of the first unexpired restore point of the cluster's current history (the newest
     * lineage). */
    int first_kept;
    /* The draft (unfinished restore point) that is newer than all restore points. Its `kind` is 0 if there is
     * none. */
    struct object_id draft;
    struct last_points last;
    /* The number of the last usable restore point, as find_reported_point() has returned it before the
     * bucket's points were listed. */
    uint32_t reported_point;
    uint64_t verified_hash; /* identifies the report of `weir backup verify` that this cycle has read */
    bool had_damage, is_damage_the_error;
    bool is_backup_over; /* the backup has been turned off for backup.retention.ms */
    bool has_news;       /* `state` has changed, and has to be written */
    VECTOR(struct object_id) doomed;
};

enum err sweep_survey(struct sweep *s, const struct image *image);
/* Does the second half of a cycle of garbage collection: it saves the sweep_state in the bucket, and removes
 * expired restore points and unneeded objects. Call it only if sweep_survey() has succeeded, and with
 * metadata that was fetched after that call. */
enum err sweep_conclude(struct sweep *s, const struct image *image);

/* Does a dry run of the garbage collection for the operator: it fills the results in `s`, without changing
 * the bucket. It also works while removal is stopped by a hold (hold.h). s->watch isn't needed. */
enum err sweep_preview(struct sweep *s, const struct image *image);
/* Allows the removal of objects again, by ending the hold (hold.h). Call it after the operator has seen the
 * result of sweep_preview(). From now on, the metadata epochs and offsets in the names of all existing
 * objects are accepted, so they cause no new hold. The grace period begins anew for all objects. */
enum err sweep_release(struct sweep *s, const struct image *image);

void sweep_drop(struct sweep *s);
/* True if `c` is a topic's setting restore.point, which shows that a restore is filling that topic. */
bool setting_marks_restore(const struct image_config *c);
