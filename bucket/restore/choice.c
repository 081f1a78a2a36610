/* Chooses the point to restore. All topics come from one point, so going back mends one topic at the cost of
 * the newest records of all. That pays for a recent loss, as in a replica of the bucket that lags behind.
 * After an older loss the restore stays with the newest point, and the topics concerned fail. So it does if
 * no older point has records of those topics, as after `weir bucket free`. */
#include "base/text/units.h"
#include "bucket/restore/internal.h"

enum { GOING_BACK_MAX_MS = 3600000, TRIES_MAX = 12, STALE_SHOWN = 10 };

static enum err read_point(struct restore *r, struct object_id id)
{
    if (r->image)
        image_unref(r->image, &r->free_list);
    free_list_drain(&r->free_list);
    r->image = NULL;
    r->topics.n = r->watched.n = 0;
    arena_reset(&r->point_arena);
    const enum err err = point_read(&r->source, &id, &r->point_arena, &r->point)
                             ?: point_read_receipt(&r->source, &r->point_arena, &r->point)
                                ?: bucket_snapshot_read(&r->source, &r->point.snapshot, &r->free_list, &r->image);
    if (err) {
        r->image = NULL;
        return err;
    }
    restore_adopt_tiers(r);
    restore_list_topics(r);
    return r->err;
}

/* Reads the point, and finds out what it lacks. With --skip-damaged, losses.c does that instead. */
static bool try_point(struct restore *r, struct object_id id, struct point_losses *out)
{
    const enum err err = read_point(r, id);

    *out = (struct point_losses){.oldest_ms = INT64_MAX};
    if (object_is_lost(err) && !r->err)
        out->why = arena_str(&r->arena, SLICE(r->source.why));
    else if (restore_check_bucket(r, &r->source, err) && !r->o.skips_damaged && r->stage < RESTORE_FINISHED)
        return r->o.topic ? restore_survey_point(r, out) : restore_audit_point(r, out);
    return !r->err;
}

static const char *text_of_gap(struct restore *r, const struct object_id *older,
                               const struct object_id *newer)
{
    return text_of_duration(&r->scratch, newer->stamp.ms > older->stamp.ms
                                             ? (newer->stamp.ms - older->stamp.ms + 999) / 1000
                                             : 0);
}

/* ---- partial points ---- */

static void note_stale_partitions(struct restore *r)
{
    const char *names = "";
    int n = 0;

    for (const struct point_partition *p = r->point.partitions.v;
         p < r->point.partitions.v + r->point.partitions.n; p++) {
        const struct image_topic *topic = p->is_stale ? image_topic_by_id(r->image, p->topic) : NULL;

        if (topic && (restore_find_topic(r, topic->name) || topic_is_internal(topic->name)) &&
            n++ < STALE_SHOWN)
            names = arena_printf(&r->scratch, "%s%s%.*s-%d", names, n > 1 ? ", " : "", STR(topic->name),
                                 p->index);
    }
    restore_note(r, "This point is partial: %.*s. It may have only a part of a transaction.",
                 STR(r->point.partial_why));
    if (n > 0)
        restore_note(r,
                     "These partitions are stale, so they lack their newest records, or all: %s%s. Groups' "
                     "offsets beyond their ends are lowered.",
                     names,
                     n > STALE_SHOWN ? arena_printf(&r->scratch, " and %d more", n - STALE_SHOWN) : "");
}

/* ---- lost objects ---- */

/* What an older point must share with the newest. */
struct search {
    struct point_ids points; /* from the recent past, without the newest */
    int64_t oldest_ms;
    int64_t lineage;   /* -1: unknown */
    struct uuid topic; /* zero: any */
    /* The topics that would fail. An older point must have records of one of them. Empty: the whole restore
     * would fail. */
    VECTOR(struct uuid) damaged;
};

static struct uuid chosen_topic_id(const struct restore *r)
{
    return r->o.topic && r->topics.n > 0 ? r->topics.v[0]->saved->id : (struct uuid){0};
}

static bool gains_records(const struct restore *r, const struct search *s)
{
    for (int i = 0; i < s->damaged.n; i++) {
        const struct point_partition *p;

        for (int32_t k = 0; (p = point_find_partition(&r->point, s->damaged.v[i], k)); k++)
            if (p->start < p->end)
                return true;
    }
    return s->damaged.n == 0;
}

enum verdict { POINT_WHOLE, POINT_DAMAGED, POINT_TOO_OLD };

/* A partial point stands for the last complete one before it. */
static enum verdict judge_point(struct restore *r, const struct search *s, struct object_id *id)
{
    struct restore_point given;
    struct point_losses losses;

