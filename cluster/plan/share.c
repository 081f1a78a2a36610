/* Evens out the brokers' bytes and numbers of replicas. Again and again, the broker with the least (the
 * "taker") gets a replica from the broker with the most (the "giver"). That is a large replica if the
 * brokers' bytes differ more, and a small replica if their numbers of replicas differ more. So both gaps
 * close together, and little is copied twice.
 *
 * The moves come to an end: a move for bytes lowers the sum of the squares of the brokers' bytes. A move for
 * numbers doesn't raise that sum, and lowers the sum of the squares of the numbers. No move makes the
 * brokers' traffic uneven. Planning is quick because each pair of brokers continues its search where that
 * search has stopped. */
#include "cluster/plan/draft.h"

/* Retention changes the size of a partition by about one segment, so a size swings by at most this much. */
enum { SWING_MAX = 1 << 30 };
/* A replica moves for its bytes only if it is this many times larger than the negligible size. Otherwise a
 * partition near that size could move for the bytes, and back for the numbers of replicas. */
enum { WORTH_MOVING = 4 };
enum { SHARED = REPLICAS + 1 }; /* This file evens out the first two measures: BYTES and REPLICAS. */

/* What a replica must achieve in order to be moved. A pair of brokers begins with the highest demand, and
 * lowers the demand when no replica meets it. */
enum demand {
    FILLS_TOPIC, /* as SPREADS_TOPIC, and the taker has less than its share of the topic */
    /* The taker has fewer of the topic's replicas than the giver, and neither broker ends far beyond the
     * mean. */
    SPREADS_TOPIC,
    NARROWS_GAP,
    EXHAUSTED /* the giver has nothing left for this taker */
};

/* A replica that its broker could give away. An offer repeats some facts of its partition, so that most
 * offers are rejected without a cache miss. */
struct offer {
    struct planned *part;
    int64_t weight;
    uint32_t barred_racks; /* the rack_bit() of each rack to which a move would cost the partition a rack */
    int at;                /* the replica's index in part->v */
};

/* How far one taker has searched the offers of one giver. */
struct search {
    enum demand demand;
    int next;
    bool has_skipped; /* true if a lower demand would accept an offer that this search has skipped */
};

/* A broker, as a giver and as a taker. */
struct trader {
    struct offer *offers; /* the largest first */
    int n_offers;
    double variance[SHARED];         /* of the broker's load, if replicas were placed at random */
    struct search *searches[SHARED]; /* one for each giver */
    bool is_served[SHARED];          /* true if no giver is left for this taker */
};

/* The state of one call of share_is_uneven() or share_even_out(). */
struct market {
    struct draft *d;
    const struct tolerance *tolerance;
    const struct tolerance *of_traffic; /* how uneven a move may make the traffic */
    struct trader *traders;             /* one for each candidate */
    bool has_offers;                    /* The offers are listed only when some gap is too wide. */
};

/* A giver and a taker whose loads differ too much. */
struct pair {
    struct candidate *from, *to; /* `from` is NULL if there is no such pair */
    enum measure measure;
    int64_t gap;
};

/* Returns the bit of the broker's rack. Racks beyond the 32nd have no bit, which only makes the search
 * slower. */
static uint32_t rack_bit(const struct candidate *c)
{
    return c->rack >= 0 && c->rack < 32 ? 1u << c->rack : 0;
}

/* Lists for each broker the replicas that the broker could give away. */
static void list_offers(struct market *m)
{
    const struct draft *d = m->d;

    for (int i = 0; i < d->n_candidates; i++)
        m->traders[i].offers = arena_array(d->a, struct offer, (size_t)d->candidates[i].load[REPLICAS] + 1);
    for (int i = 0; i < d->n_parts; i++) {
        struct planned *p = d->by_size[i];
        uint32_t racks = 0;
        uint32_t shared = 0; /* the racks that have several of the partition's replicas */

        for (int at = 0; at < p->n; at++) {
            shared |= racks & rack_bit(p->v[at].on);
            racks |= rack_bit(p->v[at].on);
        }
        for (int at = 0; at < p->n && p->freedom == FOR_ALL_GOALS; at++) {
            struct trader *t = &m->traders[p->v[at].on->index];
            const uint32_t own = rack_bit(p->v[at].on);
            const bool is_alone_in_rack = (own & ~shared) != 0;

            t->offers[t->n_offers++] = (struct offer){.part = p,
                                                      .weight = p->weight,
                                                      .barred_racks = is_alone_in_rack ? racks & ~own : 0,
                                                      .at = at};
        }
    }
    m->has_offers = true;
}

