/* One cycle of the sweeper. sweep.h has the rules. A "root" is what keeps objects alive: a restore point, the
 * newest draft, or the catalog of a tiered partition. An object is "doomed" when seven sweeps in a row have
 * found no root that leads to the object.
 *
 * The sections of this file are the steps of a cycle, in their order:
 * 1. sweep_survey() reads the sweeper's state, and decides whether this cycle is a sweep. Only then do steps
 *    2 to 5 all run.
 * 2. find_roots() lists the points and the drafts, and decides which of them have expired.
 * 3. mark_roots() marks all objects that the remaining roots need.
 * 4. list_objects() lists the whole folder, and counts this sweep against each unneeded object.
 * 5. audit_roots() checks that the listing has the objects that the cluster relies on.
 * 6. sweep_conclude() removes the expired roots, saves the state, and removes the doomed objects.
 *
 * Before each removal, assert_may_remove() checks these invariants:
 *  1. The cycle is a sweep. The sweep has read every root that stays, has listed the whole folder, has found
 *     no object missing, and knows of no hold.
 *  2. Points and drafts are removed first. All other objects are removed only after them, and after the new
 *     state is in the bucket.
 *  3. No point of an older lineage is removed. The points of the newest lineage are removed from the oldest
 *     on, except for the last usable point and the last complete point.
 *  4. Those two points and the newest point are removed only if the backup has been turned off for
 *     backup.retention.ms.
 *  5. Any other object is removed only if it is doomed by the counts in the new state. */
#include "bucket/sweep/sweep.h"
#include "base/check.h"
#include "base/compression/codec.h"
#include "base/text/text.h"
#include "bucket/sweep/hold.h"
#include "bucket/sweep/inspection.h"
#include "bucket/sweep/marking.h"
#include "proto/restore_codes.h"
#include <stdio.h>
#include <stdlib.h>

enum {
    DOOMED_MAX = 256 << 10, /* one sweep removes at most this many objects; later sweeps remove the others */
    HOLD_CHECK_MS = 1000,   /* while the sweeper removes objects, it looks for a new hold this often */
};

static enum err examine_folder(struct sweep *s, const struct image *image, bool counts_as_sweep);
static enum err find_roots(struct sweep *s, const struct image *image);
static enum err mark_roots(struct sweep *s, struct marking *m, const struct image *image);
static enum err list_objects(struct sweep *s, struct object_filter *listed, struct marking *marking);
static enum err audit_roots(struct sweep *s, const struct object_filter *listed, const struct image *image);

static struct io *io_of(const struct sweep *s)
{
    return bucket_io(s->call->bucket);
}

static uint32_t cluster_of(const struct sweep *s, const struct image *image)
{
    return object_stamp_now(io_of(s), s->cluster_id, image).cluster;
}

static bool is_held(const struct sweep *s)
{
    return s->hold[0] != '\0';
}

static bool has_damage(const struct sweep *s)
{
    return s->damage.why.len > 0;
}

static bool has_point(const struct object_id *sorted, int n, const struct object_id *id)
{
    return n > 0 && bsearch(id, sorted, (size_t)n, sizeof(*id), point_ids_compare);
}

/* Returns the id of the newest restore point, or an id whose `kind` is 0 if the bucket has no point. */
static struct object_id newest_point(const struct sweep *s)
{
    return s->points.n > 0 ? s->points.v[s->points.n - 1] : (struct object_id){0};
}

static bool is_last_point(const struct sweep *s, const struct object_id *id)
{
    return object_id_eq(id, &s->last.usable) || object_id_eq(id, &s->last.complete);
}

/* Remembers the outcome of the search for needed objects. An error doesn't end the cycle, but keeps the cycle
 * from removing anything. sweep_conclude() returns that error at its end. */
static void note_roots_err(struct sweep *s, enum err err)
{
    s->roots_err = err;
    memcpy(s->roots_why, s->call->why, sizeof(s->roots_why));
}

/* Makes the missing objects in s->damage the reason why this cycle removes nothing. */
static void note_damage(struct sweep *s)
{
    const char *what =
        "objects of the newest restore point are missing, and their partitions are uploaded again";

    if (s->damage.tiers.n > 0)
        what = "objects with tiered records are missing (if bucket.url is right, replicas upload what "
               "they still have; `weir backup verify --quick` names the offsets; put the others back, or "
               "delete those records)";
    s->is_damage_the_error = true;
    note_roots_err(s, bucket_fail(s->call, E_NOENT, "%s: %.*s", what, STR(s->damage.why)));
}

