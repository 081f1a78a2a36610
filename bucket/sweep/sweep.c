/* One round of a sweeper. sweep.h has the rules. A root is what keeps objects alive: a restore point, the
 * newest draft of one, or the catalog of a tiered partition. An object is doomed when seven sweeps in a row
 * have found no root that leads to it.
 *
 * Before each removal, assert_may_remove() checks these invariants:
 *  1. The round is a sweep. It has read every root that stays, has listed the whole folder, has missed no
 *     object, and knows of no hold.
 *  2. Points and drafts go first. All other objects go only after those, and after the new state is in the
 *     bucket.
 *  3. No point of an older lineage goes. Those of the newest go from the oldest on, except for the last
 *     complete one.
 *  4. That point and the newest one go only if the backup has been turned off for backup.retention.ms.
 *  5. Any other object goes only if it is doomed by the counts in that new state. */
#include "bucket/sweep/sweep.h"
#include "base/check.h"
#include "base/text/text.h"
#include "bucket/sweep/hold.h"
#include "bucket/sweep/inspection.h"
#include "bucket/sweep/marks.h"
#include "proto/restore_codes.h"
#include <stdio.h>
#include <stdlib.h>

enum { DOOMED_MAX = 256 << 10 /* the others go with later sweeps */, HOLD_CHECK_MS = 1000 };

static struct io *io_of(const struct sweep *s)
{
    return bucket_io(s->call->bucket);
}

static void assert_may_remove(const struct sweep *s, const struct object_id *id)
{
    const bool is_root = id->kind == OBJECT_POINT || id->kind == OBJECT_DRAFT;

    ASSERT(s->is_due && !s->roots_err && !s->hold[0]);                             /* 1 */
    ASSERT(s->phase == (is_root ? SWEEP_REMOVING_ROOTS : SWEEP_REMOVING_OBJECTS)); /* 2 */
    if (id->kind == OBJECT_POINT && s->n_older > 0)
        ASSERT(point_ids_compare(id, &s->points.v[s->n_older - 1]) > 0); /* 3 */
    if (id->kind == OBJECT_POINT && s->first_kept < s->points.n && !object_id_eq(id, &s->last_complete))
        ASSERT(point_ids_compare(id, &s->points.v[s->first_kept]) <= 0); /* 3 */
    else if (id->kind == OBJECT_POINT)
        ASSERT(s->is_backup_over); /* 4 */
    else if (!is_root)
        ASSERT(candidates_have_doomed(&s->state.candidates, object_key(id))); /* 5 */
}

bool setting_marks_restore(const struct image_config *c)
{
    return c->type == CONFIG_TOPIC && c->value.len > 0 && slice_is(c->name, SETTING_RESTORE_POINT);
}

static bool is_restoring(const struct image *image)
{
    struct image_configs all = image_configs_all(image);

    for (const struct image_config *c; (c = image_configs_next(&all));)
        if (setting_marks_restore(c))
            return true;
    return false;
}

/* All points then expire, so the word of this one broker's file isn't enough. */
static bool is_backup_turned_off(const struct sweep *s, const struct image *image)
{
    const struct slice for_all =
        image_config(image, CONFIG_BROKER, SLICE(""), config_row(C_backup_interval_ms)->name);

    return s->settings.interval_ms == 0 && for_all.p && slice_int(slice_trim(for_all), 0, 0, &(int64_t){0});
}

/* Returns true if the history didn't have its epoch. */
static bool note_image(struct sweep *s, const struct image *image)
{
    struct epoch_span span = span_of_stamp(object_stamp_now(io_of(s), s->cluster_id, image));

    if (span.mark)
        span.first = image->opening.offset;
    return history_add(&s->state.history, &s->arena, span);
}

/* ---- the roots ---- */

static bool has_point(const struct object_id *sorted, int n, const struct object_id *id)
{
    return n > 0 && bsearch(id, sorted, (size_t)n, sizeof(*id), point_ids_compare);
}

/* A list has no checksum. But each point is named by the next one, and the last sweep has seen the newest. */
static enum err check_listed(struct sweep *s, const struct object_id *id)
{
    struct object_ref ref;

    if (id->kind != OBJECT_POINT || has_point(s->points.v, s->points.n, id) ||
        has_point(s->points.unconfirmed.v, s->points.unconfirmed.n, id))
        return E_OK;
    const enum err err = object_find_ref(s->call, id, &ref);
    if (!err)
        return bucket_fail(s->call, E_IO, "the bucket has restore point %u, but doesn't list it",
                           point_number(id));
    return err == E_NOENT ? E_OK : err;
}

