/* Builds a draft from a view of the cluster, and keeps the brokers' loads up to date while the goals move
 * replicas. */
#include "cluster/plan/draft.h"
#include <stdlib.h>

/* A partition's bytes are also ignored if its replicas are smaller than this fraction of the mean replica. */
enum { NEGLIGIBLE_FRACTION = 64 };
enum { SIZE_CLASSES = 65 };         /* one for each power of two, and one for empty partitions */
enum { MOVE_COST_BYTES = 1 << 20 }; /* the move of an empty replica isn't free either */

static const struct view_broker UNREGISTERED = {.id = -1, .fenced = true};

struct candidate *draft_candidate(const struct draft *d, int32_t broker)
{
    const struct view *v = d->view;
    /* Broker ids seldom have gaps, so the distance from the lowest id usually saves the search. */
    const int64_t guess = v->n_brokers ? (int64_t)broker - v->brokers[0].id : -1;

    if (guess >= 0 && guess < v->n_brokers && v->brokers[guess].id == broker)
        return &d->candidates[guess];
    const struct view_broker *b = view_broker(v, broker);
    return &d->candidates[b ? b - v->brokers : v->n_brokers];
}

int64_t draft_limit_size(const struct draft *d, int64_t reported)
{
    return min(max(reported, 0), d->size_max);
}

static bool has_open_dir(const struct view_broker *b)
{
    for (int i = 0; i < b->n_dirs; i++)
        if (!b->dirs[i].error && !b->dirs[i].cordoned)
            return true;
    return false;
}

/* Makes a candidate of each broker, and numbers the racks. Brokers with the same broker.rack get the same
 * number. */
static void add_candidates(struct draft *d, struct ids leaving)
{
    d->n_candidates = d->view->n_brokers;
    d->candidates = arena_array(d->a, *d->candidates, d->n_candidates + 1);
    for (int i = 0; i < d->n_candidates; i++) {
        const struct view_broker *b = &d->view->brokers[i];
        struct candidate *c = &d->candidates[i];

        *c = (struct candidate){.broker = b, .index = i, .rack = -1, .leaves = ids_has(leaving, b->id)};
        c->is_up = !b->fenced && !b->silent && !b->controller_only;
        c->is_usable = c->is_up && !c->leaves && has_open_dir(b);
        d->n_usable += c->is_usable;
        for (int k = 0; k < i && c->rack < 0 && b->rack.len; k++)
            if (slice_eq(d->view->brokers[k].rack, b->rack))
                c->rack = d->candidates[k].rack;
        if (c->rack < 0)
            c->rack = d->n_racks++;
    }
    d->candidates[d->n_candidates] =
        (struct candidate){.broker = &UNREGISTERED, .index = d->n_candidates, .rack = -1};
}

static struct planned_topic *add_topic(struct draft *d)
{
    struct planned_topic *topic = arena_alloc(d->a, sizeof(*topic));

    *vector_add(d->a, &d->topics) = topic;
    return topic;
}

/* The partitions are sorted by topic, so a partition's neighbours show whether its topic has further
 * partitions. All topics with a single partition share one planned topic. */
static void group_by_topic(struct draft *d)
{
    struct planned_topic *singles = NULL;

    for (struct planned *p = d->parts, *end = p + d->n_parts; p < end; p++) {
        if (p > d->parts && slice_eq(p[-1].seen->topic, p->seen->topic)) {
            p->topic = p[-1].topic;
        } else if (p + 1 < end && slice_eq(p[1].seen->topic, p->seen->topic)) {
            p->topic = add_topic(d);
        } else {
            if (!singles)
                singles = add_topic(d);
            p->topic = singles;
        }
        *vector_add(d->a, &p->topic->parts) = p;
        p->topic->n_replicas += p->n;
    }
}

/* Adds a partition with the replicas that it will have when its running reassignment has finished, and
 * decides which goals may change the partition. `replicas` is the memory for those replicas. */