/* ---- 1. the survey: is this cycle a sweep? ---- */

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

/* Returns true if the cluster-wide backup.interval.ms is 0. In the end all points then expire, so a 0 in this
 * one broker's settings file isn't enough. */
static bool is_backup_turned_off(const struct sweep *s, const struct image *image)
{
    const struct slice cluster_wide =
        image_config(image, CONFIG_BROKER, SLICE(""), config_row(C_backup_interval_ms)->name);
    int64_t interval_ms;

    if (s->settings.interval_ms != 0 || !cluster_wide.p)
        return false;
    return slice_int(slice_trim(cluster_wide), 0, 0, &interval_ms); /* accepts only the number 0 */
}

/* Adds the offsets that the metadata's current epoch has covered so far to the history (history.h). Returns
 * true if that epoch is new to the history. */
static bool add_image_to_history(struct sweep *s, const struct image *image)
{
    struct epoch_span span = span_of_stamp(object_stamp_now(io_of(s), s->cluster_id, image));

    if (span.tag) /* the image knows where its epoch has begun */
        span.first = image->opening.offset;
    return history_add(&s->state.history, &s->arena, span);
}

static enum err read_state(struct sweep *s, const struct image *image)
{
    return sweep_state_read(s->call, cluster_of(s, image), &s->arena, &s->state);
}

/* Begins to measure for how long the state in the bucket keeps its current version. */
static void watch_state(struct sweep *s)
{
    s->watch->version = s->state.version;
    s->watch->since = io_clock(io_of(s));
}

/* Returns true if this cycle must check again whether known damage is over. That happens in the 1st, 2nd,
 * 4th, 8th … cycle with damage. It also happens at once if the report of the damage can't be read any more,
 * because only an audit may declare the damage over. A new report of `weir backup verify` needs an audit too. */
static bool is_audit_due(const struct sweep *s)
{
    const int64_t n = s->watch->n_damaged_cycles;

    if (s->verified_hash != s->watch->verified_hash)
        return true;
    if (n <= 0)
        return false;
    const bool is_power_of_two = (n & (n - 1)) == 0;
    return is_power_of_two || !s->had_damage;
}

/* Adds the time since the last cycle to the state, and decides whether this cycle is a sweep. That time
 * counts only if no other sweeper has written the state meanwhile, so that two sweepers are no faster than
 * one. */
static void count_passed_time(struct sweep *s, const struct image *image)
{
    struct sweep_state *state = &s->state;
    const bool is_watched = state->version && state->version == s->watch->version;
    const int64_t passed_ms = is_watched ? (s->began - s->watch->since) / NS_PER_MS : 0;

    if (!is_watched)
        watch_state(s);
    state->waited_ms += passed_ms;
    state->idle_ms = is_backup_turned_off(s, image) ? state->idle_ms + passed_ms : 0;
    s->has_news = is_watched;

    const bool has_waited_enough = state->waited_ms >= s->settings.grace_ms / SWEEPS_PER_GRACE;
    s->is_due = is_watched && has_waited_enough && !is_restoring(image);
}

/* A hold stops the counting of time and the sweeps, but not the audits of known damage. The restore points
 * may stay partial until an audit ends that damage. */
static enum err survey_during_hold(struct sweep *s, const struct image *image)
{
    if (!is_audit_due(s))
        return E_OK;
    const enum err err = read_state(s, image);
    if (err)
        return err;
    return examine_folder(s, image, false);
}

static enum err read_reports(struct sweep *s, const struct image *image)
{
    struct backup_damage verified;
    const enum err err = damage_read(s->call, FOUND_BY_VERIFY, cluster_of(s, image), &s->arena, &verified);

    if (err)
        return err;
    s->verified_hash = verified.why.len > 0 ? xxh3_64(verified.why) : s->watch->verified_hash;
    return damage_read(s->call, FOUND_BY_AUDIT, cluster_of(s, image), &s->arena, &s->damage);
}

/* Reads the hold, the reports of damage and the state, and then examines as much of the folder as this cycle
 * needs. */
static enum err survey(struct sweep *s, const struct image *image)
{
    enum err err = sweep_read_hold(s->call, s->hold);

