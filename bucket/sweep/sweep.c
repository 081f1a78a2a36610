/* One round of a sweeper. sweep.h has the rules. A root is what keeps objects alive: a restore point, the newest draft of one, or the
 * catalog of a tiered partition. An object is doomed when seven sweeps in a row have found no root that leads to it.
 *
 * Before each removal, assert_may_remove() checks these invariants:
 *  1. The round is a sweep. It has read every root that stays, has listed the whole folder, has missed no object, and knows of no hold.
 *  2. Points and drafts go first. All other objects go only after those, and after the new state is in the bucket.
 *  3. Points go from the oldest on: no point goes that is newer than one that stays.
 *  4. The newest point goes only if the backup has been turned off for backup.retention.ms.
 *  5. Any other object goes only if it is doomed by the counts in that new state. */
#include "bucket/sweep/sweep.h"
#include "base/check.h"
#include "base/text/text.h"
#include "bucket/sweep/hold.h"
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
    if (id->kind == OBJECT_POINT && s->n_expired < s->points.n)
        ASSERT(point_ids_compare(id, &s->points.v[s->n_expired]) <= 0); /* 3 */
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

/* A receipt may still come, so these points stay as long as the next one that has its own. One that can't be read stops nothing:
 * it may have come too late, and no command could give it up. */
static enum err mark_unconfirmed(struct sweep *s, struct marks *m)
{
    for (int i = 0; i < s->points.unconfirmed.n; i++) {
        const struct object_id *id = &s->points.unconfirmed.v[i];
        struct object_id previous;
        enum err err;

        if (s->is_backup_over ||
            (s->n_expired > 0 && point_ids_compare(id, &s->points.v[s->n_expired - 1]) < 0))
            *vector_add(&s->arena, &s->old_drafts) = *id;
        else if ((err = mark_point(m, id, &previous)) && !object_is_lost(err))
            return err;
    }
    return E_OK;
}

static enum err mark_roots(struct sweep *s, struct marks *m, const struct image *image)
{
    struct object_id previous, *newest = &s->state.newest_point;
    struct point_ids *drafts = &s->old_drafts;
    enum err err;

    if ((err = drafts_list(s->call, &s->arena, drafts)) ||
        (err = points_list(s->call, &s->arena, &s->points)) || (err = check_listed(s, newest)))
        return err;
    *newest = s->points.n ? s->points.v[s->points.n - 1] : (struct object_id){0};
    s->is_backup_over = s->state.idle_ms >= s->settings.retention_ms;
    s->n_expired = count_expired_points(&s->points, &s->settings, s->state.idle_ms);
    for (int i = s->n_expired; i < s->points.n; i++)
        if ((err = mark_point(m, &s->points.v[i], &previous)) || (err = check_listed(s, &previous)))
            return err;
    if (drafts->n > 0 && !s->is_backup_over && point_ids_compare(&drafts->v[drafts->n - 1], newest) > 0)
        err = mark_point(m, &drafts->v[--drafts->n], &previous);
    for (int i = 0; i < drafts->unconfirmed.n; i++)
        *vector_add(&s->arena, drafts) = drafts->unconfirmed.v[i];
    return err ?: mark_tiers(m, image) ?: mark_unconfirmed(s, m);
}

/* ---- the list of all objects ---- */

struct listing {
    struct sweep *sweep;
    struct marks *marks; /* NULL: only the stamps are of interest */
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
    if (!l->marks || id.kind == OBJECT_POINT || id.kind == OBJECT_DRAFT)
        return true;
    const uint64_t key = object_key(&id);
    const bool is_unneeded = !marks_may_have(l->marks, key);
    marks_note_listed(l->marks, key);
    if (is_unneeded)
        add_to_amount(&s->unneeded, size);
    if (candidates_count(&s->state.candidates, s->call->heap, key, is_unneeded) && s->doomed.n < DOOMED_MAX)
        *vector_add(s->call->heap, &s->doomed) = id;
    return true;
}

