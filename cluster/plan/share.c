/* Evens out the brokers' bytes and numbers of replicas. Again and again, the broker with the least takes a
 * replica from the one with the most: a large one if their bytes differ more, and a small one if their
 * numbers do. So both gaps close together, and little is copied twice.
 *
 * It comes to rest: a move for bytes lowers the sum of the squares of the brokers' bytes. A move for numbers
 * doesn't raise that sum, and lowers that of their numbers. No move makes the brokers' traffic uneven. It is
 * quick because the search of a pair of brokers continues where it has stopped. */
#include "cluster/plan/draft.h"

enum {
    SWING_MAX = 1 << 30, /* retention changes the size of a partition by about one segment */
    WORTH_MOVING =
        4, /* times the negligible size. No partition in between moves for one measure, and back for the other */
};

enum { SHARED = REPLICAS + 1 }; /* the measures that this file evens out */

/* A pair of brokers lowers its demands when no replica meets them. */
enum demand {
    FILLS_TOPIC, /* as the next, and the taker has less than its share of the topic */
    SPREADS_TOPIC, /* the taker has fewer of the topic's replicas than the giver, and neither ends far beyond the mean */
    NARROWS_GAP,
    EXHAUSTED
};

/* A replica that its broker could give away. Most are rejected without a look at their partition. */
struct offer {
    struct planned *part;
    int64_t weight;
    uint32_t barred_racks; /* of rack_bit() */
    int at;
};

struct search {
    enum demand demand;
    int next;
    bool has_passed_over; /* an offer that a lower demand would accept */
};

struct trader {
    struct offer *offers; /* the largest first */
    int n_offers;
    double variance[SHARED];
    struct search *searches[SHARED]; /* in the offers of each other broker */
    bool is_served[SHARED];
};

struct market {
    struct draft *d;
    const struct tolerance *tolerance, *of_traffic;
    struct trader *traders; /* one for each candidate */
    bool has_offers;
};

struct pair {
    struct candidate *from, *to;
    enum measure measure;
    int64_t gap; /* 0: there is no pair */
};

/* Further racks have no bit, which only makes the search slower. */
static uint32_t rack_bit(const struct candidate *c)
{
    return c->rack >= 0 && c->rack < 32 ? 1u << c->rack : 0;
}

static void list_offers(struct market *m)
{
    const struct draft *d = m->d;

    for (int i = 0; i < d->n_candidates; i++)
        m->traders[i].offers = arena_array(d->a, struct offer, (size_t)d->candidates[i].load[REPLICAS] + 1);
    for (int i = 0; i < d->n_parts; i++) {
        struct planned *p = d->by_size[i];
        uint32_t racks = 0, shared = 0;

        for (int at = 0; at < p->n; at++) {
            shared |= racks & rack_bit(p->v[at].on);
            racks |= rack_bit(p->v[at].on);
        }
        for (int at = 0; at < p->n && p->freedom == FOR_ALL_GOALS; at++) {
            struct trader *t = &m->traders[p->v[at].on->index];
            const uint32_t own = rack_bit(p->v[at].on);

            t->offers[t->n_offers++] = (struct offer){p, p->weight, own & ~shared ? racks & ~own : 0, at};
        }
    }
    m->has_offers = true;
}

static void estimate_variances(struct market *m)
{
    for (const struct planned *p = m->d->parts; p < m->d->parts + m->d->n_parts; p++) {
        const double swing = (double)min(p->weight, SWING_MAX);

        for (int at = 0; at < p->n; at++) {
            m->traders[p->v[at].on->index].variance[BYTES] += swing * swing;
            m->traders[p->v[at].on->index].variance[REPLICAS]++;
        }
    }
}

static struct market open_market(struct draft *d, const struct tolerance *tolerance)
{
    const size_t n = (size_t)d->n_candidates;
    struct market m = {.d = d,
                       .tolerance = tolerance,
                       .of_traffic = tolerance,
                       .traders = arena_array(d->a, *m.traders, n + 1)};

    estimate_variances(&m);
    for (size_t i = 0; i < n; i++)
        for (int k = 0; k < SHARED; k++) {
            m.traders[i].searches[k] = arena_array(d->a, struct search, n);
            m.traders[i].is_served[k] = !d->candidates[i].is_usable;
        }
    return m;
}

/* ---- which brokers ---- */

/* True if the gap is wider than random placement explains. That alone would accept 10 replicas against 6, so
 * their gap has a limit too. */
static bool exceeds_chance(const struct market *m, enum measure k, int64_t gap, double variance)
{
    return (double)gap * (double)gap > m->tolerance->chance[k] * variance ||
           (k == REPLICAS && gap > 2 + m->d->mean[k] / 5);
}

static struct pair find_giver(const struct market *m, struct candidate *to, enum measure k)
{
    const struct trader *taker = &m->traders[to->index];
    struct pair best = {.to = to, .measure = k};
    int64_t widest = draft_tolerated_gap(m->d, m->tolerance, k);