    if (!err)
        err = read_reports(s, image);
    if (err)
        return err;
    s->had_damage = has_damage(s);
    s->watch->n_damaged_cycles += s->had_damage;
    if (is_held(s))
        return survey_during_hold(s, image);
    err = read_state(s, image);
    if (err)
        return err;

    const bool is_new_epoch = add_image_to_history(s, image);
    count_passed_time(s, image);
    s->has_news |= is_new_epoch;
    if (s->is_due || is_audit_due(s))
        return examine_folder(s, image, s->is_due);
    if (s->had_damage)
        note_damage(s);
    /* Metadata that has gone back in time begins a new epoch. So a new epoch is checked against the stamps of
     * all objects at once, and not only at the next sweep. */
    if (is_new_epoch)
        return list_objects(s, NULL, NULL);
    return E_OK;
}

static void begin_cycle(struct sweep *s)
{
    ASSERT(s->phase == SWEEP_NEW);
    arena_init(&s->arena, s->call->heap, SIZE_MAX);
}

enum err sweep_survey(struct sweep *s, const struct image *image)
{
    begin_cycle(s);
    const enum err err = survey(s, image);
    if (!err)
        s->phase = SWEEP_SURVEYED;
    return err;
}

/* Runs steps 2 to 5. Unless `counts_as_sweep`, it only audits: nothing is marked, and no object comes closer
 * to its removal.
 *
 * The folder is listed and audited even if a root can't be read. The cause may be metadata that has gone back
 * in time and names a catalog that is gone, and only the stamps in the listing show that. */
static enum err examine_folder(struct sweep *s, const struct image *image, bool counts_as_sweep)
{
    const enum err find_err = find_roots(s, image);
    struct object_filter listed;
    struct marking marking;

    marking_init(&marking, s->call, &s->state.candidates, counts_as_sweep ? s->state.n_objects : 0);
    object_filter_init(&listed, s->call, s->state.n_objects, SWEEP_FILTER_BYTES_MAX, AUDIT_PROBES);
    if (counts_as_sweep && !find_err)
        note_roots_err(s, mark_roots(s, &marking, image));
    else
        note_roots_err(s, find_err);

    const bool knows_needed_objects = counts_as_sweep && !s->roots_err;
    enum err err = list_objects(s, &listed, knows_needed_objects ? &marking : NULL);
    marking_drop(&marking);

    if (!err && !find_err) {
        err = audit_roots(s, &listed, image);
        if (!err && has_damage(s)) {
            if (!s->roots_err)
                note_damage(s);
            /* A sweep that finds damage must not count (rule 2 of sweep.h). But the listing has counted this
             * sweep already, so all candidates begin anew. */
            if (knows_needed_objects)
                candidates_clear(&s->state.candidates);
        }
    }
    object_filter_drop(&listed);
    return err;
}

/* ---- 2. find the roots ---- */

/* Returns true if this cluster, as the metadata `image` describes it, can have written the point. */
static bool is_of_this_history(struct sweep *s, const struct restore_point *point, const struct image *image)
{
    return stamp_fits_image(point->id.stamp, image) &&
           !disks_are_foreign(&point->receipt.disks, image, &s->arena) &&
           history_admits(&s->state.history, &s->arena, span_of_stamp(point->id.stamp));
}

/* Reads the newest point, which names the last complete point, and says where its own lineage begins. Only
 * the points of that lineage may expire. If the newest point can't be read, or comes from another history of
 * the cluster, all points count as older lineages, and so none expires. */
static enum err read_lineage(struct sweep *s, const struct image *image)
{
    const struct object_id *newest = &s->points.v[s->points.n - 1];
    struct restore_point point;
    enum err err = point_read(s->call, newest, &s->arena, &point);

    if (!err)
        err = point_read_receipt(s->call, &s->arena, &point);
    const bool is_known = !err && is_of_this_history(s, &point, image);

    s->last = (struct last_points){*newest, *newest};
    if (!err)
        err = point_find_last(s->call, &point, &s->last);
    if (!is_known)
        s->n_older = s->points.n;
    while (s->n_older < s->points.n && point_number(&s->points.v[s->n_older]) < point.lineage)
        s->n_older++;
    return object_is_lost(err) ? E_OK : err; /* mark_kept_point() reports a lost point */
}