static enum err list_objects(struct sweep *s, struct marks *marks)
{
    struct listing l = {s, marks};
    const enum err err = bucket_list(s->call, "", note_object, &l);

    s->state.n_objects = s->all.objects;
    if (marks)
        candidates_end_sweep(&s->state.candidates);
    return err;
}

/* Old metadata may name a catalog that is gone. So the stamps are checked even if a root can't be read. */
static enum err mark_and_list(struct sweep *s, const struct image *image)
{
    struct marks m;

    marks_init(&m, s->call, &s->state.candidates, s->state.n_objects);
    s->roots_err = mark_roots(s, &m, image);
    memcpy(s->roots_why, s->call->why, sizeof(s->roots_why));
    const enum err err = list_objects(s, s->roots_err ? NULL : &m);
    if (!err && !s->roots_err && (s->roots_err = marks_find_missing(&m, image, &s->state.newest_point))) {
        memcpy(s->roots_why, s->call->why, sizeof(s->roots_why));
        s->state.candidates.n = s->state.candidates.n_sorted = 0; /* they were counted already */
    }
    marks_drop(&m);
    return err;
}

/* ---- a round ---- */

static enum err read_state(struct sweep *s, const struct image *image)
{
    return sweep_state_read(s->call, object_stamp_now(io_of(s), s->cluster_id, image).cluster, &s->arena,
                            &s->state);
}

static void watch_state(struct sweep *s)
{
    *s->watch = (struct sweep_watch){s->state.version, io_clock(io_of(s))};
}

static enum err survey(struct sweep *s, const struct image *image)
{
    struct sweep_state *state = &s->state;
    enum err err;

    if ((err = sweep_read_hold(s->call, s->hold)) || s->hold[0] || (err = read_state(s, image)))
        return err;
    const bool is_watched = state->version && state->version == s->watch->version;
    const bool is_new_epoch = note_image(s, image);
    const int64_t passed_ms = is_watched ? (s->began - s->watch->since) / NS_PER_MS : 0;

    if (!is_watched)
        watch_state(s);
    state->waited_ms += passed_ms;
    state->idle_ms = s->settings.interval_ms > 0 ? 0 : state->idle_ms + passed_ms;
    s->has_news = is_watched || is_new_epoch;
    s->is_due =
        is_watched && state->waited_ms >= s->settings.grace_ms / SWEEPS_PER_GRACE && !is_restoring(image);
    return s->is_due ? mark_and_list(s, image) : is_new_epoch ? list_objects(s, NULL) : E_OK;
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

/* A point or draft that exists may be continued. So a sweep counts only if those that it has left out are gone. */
static enum err remove_old_roots(struct sweep *s)
{
    s->phase = SWEEP_REMOVING_ROOTS;
    const enum err err = remove_objects(s, s->old_drafts.v, s->old_drafts.n);

    return err || s->hold[0] ? err : remove_objects(s, s->points.v, s->n_expired);
}

static const char *find_reason_to_hold(struct sweep *s, const struct image *image)
{
    note_image(s, image);
    const char *reason = history_find_break(&s->state.history, &s->arena);

    if (!reason && history_is_ahead_of(&s->state.history, image))
        return "the metadata has gone back in time (the bucket has objects that are newer than it)";
    return reason;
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
    if (!s->has_news || (s->is_due && is_restoring(image)))
        return E_OK;
    if (!s->roots_err && ((err = remove_old_roots(s)) || s->hold[0]))
        return err;
    /* Damage lasts, so a new attempt in each round would only cost requests. */
    if (s->is_due && (!s->roots_err || object_is_lost(s->roots_err)))
        s->state.waited_ms = 0;
    if ((err = sweep_state_write(s->call, &s->state)))
        return err;
    watch_state(s);
    if (s->roots_err)
        return bucket_fail(s->call, s->roots_err, "%s", s->roots_why);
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
    if (!(err = mark_and_list(s, image)))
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
