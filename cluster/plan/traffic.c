/* Evens out the brokers' traffic: by moving replicas, for the bytes that each broker receives, and then by
 * changing the preferred leaders, which also send those bytes to the followers and the consumers.
 *
 * Both act only on averages over a whole window, so they follow no daily peak. They come to rest: a step
 * lowers the sum of the squares of the brokers' traffic, and the other goals keep to draft_has_slack(). */
#include "cluster/plan/draft.h"
#include <stdlib.h>

enum {
    MEASURED_PERCENT = 90, /* of all traffic must be averaged over a whole window */
    COPY_SECONDS =
        864000, /* no replica moves for its traffic if it is larger than what it receives in ten days */
};

struct movable {
    VECTOR(struct planned *);
};

static bool is_measured(const struct planned *p)
{
    return p->seen->traffic.measured >= VIEW_WHOLE_WINDOW;
}

static bool is_most_measured(const struct draft *d, int32_t thousandths)
{
    double all = 0, measured = 0;

    for (const struct planned *p = d->parts; p < d->parts + d->n_parts; p++) {
        all += (double)p->traffic;
        measured += p->seen->traffic.measured >= thousandths ? (double)p->traffic : 0;
    }
    return 100 * measured >= MEASURED_PERCENT * all;
}

bool traffic_is_known(const struct draft *d)
{
    return is_most_measured(d, VIEW_WHOLE_WINDOW);
}

bool traffic_is_newly_known(const struct draft *d)
{
    return traffic_is_known(d) && !is_most_measured(d, VIEW_WHOLE_WINDOW * 7 / 6);
}

/* The partitions that may change for their traffic. */
static struct movable list_movable(const struct draft *d)
{
    const bool is_known = traffic_is_known(d);
    struct movable list = {0};

    for (struct planned *p = d->parts; p < d->parts + d->n_parts && is_known; p++)
        if (p->traffic > 0 && is_measured(p) && p->freedom == FOR_ALL_GOALS)
            *vector_add(d->a, &list) = p;
    return list;
}

/* A step that would just turn the gap round could be undone by the next change of the traffic. */
static bool narrows_gap(int64_t gap, int64_t tolerated, int64_t amount)
{
    return gap > tolerated && amount <= gap / 3 * 2;
}

/* ---- replicas ---- */

/* The search lowers its demands from pass to pass. */
enum demand {
    SPREADS_TOPIC, /* as the next, and the taker has fewer of the topic's replicas than the giver */
    NEARS_MEAN,    /* the giver is above the mean, and the taker is below it */
    NARROWS_GAP,
};

static struct candidate *find_taker(const struct draft *d, struct planned *p, int at, int64_t tolerated,
                                    enum demand demand)
{
    const struct candidate *from = p->v[at].on;
    const int *counts = draft_topic_counts(d, p->topic);
    struct candidate *best = NULL;

    if (p->size / COPY_SECONDS > p->traffic ||
        (demand < NARROWS_GAP && from->load[RECEIVED] <= d->mean[RECEIVED]))
        return NULL;
    for (struct candidate *c = d->candidates; c < d->candidates + d->n_candidates; c++)
        if (c->is_usable && narrows_gap(from->load[RECEIVED] - c->load[RECEIVED], tolerated, p->traffic) &&
            (!best || c->load[RECEIVED] < best->load[RECEIVED]) &&
            (demand > NEARS_MEAN || c->load[RECEIVED] < d->mean[RECEIVED]) &&
            (demand > SPREADS_TOPIC || counts[c->index] < counts[from->index]) &&
            draft_may_even_out(p, at, c))
            best = c;
    return best;
}

bool traffic_is_uneven(const struct draft *d, const struct tolerance *tolerance)
{
    const struct movable list = list_movable(d);
    const int64_t tolerated = draft_tolerated_gap(d, tolerance, RECEIVED);

    for (int i = 0; i < list.n; i++)
        for (int at = 0; at < list.v[i]->n; at++)
            if (find_taker(d, list.v[i], at, tolerated, NARROWS_GAP))
                return true;
    return false;
}

static int hottest_first(const void *a, const void *b)
{
    const struct planned *x = *(struct planned *const *)a, *y = *(struct planned *const *)b;
    const double more = planned_heat(y) - planned_heat(x);

    return more != 0 ? (more > 0) - (more < 0) : (x > y) - (x < y);
}

bool traffic_move_replicas(struct draft *d, const struct tolerance *tolerance)
{
    const struct movable list = list_movable(d);
    const int64_t tolerated = draft_tolerated_gap(d, tolerance, RECEIVED);
    const int before = d->moves.n;

    if (list.n > 0)
        qsort(list.v, (size_t)list.n, sizeof(struct planned *), hottest_first);
    for (enum demand demand = SPREADS_TOPIC; demand <= NARROWS_GAP; demand++)
        for (int i = 0; i < list.n; i++)
            for (int at = 0; at < list.v[i]->n; at++) {
                struct candidate *to =
                    list.v[i]->v[at].seen ? find_taker(d, list.v[i], at, tolerated, demand) : NULL;

                if (to)
                    draft_move(d, list.v[i], at, to, BALANCE_TRAFFIC);
            }
    return d->moves.n > before;
}

/* ---- leaders ---- */

/* Takes the step that lowers the sum of the squares most. false: there is none. */
static bool hand_over_best(const struct movable *list, int64_t tolerated)
{
    struct planned *best = NULL;
    double most = 0;
    int best_at = 0;

    each_value (p, *list) {
        for (int at = 1; at < p->n; at++) {
            const int64_t gap = p->v[0].on->load[TRAFFIC] - p->v[at].on->load[TRAFFIC];
            const double gain = (double)planned_sent(p) * (double)(gap - planned_sent(p));

            if (gain > most && narrows_gap(gap, tolerated, planned_sent(p)) && planned_may_lead(p, at)) {
                best = p;
                best_at = at;
                most = gain;
            }
        }
    }
    if (best)
        planned_put_first(best, best_at);
    return best != NULL;
}

bool traffic_move_leaders(struct draft *d, const struct tolerance *tolerance)
{
    const struct movable all = list_movable(d);
    struct movable busy = {0};
    bool has_changed = false;

    for (int i = 0; i < all.n; i++)
        if (draft_sends_much(d, all.v[i], BUSY_FRACTION))
            *vector_add(d->a, &busy) = all.v[i];
    while (hand_over_best(&busy, draft_tolerated_gap(d, tolerance, TRAFFIC)))
        has_changed = true;
    return has_changed;
}
