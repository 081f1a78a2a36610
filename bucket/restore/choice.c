/* Chooses the point to restore. If the given point has lost objects, an earlier point may still have all of
 * its own.
 *
 * All topics come from one point. So going back saves one topic at the cost of the newest records of all
 * topics. That pays for a recent loss, as in a replica of the bucket that lags behind. After an older loss,
 * the restore stays with the given point, and the damaged topics fail. It also stays if no earlier point has
 * records of those topics, as after `weir bucket free`. */
#include "base/text/units.h"
#include "bucket/restore/internal.h"

enum {
    GOING_BACK_MAX_MS = 3600000, /* the most that the restore gives up of all topics' newest records */
    TRIES_MAX = 12, /* how many earlier points are audited at most; each audit reads all pages of its point */
    STALE_SHOWN = 10, /* how many stale partitions a note names */
};

/* Makes `id` the restore's point: reads the point and its metadata, and lists its topics. After an error of
 * the bucket, r->image is NULL. */
static enum err read_point(struct restore *r, struct object_id id)
{
    if (r->image)
        image_unref(r->image, &r->free_list);
    free_list_drain(&r->free_list);
    r->image = NULL;
    r->topics.n = 0;
    r->watched.n = 0;
    arena_reset(&r->point_arena);

    enum err err = point_read(&r->source, &id, &r->point_arena, &r->point);
    if (!err)
        err = point_read_receipt(&r->source, &r->point_arena, &r->point);
    if (!err)
        err = bucket_snapshot_read(&r->source, &r->point.snapshot, &r->free_list, &r->image);
    if (err) {
        r->image = NULL;
        return err;
    }
    restore_adopt_tiers(r);
    restore_list_topics(r);
    return r->err;
}

/* Reads the point, and reports in *out which of its objects are lost. Even the loss of the point itself is no
 * error. */
static bool try_point(struct restore *r, struct object_id id, struct point_losses *out)
{
    const enum err err = read_point(r, id);

    *out = (struct point_losses){.oldest_ms = INT64_MAX};
    if (object_is_lost(err) && !r->err) {
        out->why = arena_str(&r->arena, SLICE(r->source.why));
        return true;
    }
    if (!restore_check_bucket(r, &r->source, err))
        return false;
    /* With --skip-damaged, losses.c looks for the losses. A finished restore needs no objects. */
    if (r->o.skips_damaged || r->stage >= RESTORE_FINISHED)
        return !r->err;
    if (r->o.topic)
        return restore_survey_point(r, out);
    return restore_audit_point(r, out);
}

/* Returns the time between two points, for the operator. */
static const char *text_of_gap(struct restore *r, const struct object_id *older,
                               const struct object_id *newer)
{
    const int64_t gap_ms = max(newer->stamp.ms - older->stamp.ms, 0);

    return text_of_duration(&r->scratch, divide_rounding_up(gap_ms, 1000));
}

static bool has_records_of(const struct restore_point *point, struct uuid topic)
{
    const struct point_partition *p;

    for (int32_t index = 0; (p = point_find_partition(point, topic, index)); index++)
        if (p->start < p->end)
            return true;
    return false;
}

/* ---- partial points ---- */

/* Returns the partition's topic if the partition is stale, and matters to this restore. Otherwise returns
 * NULL. The internal topics matter, because they have the groups' offsets. */
static const struct image_topic *topic_if_stale(const struct restore *r, const struct point_partition *p)
{
    const struct image_topic *topic = p->is_stale ? image_topic_by_id(r->image, p->topic) : NULL;

    if (!topic)
        return NULL;
    return restore_find_topic(r, topic->name) || topic_is_internal(topic->name) ? topic : NULL;
}

