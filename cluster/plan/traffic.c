/* Evens out the brokers' traffic in two ways. Moves of replicas even out the bytes that the brokers receive.
 * Then changes of the preferred leaders even out the bytes that the leaders send to followers and consumers.
 *
 * Both ways use only averages over a whole window (balancer.window.ms), so they follow no daily peak. The
 * changes come to an end: each change lowers the sum of the squares of the brokers' traffic, and
 * draft_has_slack() keeps the other goals from raising the gaps again. */
#include "cluster/plan/draft.h"
#include <stdlib.h>

/* The traffic counts as known when this share of it has been measured for a whole window. */
enum { MEASURED_PERCENT = 90 };
/* No replica moves for its traffic if it is larger than what it receives in this time, which is ten days. */
enum { COPY_SECONDS = 864000 };

struct movable {
    VECTOR(struct planned *);
};

static bool is_measured(const struct planned *p)
{
    return p->seen->traffic.measured >= VIEW_WHOLE_WINDOW;
}

/* Returns true if most of the traffic has been measured for at least `thousandths` of a window. */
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

/* Lists the partitions that may change for their traffic. The list is empty until the traffic is known. */
static struct movable list_movable(const struct draft *d)
{
    const bool is_known = traffic_is_known(d);
    struct movable list = {0};

    for (struct planned *p = d->parts; p < d->parts + d->n_parts && is_known; p++)
        if (p->traffic > 0 && is_measured(p) && p->freedom == FOR_ALL_GOALS)
            *vector_add(d->a, &list) = p;
    return list;
}

/* Returns true if the gap is too wide, and moving `amount` narrows it clearly. A move that would just turn
 * the gap round could be undone by the next change of the traffic. */
static bool narrows_gap(int64_t gap, int64_t tolerated, int64_t amount)
{
    return gap > tolerated && amount <= gap / 3 * 2;
}

/* ---- replicas ---- */

/* What a move must achieve. All partitions are tried with the highest demand first, and then with the
 * next. */
enum demand {
    SPREADS_TOPIC, /* as NEARS_MEAN, and the taker has fewer of the topic's replicas than the giver */
    NEARS_MEAN,    /* the giver is above the mean, and the taker is below the mean */
    NARROWS_GAP,
};

/* Returns the broker with the least traffic to which the replica may move, or NULL. */
static struct candidate *find_taker(const struct draft *d, struct planned *p, int at, int64_t tolerated,
                                    enum demand demand)
{
    const struct candidate *from = p->v[at].on;
    const int *counts = draft_topic_counts(d, p->topic);
    const bool must_near_mean = demand <= NEARS_MEAN;
    struct candidate *best = NULL;

    if (p->size / COPY_SECONDS > p->traffic)
        return NULL;
    if (must_near_mean && from->load[RECEIVED] <= d->mean[RECEIVED])
        return NULL;
    for (struct candidate *c = d->candidates; c < d->candidates + d->n_candidates; c++) {
        if (!c->is_usable || !narrows_gap(from->load[RECEIVED] - c->load[RECEIVED], tolerated, p->traffic))
            continue;
        if (must_near_mean && c->load[RECEIVED] >= d->mean[RECEIVED])
            continue;
        if (demand == SPREADS_TOPIC && counts[c->index] >= counts[from->index])
            continue;
        const bool is_better = !best || c->load[RECEIVED] < best->load[RECEIVED];

        if (is_better && draft_may_even_out(p, at, c))
            best = c;
    }
    return best;
}

bool traffic_is_uneven(const struct draft *d, const struct tolerance *tolerance)
{
    const struct movable list = list_movable(d);
    const int64_t tolerated = draft_tolerated_gap(d, tolerance, RECEIVED);

    each_value (p, list)
        for (int at = 0; at < p->n; at++)
            if (find_taker(d, p, at, tolerated, NARROWS_GAP))
                return true;
    return false;
}

static int hottest_first(const void *a, const void *b)
{
    const struct planned *x = *(struct planned *const *)a, *y = *(struct planned *const *)b;
    const double more = planned_heat(y) - planned_heat(x);

    if (more != 0)
        return more > 0 ? 1 : -1;
    return (x > y) - (x < y); /* the order of the view, so that the same view gives the same plan */
}

bool traffic_move_replicas(struct draft *d, const struct tolerance *tolerance)
{
    const struct movable list = list_movable(d);
    const int64_t tolerated = draft_tolerated_gap(d, tolerance, RECEIVED);
    const int before = d->moves.n;

    if (list.n > 0)
        qsort(list.v, (size_t)list.n, sizeof(struct planned *), hottest_first);
    for (enum demand demand = SPREADS_TOPIC; demand <= NARROWS_GAP; demand++)
        each_value (p, list)
            for (int at = 0; at < p->n; at++) {
                if (!p->v[at].seen) /* a replica that the plan has placed doesn't move again */
                    continue;
                struct candidate *to = find_taker(d, p, at, tolerated, demand);

                if (to)
                    draft_move(d, p, at, to, BALANCE_TRAFFIC);
            }
    return d->moves.n > before;
}

/* ---- leaders ---- */

/* Makes the change of a preferred leader that lowers the sum of the squares of the brokers' traffic most.
 * Returns false if no change helps. */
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

    each_value (p, all)
        if (draft_sends_much(d, p, BUSY_FRACTION))
            *vector_add(d->a, &busy) = p;
    while (hand_over_best(&busy, draft_tolerated_gap(d, tolerance, TRAFFIC)))
        has_changed = true;
    return has_changed;
}