/* Only the newest point says which points may expire. If it is of another history, no point of this cluster
 * has been written yet. */
static enum err read_lineage(struct sweep *s, const struct image *image)
{
    const struct object_id *newest = &s->points.v[s->points.n - 1];
    struct restore_point point;
    const enum err err =
        point_read(s->call, newest, &s->arena, &point) ?: point_read_receipt(s->call, &s->arena, &point);
    const bool is_known = !err && stamp_fits_image(newest->stamp, image) &&
                          !disks_are_foreign(&point.receipt.disks, image, &s->arena) &&
                          history_admits(&s->state.history, &s->arena, span_of_stamp(newest->stamp));

    s->last_complete = point_is_partial(&point) ? point.last_complete : *newest;
    while (s->n_older < s->points.n && (!is_known || point_number(&s->points.v[s->n_older]) < point.lineage))
        s->n_older++;
    return object_is_lost(err) ? E_OK : err; /* mark_kept_point() reports that */
}

/* The writer of the partial points may have missed a later complete point than the one that they name, while
 * the bucket hid that point. So no later point expires unless its own receipt allows it. */
static enum err find_last_complete(struct sweep *s)
{
    struct point_summary summary;

    for (int i = s->first_kept;
         i-- > s->n_older && point_ids_compare(&s->points.v[i], &s->last_complete) > 0;) {
        const enum err err = point_read_summary(s->call, &s->points.v[i], &summary);

        if (err)
            return err;
        if (summary.is_known && !summary.is_partial)
            s->last_complete = s->points.v[i];
    }
    return E_OK;
}

static enum err find_roots(struct sweep *s, const struct image *image)
{
    struct point_ids *drafts = &s->old_roots;
    enum err err;

    if ((err = drafts_list(s->call, &s->arena, drafts)))
        return err;
    s->complete_point = s->find_reported_point ? s->find_reported_point(s) : 0;
    if ((err = points_list(s->call, &s->arena, &s->points)) ||
        (s->points.n > 0 && (err = read_lineage(s, image))))
        return err;
    const struct point_ids own = {.v = s->points.n ? s->points.v + s->n_older : NULL,
                                  .n = s->points.n - s->n_older};
    s->is_backup_over = s->state.idle_ms >= s->settings.retention_ms;
    s->first_kept = s->n_older + count_expired_points(&own, &s->settings, s->state.idle_ms);
    if (drafts->n > 0 && !s->is_backup_over &&
        (s->points.n == 0 || point_ids_compare(&drafts->v[drafts->n - 1], &s->points.v[s->points.n - 1]) > 0))
        s->draft = drafts->v[--drafts->n];
    for (int i = 0; i < drafts->unconfirmed.n; i++)
        *vector_add(&s->arena, drafts) = drafts->unconfirmed.v[i];
    return find_last_complete(s);
}

static bool has_expired(const struct sweep *s, int i)
{
    return i >= s->n_older && i < s->first_kept &&
           (s->is_backup_over || !object_id_eq(&s->points.v[i], &s->last_complete));
}

/* A receipt may still come, so these points stay as long as the next one that has its own. One that can't be
 * read stops nothing: it may have come too late, and no command could give it up. */
static enum err mark_unconfirmed(struct sweep *s, struct marks *m)
{
    each (id, s->points.unconfirmed) {
        const bool is_own = s->n_older == 0 || point_ids_compare(id, &s->points.v[s->n_older - 1]) > 0;
        const bool is_old = s->first_kept > s->n_older && !object_id_eq(id, &s->last_complete) &&
                            point_ids_compare(id, &s->points.v[s->first_kept - 1]) < 0;
        struct object_id previous;
        enum err err;

        if (is_own && (is_old || s->is_backup_over))
            *vector_add(&s->arena, &s->old_roots) = *id;
        else if ((err = mark_point(m, id, &previous)) && !object_is_lost(err))
            return err;
    }
    return E_OK;
}

/* Only the operator may give up a point that can't be read: the objects behind the lost one may be all that
 * is left of a cluster. Many points share a page, and those of an old lineage never expire. So for such a
 * point the message also names the command for all of them. */
static enum err mark_kept_point(struct sweep *s, struct marks *m, int i)
{
    const uint32_t number = point_number(&s->points.v[i]);
    struct object_id previous;
    const enum err err = mark_point(m, &s->points.v[i], &previous);