static void add_partition(struct draft *d, const struct view_partition *seen,
                          struct planned_replica *replicas)
{
    struct planned *p = &d->parts[d->n_parts++];
    bool is_in_sync = true, is_in_repair = false;

    *p = (struct planned){.seen = seen,
                          .v = replicas,
                          .size = draft_limit_size(d, view_partition_size(seen)),
                          .traffic = draft_limit_size(d, seen->traffic.bytes_per_s),
                          .growth = max(min(seen->traffic.growth, d->size_max), -d->size_max)};
    for (const struct view_replica *r = seen->v; r < seen->v + seen->n; r++) {
        struct candidate *c = draft_candidate(d, r->broker);

        c->has_replicas = true;
        p->is_moving |= r->adding || r->removing;
        is_in_repair |= r->in_repair;
        is_in_sync &= r->in_sync && c->is_up;
        if (!r->removing)
            p->v[p->n++] = (struct planned_replica){c, r};
        if (r->adding) {
            c->copies++;
            draft_candidate(d, seen->leader)->copies++;
        }
    }
    const bool may_change = p->n > 0 && seen->leader >= 0 && !p->is_moving && !is_in_repair;

    if (may_change)
        p->freedom = is_in_sync ? FOR_ALL_GOALS : FOR_MENDING;
}

/* Returns the size that the partition keeps after a move. The copy of a tiered partition leaves out the
 * records that the bucket has. If the partition has a single replica, its size would vanish with the move, so
 * the new broker would still seem empty, and get more and more partitions. */
static int64_t lasting_size(const struct planned *p)
{
    return p->seen->is_tiered && p->n == 1 ? 0 : p->size;
}

/* Computes the mean loads, decides which partitions are too small for their bytes to matter, and adds every
 * partition to the loads of its brokers. */
static void weigh_partitions(struct draft *d, int64_t negligible_bytes)
{
    int64_t sum[MEASURES] = {0};

    for (const struct planned *p = d->parts; p < d->parts + d->n_parts; p++) {
        sum[BYTES] += p->n * lasting_size(p);
        sum[REPLICAS] += p->n;
        sum[RECEIVED] += p->n * p->traffic;
        sum[TRAFFIC] += p->n * p->traffic + planned_sent(p);
    }
    for (int m = 0; m < MEASURES; m++)
        d->mean[m] = d->n_usable > 0 && sum[m] > d->n_usable ? sum[m] / d->n_usable : 1;
    d->negligible_size = max(negligible_bytes, d->mean[BYTES] / NEGLIGIBLE_FRACTION) / d->mean[REPLICAS];
    for (struct planned *p = d->parts; p < d->parts + d->n_parts; p++) {
        p->weight = lasting_size(p) > d->negligible_size ? p->size : 0;
        planned_count(p, 1);
    }
}

/* Returns a lower class for a larger partition. The sizes within a class differ by less than a factor of
 * two. */
static int size_class(const struct planned *p)
{
    return lasting_size(p) ? __builtin_clzll((uint64_t)p->size) : SIZE_CLASSES - 1;
}

/* Fills d->by_size. A rough order is enough for the goals, so a counting sort by size class does it in linear
 * time. */
static void sort_by_size(struct draft *d)
{
    int next[SIZE_CLASSES + 1] = {0};

    d->by_size = arena_array(d->a, struct planned *, d->n_parts + 1);
    for (int i = 0; i < d->n_parts; i++)
        next[size_class(&d->parts[i]) + 1]++;
    for (int i = 0; i < SIZE_CLASSES; i++)
        next[i + 1] += next[i];
    for (int i = 0; i < d->n_parts; i++)
        d->by_size[next[size_class(&d->parts[i])]++] = &d->parts[i];
}

struct draft draft_begin(struct arena *a, const struct view *v, struct ids leaving, int64_t negligible_bytes)
{
    struct draft d = {.a = a, .view = v};
    size_t n_replicas = 1;