/* Decides how many of the newest lineage's points are older than backup.retention.ms. */
static void find_first_kept(struct sweep *s)
{
    const struct point_ids newest_lineage = {.v = s->points.n ? s->points.v + s->n_older : NULL,
                                             .n = s->points.n - s->n_older};

    s->is_backup_over = s->state.idle_ms >= s->settings.retention_ms;
    s->first_kept = s->n_older + count_expired_points(&newest_lineage, &s->settings, s->state.idle_ms);
}

/* s->old_roots has all drafts when this function begins. The newest draft is taken out and becomes a root, if
 * it is newer than all points, because the next point will continue that draft. The drafts without a receipt
 * are added, because nothing continues them. */
static void sort_out_drafts(struct sweep *s)
{
    struct point_ids *drafts = &s->old_roots;

    if (drafts->n > 0 && !s->is_backup_over) {
        const struct object_id *newest = &drafts->v[drafts->n - 1];

        if (s->points.n == 0 || point_ids_compare(newest, &s->points.v[s->points.n - 1]) > 0) {
            s->draft = *newest;
            drafts->n--;
        }
    }
    each_value (draft, drafts->unconfirmed)
        *vector_add(&s->arena, drafts) = draft;
}

/* Looks among the expired points for a usable or a complete point that is later than s->last. The writer of the
 * partial points may have missed such a point, if the bucket's listing hid the point then. That later point
 * is then the one that must not expire. */
static enum err find_later_last_points(struct sweep *s)
{
    for (int i = s->first_kept - 1; i >= s->n_older; i--) {
        const struct object_id *id = &s->points.v[i];
        struct point_summary summary;

        if (point_ids_compare(id, &s->last.complete) <= 0)
            break;
        const enum err err = point_read_summary(s->call, id, &summary);
        if (err)
            return err;
        const bool is_complete = summary.is_known && !summary.is_partial;
        const bool is_usable = is_complete || summary.is_nearly_complete;
        if (is_complete)
            s->last.complete = *id;
        if (is_usable && point_ids_compare(id, &s->last.usable) > 0)
            s->last.usable = *id;
    }
    return E_OK;
}

static enum err find_roots(struct sweep *s, const struct image *image)
{
    enum err err = drafts_list(s->call, &s->arena, &s->old_roots);

    if (err)
        return err;
    /* The reported point is asked for before the listing, so that the listing must show that point. */
    s->reported_point = s->find_reported_point ? s->find_reported_point(s) : 0;
    err = points_list(s->call, &s->arena, &s->points);
    if (!err && s->points.n > 0)
        err = read_lineage(s, image);
    if (err)
        return err;
    find_first_kept(s);
    sort_out_drafts(s);
    return find_later_last_points(s);
}

/* ---- 3. mark what the roots need ---- */

/* Returns true if the point s->points.v[i] is to be removed. */
static bool has_expired(const struct sweep *s, int i)
{
    const bool is_of_older_lineage = i < s->n_older;
    const bool is_within_retention = i >= s->first_kept;

    if (is_of_older_lineage || is_within_retention)
        return false;
    return s->is_backup_over || !is_last_point(s, &s->points.v[i]);
}

/* Returns an error if the restore point `id` exists, but the listing of the points has left it out. The
 * objects of such a point would look unneeded. A listing has no checksum, but every point's id is also known
 * otherwise: each point names its predecessor, and the state names the newest point of the last sweep. */
static enum err check_listed(struct sweep *s, const struct object_id *id)
{
    if (id->kind != OBJECT_POINT)
        return E_OK;
    if (has_point(s->points.v, s->points.n, id) ||
        has_point(s->points.unconfirmed.v, s->points.unconfirmed.n, id))
        return E_OK;

    struct object_ref ref;
    const enum err err = object_find_ref(s->call, id, &ref);
    if (!err)
        return bucket_fail(s->call, E_IO, "the bucket has restore point %u, but doesn't list it",
                           point_number(id));
    return err == E_NOENT ? E_OK : err;
}

/* Marks the objects of the point s->points.v[i]. If that point can't be read, the sweep removes nothing. Only
 * the operator may give such a point up, because its remaining objects may be all that is left of a
 * cluster. */
static enum err mark_kept_point(struct sweep *s, struct marking *m, int i)
{
    const uint32_t number = point_number(&s->points.v[i]);
    struct object_id previous;
    const enum err err = mark_point(m, &s->points.v[i], &previous);

