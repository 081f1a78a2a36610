#include "broker/services/group/membership.h"

/* Members join, leave and time out in the same way in consumer groups, share groups and streams groups. */

/* ---- The group ---- */

struct group_timing group_timing(const struct groups *gs, enum group_protocol protocol, struct slice group)
{
    struct group_timing timing = gs->config.timing[protocol];

    if (gs->config.timing_of)
        gs->config.timing_of(gs->config.arg, protocol, group, &timing);
    return timing;
}

/* Returns true if the group may compute a new target assignment, because the assignment interval has passed
 * since the last one. */
bool membership_may_assign(const struct step *s, const struct modern_group *mg, int32_t interval_ms)
{
    if (!mg || mg->assignment_ms == 0 || interval_ms == 0)
        return true;
    const int64_t since_ms = s->now.wall_ms - mg->assignment_ms;
    /* since_ms is negative if the previous coordinator's clock was ahead. Don't wait for that clock. */
    return since_ms < 0 || since_ms >= interval_ms;
}

bool membership_is_empty(const struct group *g)
{
    return g->modern->members.count == 0;
}

const char *membership_state(const struct group *g)
{
    const struct modern_group *mg = g->modern;

    if (mg->members.count == 0)
        return "Empty";
    if (mg->epoch > mg->assignment_epoch)
        return "Assigning";
    map_each (struct modern_member, m, &mg->members)
        if (m->state != CONSUMER_STABLE || m->epoch != mg->assignment_epoch)
            return "Reconciling";
    return "Stable";
}

struct slice membership_not_found(const struct step *s, struct arena *a, const struct group_type *type,
                                  struct slice group)
{
    if (group_find(s->gs, group))
        return SLICE(arena_printf(a, "Group %.*s is not a %s group.", STR(group), type->name));
    return SLICE(arena_printf(a, "Group %.*s not found.", STR(group)));
}

/* ---- Joining and leaving ---- */

/* A member may send its current epoch, or its previous one if it has missed a response. Epochs below 1 mean
 * that the member joins again or leaves, which it always may. */
static bool is_epoch_valid(const struct modern_member *m, int32_t epoch)
{
    const bool is_previous = epoch < m->epoch && epoch == m->previous_epoch;

    return epoch <= 0 || epoch == m->epoch || is_previous;
}

struct refusal membership_find(const struct modern_group *mg, struct member_claim claim,
                               struct modern_member **out)
{
    const bool static_member_joins = claim.epoch == 0 && claim.instance_id.p;
    struct modern_member *m = NULL;

    if (mg && claim.instance_id.p)
        m = map_get(&mg->static_members, claim.instance_id);
    else if (mg)
        m = map_get(&mg->members, claim.id);
    *out = m;
    if (!m)
        return claim.epoch == 0 ? NO_REFUSAL
                                : (struct refusal){E_UNKNOWN_MEMBER_ID, "The group has no such member."};
    if (slice_eq(m->id, claim.id) && !static_member_joins)
        return is_epoch_valid(m, claim.epoch) ? NO_REFUSAL : MEMBER_FENCED;
    if (claim.epoch != 0)
        return (struct refusal){E_FENCED_INSTANCE_ID, "Another member has this InstanceId."};
    if (m->epoch != CONSUMER_LEFT_TEMPORARILY)
        return (struct refusal){E_UNRELEASED_INSTANCE_ID, "The member that has this InstanceId hasn't left."};
    return NO_REFUSAL;
}

void membership_init_member(struct step *s, const struct group_type *type, struct slice group,
                            const struct modern_member *old, struct slice id, struct modern_member *m)
{
    m->id = id;
    m->epoch = m->previous_epoch = 0;
    rebalance_note_join(s, group_find(s->gs, group));
    if (!old || slice_eq(old->id, id))
        return;
    /* A static member has returned with a new id. Records have the id in their key, so write them anew. */
    membership_record_removal(s, type, group, old->id);
    type->membership->record_member(s, group, m);
    type->membership->record_target(s, group, id, m->target);
    type->membership->record_current(s, group, m);
}

void membership_note_leave(struct step *s, struct group *g, const struct modern_member *m)
{
    rebalance_note_leave(s, g,
                         (struct rebalance_reason){.client_id = m->client_id,
                                                   .client_host = m->client_host,
                                                   .timeout_ms = m->rebalance_timeout_ms});
}

