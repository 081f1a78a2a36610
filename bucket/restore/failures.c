/* Tells the operator which topics fail, and how to go on. */
#include "bucket/restore/internal.h"

/* Returns true if the failed topic exists as a closed topic, or will. The restore of a whole cluster also
 * creates the topics that have lost objects. */
static bool stays_closed(const struct restore *r, const struct restored_topic *t)
{
    if (t->state == TOPIC_RESTORING)
        return true;
    return t->state == TOPIC_MISSING && t->lost_object && !r->o.topic;
}

/* Returns sentences that tell the operator how to go on with the failed topics. Each sentence begins with a
 * space. */
static const char *advise(struct restore *r, const struct topic_list *failed)
{
    const char *source = arena_str(&r->arena, r->point.cluster_id);
    struct bytes text = {.heap = r->heap};
    bool has_loss = false;
    bool has_closed = false;
    bool has_uncreated = false;

    each_value (t, *failed) {
        has_loss |= object_is_lost(t->err) || t->lost_object;
        has_closed |= stays_closed(r, t);
        has_uncreated |= !stays_closed(r, t);
    }

    const bool has_own_advice = has_closed && r->o.topic && failed->v[0]->err == E_INVALID_REQUEST;
    if (has_closed && !has_own_advice)
        bytes_printf(&text,
                     " A topic that fails stays closed. Remove the cause, and run the same command again.");
    if (has_loss)
        bytes_printf(
            &text,
            " If a lost object can't be put back, `--skip-damaged%s` restores the topic's other records.",
            r->o.topic ? "" : " --include TOPIC");
    if (has_loss && r->o.topic)
        bytes_printf(&text, " Or try an older point with --point.");
    if (has_closed && !r->o.topic)
        bytes_printf(&text,
                     " Or delete the topic, to give it up or to take it from an older point with "
                     "`--topic TOPIC --cluster-id %s --point NUMBER`.",
                     source);
    if (has_uncreated && !r->o.topic)
        bytes_printf(
            &text,
            " A topic that wasn't created comes back with `--topic TOPIC --cluster-id %s --point %u`, "
            "under another name with --as.",
            source, point_number(&r->point.id));
    const char *advice = arena_str(&r->arena, bytes_slice(&text));
    bytes_drop(&text);
    return advice;
}

bool restore_check_failures(struct restore *r)
{
    struct bytes text = {.heap = r->heap};
    struct topic_list failed = {0};

    each_value (t, r->topics)
        if (!r->err && is_chosen(t) && t->failure)
            *vector_add(&r->arena, &failed) = t;
    r->plan.failing_topics = failed.n;
    if (failed.n == 0)
        return !r->err;
    const char *advice = advise(r, &failed);
    if (r->o.topic) {
        bytes_printf(&text, "%s%s", failed.v[0]->failure, advice);
    } else {
        bytes_printf(&text, "%d %s failed:\n", failed.n, failed.n == 1 ? "topic has" : "topics have");
        each_value (t, failed)
            bytes_printf(&text, "  %.*s: %s\n", STR(t->wanted.name), t->failure);
        bytes_printf(&text, "%s", advice[0] == ' ' ? advice + 1 : advice);
    }
    r->err = failed.v[0]->err;
    r->why = arena_str(&r->arena, bytes_slice(&text));
    bytes_drop(&text);
    return false;
}

/* Adds a note to the plan for each topic that is going to fail. */
bool restore_plan_failures(struct restore *r)
{
    struct topic_list failing = {0};
    int taken_names = 0;

    each_value (t, r->topics) {
        const bool may_fail = t->is_planned && t->lost_object;
        const bool is_failing = t->failure || may_fail;

        taken_names += t->err == E_TOPIC_ALREADY_EXISTS;
        if (!is_chosen(t) || !is_failing)
            continue;
        *vector_add(&r->arena, &failing) = t;
        if (t->failure)
            restore_note(r, "The topic %.*s will fail: %s", STR(t->wanted.name), t->failure);
        else
            restore_note(r, "The topic %.*s will fail, unless it has those records already: %s",
                         STR(t->wanted.name), t->lost_object);
    }
    r->plan.failing_topics = failing.n;

    /* If all names are taken, the command probably speaks to the wrong cluster, whose settings and ACLs it
     * must not touch. */
    if (taken_names > 0 && taken_names == r->topics.n && r->stage == RESTORE_NOT_BEGUN)
        return restore_fail(r, E_TOPIC_ALREADY_EXISTS,
                            "%s The cluster has all other topics of the point too.", r->topics.v[0]->failure);
    const char *advice = advise(r, &failing);
    if (advice[0])
        restore_note(r, "%s", advice + 1);
    return true;
}