/* Tells the operator why the point is partial, and names the first few partitions that lack records. */
static void note_stale_partitions(struct restore *r)
{
    const char *names = "";
    int n_stale = 0;

    each (p, r->point.partitions) {
        const struct image_topic *topic = topic_if_stale(r, p);

        if (!topic)
            continue;
        if (n_stale < STALE_SHOWN)
            names = arena_printf(&r->scratch, "%s%s%.*s-%d", names, n_stale > 0 ? ", " : "", STR(topic->name),
                                 p->index);
        n_stale++;
    }
    restore_note(r, "This point is partial: %.*s. It may have only a part of a transaction.",
                 STR(r->point.partial_why));
    if (n_stale > STALE_SHOWN)
        names = arena_printf(&r->scratch, "%s and %d more", names, n_stale - STALE_SHOWN);
    if (n_stale > 0)
        restore_note(r,
                     "These partitions are stale, so they lack their newest records, or all: %s. Groups' "
                     "offsets beyond their ends are lowered.",
                     names);
}

/* Names the topics that have empty stale partitions in this point, and had records under another id in the
 * point `complete`. An undeletion gives a topic a new id, under which its upload begins anew. */
static void note_earlier_namesakes(struct restore *r, const struct restore_point *complete)
{
    const struct image_topic *last = NULL;
    struct image *image = NULL; /* of `complete`; most plans don't need it */
    const uint32_t number = point_number(&complete->id);
    int n_shown = 0;

    each (p, r->point.partitions) {
        const struct image_topic *topic = topic_if_stale(r, p);

        if (!topic || topic == last || p->start < p->end || point_find_partition(complete, p->topic, 0))
            continue;
        last = topic;
        if (!image && bucket_snapshot_read(&r->source, &complete->snapshot, &r->free_list, &image) != E_OK)
            return;
        const struct image_topic *earlier = image_topic_by_name(image, topic->name);

        if (earlier && has_records_of(complete, earlier->id) && n_shown++ < STALE_SHOWN)
            restore_note(r,
                         "Point %u has records of %.*s from before it was undeleted or created again. "
                         "`--topic %.*s --point %u` restores that topic from there.",
                         number, STR(topic->name), STR(topic->name), number);
    }
    if (image)
        image_unref(image, &r->free_list);
}

/* Names the stale partitions of which this point has no record at all. */
static void note_empty_partitions(struct restore *r)
{
    const char *names = "";
    int n_empty = 0;

    each (p, r->point.partitions) {
        const struct image_topic *topic = topic_if_stale(r, p);

        if (topic && p->start == p->end && n_empty++ < STALE_SHOWN)
            names = arena_printf(&r->scratch, "%s%s%.*s-%d", names, *names ? ", " : "", STR(topic->name),
                                 p->index);
    }
    if (n_empty > STALE_SHOWN)
        names = arena_printf(&r->scratch, "%s and %d more", names, n_empty - STALE_SHOWN);
    if (n_empty > 0)
        restore_note(r, "These partitions are empty in this point, and come back without records: %s.",
                     names);
}

/* Names the stale partitions that have more records in the last complete point than in this point. That
 * happens if their upload had to begin anew, as after a raise of backup.generation. */
static void note_emptied_partitions(struct restore *r)
{
    const struct object_id *id = &r->point.last_complete;
    struct restore_point complete;
    int n_shown = 0;

    if (!id->kind || point_read(&r->source, id, &r->scratch, &complete) != E_OK)
        return;
    each (p, r->point.partitions) {
        const struct image_topic *topic = topic_if_stale(r, p);
        const struct point_partition *before = point_find_partition(&complete, p->topic, p->index);

        if (!topic || !before || before->start == before->end)
            continue;
        const bool has_fewer_records = p->start == p->end || p->end < before->end;
        if (has_fewer_records && n_shown++ < STALE_SHOWN)
            restore_note(r,
                         "Point %u has records of %.*s-%d that this point lacks. `--topic %.*s --point %u` "
                         "restores that topic from there.",
                         point_number(id), STR(topic->name), p->index, STR(topic->name), point_number(id));
    }
    note_earlier_namesakes(r, &complete);
}