    arena_reset(&r->scratch);
    if (point_read(&r->source, id, &r->scratch, &given) == E_OK && point_is_partial(&given))
        *id = given.last_complete;
    if (!id->kind || id->stamp.ms < s->oldest_ms || !try_point(r, *id, &losses))
        return POINT_TOO_OLD;
    if (r->image &&
        (point_is_partial(&r->point) || (s->lineage >= 0 && r->point.lineage != s->lineage) ||
         (!uuid_is_zero(s->topic) && !uuid_eq(s->topic, chosen_topic_id(r))) || !gains_records(r, s)))
        return POINT_TOO_OLD;
    return losses.why ? POINT_DAMAGED : POINT_WHOLE;
}

/* The points that need a lost object follow each other. So it goes back in growing steps until a point isn't
 * damaged, and then halves the distance. The result has no kind if there is no whole point. */
static struct object_id search_whole_point(struct restore *r, const struct search *s)
{
    struct object_id best = {0};
    int low = -1, high = s->points.n; /* the point at `low` isn't damaged, and the one at `high` is */

    for (int tries = 0; tries < TRIES_MAX && high - low > 1 && !r->err; tries++) {
        const int step = 1 << tries, at = low >= 0 ? low + (high - low) / 2 : high > step ? high - step : 0;
        struct object_id id = s->points.v[at];
        const enum verdict verdict = judge_point(r, s, &id);

        *(verdict == POINT_DAMAGED ? &high : &low) = at;
        if (verdict == POINT_WHOLE)
            best = id;
    }
    return best;
}

/* Replaces *id if a recent point is whole. */
static bool avoid_losses(struct restore *r, struct object_id *id, const struct point_losses *losses)
{
    struct search s = {.oldest_ms = id->stamp.ms - GOING_BACK_MAX_MS,
                       .lineage = r->point.id.kind ? (int64_t)r->point.lineage : -1,
                       .topic = chosen_topic_id(r)};
    struct point_ids all = {0};

    for (int i = 0; i < r->topics.n && !losses->has_groups; i++)
        if (r->topics.v[i]->lost_object)
            *vector_add(&r->arena, &s.damaged) = r->topics.v[i]->saved->id;
    if (losses->oldest_ms >= s.oldest_ms &&
        !restore_check_bucket(r, &r->source, points_list(&r->source, &r->arena, &all)))
        return false;
    for (int i = 0; i < all.n && point_ids_compare(&all.v[i], id) < 0; i++)
        if (all.v[i].stamp.ms >= s.oldest_ms)
            *vector_add(&r->arena, &s.points) = all.v[i];
    const struct object_id whole = search_whole_point(r, &s);
    if (!whole.kind) {
        restore_note(r,
                     "This point lacks objects, and no point of the hour before it was found to be whole%s.",
                     s.damaged.n > 0 ? " and to have records of the topics concerned" : "");
        return !r->err;
    }
    restore_note(r,
                 "This is the newest point that has all its objects. Point %u is %s newer, but %s. `--point "
                 "%u` restores what is left of that one.",
                 point_number(id), text_of_gap(r, &whole, id), losses->why, point_number(id));
    *id = whole;
    return !r->err;
}

/* ---- the choice ---- */

bool restore_choose_point(struct restore *r, const struct object_id *given)
{
    struct object_id id = *given;
    struct point_losses losses;

    if (!try_point(r, id, &losses))
        return false;
    if (losses.why && r->o.avoids_losses && !r->plan.has_begun) {
        if (!avoid_losses(r, &id, &losses))
            return false;
        if (!(r->image && object_id_eq(&id, &r->point.id)) && !try_point(r, id, &losses))
            return false;
    }
    if (!r->image)
        return restore_check_bucket(r, &r->source, bucket_fail(&r->source, E_NOENT, "%s", losses.why));
    if (r->o.topic && r->topics.n == 0)
        return restore_fail(r, E_UNKNOWN_TOPIC_OR_PARTITION,
                            "This point has no topic %s that can be restored.", r->o.topic);
    r->plan.point = id;
    r->plan.is_partial = point_is_partial(&r->point);
    if (r->plan.is_partial && r->o.refuses_partial && !r->plan.has_begun)
        return restore_fail(r, E_INVALID_REQUEST,
                            "Point %u is partial: %.*s. `--point %u` restores what it has.",
                            point_number(&id), STR(r->point.partial_why), point_number(&id));
    if (r->plan.is_partial)
        note_stale_partitions(r);
    if (r->needs_audit)
        restore_note(r,
                     "The topic's %d oldest and newest objects exist. The others are checked before the "
                     "topic is created.",
                     r->sampled_objects);
    return r->stage == RESTORE_FINISHED || (r->o.topic && !r->o.skips_damaged) ||
           restore_survey_point(r, &losses);
}
