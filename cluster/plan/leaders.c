/* Evens out the preferred leaders by reordering replicas: first within each topic, and then in total, as far
 * as the topics stay even.
 *
 * A broker hands a partition to one that leads at least two fewer. If the two share no partition, a chain of
 * brokers does it: each hands one partition to the next. That lowers the sum of the squares of their numbers,
 * so it comes to rest. */
#include "cluster/plan/draft.h"

enum { CHAINS_MAX = 4 }; /* for each topic and call, because each takes a search */

struct leader {
    int in_topic; /* how many partitions it leads of the topic at hand */
    int own;      /* count_led(), when the search for a chain began */
    /* The best chain that ends here: how many its first broker leads, and its last link. */
    int origin;
    struct planned *link;
    int link_at;
};

struct election {
    struct draft *d;
    const struct tolerance *tolerance;
    struct leader *leaders; /* one for each candidate */
    struct planned_topic **topics;
    int n_topics;
    bool in_total;
};

/* Looks at replica `at` as a possible leader. true: that has changed something. */
typedef bool visit_fn(struct election *e, struct planned *p, int at);

static struct leader *leader_at(const struct election *e, const struct planned *p, int at)
{
    return &e->leaders[p->v[at].on->index];
}

static int count_led(const struct election *e, const struct candidate *c)
{
    return e->in_total ? c->leaders : e->leaders[c->index].in_topic;
}

static void count_topic(struct election *e, const struct planned_topic *t, int sign)
{
    each_value (part, t->parts)
        if (part->n > 0)
            leader_at(e, part, 0)->in_topic += sign;
}

static bool may_lead(const struct election *e, const struct planned *p, int at)
{
    return planned_may_lead(p, at) &&
           (!e->in_total || leader_at(e, p, 0)->in_topic > leader_at(e, p, at)->in_topic);
}

/* The two fractions are far apart, so that no change of a partition's traffic frees at rest what was refused
 * under way. */
static bool keeps_traffic_even(const struct election *e, const struct planned *p, int at)
{
    if (!e->tolerance)
        return !draft_sends_much(e->d, p, IDLE_FRACTION);
    return !draft_sends_much(e->d, p, BUSY_FRACTION) ||
           draft_has_slack(e->d, e->tolerance, p->v[0].on, p->v[at].on, TRAFFIC, planned_sent(p));
}

static bool visit_followers(struct election *e, visit_fn *visit)
{
    bool has_changed = false;

    for (int i = 0; i < e->n_topics; i++) {
        const struct planned_topic *t = e->topics[i];

        count_topic(e, t, 1);
        for (struct planned **p = t->parts.v; p < t->parts.v + t->parts.n; p++)
            for (int at = 1; at < (*p)->n && (*p)->freedom == FOR_ALL_GOALS; at++)
                has_changed |= may_lead(e, *p, at) && visit(e, *p, at);
        count_topic(e, t, -1);
    }
    return has_changed;
}

static bool hand_over(struct election *e, struct planned *p, int at)
{
    struct leader *from = leader_at(e, p, 0), *to = leader_at(e, p, at);

    if (p->v[at].on->is_preferred == p->v[0].on->is_preferred &&
        (count_led(e, p->v[0].on) < count_led(e, p->v[at].on) + 2 || !keeps_traffic_even(e, p, at)))
        return false;
    from->in_topic--;
    to->in_topic++;
    planned_put_first(p, at);
    return true;
}

static bool extend_chain(struct election *e, struct planned *p, int at)
{
    struct leader *from = leader_at(e, p, 0), *to = leader_at(e, p, at);

    /* The slack for traffic holds for one step, and not for several at once. */
    if (from->origin <= to->origin || draft_sends_much(e->d, p, e->tolerance ? BUSY_FRACTION : IDLE_FRACTION))
        return false;
    to->origin = from->origin;
    to->link = p;
    to->link_at = at;
    return true;
}

static bool hand_over_along_chain(struct election *e)
{
    const int n = e->d->n_candidates;
    int most = 0, least = INT32_MAX;

    if (!e->in_total)
        count_topic(e, e->topics[0], 1);
    for (int i = 0; i < n; i++) {
        struct leader *l = &e->leaders[i];

        l->origin = l->own = count_led(e, &e->d->candidates[i]);
        l->link = NULL;
        most = max(l->own, most);
        least = min(l->own, least);
    }
    if (!e->in_total)
        count_topic(e, e->topics[0], -1);
    while (most - least >= 2 && visit_followers(e, extend_chain))
        for (const struct leader *l = e->leaders; l < e->leaders + n; l++) {
            if (l->origin < l->own + 2)
                continue;
            for (; l->link; l = leader_at(e, l->link, l->link_at))
                planned_put_first(l->link, l->link_at);
            return true;
        }
    return false;
}

static bool even_out(struct election *e)
{
    bool has_changed = false;

    while (visit_followers(e, hand_over))
        has_changed = true;
    for (int i = 0; i < CHAINS_MAX && hand_over_along_chain(e); i++)
        has_changed = true;
    return has_changed;
}

bool leaders_are_uneven(const struct draft *d, const struct tolerance *tolerance)
{
    const int64_t tolerated = traffic_is_known(d) ? draft_tolerated_gap(d, tolerance, TRAFFIC) : INT64_MAX;

    for (const struct planned *p = d->parts; p < d->parts + d->n_parts; p++)
        for (int at = 1; at < p->n && p->freedom == FOR_ALL_GOALS; at++) {
            const struct candidate *from = p->v[0].on, *to = p->v[at].on;

            if (planned_may_lead(p, at) &&
                (from->leaders > 2 * to->leaders + 2 || from->load[TRAFFIC] - to->load[TRAFFIC] > tolerated))
                return true;
        }
    return false;
}

bool leaders_even_out(struct draft *d, const struct tolerance *tolerance, bool in_total)
{
    struct leader *leaders = arena_array(d->a, struct leader, d->n_candidates + 1);
    bool has_changed = false;

    each (topic, d->topics)
        has_changed |= even_out(&(struct election){d, tolerance, leaders, topic, 1, false});
    if (in_total)
        has_changed |= even_out(&(struct election){d, tolerance, leaders, d->topics.v, d->topics.n, true});
    return has_changed;
}
