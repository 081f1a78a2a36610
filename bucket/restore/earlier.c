/* Tells the operator what an earlier restore means for this command, and how to go on. */
#include "bucket/restore/internal.h"

#define DELETE_PROGRESS                                                                                      \
    "`weir configs --alter --entity-type brokers --entity-default --delete-config " SETTING_RESTORE_PROGRESS \
    "`"

const char *restore_parse_label(struct restore *r, struct slice label, struct object_id *point)
{
    struct slice cluster, name;

    return slice_cut(&label, '/', &cluster) && slice_cut(&label, ':', &name) &&
                   object_name_parse(arena_str(&r->scratch, name), point)
               ? arena_str(&r->arena, cluster)
               : NULL;
}

static void end_finished_plan(struct restore *r)
{
    r->plan.is_finished = true;
    restore_note(r, "Deleting the cluster-wide setting " SETTING_RESTORE_PROGRESS
                    " allows a new restore: " DELETE_PROGRESS ".");
}

/* A restore also ends without the topics that were given up, or that couldn't be created. */
bool restore_plan_finished(struct restore *r)
{
    struct topic_list missing = {0}, taken = {0};

    if (!restore_update_topics(r))
        return false;
    for (int i = 0; i < r->topics.n; i++) {
        struct restored_topic *t = r->topics.v[i];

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
    if (missing.n + taken.n > 0)
        restore_note(r,
                     "`weir restore --topic %.*s --cluster-id %.*s --point %u` brings one back. If its name "
                     "is taken or refused, add `--as NAME`.",
                     TEXT((missing.n > 0 ? missing : taken).v[0]->wanted.name), TEXT(r->point.cluster_id),
                     point_number(&r->point.id));
    end_finished_plan(r);
    return true;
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
    }
}
