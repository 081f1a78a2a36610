/* Builds a draft from a view, and keeps its sums right while replicas move. */
#include "cluster/plan/draft.h"
#include <stdlib.h>

enum { NEGLIGIBLE_FRACTION = 64 /* of the mean size of a replica */, SIZE_CLASSES = 65 };
enum { MOVE_COST_BYTES = 1 << 20 }; /* the move of an empty replica isn't free either */

static const struct view_broker UNREGISTERED = {.id = -1, .fenced = true};

struct candidate *draft_candidate(const struct draft *d, int32_t broker)
{
    const struct view *v = d->view;
    const int64_t guess = v->n_brokers ? (int64_t)broker - v->brokers[0].id : -1; /* ids seldom have gaps */

    if (guess >= 0 && guess < v->n_brokers && v->brokers[guess].id == broker)
        return &d->candidates[guess];
    const struct view_broker *b = view_broker(v, broker);
    return &d->candidates[b ? b - v->brokers : v->n_brokers];
}

int64_t draft_limit_size(const struct draft *d, int64_t reported)
{
    return reported < 0 ? 0 : reported > d->size_max ? d->size_max : reported;
}

static bool has_open_dir(const struct view_broker *b)
{
    for (int i = 0; i < b->n_dirs; i++)
        if (!b->dirs[i].error && !b->dirs[i].cordoned)
            return true;
    return false;
}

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
    return *vector_add(d->a, &d->topics) = arena_alloc(d->a, sizeof(struct planned_topic));
}

static void group_by_topic(struct draft *d)
{
    struct planned_topic *singles = NULL;

    for (struct planned *p = d->parts, *end = p + d->n_parts; p < end; p++) {
        if (p > d->parts && slice_eq(p[-1].seen->topic, p->seen->topic))
            p->topic = p[-1].topic;
        else if (p + 1 < end && slice_eq(p[1].seen->topic, p->seen->topic))
            p->topic = add_topic(d);
        else
            p->topic = singles = singles ? singles : add_topic(d);
        *vector_add(d->a, &p->topic->parts) = p;
        p->topic->n_replicas += p->n;
    }
}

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
    if (p->n > 0 && seen->leader >= 0 && !p->is_moving && !is_in_repair)
        p->freedom = is_in_sync ? FOR_ALL_GOALS : FOR_MENDING;
}

/* A copy of a tiered partition leaves out what the bucket has. If no other replica keeps the former size, its
 * new broker would still seem empty, and get more and more. */
static int64_t lasting_size(const struct planned *p)
{
    return p->seen->is_tiered && p->n == 1 ? 0 : p->size;
}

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
    if (negligible_bytes < d->mean[BYTES] / NEGLIGIBLE_FRACTION)
        negligible_bytes = d->mean[BYTES] / NEGLIGIBLE_FRACTION;
    d->negligible_size = negligible_bytes / d->mean[REPLICAS];
    for (struct planned *p = d->parts; p < d->parts + d->n_parts; p++) {
        p->weight = lasting_size(p) > d->negligible_size ? p->size : 0;
        planned_count(p, 1);
    }
}

static int size_class(const struct planned *p)
{
    return lasting_size(p) ? __builtin_clzll((uint64_t)p->size) : SIZE_CLASSES - 1;
}

/* A counting sort by powers of two. */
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
        c->load[TRAFFIC] += i == 0 ? sign * planned_sent(p) : 0;
        c->leaders += i == 0 ? sign : 0;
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
    if (planned_is_on(p, c) || (!planned_adds_rack(p, at, c) && planned_adds_rack(p, at, p->v[at].on)))
        return false;
    if (disks_have_room(c, p, p->weight ? FILL_TO_SHARE : FILL_TO_MEND))
        return true;
    const struct disk *source = disk_of_replica(p->v[at].on, p->v[at].seen);
    if (disks_fit_in_place(c, source, p->size) || disks_stay_below(c, source, p))
        return true;
    c->lacks_room = true;
    return false;
}

int64_t draft_tolerated_gap(const struct draft *d, const struct tolerance *t, enum measure k)
{
    const int64_t gap = (int64_t)((double)d->mean[k] * t->percent / 100);

    return k == BYTES ? max(gap, t->bytes) : k == REPLICAS ? max(gap, 1) : max(2 * gap, t->bytes_per_s);
}

static int64_t excess(int64_t gap, int64_t tolerated)
{
    return max(llabs(gap) - tolerated, 0);
}

bool draft_has_slack(const struct draft *d, const struct tolerance *t, const struct candidate *from,
                     const struct candidate *to, enum measure k, int64_t amount)
{
    const int64_t giver = from->load[k], taker = to->load[k];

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
    if (reason == BALANCE_SPREAD &&
        (!draft_has_slack(d, t, from, to, REPLICAS, 1) || !draft_has_slack(d, t, from, to, BYTES, p->weight)))
        return false;
    return (reason != BALANCE_SPREAD && reason != BALANCE_SHARE) ||
           draft_has_slack(d, t, from, to, RECEIVED, p->traffic);
}

void draft_move(struct draft *d, struct planned *p, int at, struct candidate *to, enum balance_reason reason)
{
    const struct planned_replica from = p->v[at];
    struct disk *source = disk_of_replica(from.on, from.seen);
    const bool fits_in_place = disks_fit_in_place(to, source, p->size);
    const bool surely_fits =
        disks_reserve(to, p, p->size, reason == BALANCE_LEAVING ? FILL_ON_REQUEST : FILL_TO_ALARM) ||
        fits_in_place;
    const bool follows_others =
        p->is_changed || (balance_only_evens_out(reason) && (from.on->has_taken || to->has_given));

    *vector_add(d->a, &d->moves) = (struct planned_move){
        p, draft_candidate(d, p->seen->leader), from.on, to, at, reason, surely_fits && !follows_others};
    if (source)
        source->outgoing += draft_limit_size(d, from.seen->size);
    planned_count(p, -1);
    p->v[at] = (struct planned_replica){.on = to};
    planned_count(p, 1);
    p->is_changed = p->topic->is_copied = from.on->has_given = to->has_taken = true;
}