    for (int i = 0; i < m->d->n_candidates; i++) {
        const int64_t gap = m->d->candidates[i].load[k] - to->load[k];

        if (gap > widest && taker->searches[k][i].demand != EXHAUSTED &&
            exceeds_chance(m, k, gap, taker->variance[k] + m->traders[i].variance[k])) {
            best.from = &m->d->candidates[i];
            best.gap = widest = gap;
        }
    }
    return best;
}

static struct pair find_pair(struct market *m, enum measure k)
{
    for (;;) {
        struct candidate *to = NULL;
        int64_t least = INT64_MAX;

        for (int i = 0; i < m->d->n_candidates; i++)
            if (m->d->candidates[i].load[k] < least && !m->traders[i].is_served[k]) {
                to = &m->d->candidates[i];
                least = to->load[k];
            }
        if (!to)
            return (struct pair){0};
        const struct pair pair = find_giver(m, to, k);
        if (pair.from)
            return pair;
        m->traders[to->index].is_served[k] = true;
    }
}

/* ---- which replica ---- */

static bool meets_demand(const struct market *m, const struct pair *pair, const struct planned *p,
                         enum demand demand)
{
    const struct draft *d = m->d;
    const int64_t surplus = pair->from->load[BYTES] - d->mean[BYTES],
                  lack = d->mean[BYTES] - pair->to->load[BYTES];

    if (demand == NARROWS_GAP)
        return true;
    /* Half of the lack stays for smaller replicas, or a new broker would collect all the giants. */
    if (surplus > 0 && lack > 0 &&
        p->weight > min(surplus, lack / 2) + draft_tolerated_gap(d, m->tolerance, BYTES) / 2)
        return false;
    const int *counts = draft_topic_counts(d, p->topic);
    const int has = counts[pair->to->index];
    return has < counts[pair->from->index] &&
           (demand == SPREADS_TOPIC || has == 0 || has < p->topic->n_replicas / d->n_usable);
}

static bool is_possible(const struct market *m, const struct pair *pair, const struct offer *o)
{
    const struct planned *p = o->part;

    return p->v[o->at].on == pair->from && draft_may_even_out(p, o->at, pair->to) &&
           draft_spares_other_goals(m->d, m->of_traffic, p, pair->from, pair->to, BALANCE_SHARE);
}

static const struct offer *find_offer(struct market *m, const struct pair *pair)
{
    const bool for_bytes = pair->measure == BYTES;
    const struct trader *giver = &m->traders[pair->from->index];
    struct search *s = &m->traders[pair->to->index].searches[pair->measure][pair->from->index];
    const int64_t gap = pair->from->load[BYTES] - pair->to->load[BYTES];
    /* A move that would just turn the gap round could be undone by the next change of sizes. */
    const int64_t most = for_bytes ? gap * 2 / 3 : gap > 0 ? gap : 0;
    const int64_t least = for_bytes ? WORTH_MOVING * m->d->negligible_size + 1 : 0;
    const uint32_t rack = rack_bit(pair->to);

    if (!m->has_offers)
        list_offers(m);
    while (s->demand != EXHAUSTED) {
        for (int i = s->next, n = giver->n_offers; i < n; i++) {
            const struct offer *o = &giver->offers[for_bytes ? i : n - 1 - i];

            if (for_bytes ? o->weight < least / 2 : o->weight / 2 > most)
                break; /* the rest is no better */
            if ((o->barred_racks & rack) || o->weight < least || o->weight > most || !is_possible(m, pair, o))
                continue;
            if (meets_demand(m, pair, o->part, s->demand)) {
                s->next = i + 1;
                return o;
            }
            s->has_passed_over = true;
        }
        *s = (struct search){.demand = s->has_passed_over ? s->demand + 1 : EXHAUSTED};
    }
    return NULL;
}

static const struct offer *find_move(struct market *m, struct pair *pair)
{
    for (;;) {
        const struct pair bytes = find_pair(m, BYTES), replicas = find_pair(m, REPLICAS);
        const int64_t *mean = m->d->mean;

        *pair = (double)bytes.gap / (double)mean[BYTES] >= (double)replicas.gap / (double)mean[REPLICAS]
                    ? bytes
                    : replicas;
        if (!pair->from)
            return NULL;
        const struct offer *o = find_offer(m, pair);
        if (o)
            return o;
    }
}

bool share_is_uneven(struct draft *d, const struct tolerance *tolerance)
{
    struct market m = open_market(d, tolerance);
    struct pair pair;

    /* Less slack than the moves will have. Otherwise each small change of the traffic could free a move that
     * was refused before. */
    m.of_traffic = &(struct tolerance){.percent = 2, .bytes_per_s = NEGLIGIBLE_BYTES_PER_S / 2};
    return find_move(&m, &pair) != NULL;
}

bool share_even_out(struct draft *d, const struct tolerance *tolerance)
{
    struct market m = open_market(d, tolerance);
    const int before = d->moves.n;
    struct pair pair;

    for (const struct offer *o; (o = find_move(&m, &pair));)
        draft_move(d, o->part, o->at, pair.to, BALANCE_SHARE);
    return d->moves.n > before;
}