    if (!err)
        return check_listed(s, &previous);
    if (!object_is_lost(err))
        return err;
    /* One lost page may spoil many points, and the points of an old lineage never expire by themselves. So
     * the message for such a point also names the option that gives up all of them. */
    const char *about_lineage = i < s->n_older ? ", and `--lineage` its whole old lineage" : "";
    return bucket_fail(
        s->call, err,
        "restore point %u can't be read (if that lasts, `weir backup delete --point %u` gives it up%s): %s",
        number, number, about_lineage, arena_str(&s->arena, SLICE(s->call->why)));
}

/* Returns true if the point `id`, which has no receipt, is to be removed. Its receipt may still arrive, so
 * the point stays until a later point with a receipt has passed the retention. */
static bool has_unconfirmed_expired(const struct sweep *s, const struct object_id *id)
{
    const bool is_of_older_lineage =
        s->n_older > 0 && point_ids_compare(id, &s->points.v[s->n_older - 1]) <= 0;

    if (is_of_older_lineage)
        return false;
    if (s->is_backup_over)
        return true;
    if (s->first_kept <= s->n_older || is_last_point(s, id))
        return false;
    return point_ids_compare(id, &s->points.v[s->first_kept - 1]) < 0;
}

/* Marks the objects of the points that have no receipt, or chooses such points for removal. If such a point
 * can't be read, the sweep goes on: the point may have arrived after its objects were removed, and no command
 * could give the point up. */
static enum err mark_unconfirmed(struct sweep *s, struct marking *m)
{
    each (id, s->points.unconfirmed) {
        if (has_unconfirmed_expired(s, id)) {
            *vector_add(&s->arena, &s->old_roots) = *id;
            continue;
        }
        struct object_id previous;
        const enum err err = mark_point(m, id, &previous);
        if (err && !object_is_lost(err))
            return err;
    }
    return E_OK;
}

static enum err mark_roots(struct sweep *s, struct marking *m, const struct image *image)
{
    enum err err = check_listed(s, &s->state.newest_point);

    if (!err)
        err = check_listed(s, &s->last.usable);
    if (!err)
        err = check_listed(s, &s->last.complete);
    if (err)
        return err;
    s->state.newest_point = newest_point(s);
    for (int i = 0; i < s->points.n && !err; i++) {
        if (has_expired(s, i))
            s->n_expired++;
        else
            err = mark_kept_point(s, m, i);
    }
    if (!err && s->draft.kind) {
        struct object_id previous;

        err = mark_point(m, &s->draft, &previous);
    }
    if (!err)
        err = mark_tiers(m, image);
    if (!err)
        err = mark_unconfirmed(s, m);
    return err;
}

/* ---- 4. list all objects ---- */

/* The argument of note_object(). list_objects() explains the fields. */
struct listing {
    struct sweep *sweep;
    struct object_filter *listed;
    struct marking *marking;
};

/* Counts one object. A size that no object can have, such as BUCKET_ARCHIVED, adds no bytes. */
static void add_to_amount(struct sweep_amount *amount, int64_t size)
{
    amount->objects++;
    if (size > 0 && size <= OBJECT_BYTES_MAX)
        amount->bytes += size;
}

/* Takes note of one listed object: of its stamp for the history, of its presence for the audit, and of
 * whether the object is doomed now. */
static bool note_object(void *arg, const char *name, int64_t size)
{
    const struct listing *l = arg;
    struct sweep *s = l->sweep;
    struct object_id id;

    if (!object_name_parse(name, &id))
        return true;
    add_to_amount(&s->all, size);

    /* A restore copies objects from other clusters. Their stamps say nothing about this cluster's
     * metadata. */
    const struct epoch_span span = span_of_stamp(id.stamp);
    if (id.stamp.cluster == s->state.cluster && !history_covers(&s->state.accepted, span))
        history_add(&s->state.history, &s->arena, span);

    const uint64_t key = object_key(&id);
    if (l->listed && size != BUCKET_ARCHIVED)
        object_filter_add(l->listed, key);

    /* Points and drafts are removed when they expire, and not because nothing refers to them. */
    if (!l->marking || id.kind == OBJECT_POINT || id.kind == OBJECT_DRAFT)
        return true;
    const bool is_unneeded = !object_filter_may_have(&l->marking->needed, key);
    if (is_unneeded)
        add_to_amount(&s->unneeded, size);
    const bool is_doomed = candidates_count(&s->state.candidates, s->call->heap, key, is_unneeded);
    if (is_doomed && s->doomed.n < DOOMED_MAX)
        *vector_add(s->call->heap, &s->doomed) = id;
    return true;
}

