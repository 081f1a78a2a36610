/* The garbage collection of the bucket: it expires old restore points, and removes the objects that nothing
 * needs any more. A broker, the "sweeper", makes a "round" every few minutes:
 *
 * 1. It gets the current metadata, and calls sweep_survey(), which only reads the bucket.
 * 2. It gets the current metadata again, and calls sweep_conclude(), which writes and removes.
 *
 * Most rounds only add the time that has passed to the sweeper's state (state.h). The first round in a new
 * epoch of the metadata also checks the stamps of all objects (history.h). Once a quarter of bucket.grace.ms
 * has passed, the round is a "sweep": it follows all references from the "roots", which are the restore
 * points, the newest draft and the tiered partitions. An object is "doomed" when enough sweeps in a row have
 * found no root that needs it (rules.h).
 *
 * Each sweep also checks that the bucket has all objects that the cluster relies on (inspection.h), and
 * reports the lost ones to the writer of the restore points (damage.h). While something is lost, further
 * rounds repeat only that check, after pauses that double. So the end of the damage is noticed soon.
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
 * 7. Only points of the newest lineage (format/point.h) expire. Its last complete point expires only when the
 *    backup has been turned off for the whole cluster.
 *
 * sweep.c asserts as much of these rules as one round can check. */
#pragma once
#include "bucket/sweep/damage.h"
#include "bucket/sweep/state.h"

/* What a sweeper keeps in memory between its rounds, to measure for how long nobody else has changed the
 * state in the bucket. It begins zeroed. */
struct sweep_watch {
    uint64_t version;         /* the sweep_state.version that this sweeper has seen last */
    int64_t since;            /* the io_clock() time at which it has first seen that version */
    int64_t n_damaged_rounds; /* rounds with lost objects since the last audit that found none */
};

struct sweep_amount {
    int64_t objects, bytes;
};

/* A round goes through the first four phases in this order, and may end in any of them. */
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
    /* Returns the number of the restore point that the brokers currently report as the last complete one, or
     * 0 if there is none. May be NULL. */
    uint32_t (*find_reported_point)(const struct sweep *s);

    /* Results. */
    char hold[BUCKET_WHY_MAX]; /* the reason of the hold that stops removal; empty if there is no hold */
    bool is_due;               /* this round is a full sweep, which may remove objects */
    bool is_audited;           /* this round has checked for lost objects, so `damage` is up to date */
    /* The round's error only means that objects are lost, and the report in the bucket (damage.h) already
     * says so. */
    bool has_reported_damage;
    struct backup_damage damage;
    struct point_ids points;
    int n_older; /* how many of the first `points` belong to older lineages (format/point.h) */
    int n_expired;
    struct sweep_amount all, unneeded; /* all objects, and the unneeded ones; `unneeded` may miss a few */
    enum err roots_err;                /* the error that keeps this sweep from counting (rule 2) */
    char roots_why[BUCKET_WHY_MAX];
    struct sweep_state state;

    /* Only sweep.c uses these. */
    enum sweep_phase phase;
    struct arena arena;
    /* To remove: old drafts, and expired points with or without a receipt. */
    struct point_ids old_roots;
    /* The index in `points` of the newest lineage's first unexpired point. */
    int first_kept;
    /* A draft that is newer than all points, and the last complete point. Each may be "no object". */
    struct object_id draft, last_complete;
    /* The result of find_reported_point(), from before the points were listed. */
    uint32_t complete_point;
    bool had_damage, is_damage_the_error;
    bool is_backup_over; /* the backup has been turned off for backup.retention.ms */
    bool has_news;       /* `state` has changed, and has to be written */
    VECTOR(struct object_id) doomed;
};

enum err sweep_survey(struct sweep *s, const struct image *image);
/* The second half of a round: it saves the state, and removes expired points and unneeded objects. Call it
 * only if sweep_survey() has succeeded, and with metadata that was fetched after that call. */
enum err sweep_conclude(struct sweep *s, const struct image *image);

/* Finds what a sweep would find, for the operator, without changing the bucket. It also works during a hold.
 * s->watch isn't needed. */
enum err sweep_preview(struct sweep *s, const struct image *image);
/* Ends the hold that stops all removal, after the operator has seen sweep_preview(). The stamps of all
 * existing objects are accepted from now on, so they cause no new hold. The grace period begins anew for all
 * objects. */
enum err sweep_release(struct sweep *s, const struct image *image);

void sweep_drop(struct sweep *s);
/* True if `c` is a topic's setting restore.point, which shows that a restore is filling that topic. */
bool setting_marks_restore(const struct image_config *c);
