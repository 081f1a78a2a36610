/* Tells the operator what an earlier restore means for this command, and how to go on. */
#include "bucket/restore/internal.h"

#define DELETE_PROGRESS                                                                                      \
    "`weir configs --alter --entity-type brokers --entity-default --delete-config " SETTING_RESTORE_PROGRESS \
    "`"

const char *restore_parse_label(struct restore *r, struct slice label, struct object_id *point)
{
    struct slice cluster;
    struct slice name;

    if (!slice_cut(&label, '/', &cluster) || !slice_cut(&label, ':', &name))
        return NULL;
    if (!object_name_parse(arena_str(&r->scratch, name), point))
        return NULL;
    return arena_str(&r->arena, cluster);
}

static void end_finished_plan(struct restore *r)
{
    r->plan.is_finished = true;
    restore_note(r, "Deleting the cluster-wide setting " SETTING_RESTORE_PROGRESS
                    " allows a new restore: " DELETE_PROGRESS ".");
}

/* Makes the plan for a restore that has finished already. A restore also ends without the topics that were
 * given up or couldn't be created, so the plan names the point's topics that the cluster lacks. */
bool restore_plan_finished(struct restore *r)
{
    struct topic_list missing = {0};
    struct topic_list taken = {0};

    if (!restore_update_topics(r))
        return false;
    each_value (t, r->topics) {
        if (t->state == TOPIC_MISSING)
            *vector_add(&r->arena, &missing) = t;
        else if (!t->has_old_epoch)
            *vector_add(&r->arena, &taken) = t;
    }
    if (missing.n > 0)
        restore_note(r, "The cluster lacks these topics of the point: %s.", restore_list_names(r, &missing));
    if (taken.n > 0)
        restore_note(r, "The cluster has other topics in place of these topics of the point: %s.",
                     restore_list_names(r, &taken));
    if (missing.n + taken.n > 0) {
        const struct restored_topic *example = missing.n > 0 ? missing.v[0] : taken.v[0];

        restore_note(r,
                     "`weir restore --topic %.*s --cluster-id %.*s --point %u` brings one back. If its name "
                     "is taken or refused, add `--as NAME`.",
                     STR(example->wanted.name), STR(r->point.cluster_id), point_number(&r->point.id));
    }
    end_finished_plan(r);
    return true;
}

/* Returns the sentences for an operator who can't or won't continue the restore of a whole cluster. */
static const char *advise_giving_up(struct restore *r, int stage)
{
    if (stage < RESTORE_OPENING)
        return "delete the closed topics, which have the setting " SETTING_RESTORE_POINT
               ", and run " DELETE_PROGRESS
               ". No topic has opened yet, so then begin anew with another point.";
    return "delete only the closed topics, which have the setting " SETTING_RESTORE_POINT
           ", and run " DELETE_PROGRESS
           ". The open topics stay. `weir restore --topic NAME --cluster-id ID` then takes each "
           "missing topic from another point. Set the quotas by hand.";
}

void restore_refuse_other_point(struct restore *r, struct slice label, int stage)
{
    struct object_id point;
    const char *source = restore_parse_label(r, label, &point);
    const char *begun;

    if (source)
        begun = arena_printf(&r->arena, "point %u of cluster %s", point_number(&point), source);
    else
        begun = arena_str(&r->arena, label);
    r->has_rival = true;
    if (stage == RESTORE_FINISHED)
        restore_fail(r, E_INVALID_REQUEST,
                     "The restore of %s into this cluster has finished. Single topics of another point come "
                     "with `weir restore --topic NAME --cluster-id %.*s --point %u`. Another restore of a "
                     "whole cluster first needs " DELETE_PROGRESS ".",
                     begun, STR(r->point.cluster_id), point_number(&r->point.id));
    else
        restore_fail(r, E_INVALID_REQUEST,
                     "This restore has begun with %s, and no other point can continue it. If that point has "
                     "expired, or to give the restore up, %s",
                     begun, advise_giving_up(r, stage));
}

void restore_explain_unread_point(struct restore *r, const struct object_id *point)
{
    struct object_id begun;
    const char *source = restore_parse_label(r, r->begun_label, &begun);

    if (!source || !object_id_eq(&begun, point))
        return;
    if (r->stage == RESTORE_FINISHED) {
        r->err = E_OK;
        r->plan.point = begun;
        restore_note(r,
                     "Whether the cluster has all topics of that point is unknown: %s. `weir restore --topic "
                     "NAME --cluster-id %s` takes a topic from another point.",
                     r->source.why, source);
        end_finished_plan(r);
    } else if (object_is_lost(r->err)) {
        r->why = arena_printf(
            &r->arena,
            "This restore has begun with point %u of cluster %s, which has expired or is lost: %s. If the "
            "point is in another bucket, name that with --bucket. If it can't be put back, %s",
            point_number(point), source, r->source.why,
            r->o.topic ? "delete the closed topic, and restore it from another point."
                       : advise_giving_up(r, r->stage));
    }
}

void restore_note_interrupted_restore(struct restore *r)
{
    /* The setting has a stage and a label, as in "opening CLUSTER/POINT". */
    struct slice label = image_config(r->image, CONFIG_BROKER, SLICE(""), SETTING_RESTORE_PROGRESS);
    struct slice stage;
    struct object_id point;

    if (r->o.topic || !cluster_is_being_restored(r->image) || !slice_cut(&label, ' ', &stage))
        return;
    const char *source = restore_parse_label(r, label, &point);
    if (!source)
        return;
    restore_note(
        r,
        "This point was written during the restore of point %u of cluster %s. Only that point has the topics "
        "that were still closed, their groups' offsets and the quotas%s. Afterwards, `weir restore --topic "
        "NAME --cluster-id %s --point %u` brings back such a topic with its offsets. Set the quotas by hand.",
        point_number(&point), source, slice_is(stage, "opening") ? "" : ", and perhaps the ACLs and users",
        source, point_number(&point));
}