    if (!object_is_lost(err))
        return err ?: check_listed(s, &previous);
    return bucket_fail(
        s->call, err,
        "restore point %u can't be read (if that lasts, `weir backup delete --point %u` gives it up%s): %s",
        number, number, i < s->n_older ? ", and `--lineage` its whole old lineage" : "",
        arena_str(&s->arena, SLICE(s->call->why)));
}

static enum err mark_roots(struct sweep *s, struct marks *m, const struct image *image)
{
    struct object_id previous, *newest = &s->state.newest_point;
    enum err err = check_listed(s, newest) ?: check_listed(s, &s->last_complete);

    if (err)
        return err;
    *newest = s->points.n ? s->points.v[s->points.n - 1] : (struct object_id){0};
    for (int i = 0; i < s->points.n; i++) {
        if (has_expired(s, i))
            s->n_expired++;
        else if ((err = mark_kept_point(s, m, i)))
            return err;
    }
    if (s->draft.kind)
        err = mark_point(m, &s->draft, &previous);
    return err ?: mark_tiers(m, image) ?: mark_unconfirmed(s, m);
}

/* ---- the list of all objects ---- */

struct listing {
    struct sweep *sweep;
    struct object_filter *listed; /* NULL: only the stamps are of interest */
    struct marks *marks;          /* NULL: nothing is counted */
};

static void add_to_amount(struct sweep_amount *amount, int64_t size)
{
    amount->objects++;
    amount->bytes += size > 0 && size <= OBJECT_BYTES_MAX ? size : 0;
}

static bool note_object(void *arg, const char *name, int64_t size)
{
    const struct listing *l = arg;
    struct sweep *s = l->sweep;
    struct object_id id;

    if (!object_name_parse(name, &id))
        return true;
    add_to_amount(&s->all, size);
    if (id.stamp.cluster == s->state.cluster && !history_covers(&s->state.accepted, span_of_stamp(id.stamp)))
        history_add(&s->state.history, &s->arena, span_of_stamp(id.stamp));
    const uint64_t key = object_key(&id);
    if (l->listed && size != BUCKET_ARCHIVED)
        object_filter_add(l->listed, key);
    if (!l->marks || id.kind == OBJECT_POINT || id.kind == OBJECT_DRAFT)
        return true;
    const bool is_unneeded = !object_filter_may_have(&l->marks->needed, key);
    if (is_unneeded)
        add_to_amount(&s->unneeded, size);
    if (candidates_count(&s->state.candidates, s->call->heap, key, is_unneeded) && s->doomed.n < DOOMED_MAX)
        *vector_add(s->call->heap, &s->doomed) = id;
    return true;
}

static enum err list_objects(struct sweep *s, struct object_filter *listed, struct marks *marks)
{
    struct listing l = {s, listed, marks};
    const enum err err = bucket_list(s->call, "", note_object, &l);

    s->state.n_objects = s->all.objects;
    if (marks)
        candidates_end_sweep(&s->state.candidates);
    return err;
}

/* ---- the audit ---- */

static struct object_id find_reported_without_receipt(const struct sweep *s)
{
    for (int i = s->points.unconfirmed.n; i-- > 0;)
        if (point_number(&s->points.unconfirmed.v[i]) == s->complete_point)
            return s->points.unconfirmed.v[i];
    return (struct object_id){0};
}

/* A last complete point that is gone is damage only until the brokers no longer report it. So deleting such a
 * point lets removal go on. */
static enum err audit_roots(struct sweep *s, const struct object_filter *listed, const struct image *image)
{
    const bool has_points = s->points.n > 0 && !s->is_backup_over;
    const bool has_complete = has_point(s->points.v, s->points.n, &s->last_complete);
    const struct inspection x = {.call = s->call,
                                 .listed = listed,
                                 .draft = s->draft,
                                 .newest = has_points ? s->points.v[s->points.n - 1] : (struct object_id){0},
                                 .last_complete =
                                     has_points && has_complete ? s->last_complete : (struct object_id){0},
                                 .without_receipt = find_reported_without_receipt(s),
                                 .image = image};
    struct backup_damage *damage = &s->damage;

    *damage = (struct backup_damage){0};
    const enum err err = inspect_roots(&x, &s->arena, damage);
    if (s->complete_point > (has_complete ? point_number(&s->last_complete) : 0)) {
        damage->point = s->complete_point;
        damage->why = SLICE(arena_printf(&s->arena, "restore point %u isn't listed", s->complete_point));
    }
    s->is_audited = !err;
    return err;
}

static void note_roots_err(struct sweep *s, enum err err)
{
    s->roots_err = err;
    memcpy(s->roots_why, s->call->why, sizeof(s->roots_why));
}