    for (int i = 0; i < v->n_partitions; i++)
        n_replicas += (size_t)v->partitions[i].n;
    d.size_max = INT64_MAX / 8 / ((int64_t)n_replicas + v->n_brokers);
    add_candidates(&d, leaving);
    d.parts = arena_array(a, *d.parts, v->n_partitions + 1);
    struct planned_replica *replicas = arena_array(a, struct planned_replica, n_replicas);
    for (int i = 0; i < v->n_partitions; i++) {
        add_partition(&d, &v->partitions[i], replicas);
        replicas += v->partitions[i].n;
    }
    group_by_topic(&d);
    weigh_partitions(&d, negligible_bytes);
    for (struct candidate *c = d.candidates; c <= d.candidates + d.n_candidates; c++)
        memcpy(c->first_load, c->load, sizeof(c->load));
    sort_by_size(&d);
    disks_find(&d);
    return d;
}

const int *draft_topic_counts(const struct draft *d, struct planned_topic *t)
{
    if (t->replicas_on)
        return t->replicas_on;
    t->replicas_on = arena_array(d->a, *t->replicas_on, d->n_candidates + 1);
    each_value (part, t->parts)
        for (int i = 0; i < part->n; i++)
            t->replicas_on[part->v[i].on->index]++;
    return t->replicas_on;
}

int32_t *draft_replica_ids(const struct draft *d, const struct planned *p)
{
    int32_t *ids = arena_array(d->a, int32_t, p->n + 1);

    for (int i = 0; i < p->n; i++)
        ids[i] = p->v[i].seen ? p->v[i].seen->broker : p->v[i].on->broker->id;
    return ids;
}

void planned_count_on(const struct planned *p, struct candidate *c, int sign)
{
    c->load[BYTES] += sign * p->weight;
    c->load[REPLICAS] += sign;
    c->load[RECEIVED] += sign * p->traffic;
    c->load[TRAFFIC] += sign * p->traffic;
}

void planned_count(struct planned *p, int sign)
{
    for (int i = 0; i < p->n; i++) {
        struct candidate *c = p->v[i].on;

        planned_count_on(p, c, sign);
        if (i == 0) { /* the preferred leader */
            c->load[TRAFFIC] += sign * planned_sent(p);
            c->leaders += sign;
        }
        if (p->topic->replicas_on)
            p->topic->replicas_on[c->index] += sign;
    }
}

bool planned_is_on(const struct planned *p, const struct candidate *c)
{
    for (int i = 0; i < p->n; i++)
        if (p->v[i].on == c)
            return true;
    return false;
}

bool planned_adds_rack(const struct planned *p, int at, const struct candidate *c)
{
    for (int i = 0; i < p->n; i++)
        if (i != at && p->v[i].on->rack == c->rack)
            return false;
    return c->rack >= 0;
}

int64_t planned_sent(const struct planned *p)
{
    return p->n * p->traffic;
}

double planned_heat(const struct planned *p)
{
    return ((double)p->traffic + 1) / (double)(p->size + MOVE_COST_BYTES);
}

bool planned_may_lead(const struct planned *p, int at)
{
    const struct candidate *c = p->v[at].on;

    return c->is_usable && c->broker->full_dirs.n == 0 && c->is_preferred >= p->v[0].on->is_preferred;
}

void planned_put_first(struct planned *p, int at)
{
    const struct planned_replica first = p->v[0];

    planned_count(p, -1);
    p->v[0] = p->v[at];
    p->v[at] = first;
    planned_count(p, 1);
    p->is_changed = true;
}

bool draft_sends_much(const struct draft *d, const struct planned *p, int fraction)
{
    return d->mean[TRAFFIC] > NEGLIGIBLE_BYTES_PER_S && planned_sent(p) >= d->mean[TRAFFIC] / fraction;
}