/* Lists the whole folder, and adds the objects' stamps to the history. Unless `listed` is NULL, that filter
 * gets all readable objects. Unless `marking` is NULL, this sweep is counted against each object that wasn't
 * marked. */
static enum err list_objects(struct sweep *s, struct object_filter *listed, struct marking *marking)
{
    struct listing l = {s, listed, marking};
    const enum err err = bucket_list(s->call, "", note_object, &l);

    s->state.n_objects = s->all.objects;
    if (marking)
        candidates_end_sweep(&s->state.candidates);
    return err;
}

/* ---- 5. the audit ---- */

/* Returns the point that the brokers report as the last usable one, if that point has lost its receipt.
 * Otherwise returns an id whose `kind` is 0. */
static struct object_id find_reported_without_receipt(const struct sweep *s)
{
    for (int i = s->points.unconfirmed.n - 1; i >= 0; i--)
        if (point_number(&s->points.unconfirmed.v[i]) == s->reported_point)
            return s->points.unconfirmed.v[i];
    return (struct object_id){0};
}

/* Finds out which objects that the cluster relies on are lost, and puts the result into s->damage. */
static enum err audit_roots(struct sweep *s, const struct object_filter *listed, const struct image *image)
{
    const bool is_usable_listed = has_point(s->points.v, s->points.n, &s->last.usable);
    struct inspection inspection = {.call = s->call,
                                    .listed = listed,
                                    .draft = s->draft,
                                    .without_receipt = find_reported_without_receipt(s),
                                    .image = image};

    if (!s->is_backup_over) {
        inspection.newest = newest_point(s);
        if (is_usable_listed)
            inspection.last_usable = s->last.usable;
    }
    s->damage = (struct backup_damage){0};
    const enum err err = inspect_roots(&inspection, &s->arena, &s->damage);

    /* A last usable point that is gone counts as damage only while the brokers still report that point. So
     * removals go on after the operator has deleted such a point. */
    const uint32_t listed_number = is_usable_listed ? point_number(&s->last.usable) : 0;
    if (s->reported_point > listed_number) {
        s->damage.point = s->reported_point;
        s->damage.why = SLICE(arena_printf(&s->arena, "restore point %u isn't listed", s->reported_point));
    }
    s->is_audited = !err;
    return err;
}

/* ---- 6. the conclusion: save the state, and remove ---- */

/* Returns a clause for the operator if the metadata has gone back in time or was recovered, and otherwise
 * NULL. */
static const char *find_reason_to_hold(struct sweep *s, const struct image *image)
{
    add_image_to_history(s, image);
    const char *reason = history_find_break(&s->state.history, &s->arena);

    if (!reason && history_is_ahead_of(&s->state.history, image))
        return "the metadata has gone back in time (the bucket has objects that are newer than it)";
    return reason;
}

/* Writes the result of the audit into the bucket (damage.h), or removes the old report if the damage is
 * over. */
static enum err publish_damage(struct sweep *s)
{
    if (has_damage(s)) {
        s->watch->n_damaged_cycles = max(s->watch->n_damaged_cycles, 1);
        return damage_write(s->call, FOUND_BY_AUDIT, s->state.cluster, &s->damage);
    }
    if (s->had_damage || s->watch->n_damaged_cycles > 0) {
        const enum err err = damage_remove(s->call);

        if (err)
            return err;
    }
    s->watch->n_damaged_cycles = 0;
    return E_OK;
}

/* Returns the error that note_roots_err() has remembered. */
static enum err report_roots_err(struct sweep *s)
{
    s->has_reported_damage = s->is_damage_the_error;
    if (s->roots_err)
        return bucket_fail(s->call, s->roots_err, "%s", s->roots_why);
    return E_OK;
}

/* Checks the five invariants at the top of this file. */
static void assert_may_remove(const struct sweep *s, const struct object_id *id)
{
    const bool is_root = id->kind == OBJECT_POINT || id->kind == OBJECT_DRAFT;

    ASSERT(s->is_due && !s->roots_err && !is_held(s));                             /* 1 */
    ASSERT(s->phase == (is_root ? SWEEP_REMOVING_ROOTS : SWEEP_REMOVING_OBJECTS)); /* 2 */
    if (!is_root)
        ASSERT(candidates_have_doomed(&s->state.candidates, object_key(id))); /* 5 */
    if (id->kind != OBJECT_POINT)
        return;
    if (s->n_older > 0)
        ASSERT(point_ids_compare(id, &s->points.v[s->n_older - 1]) > 0); /* 3 */
    if (s->first_kept < s->points.n && !is_last_point(s, id))
        ASSERT(point_ids_compare(id, &s->points.v[s->first_kept]) <= 0); /* 3 */
    else
        ASSERT(s->is_backup_over); /* 4 */
}