/* Tells the operator which topics are older than the others in a nearly complete point, and what that means
 * for transactions. The operator hasn't asked for such a point, so all those topics are named. */
static void note_older_topics(struct restore *r)
{
    const struct object_id *complete = &r->point.last_complete;
    const struct image_topic *last = NULL;
    struct bytes names = {.heap = r->heap};

    each (p, r->point.partitions) {
        const struct image_topic *topic = topic_if_stale(r, p);

        if (!topic)
            continue;
        if (topic == last)
            bytes_printf(&names, ", %d", p->index);
        else
            bytes_printf(&names, "%s%.*s (partition %d", last ? "), " : "", STR(topic->name), p->index);
        last = topic;
    }
    if (last) {
        /* restore_note() would cut a long list short. */
        *vector_add(&r->arena, &r->plan.notes) = arena_printf(
            &r->arena,
            "These topics are older in this point, because partitions had no leader or too few in-sync "
            "replicas: %.*s). Those "
            "partitions have only what was uploaded before, and groups' offsets beyond that are lowered.",
            STR(bytes_slice(&names)));
        note_empty_partitions(r);
        restore_note(r, "A transaction that wrote to one of those partitions may lack its records there. All "
                        "other transactions are whole or absent.");
        if (complete->kind)
            restore_note(r, "The last complete point is %u, which is %s older.", point_number(complete),
                         text_of_gap(r, complete, &r->point.id));
        note_emptied_partitions(r);
    }
    bytes_drop(&names);
}

/* ---- lost objects ---- */

/* The search for an earlier point that has all its objects, and what such a point must share with the given
 * point. */
struct search {
    struct point_ids points; /* the points before the given one, from `oldest_ms` on */
    int64_t oldest_ms;
    int64_t lineage;   /* -1 if it is unknown, because the given point can't be read */
    struct uuid topic; /* the id of the one topic to restore; zero if any id will do */
    /* The topics that would fail with the given point. An earlier point must have records of one of them. The
     * list is empty if the whole restore would fail. */
    VECTOR(struct uuid) damaged;
};

/* Returns the id that the one topic to restore has in r->point, or zero if there is no such topic. */
static struct uuid chosen_topic_id(const struct restore *r)
{
    return r->o.topic && r->topics.n > 0 ? r->topics.v[0]->saved->id : (struct uuid){0};
}

/* Returns true if r->point can take the place of the given point: it is usable, it has the same history and
 * the same topic, and it has something that the given point has lost. */
static bool can_replace_given_point(const struct restore *r, const struct search *s)
{
    const bool is_of_other_lineage = s->lineage >= 0 && r->point.lineage != s->lineage;
    const bool has_other_topic = !uuid_is_zero(s->topic) && !uuid_eq(s->topic, chosen_topic_id(r));

    if (!point_is_usable(&r->point) || is_of_other_lineage || has_other_topic)
        return false;
    each_value (topic, s->damaged)
        if (has_records_of(&r->point, topic))
            return true;
    return s->damaged.n == 0;
}

/* POINT_TOO_OLD says that neither this point nor any earlier one can take the given point's place. */
enum verdict { POINT_WHOLE, POINT_DAMAGED, POINT_TOO_OLD };

/* Reads and audits the point *id. A point that isn't usable stands for the last usable point before it, and *id is
 * then changed to that point. */
static enum verdict judge_point(struct restore *r, const struct search *s, struct object_id *id)
{
    struct restore_point listed;
    struct point_losses losses;

    arena_reset(&r->scratch);
    if (point_read(&r->source, id, &r->scratch, &listed) == E_OK && !point_is_usable(&listed))
        *id = listed.last_complete;
    if (!id->kind || id->stamp.ms < s->oldest_ms)
        return POINT_TOO_OLD;
    if (!try_point(r, *id, &losses))
        return POINT_TOO_OLD; /* r->err ends the search */
    if (r->image && !can_replace_given_point(r, s))
        return POINT_TOO_OLD;
    return losses.why ? POINT_DAMAGED : POINT_WHOLE;
}