bool draft_may_even_out(const struct planned *p, int at, struct candidate *c)
{
    if (planned_is_on(p, c))
        return false;
    const bool loses_rack = !planned_adds_rack(p, at, c) && planned_adds_rack(p, at, p->v[at].on);

    if (loses_rack)
        return false;
    if (disks_have_room(c, p, p->weight ? FILL_TO_SHARE : FILL_TO_MEND))
        return true;
    /* A disk beyond the limit may still take the replica, if the move makes the fullest disk no fuller. */
    const struct disk *source = disk_of_replica(p->v[at].on, p->v[at].seen);
    if (disks_fit_in_place(c, source, p->size) || disks_stay_below(c, source, p))
        return true;
    c->lacks_room = true;
    return false;
}

int64_t draft_tolerated_gap(const struct draft *d, const struct tolerance *t, enum measure k)
{
    const int64_t gap = (int64_t)((double)d->mean[k] * t->percent / 100);

    if (k == BYTES)
        return max(gap, t->bytes);
    if (k == REPLICAS)
        return max(gap, 1);
    return max(2 * gap, t->bytes_per_s);
}

/* Returns by how much the gap between two brokers exceeds the tolerated gap. */
static int64_t excess(int64_t gap, int64_t tolerated)
{
    return max(llabs(gap) - tolerated, 0);
}

bool draft_has_slack(const struct draft *d, const struct tolerance *t, const struct candidate *from,
                     const struct candidate *to, enum measure k, int64_t amount)
{
    const int64_t giver = from->load[k], taker = to->load[k];

    /* If the two brokers at most swap their loads, no pair of brokers gets more uneven. */
    if (amount == 0 || amount <= giver - taker)
        return true;
    const int64_t tolerated = draft_tolerated_gap(d, t, k);
    __int128 rise = excess(giver - taker - 2 * amount, tolerated) - excess(giver - taker, tolerated);

    for (const struct candidate *c = d->candidates; c < d->candidates + d->n_candidates; c++) {
        if (c == from || c == to || !c->is_usable)
            continue;
        rise += excess(giver - amount - c->load[k], tolerated) - excess(giver - c->load[k], tolerated);
        rise += excess(taker + amount - c->load[k], tolerated) - excess(taker - c->load[k], tolerated);
    }
    return rise <= 0;
}

bool draft_spares_other_goals(const struct draft *d, const struct tolerance *t, const struct planned *p,
                              const struct candidate *from, const struct candidate *to,
                              enum balance_reason reason)
{
    if (reason == BALANCE_SPREAD)
        return draft_has_slack(d, t, from, to, REPLICAS, 1) &&
               draft_has_slack(d, t, from, to, BYTES, p->weight) &&
               draft_has_slack(d, t, from, to, RECEIVED, p->traffic);
    if (reason == BALANCE_SHARE)
        return draft_has_slack(d, t, from, to, RECEIVED, p->traffic);
    return true;
}

void draft_move(struct draft *d, struct planned *p, int at, struct candidate *to, enum balance_reason reason)
{
    const struct planned_replica from = p->v[at];
    struct disk *source = disk_of_replica(from.on, from.seen);
    const bool fits_in_place = disks_fit_in_place(to, source, p->size);
    const enum fill_limit limit = reason == BALANCE_LEAVING ? FILL_ON_REQUEST : FILL_TO_ALARM;
    const bool surely_fits = disks_reserve(to, p, p->size, limit) || fits_in_place;
    /* A move that only evens out may make sense only after the earlier moves of these two brokers. */
    const bool needs_earlier_loads = balance_only_evens_out(reason) && (from.on->has_taken || to->has_given);

    *vector_add(d->a, &d->moves) =
        (struct planned_move){.part = p,
                              .sender = draft_candidate(d, p->seen->leader),
                              .from = from.on,
                              .to = to,
                              .at = at,
                              .reason = reason,
                              .is_ready = surely_fits && !p->is_changed && !needs_earlier_loads};
    if (source)
        source->outgoing += draft_limit_size(d, from.seen->size);
    planned_count(p, -1);
    p->v[at] = (struct planned_replica){.on = to};
    planned_count(p, 1);
    p->is_changed = true;
    p->topic->is_copied = true;
    from.on->has_given = true;
    to->has_taken = true;
}