/* Removes `n` objects. It stops without an error if it finds a hold, which somebody may have set since the
 * survey, for example while this broker was paused. */
static enum err remove_objects(struct sweep *s, const struct object_id *ids, int n)
{
    int64_t next_hold_check = INT64_MIN;
    char name[BUCKET_NAME_MAX];
    enum err err = E_OK;

    for (int i = 0; i < n && !err; i++) {
        if (io_clock(io_of(s)) >= next_hold_check) {
            next_hold_check = io_clock(io_of(s)) + HOLD_CHECK_MS * NS_PER_MS;
            err = sweep_read_hold(s->call, s->hold);
            if (err || is_held(s))
                break;
        }
        assert_may_remove(s, &ids[i]);
        err = bucket_remove(s->call, object_name(&ids[i], name));
    }
    return err;
}

/* Removes the old drafts and the expired points, whose objects this sweep hasn't marked. A writer may
 * continue any point or draft that exists. So the sweep may count only once those roots are gone. */
static enum err remove_old_roots(struct sweep *s)
{
    s->phase = SWEEP_REMOVING_ROOTS;
    for (int i = 0; i < s->points.n; i++)
        if (has_expired(s, i))
            *vector_add(&s->arena, &s->old_roots) = s->points.v[i];
    return remove_objects(s, s->old_roots.v, s->old_roots.n);
}

/* Writes the state into the bucket, which makes this cycle's time and counts valid. */
static enum err save_state(struct sweep *s)
{
    /* After a temporary failure, the next cycle repeats the sweep. But a lost object stays lost, so
     * repeating that sweep in each cycle would only cost requests. */
    const bool may_succeed_next_cycle = s->roots_err && !object_is_lost(s->roots_err);

    if (s->is_due && s->is_audited && !may_succeed_next_cycle)
        s->state.waited_ms = 0;
    const enum err err = sweep_state_write(s->call, &s->state);
    if (!err)
        watch_state(s);
    return err;
}

enum err sweep_conclude(struct sweep *s, const struct image *image)
{
    ASSERT(s->phase == SWEEP_SURVEYED);
    if (!is_held(s)) {
        const char *reason = find_reason_to_hold(s, image);

        if (reason) {
            (void)snprintf(s->hold, sizeof(s->hold), "%s", reason);
            return sweep_hold(s->call, reason);
        }
    }
    if (s->is_audited) {
        const enum err err = publish_damage(s);

        if (err)
            return err;
        s->watch->verified_hash = s->verified_hash;
    }
    if (!s->has_news)
        return report_roots_err(s);
    /* A restore that has begun since the survey may need objects that the sweep has found unneeded. */
    if (s->is_due && is_restoring(image))
        return report_roots_err(s);
    if (s->is_due && !s->roots_err) {
        const enum err err = remove_old_roots(s);

        if (err || is_held(s))
            return err;
    }

    const enum err err = save_state(s);
    if (err)
        return err;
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
    begin_cycle(s);
    enum err err = sweep_read_hold(s->call, s->hold);
    if (!err)
        err = read_state(s, image);
    if (err)
        return err;
    s->state.n_objects = INT64_MAX; /* makes the Bloom filters as large, and so as exact, as they can be */
    err = examine_folder(s, image, true);
    if (!err)
        s->phase = SWEEP_PREVIEWED;
    return err;
}

enum err sweep_release(struct sweep *s, const struct image *image)
{
    struct sweep_state *state = &s->state;

    ASSERT(s->phase == SWEEP_PREVIEWED);
    each_value (span, state->history)
        history_add(&state->accepted, &s->arena, span);
    state->history.n = 0;
    candidates_clear(&state->candidates);
    state->waited_ms = 0;
    add_image_to_history(s, image);

    /* The state is written first. Otherwise a sweeper could find the old history, and set the hold again. */
    const enum err err = sweep_state_write(s->call, state);
    if (err)
        return err;
    return sweep_remove_hold(s->call);
}