static void note_damage(struct sweep *s)
{
    s->is_damage_the_error = true;
    note_roots_err(
        s,
        bucket_fail(
            s->call, E_NOENT, "%s: %.*s",
            s->damage.tiers.n > 0
                ? "objects with tiered records are missing (if bucket.url is right, replicas upload what "
                  "they still have; `weir backup verify --quick` names the offsets; put the others back, or "
                  "delete those records)"
                : "objects of the newest restore point are missing, and their partitions are uploaded again",
            STR(s->damage.why)));
}

/* Old metadata may name a catalog that is gone. So the stamps are checked, and the roots audited, even if a
 * root can't be read. */
static enum err examine_folder(struct sweep *s, const struct image *image, bool counts)
{
    const enum err find_err = find_roots(s, image);
    struct object_filter listed;
    struct marks m;

    marks_init(&m, s->call, &s->state.candidates, counts ? s->state.n_objects : 0);
    object_filter_init(&listed, s->call, s->state.n_objects, SWEEP_FILTER_BYTES_MAX, AUDIT_PROBES);
    note_roots_err(s, find_err ?: counts ? mark_roots(s, &m, image) : E_OK);
    counts &= !s->roots_err;
    enum err err = list_objects(s, &listed, counts ? &m : NULL);
    marks_drop(&m);
    if (!err && !find_err && !(err = audit_roots(s, &listed, image)) && s->damage.why.len > 0) {
        if (!s->roots_err)
            note_damage(s);
        if (counts)
            s->state.candidates.n = s->state.candidates.n_sorted = 0; /* they were counted already */
    }
    object_filter_drop(&listed);
    return err;
}

/* ---- a round ---- */

static uint32_t cluster_of(const struct sweep *s, const struct image *image)
{
    return object_stamp_now(io_of(s), s->cluster_id, image).cluster;
}

static enum err read_state(struct sweep *s, const struct image *image)
{
    return sweep_state_read(s->call, cluster_of(s, image), &s->arena, &s->state);
}

static void watch_state(struct sweep *s)
{
    s->watch->version = s->state.version;
    s->watch->since = io_clock(io_of(s));
}

/* In the 1st, 2nd, 4th … round with damage. Only an audit ends the damage, also if the object that names it
 * can't be read. */
static bool is_audit_due(const struct sweep *s)
{
    const int64_t n = s->watch->n_damaged_rounds;

    return n > 0 && (!s->had_damage || (n & (n - 1)) == 0);
}

/* A hold stops the clock and the sweeps, but not the audits of known damage: points may be partial until an
 * audit ends that damage. */
static enum err survey(struct sweep *s, const struct image *image)
{
    struct sweep_state *state = &s->state;
    enum err err;

    if ((err = sweep_read_hold(s->call, s->hold)) ||
        (err = damage_read(s->call, cluster_of(s, image), &s->arena, &s->damage)))
        return err;
    s->had_damage = s->damage.why.len > 0;
    s->watch->n_damaged_rounds += s->had_damage;
    if (s->hold[0])
        return is_audit_due(s) ? read_state(s, image) ?: examine_folder(s, image, false) : E_OK;
    if ((err = read_state(s, image)))
        return err;
    const bool is_watched = state->version && state->version == s->watch->version;
    const bool is_new_epoch = note_image(s, image);
    const int64_t passed_ms = is_watched ? (s->began - s->watch->since) / NS_PER_MS : 0;

    if (!is_watched)
        watch_state(s);
    state->waited_ms += passed_ms;
    state->idle_ms = is_backup_turned_off(s, image) ? state->idle_ms + passed_ms : 0;
    s->has_news = is_watched || is_new_epoch;
    s->is_due =
        is_watched && state->waited_ms >= s->settings.grace_ms / SWEEPS_PER_GRACE && !is_restoring(image);
    if (s->is_due || is_audit_due(s))
        return examine_folder(s, image, s->is_due);
    if (s->had_damage)
        note_damage(s);
    return is_new_epoch ? list_objects(s, NULL, NULL) : E_OK;
}

static void begin_round(struct sweep *s)
{
    ASSERT(s->phase == SWEEP_NEW);
    arena_init(&s->arena, s->call->heap, SIZE_MAX);
}

enum err sweep_survey(struct sweep *s, const struct image *image)
{
    begin_round(s);
    const enum err err = survey(s, image);
    if (!err)
        s->phase = SWEEP_SURVEYED;
    return err;
}