void membership_leave(struct step *s, struct group *g, struct modern_member *m, int32_t epoch)
{
    if (epoch == CONSUMER_LEFT_TEMPORARILY) {
        /* The member keeps its partitions, but with epoch 0, because it will return with that epoch. */
        struct modern_member away = *m;
        away.epoch = CONSUMER_LEFT_TEMPORARILY;
        away.revoking = (struct assignment){0};
        away.assigned.v = arena_array(&s->fx->arena, away.assigned.v[0], m->assigned.n);
        for (int32_t i = 0; i < m->assigned.n; i++)
            away.assigned.v[i] = (struct assigned){.topic_id = m->assigned.v[i].topic_id,
                                                   .partition = m->assigned.v[i].partition};
        g->modern->type->record_current(s, g->id, &away);
    } else {
        membership_note_leave(s, g, m);
        g->modern->type->remove(s, g, &m, 1);
    }
}

/* ---- Sessions ---- */

void membership_start_rebalance_timeout(struct step *s, struct group *g, struct modern_member *m)
{
    if (m->rebalance_due == NEVER)
        m->rebalance_due = s->now.ms + m->rebalance_timeout_ms;
    group_wake_no_later_than(s->gs, g, m->rebalance_due);
}

static int32_t session_timeout(const struct step *s, const struct group *g, const struct modern_member *m)
{
    return m->classic ? m->classic_session_ms
                      : group_timing(s->gs, g->modern->type->protocol, g->id).session_timeout_ms;
}

void membership_renew_session(struct step *s, struct group *g, struct modern_member *m)
{
    m->deadline = s->now.ms + session_timeout(s, g, m);
    group_wake_no_later_than(s->gs, g, m->deadline);
    if (!m->classic && m->state == CONSUMER_UNREVOKED)
        membership_start_rebalance_timeout(s, g, m);
}

/* Notes which timeout the member has missed, as the reason for the rebalance. */
static void note_timeout(struct step *s, const struct group *g, const struct modern_member *m)
{
    const bool is_silent = m->deadline <= s->now.ms;

    rebalance_note(s, (struct rebalance_reason){.cause = is_silent ? REBALANCE_SILENT : REBALANCE_TOO_SLOW,
                                                .client_id = m->client_id,
                                                .client_host = m->client_host,
                                                .timeout_ms = is_silent ? session_timeout(s, g, m)
                                                                        : m->rebalance_timeout_ms});
}

void membership_tick(struct step *s, struct group *g)
{
    struct modern_group *mg = g->modern;
    struct modern_member **gone = arena_array(&s->fx->arena, gone[0], mg->members.count);
    int32_t n = 0;

    map_each (struct modern_member, m, &mg->members) {
        if (m->deadline <= s->now.ms || m->rebalance_due <= s->now.ms) {
            if (n == 0)
                note_timeout(s, g, m);
            gone[n++] = m;
            /* If the removal can't be appended, it is tried again after another session timeout. */
            m->deadline =
                s->now.ms + group_timing(s->gs, g->modern->type->protocol, g->id).session_timeout_ms;
            m->rebalance_due = NEVER;
        }
        group_wake_no_later_than(s->gs, g, m->deadline);
        group_wake_no_later_than(s->gs, g, m->rebalance_due);
    }
    if (n > 0)
        mg->type->remove(s, g, gone, n);
}

void membership_loaded(struct step *s, struct group *g)
{
    map_each (struct modern_member, m, &g->modern->members) {
        m->commit_order = commit_order_unknown(s);
        membership_renew_session(s, g, m);
    }
}

void membership_start_session(struct step *s, struct slice group, struct slice member)
{
    if (s->fx->records.n == 0)
        return;
    s->gs->unfinished.session_group = group;
    s->gs->unfinished.session_member = arena_copy(&s->fx->arena, member);
}

void membership_appended(struct step *s, enum err err)
{
    const struct unfinished *unfinished = &s->gs->unfinished;
    struct group *g =
        !err && unfinished->session_group.p ? group_find(s->gs, unfinished->session_group) : NULL;

    if (!g || !g->type->membership)
        return;
    if (unfinished->upgraded)
        membership_loaded(s, g);
    struct modern_member *m = map_get(&g->modern->members, unfinished->session_member);
    if (!m)
        return;
    membership_renew_session(s, g, m);
    if (m->classic) /* it has joined, and must send SyncGroup in time */
        membership_start_rebalance_timeout(s, g, m);
}