/* Estimates how much the brokers' loads would differ by chance alone, for exceeds_chance(). */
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

/* Returns true if the gap is wider than random placement explains. That test alone would accept 10 replicas
 * against 6, so a gap in the numbers of replicas also has a fixed limit. */
static bool exceeds_chance(const struct market *m, enum measure k, int64_t gap, double variance)
{
    if (k == REPLICAS && gap > 2 + m->d->mean[k] / 5)
        return true;
    return (double)gap * (double)gap > m->tolerance->chance[k] * variance;
}

/* Finds the broker whose load exceeds that of the taker `to` most, among the brokers that may still have an
 * offer for it. */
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

/* Finds the least loaded broker for which there is a giver. */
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
    const int64_t surplus = pair->from->load[BYTES] - d->mean[BYTES];
    const int64_t lack = d->mean[BYTES] - pair->to->load[BYTES];

    if (demand == NARROWS_GAP)
        return true;
    /* One replica may fill only half of the taker's lack, or a new broker would collect all the largest
     * replicas. */
    if (surplus > 0 && lack > 0 &&
        p->weight > min(surplus, lack / 2) + draft_tolerated_gap(d, m->tolerance, BYTES) / 2)
        return false;
    const int *counts = draft_topic_counts(d, p->topic);
    const int on_taker = counts[pair->to->index];

    if (on_taker >= counts[pair->from->index])
        return false;
    return demand == SPREADS_TOPIC || on_taker == 0 || on_taker < p->topic->n_replicas / d->n_usable;
}

/* Returns true if the offered replica is still on the giver, and no rule forbids its move to the taker. */
static bool is_possible(const struct market *m, const struct pair *pair, const struct offer *o)
{
    const struct planned *p = o->part;

    return p->v[o->at].on == pair->from && draft_may_even_out(p, o->at, pair->to) &&
           draft_spares_other_goals(m->d, m->of_traffic, p, pair->from, pair->to, BALANCE_SHARE);
}

/* Returns the giver's next replica that narrows the pair's gap, or NULL. For bytes, the search begins with
 * the largest replica. For numbers of replicas, it begins with the smallest, which is the cheapest to
 * copy. */
static const struct offer *find_offer(struct market *m, const struct pair *pair)
{
    const bool for_bytes = pair->measure == BYTES;
    const struct trader *giver = &m->traders[pair->from->index];
    struct search *s = &m->traders[pair->to->index].searches[pair->measure][pair->from->index];
    const int64_t gap = pair->from->load[BYTES] - pair->to->load[BYTES];
    /* A move that would just turn the gap round could be undone by the next change of sizes. */
    const int64_t most = for_bytes ? gap * 2 / 3 : max(gap, 0);
    const int64_t least = for_bytes ? WORTH_MOVING * m->d->negligible_size + 1 : 0;
    const uint32_t rack = rack_bit(pair->to);

    if (!m->has_offers)
        list_offers(m);
    while (s->demand != EXHAUSTED) {
        for (int i = s->next, n = giver->n_offers; i < n; i++) {
            const struct offer *o = &giver->offers[for_bytes ? i : n - 1 - i];
            /* The offers are sorted only to within a factor of two. */
            const bool is_beyond_range = for_bytes ? o->weight < least / 2 : o->weight / 2 > most;
            const bool is_in_range = o->weight >= least && o->weight <= most;

            if (is_beyond_range)
                break;
            if ((o->barred_racks & rack) || !is_in_range || !is_possible(m, pair, o))
                continue;
            if (meets_demand(m, pair, o->part, s->demand)) {
                s->next = i + 1;
                return o;
            }
            s->has_skipped = true;
        }
        *s = (struct search){.demand = s->has_skipped ? s->demand + 1 : EXHAUSTED};
    }
    return NULL;
}

/* Returns the replica that should move next, and sets *pair to its brokers. Returns NULL if the loads are
 * even enough. The measure whose gap is wider, relative to its mean, goes first. */
static const struct offer *find_move(struct market *m, struct pair *pair)
{
    for (;;) {
        const struct pair bytes = find_pair(m, BYTES);
        const struct pair replicas = find_pair(m, REPLICAS);
        const double relative_bytes_gap = (double)bytes.gap / (double)m->d->mean[BYTES];
        const double relative_replicas_gap = (double)replicas.gap / (double)m->d->mean[REPLICAS];

        *pair = relative_bytes_gap >= relative_replicas_gap ? bytes : replicas;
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

    /* This check is stricter about the traffic than the moves will be. Otherwise each small change of the
     * traffic could allow a move that was refused before, and the balancer would never rest. */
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