/* Returns the newest of s->points that has all its objects, or an id whose `kind` is 0 if none was found.
 *
 * The points that need a lost object follow each other, and the loss is usually recent. So the search goes
 * back in steps of 1, 2, 4 … points until a point isn't damaged. Then it bisects between that point and the
 * oldest damaged one. */
static struct object_id search_whole_point(struct restore *r, const struct search *s)
{
    struct object_id best = {0};
    int low = -1;           /* the newest point that is known not to be damaged */
    int high = s->points.n; /* the oldest point that is known to be damaged; at first the given point */

    for (int tries = 0; tries < TRIES_MAX && high - low > 1 && !r->err; tries++) {
        const bool has_found_undamaged = low >= 0;
        const int at = has_found_undamaged ? low + (high - low) / 2 : max(high - (1 << tries), 0);
        struct object_id id = s->points.v[at];
        const enum verdict verdict = judge_point(r, s, &id);

        if (verdict == POINT_DAMAGED)
            high = at;
        else
            low = at;
        if (verdict == POINT_WHOLE)
            best = id;
    }
    return best;
}

/* The point *id has `losses`. If a recent point has all its objects, this function changes *id to that point.
 * In either case the plan gets a note. */
static bool avoid_losses(struct restore *r, struct object_id *id, const struct point_losses *losses)
{
    struct search s = {.oldest_ms = id->stamp.ms - GOING_BACK_MAX_MS,
                       .lineage = r->point.id.kind ? (int64_t)r->point.lineage : -1,
                       .topic = chosen_topic_id(r)};
    struct point_ids all = {0};

    /* Lost offsets of groups would fail the whole restore, so then any whole point is a gain. */
    if (!losses->has_groups)
        each_value (topic, r->topics)
            if (topic->lost_object)
                *vector_add(&r->arena, &s.damaged) = topic->saved->id;
    /* If a lost object is older than an hour, all points of that hour need the object too, and none is
     * tried. */
    if (losses->oldest_ms >= s.oldest_ms) {
        if (!restore_check_bucket(r, &r->source, points_list(&r->source, &r->arena, &all)))
            return false;
    }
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
        /* The search has left the last point that it has tried in r->point. */
        const bool is_read = r->image && object_id_eq(&id, &r->point.id);
        if (!is_read && !try_point(r, id, &losses))
            return false;
    }
    if (!r->image) /* the point itself, or its metadata, is lost */
        return restore_check_bucket(r, &r->source, bucket_fail(&r->source, E_NOENT, "%s", losses.why));
    if (r->o.topic && r->topics.n == 0)
        return restore_fail(r, E_UNKNOWN_TOPIC_OR_PARTITION,
                            "This point has no topic %s that can be restored.", r->o.topic);
    r->plan.point = id;
    r->plan.is_partial = point_is_partial(&r->point);
    if (!point_is_usable(&r->point) && r->o.refuses_partial && !r->plan.has_begun)
        return restore_fail(r, E_INVALID_REQUEST,
                            "Point %u is partial: %.*s. `--point %u` restores what it has.",
                            point_number(&id), STR(r->point.partial_why), point_number(&id));
    if (point_is_nearly_complete(&r->point))
        note_older_topics(r);
    else if (r->plan.is_partial)
        note_stale_partitions(r);
    if (r->needs_audit)
        restore_note(r,
                     "The topic's %d oldest and newest objects exist. The others are checked before the "
                     "topic is created.",
                     r->sampled_objects);

    /* The plan needs the partitions' sizes. For one topic, try_point() has usually measured them already. */
    const bool is_surveyed = r->o.topic && !r->o.skips_damaged;
    if (r->stage == RESTORE_FINISHED || is_surveyed)
        return true;
    return restore_survey_point(r, &losses);
}