/* Stops at a hold, which may have been set while this sweeper was paused. */
static enum err remove_objects(struct sweep *s, const struct object_id *v, int n)
{
    int64_t next_check = INT64_MIN;
    char name[BUCKET_NAME_MAX];
    enum err err = E_OK;

    for (int i = 0; i < n && !err; i++) {
        if (io_clock(io_of(s)) >= next_check) {
            next_check = io_clock(io_of(s)) + HOLD_CHECK_MS * NS_PER_MS;
            if ((err = sweep_read_hold(s->call, s->hold)) || s->hold[0])
                break;
        }
        assert_may_remove(s, &v[i]);
        err = bucket_remove(s->call, object_name(&v[i], name));
    }
    return err;
}

/* A point or draft that exists may be continued. So a sweep counts only if those that it has left out are
 * gone. */
static enum err remove_old_roots(struct sweep *s)
{
    s->phase = SWEEP_REMOVING_ROOTS;
    for (int i = 0; i < s->points.n; i++)
        if (has_expired(s, i))
            *vector_add(&s->arena, &s->old_roots) = s->points.v[i];
    return remove_objects(s, s->old_roots.v, s->old_roots.n);
}

static const char *find_reason_to_hold(struct sweep *s, const struct image *image)
{
    note_image(s, image);
    const char *reason = history_find_break(&s->state.history, &s->arena);

    if (!reason && history_is_ahead_of(&s->state.history, image))
        return "the metadata has gone back in time (the bucket has objects that are newer than it)";
    return reason;
}

static enum err publish_damage(struct sweep *s)
{
    if (s->damage.why.len > 0) {
        s->watch->n_damaged_rounds += s->watch->n_damaged_rounds == 0;
        return damage_write(s->call, s->state.cluster, &s->damage);
    }
    const enum err err = s->had_damage || s->watch->n_damaged_rounds > 0 ? damage_remove(s->call) : E_OK;
    if (!err)
        s->watch->n_damaged_rounds = 0;
    return err;
}

static enum err report_roots_err(struct sweep *s)
{
    s->has_reported_damage = s->is_damage_the_error;
    return s->roots_err ? bucket_fail(s->call, s->roots_err, "%s", s->roots_why) : E_OK;
}

enum err sweep_conclude(struct sweep *s, const struct image *image)
{
    ASSERT(s->phase == SWEEP_SURVEYED);
    const char *reason = s->hold[0] ? NULL : find_reason_to_hold(s, image);
    enum err err;

    if (reason) {
        (void)snprintf(s->hold, sizeof(s->hold), "%s", reason);
        return sweep_hold(s->call, reason);
    }
    if (s->is_audited && (err = publish_damage(s)))
        return err;
    if (!s->has_news || (s->is_due && is_restoring(image)))
        return report_roots_err(s);
    if (s->is_due && !s->roots_err && ((err = remove_old_roots(s)) || s->hold[0]))
        return err;
    /* Damage lasts, so a new attempt in each round would only cost requests. */
    if (s->is_due && s->is_audited && (!s->roots_err || object_is_lost(s->roots_err)))
        s->state.waited_ms = 0;
    if ((err = sweep_state_write(s->call, &s->state)))
        return err;
    watch_state(s);
    if (s->roots_err)
        return report_roots_err(s);
    s->phase = SWEEP_REMOVING_OBJECTS;
    return remove_objects(s, s->doomed.v, s->doomed.n);
}

void sweep_drop(struct sweep *s)
{
    vector_drop(s->call->heap, &s->doomed);
    vector_drop(s->call->heap, &s->state.candidates);
    arena_drop(&s->arena);
}

/* ---- for the operator ---- */

enum err sweep_preview(struct sweep *s, const struct image *image)
{
    enum err err;

    begin_round(s);
    if ((err = sweep_read_hold(s->call, s->hold)) || (err = read_state(s, image)))
        return err;
    s->state.n_objects = INT64_MAX; /* for the most exact filter */
    if (!(err = examine_folder(s, image, true)))
        s->phase = SWEEP_PREVIEWED;
    return err;
}

enum err sweep_release(struct sweep *s, const struct image *image)
{
    struct sweep_state *state = &s->state;

    ASSERT(s->phase == SWEEP_PREVIEWED);
    for (int i = 0; i < state->history.n; i++)
        history_add(&state->accepted, &s->arena, state->history.v[i]);
    state->history.n = state->candidates.n = state->candidates.n_sorted = 0;
    state->waited_ms = 0;
    note_image(s, image);
    const enum err err = sweep_state_write(s->call, state);
    return err ? err : sweep_remove_hold(s->call);
}
