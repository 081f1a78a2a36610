/* Builds a draft from a view, and keeps its sums right while replicas move. */
#include "cluster/plan/draft.h"

enum { NEGLIGIBLE_FRACTION = 64 /* of the mean size of a replica */, SIZE_CLASSES = 65 };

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
    d->candidates = arena_alloc(d->a, ((size_t)d->n_candidates + 1) * sizeof(*d->candidates));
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

static void add_partition(struct draft *d, const struct view_partition *seen,
                          struct planned_replica *replicas)
{
    struct planned *p = &d->parts[d->n_parts++];
    bool is_in_sync = true, is_in_repair = false;

    *p =
        (struct planned){.seen = seen, .v = replicas, .size = draft_limit_size(d, view_partition_size(seen))};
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
    if (p > d->parts && slice_eq(p[-1].seen->topic, seen->topic)) {
        p->topic = p[-1].topic;
    } else {
        p->topic = arena_alloc(d->a, sizeof(*p->topic));
        p->topic->parts = p;
        *vector_add(d->a, &d->topics) = p->topic;
    }
    p->topic->n_parts++;
    p->topic->n_replicas += p->n;
}

/* A copy of a tiered partition leaves out what the bucket has. If no other replica keeps the former size, its new broker would still seem
 * empty, and get more and more. */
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

    d->by_size = arena_alloc(d->a, ((size_t)d->n_parts + 1) * sizeof(struct planned *));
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
    d.parts = arena_alloc(a, ((size_t)v->n_partitions + 1) * sizeof(*d.parts));
    struct planned_replica *replicas = arena_alloc(a, n_replicas * sizeof(*replicas));
    for (int i = 0; i < v->n_partitions; i++) {
        add_partition(&d, &v->partitions[i], replicas);
        replicas += v->partitions[i].n;
    }
    weigh_partitions(&d, negligible_bytes);
    sort_by_size(&d);
    disks_find(&d);
    return d;
}

const int *draft_topic_counts(const struct draft *d, struct planned_topic *t)
{
    if (t->replicas_on)
        return t->replicas_on;
    t->replicas_on = arena_alloc(d->a, ((size_t)d->n_candidates + 1) * sizeof(*t->replicas_on));
    for (const struct planned *p = t->parts; p < t->parts + t->n_parts; p++)
        for (int i = 0; i < p->n; i++)
            t->replicas_on[p->v[i].on->index]++;
    return t->replicas_on;
}

int32_t *draft_replica_ids(const struct draft *d, const struct planned *p)
{
    int32_t *ids = arena_alloc(d->a, ((size_t)p->n + 1) * sizeof(*ids));

    for (int i = 0; i < p->n; i++)
        ids[i] = p->v[i].seen ? p->v[i].seen->broker : p->v[i].on->broker->id;
    return ids;
}

void planned_count(struct planned *p, int sign)
{
    for (int i = 0; i < p->n; i++) {
        struct candidate *c = p->v[i].on;

        c->load[BYTES] += sign * p->weight;
        c->load[REPLICAS] += sign;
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

void draft_move(struct draft *d, struct planned *p, int at, struct candidate *to, enum balance_reason reason)
{
    const struct planned_replica from = p->v[at];
    struct disk *source = disk_of_replica(from.on, from.seen);
    const bool fits_in_place = disks_fit_in_place(to, source, p->size);
    const bool surely_fits = disks_reserve(to, p->size) || fits_in_place;
    const bool follows_others =
        p->is_changed || (reason == BALANCE_SHARE && (from.on->has_taken || to->has_given));

    *vector_add(d->a, &d->moves) = (struct planned_move){p,      draft_candidate(d, p->seen->leader), to, at,
                                                         reason, surely_fits && !follows_others};
    if (source)
        source->outgoing += draft_limit_size(d, from.seen->size);
    planned_count(p, -1);
    p->v[at] = (struct planned_replica){.on = to};
    planned_count(p, 1);
    p->is_changed = p->topic->is_copied = from.on->has_given = to->has_taken = true;
}
