/* Evens out the preferred leaders by reordering replicas: first within each topic, and then in total, as far
 * as the topics stay even.
 *
 * A broker hands a partition to a broker that leads at least two partitions fewer. If the two brokers share
 * no partition, a "chain" of brokers does it: each broker hands one partition to the next. Either way the sum
 * of the squares of the brokers' numbers falls, so the changes come to an end. */
#include "cluster/plan/draft.h"

enum { CHAINS_MAX = 4 }; /* The most chains for one topic in one call, because each chain takes a search. */

/* A broker as a leader. */
struct leader {
    int in_topic; /* how many partitions of the topic at hand the broker leads */
    int own;      /* count_led() for the broker, when the search for a chain began */
    /* The best chain that ends at this broker. `origin` is count_led() for the chain's first broker. In the
     * chain's last link, this broker's replica at the index `link_at` takes over the partition `link`. */
    int origin;
    struct planned *link;
    int link_at;
};

/* The state while the leaders of some topics are evened out. */
struct election {
    struct draft *d;
    const struct tolerance *tolerance;
    struct leader *leaders; /* one for each candidate */
    struct planned_topic **topics;
    int n_topics;
    bool in_total; /* Evens out the numbers over all topics, and not those of a single topic. */
};

/* Considers the replica at the index `at` as the partition's leader. Returns true if that has changed
 * something. */
typedef bool visit_fn(struct election *e, struct planned *p, int at);

static struct leader *leader_at(const struct election *e, const struct planned *p, int at)
{
    return &e->leaders[p->v[at].on->index];
}

static int count_led(const struct election *e, const struct candidate *c)
{
    return e->in_total ? c->leaders : e->leaders[c->index].in_topic;
}

/* Adds the topic's leaders to leader.in_topic if `sign` is 1, or subtracts them if `sign` is -1. */
static void count_topic(struct election *e, const struct planned_topic *t, int sign)
{
    each_value (part, t->parts)
        if (part->n > 0)
            leader_at(e, part, 0)->in_topic += sign;
}

/* A change for the total numbers must not make the partition's own topic more uneven. */
static bool may_lead(const struct election *e, const struct planned *p, int at)
{
    return planned_may_lead(p, at) &&
           (!e->in_total || leader_at(e, p, 0)->in_topic > leader_at(e, p, at)->in_topic);
}

/* Returns true if the replica can take over the leadership without making the brokers' traffic uneven.
 * IDLE_FRACTION, which applies at rest, is far from BUSY_FRACTION, which applies while the balancer works. So
 * a small change of traffic can't allow a change at rest that was just refused. */
static bool keeps_traffic_even(const struct election *e, const struct planned *p, int at)
{
    if (!e->tolerance)
        return !draft_sends_much(e->d, p, IDLE_FRACTION);
    return !draft_sends_much(e->d, p, BUSY_FRACTION) ||
           draft_has_slack(e->d, e->tolerance, p->v[0].on, p->v[at].on, TRAFFIC, planned_sent(p));
}

/* Calls `visit` for each follower that may become its partition's leader. Returns true if a call has changed
 * something. */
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

/* Makes the replica the preferred leader, if that brings the leadership into the preferred rack, or evens out
 * the numbers. */
static bool hand_over(struct election *e, struct planned *p, int at)
{
    struct leader *from = leader_at(e, p, 0);
    struct leader *to = leader_at(e, p, at);
    const bool enters_preferred_rack = p->v[at].on->is_preferred != p->v[0].on->is_preferred;
    const bool evens_out =
        count_led(e, p->v[0].on) >= count_led(e, p->v[at].on) + 2 && keeps_traffic_even(e, p, at);

    if (!enters_preferred_rack && !evens_out)
        return false;
    from->in_topic--;
    to->in_topic++;
    planned_put_first(p, at);
    return true;
}

/* Extends the chain that ends at the partition's leader to this follower, if that chain begins at a busier
 * broker than the follower's own chain. */
static bool extend_chain(struct election *e, struct planned *p, int at)
{
    struct leader *from = leader_at(e, p, 0), *to = leader_at(e, p, at);

    /* A chain has only partitions with little traffic, because draft_has_slack() can judge only one change at
     * a time. */
    if (from->origin <= to->origin || draft_sends_much(e->d, p, e->tolerance ? BUSY_FRACTION : IDLE_FRACTION))
        return false;
    to->origin = from->origin;
    to->link = p;
    to->link_at = at;
    return true;
}

/* Searches for a chain from a broker to another broker that leads at least two partitions fewer, and hands
 * over each partition of that chain. Returns false if there is no chain. */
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
    /* Each visit makes the chains longer, until one is good enough or none can grow. */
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

            const bool leads_far_more = from->leaders > 2 * to->leaders + 2;
            const bool has_more_traffic = from->load[TRAFFIC] - to->load[TRAFFIC] > tolerated;

            if (planned_may_lead(p, at) && (leads_far_more || has_more_traffic))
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
