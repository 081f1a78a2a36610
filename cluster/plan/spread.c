/* Spreads each topic evenly over the brokers. A topic that is idle today may be the busiest tomorrow, and the
 * traffic of its consumers isn't measured. Neither matters if each broker has its share of each topic.
 *
 * This goal gives way to all other goals: a move must not make the brokers' traffic, bytes or numbers of
 * replicas uneven. But this goal is planned before the others, because a new broker that has its share of
 * each topic also has its share of those three loads. */
#include "cluster/plan/draft.h"
#include <stdlib.h>

/* A replica is small if it has at most this fraction of the mean replica's size, or at most this many
 * bytes. */
enum { SMALL_FRACTION = 4, SMALL_BYTES = 16 << 20 };
/* Two brokers' numbers of a topic's replicas may differ by this fraction of a broker's share. */
enum { GAP_FRACTION = 10 };

/* The state while one topic is spread. */
struct spreading {
    struct draft *d;
    const struct tolerance *tolerance;
    struct planned_topic *topic;
    int tolerated;     /* by how many of the topic's replicas two brokers may differ */
    const int *counts; /* the topic's replicas on each candidate */
    int *looked_at;    /* for each candidate, how many of the topic's partitions it has tried to give away */
};

/* Returns true if `x` has more of the topic's replicas than `y`. If both have equally many, the broker with
 * more replicas in total counts as fuller. */
static bool is_fuller(const struct spreading *s, const struct candidate *x, const struct candidate *y)
{
    const int more = s->counts[x->index] - s->counts[y->index];

    return more ? more > 0 : x->load[REPLICAS] > y->load[REPLICAS];
}

/* Returns true if the replica may be copied just to spread its topic. A large replica moves only between
 * brokers whose bytes have to be evened out anyway. Otherwise an even cluster would copy much data. */
static bool is_worth_its_bytes(const struct spreading *s, const struct planned *p,
                               const struct candidate *from, const struct candidate *to)
{
    const int64_t *mean = s->d->mean, giver = from->load[BYTES], taker = to->load[BYTES];

    if (p->weight <= max(mean[BYTES] / mean[REPLICAS] / SMALL_FRACTION, SMALL_BYTES))
        return true;
    return giver > mean[BYTES] && taker < mean[BYTES] &&
           giver - taker > draft_tolerated_gap(s->d, s->tolerance, BYTES);
}

/* Moves the replica to the broker that has the fewest of the topic's replicas, among the brokers that may
 * take it. */
static void give_away(struct spreading *s, struct planned *p, int at)
{
    const struct candidate *from = p->v[at].on;
    struct candidate *best = NULL;

    for (struct candidate *c = s->d->candidates; c < s->d->candidates + s->d->n_candidates; c++) {
        const bool has_too_few = s->counts[from->index] - s->counts[c->index] > s->tolerated;
        const bool is_better = !best || is_fuller(s, best, c);

        if (!c->is_usable || !has_too_few || !is_better)
            continue;
        if (is_worth_its_bytes(s, p, from, c) && draft_may_even_out(p, at, c) &&
            draft_spares_other_goals(s->d, s->tolerance, p, from, c, BALANCE_SPREAD))
            best = c;
    }
    if (best)
        draft_move(s->d, p, at, best, BALANCE_SPREAD);
}

/* Returns the fullest broker that may still have a replica to give away. Returns NULL if the topic is even
 * enough. */
static const struct candidate *find_giver(const struct spreading *s)
{
    const struct candidate *giver = NULL;
    int fewest = INT32_MAX;

    for (const struct candidate *c = s->d->candidates; c < s->d->candidates + s->d->n_candidates; c++) {
        if (c->is_usable && s->counts[c->index] < fewest)
            fewest = s->counts[c->index];
        if (s->looked_at[c->index] < s->topic->parts.n && (!giver || is_fuller(s, c, giver)))
            giver = c;
    }
    return giver && s->counts[giver->index] - fewest > s->tolerated ? giver : NULL;
}

/* Returns the next partition that the giver tries to give away. Each giver begins at another partition; steps
 * of 0.618, the golden ratio, scatter these beginnings. If all givers began at the first partition, they
 * would all move the same partitions. */
static struct planned *next_partition(struct spreading *s, const struct candidate *giver)
{
    const int64_t n = s->topic->parts.n, first = n * (giver->index * 618 % 1000) / 1000;

    return s->topic->parts.v[(first + s->looked_at[giver->index]++) % n];
}

static void spread_topic(struct spreading *s, struct planned_topic *t)
{
    s->topic = t;
    s->tolerated = max(t->n_replicas / max(s->d->n_usable, 1) / GAP_FRACTION, 1);
    s->counts = draft_topic_counts(s->d, t);
    memset(s->looked_at, 0, (size_t)s->d->n_candidates * sizeof(*s->looked_at));
    for (const struct candidate *giver; (giver = find_giver(s));) {
        const int moves_before = s->d->moves.n;

        /* After one move, another broker may be the fullest. */
        while (s->d->moves.n == moves_before && s->looked_at[giver->index] < t->parts.n) {
            struct planned *p = next_partition(s, giver);

            for (int at = 0; at < p->n && p->freedom == FOR_ALL_GOALS; at++)
                if (p->v[at].on == giver)
                    give_away(s, p, at);
        }
    }
}

/* The topics with the most traffic for their size are spread first, while the other goals still leave room
 * for moves. */
struct ranked_topic {
    struct planned_topic *topic;
    double heat;
    int position;
};

static int hottest_first(const void *a, const void *b)
{
    const struct ranked_topic *x = a, *y = b;

    if (x->heat != y->heat)
        return x->heat > y->heat ? -1 : 1;
    return x->position - y->position;
}

void spread_topics(struct draft *d, const struct tolerance *tolerance)
{
    struct ranked_topic *ranked = arena_array(d->a, struct ranked_topic, d->topics.n + 1);
    struct spreading s = {
        .d = d, .tolerance = tolerance, .looked_at = arena_array(d->a, int, d->n_candidates + 1)};

    for (int i = 0; i < d->topics.n; i++) {
        struct planned_topic *t = d->topics.v[i];

        ranked[i] = (struct ranked_topic){.topic = t, .position = i};
        each_value (part, t->parts)
            ranked[i].heat += planned_heat(part) / t->parts.n;
    }
    qsort(ranked, (size_t)d->topics.n, sizeof(*ranked), hottest_first);
    for (int i = 0; i < d->topics.n; i++)
        spread_topic(&s, ranked[i].topic);
}
