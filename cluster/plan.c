#include "cluster/plan.h"
#include "base/units.h"
#include <stdlib.h>

enum { TOLERANCE_PERCENT = 5 };

/* A partition whose replicas are being planned. */
struct planned {
    const struct view_partition *seen;
    int32_t *replicas;
    int n;
    int64_t size;
    bool fixed; /* it doesn't change, for example because it is being moved already */
    bool changed;
};

struct candidate {
    const struct view_broker *broker;
    bool usable; /* the broker may get replicas */
    int64_t bytes, free_bytes;
    int replicas, leaders;
    int rack; /* a broker without broker.rack counts as a rack of its own */
};

struct draft {
    struct arena *a;
    const struct view *view;
    struct planned *parts;
    int n_parts;
    struct candidate *candidates;
    int n_candidates, racks;
};

/* ---- begin with the present assignment ---- */

static struct candidate *find_candidate(const struct draft *d, int32_t broker)
{
    const struct view_broker *b = view_broker(d->view, broker);

    return b ? &d->candidates[b - d->view->brokers] : NULL;
}

static bool accepts_replicas(const struct view_broker *b, int64_t *free_bytes)
{
    bool open = false;

    *free_bytes = 0;
    for (int i = 0; i < b->n_dirs; i++) {
        if (b->dirs[i].error || b->dirs[i].cordoned)
            continue;
        open = true;
        *free_bytes =
            b->dirs[i].usable < 0 || *free_bytes == INT64_MAX ? INT64_MAX : *free_bytes + b->dirs[i].usable;
    }
    return open && !b->fenced && !b->silent;
}

static void candidates_init(struct draft *d)
{
    const struct view *v = d->view;

    d->n_candidates = v->n_brokers;
    d->candidates = arena_alloc(d->a, ((size_t)v->n_brokers + 1) * sizeof(*d->candidates));
    for (int i = 0; i < v->n_brokers; i++) {
        struct candidate *p = &d->candidates[i];

        p->broker = &v->brokers[i];
        p->usable = accepts_replicas(p->broker, &p->free_bytes);
        p->rack = -1;
        for (int k = 0; k < i && p->rack < 0 && p->broker->rack.len; k++)
            if (slice_eq(v->brokers[k].rack, p->broker->rack))
                p->rack = d->candidates[k].rack;
        if (p->rack < 0)
            p->rack = d->racks++;
    }
}

/* Starts from the current assignment. A move in progress counts as finished, with its replicas on their new brokers. */
static void init_planned_partitions(struct draft *d)
{
    const struct view *v = d->view;

    d->parts = arena_alloc(d->a, ((size_t)v->n_partitions + 1) * sizeof(*d->parts));
    for (int i = 0; i < v->n_partitions; i++) {
        const struct view_partition *seen = &v->partitions[i];
        struct planned *p = &d->parts[d->n_parts++];

        *p = (struct planned){.seen = seen, .size = view_partition_size(seen)};
        p->replicas = arena_alloc(d->a, ((size_t)seen->n + 1) * sizeof(*p->replicas));
        for (int k = 0; k < seen->n; k++) {
            struct candidate *candidate = find_candidate(d, seen->v[k].broker);

            p->fixed = p->fixed || seen->v[k].adding || seen->v[k].removing;
            if (seen->v[k].removing)
                continue;
            if (candidate) {
                candidate->bytes += p->size;
                candidate->replicas++;
                candidate->leaders += p->n == 0;
            }
            p->replicas[p->n++] = seen->v[k].broker;
        }
    }
}

static struct draft draft_begin(struct arena *a, const struct view *v)
{
    struct draft d = {.a = a, .view = v};

    candidates_init(&d);
    init_planned_partitions(&d);
    return d;
}

/* ---- one replica ---- */

/* The number of racks that the partition would use if its replica `at` were on `to`. */
static int count_racks_if_moved(const struct draft *d, const struct planned *p, int at,
                                const struct candidate *to)
{
    int n = 0;

    for (int i = 0; i < p->n; i++) {
        const struct candidate *x = i == at ? to : find_candidate(d, p->replicas[i]);
        bool first = x != NULL;

        for (int k = 0; k < i && first; k++) {
            const struct candidate *y = k == at ? to : find_candidate(d, p->replicas[k]);

            first = !y || y->rack != x->rack;
        }
        n += first;
    }
    return n;
}

static int count_racks(const struct draft *d, const struct planned *p)
{
    return count_racks_if_moved(d, p, -1, NULL);
}

static bool can_move_to(const struct draft *d, const struct planned *p, int at, const struct candidate *to)
{
    return to->usable && !replicas_contain(p->replicas, p->n, to->broker->id) && to->free_bytes >= p->size &&
           count_racks_if_moved(d, p, at, to) >= count_racks(d, p);
}

/* Adds replica `at` of the partition to the load of a broker, or subtracts it (sign = -1). */
static void load_add(struct candidate *candidate, const struct planned *p, int at, int sign)
{
    if (!candidate)
        return;
    candidate->bytes += sign * p->size;
    candidate->replicas += sign;
    candidate->leaders += at == 0 ? sign : 0;
    if (candidate->free_bytes != INT64_MAX)
        candidate->free_bytes -= sign * p->size;
}

static void move_replica(struct draft *d, struct planned *p, int at, struct candidate *to)
{
    load_add(find_candidate(d, p->replicas[at]), p, at, -1);
    load_add(to, p, at, 1);
    p->replicas[at] = to->broker->id;
    p->changed = true;
}

static int replica_index(const struct planned *p, int32_t broker)
{
    for (int i = 0; i < p->n; i++)
        if (p->replicas[i] == broker)
            return i;
    return -1;
}

/* ---- balance ---- */

/* Moves replicas of partitions that could use more racks. */
static void racks_spread(struct draft *d)
{
    for (int i = 0; i < d->n_parts; i++) {
        struct planned *p = &d->parts[i];

        for (int at = p->n - 1; at >= 0 && !p->fixed; at--) {
            struct candidate *best = NULL;

            for (int k = 0; k < d->n_candidates; k++) {
                struct candidate *to = &d->candidates[k];

                if (can_move_to(d, p, at, to) && count_racks_if_moved(d, p, at, to) > count_racks(d, p) &&
                    (!best || to->bytes < best->bytes))
                    best = to;
            }
            if (best)
                move_replica(d, p, at, best);
        }
    }
}

/* The replica that balances the bytes of two brokers best: its size is closest to half their difference. */
static struct planned *pick_by_bytes(const struct draft *d, const struct candidate *from,
                                     const struct candidate *to)
{
    int64_t gap = from->bytes - to->bytes, best_miss = gap / 2;
    struct planned *best = NULL;

    for (int i = 0; i < d->n_parts; i++) {
        struct planned *p = &d->parts[i];
        int at = replica_index(p, from->broker->id);
        int64_t miss = llabs(gap / 2 - p->size);

        if (at >= 0 && !p->fixed && p->size > 0 && miss < best_miss && can_move_to(d, p, at, to)) {
            best = p;
            best_miss = miss;
        }
    }
    return best;
}

/* The replica to move in order to balance the number of replicas: the smallest one. */
static struct planned *pick_by_count(const struct draft *d, const struct candidate *from,
                                     const struct candidate *to)
{
    int64_t most = from->bytes - to->bytes;
    struct planned *best = NULL;

    for (int i = 0; i < d->n_parts; i++) {
        struct planned *p = &d->parts[i];
        int at = replica_index(p, from->broker->id);

        /* `to` must not end up with more bytes than `from` had. */
        if (at >= 0 && !p->fixed && (p->size <= most || p->size == 0) && (!best || p->size < best->size) &&
            can_move_to(d, p, at, to))
            best = p;
    }
    return best;
}

static int64_t broker_load(const struct candidate *p, bool bytes)
{
    return bytes ? p->bytes : p->replicas;
}

/* Moves one replica from a broker with a high load to one with a low load. false: no move would improve the balance. */
static bool move_one_replica_for_balance(struct draft *d, bool bytes, int64_t tolerance)
{
    struct candidate *from = NULL, *to = NULL;
    struct planned *part = NULL;
    int64_t best = tolerance;

    for (int i = 0; i < d->n_candidates; i++)
        for (int k = 0; k < d->n_candidates; k++) {
            int64_t gap = broker_load(&d->candidates[i], bytes) - broker_load(&d->candidates[k], bytes);

            if (gap <= best || !d->candidates[k].usable)
                continue;
            struct planned *p = bytes ? pick_by_bytes(d, &d->candidates[i], &d->candidates[k])
                                      : pick_by_count(d, &d->candidates[i], &d->candidates[k]);
            if (p) {
                part = p;
                from = &d->candidates[i];
                to = &d->candidates[k];
                best = gap;
            }
        }
    if (part)
        move_replica(d, part, replica_index(part, from->broker->id), to);
    return part != NULL;
}

static int64_t average_bytes(const struct draft *d)
{
    int64_t sum = 0, n = 0;

    for (int i = 0; i < d->n_candidates; i++) {
        sum += broker_load(&d->candidates[i], true);
        n += d->candidates[i].usable;
    }
    return n ? sum / n : 0;
}

/* Makes another replica the preferred leader, which copies nothing. false: that wouldn't improve the balance. */
static bool leader_change(const struct draft *d, struct planned *p)
{
    struct candidate *from = p->n && !p->fixed ? find_candidate(d, p->replicas[0]) : NULL, *best = NULL;
    int at = 0;

    for (int i = 1; from && i < p->n; i++) {
        struct candidate *to = find_candidate(d, p->replicas[i]);

        if (to && to->usable && from->leaders - to->leaders >= 2 && (!best || to->leaders < best->leaders)) {
            best = to;
            at = i;
        }
    }
    if (!best)
        return false;
    from->leaders--;
    best->leaders++;
    p->replicas[0] = best->broker->id;
    p->replicas[at] = from->broker->id;
    p->changed = true;
    return true;
}

/* False: no change of a preferred leader would improve the balance. */
static bool rebalance_one_leader(const struct draft *d)
{
    for (int i = 0; i < d->n_parts; i++)
        if (leader_change(d, &d->parts[i]))
            return true;
    return false;
}

/* ---- the plan ---- */

static void assignment_add(struct arena *a, struct assignments *to, const struct planned *p,
                           const int32_t *replicas, int n)
{
    struct assignment *x = &to->v[to->n++];

    *x = (struct assignment){.topic = arena_copy(a, p->seen->topic), .partition = p->seen->id, .n = n};
    x->replicas = arena_alloc(a, ((size_t)n + 1) * sizeof(*x->replicas));
    memcpy(x->replicas, replicas, (size_t)n * sizeof(*replicas));
}

static struct plan plan_from_draft(struct draft *d)
{
    struct plan plan = {.why = NULL};

    plan.moves.v = arena_alloc(d->a, ((size_t)d->n_parts + 1) * sizeof(*plan.moves.v));
    plan.before.v = arena_alloc(d->a, ((size_t)d->n_parts + 1) * sizeof(*plan.before.v));
    for (int i = 0; i < d->n_parts; i++) {
        const struct planned *p = &d->parts[i];
        int32_t *now = arena_alloc(d->a, ((size_t)p->seen->n + 1) * sizeof(*now));
        int copies = 0, n = 0;

        if (!p->changed)
            continue;
        for (int k = 0; k < p->seen->n; k++)
            if (!p->seen->v[k].adding)
                now[n++] = p->seen->v[k].broker;
        for (int k = 0; k < p->n; k++)
            copies += !replicas_contain(now, n, p->replicas[k]);
        if (copies == 0 && n == p->n && memcmp(now, p->replicas, (size_t)n * sizeof(*now)) == 0)
            continue; /* its replicas have moved away and back */
        plan.copies += copies;
        plan.bytes += copies * p->size;
        assignment_add(d->a, &plan.moves, p, p->replicas, p->n);
        assignment_add(d->a, &plan.before, p, now, n);
    }
    return plan;
}

struct plan plan_balance(struct arena *a, const struct view *v)
{
    struct draft d = draft_begin(a, v);
    int64_t tolerance = average_bytes(&d) * TOLERANCE_PERCENT / 100;
    /* Each step improves the balance, so the loops end. The limit only guards against a bug. */
    int steps = 4 * d.n_parts + 16;

    racks_spread(&d);
    while (steps-- > 0 && move_one_replica_for_balance(&d, true, tolerance))
        ;
    while (steps-- > 0 && move_one_replica_for_balance(&d, false, 1))
        ;
    while (steps-- > 0 && rebalance_one_leader(&d))
        ;
    return plan_from_draft(&d);
}

/* ---- drain, and another number of replicas ---- */

/* Chooses the broker for replica `at`: the one that gives the most racks, then the least loaded. `leaving` is the broker being
 * drained; -1: none. */
static struct candidate *broker_choose(const struct draft *d, const struct planned *p, int at,
                                       int32_t leaving)
{
    struct candidate *best = NULL;
    int best_racks = 0;

    for (int i = 0; i < d->n_candidates; i++) {
        struct candidate *to = &d->candidates[i];
        int racks = count_racks_if_moved(d, p, at, to);

        if (!to->usable || to->broker->id == leaving || replicas_contain(p->replicas, p->n, to->broker->id) ||
            to->free_bytes < p->size)
            continue;
        if (!best || racks > best_racks ||
            (racks == best_racks &&
             (to->bytes < best->bytes || (to->bytes == best->bytes && to->replicas < best->replicas)))) {
            best = to;
            best_racks = racks;
        }
    }
    return best;
}

static const char *no_broker_reason(struct arena *a, const struct draft *d, const struct planned *p,
                                    int32_t leaving)
{
    int others = 0;
    int64_t free_bytes = 0;

    for (int i = 0; i < d->n_candidates; i++) {
        const struct candidate *to = &d->candidates[i];

        if (!to->usable || to->broker->id == leaving)
            continue;
        others++;
        if (!replicas_contain(p->replicas, p->n, to->broker->id) && to->free_bytes > free_bytes)
            free_bytes = to->free_bytes;
    }
    if (others < p->n)
        return arena_printf(
            a,
            "%.*s-%d needs %d replica%s, and %s%s broker%s can take one: add a broker, or use a lower "
            "replication factor",
            (int)p->seen->topic.len, p->seen->topic.p, p->seen->id, p->n, p->n == 1 ? "" : "s",
            others ? arena_printf(a, "only %d", others) : "no", leaving < 0 ? "" : " other",
            others == 1 || !others ? "" : "s");
    return arena_printf(a,
                        "%.*s-%d has %s, and no other broker has more than %s of free space for it: add a "
                        "broker or a disk, or "
                        "delete records first",
                        (int)p->seen->topic.len, p->seen->topic.p, p->seen->id, text_of_bytes(a, p->size),
                        text_of_bytes(a, free_bytes));
}

/* True if the records can't be copied, because the broker is down and no other replica is in sync. */
static bool is_only_copy_offline(const struct draft *d, const struct planned *p, int32_t broker)
{
    const struct candidate *candidate = find_candidate(d, broker);

    for (int i = 0; i < p->seen->n; i++)
        if (p->seen->v[i].in_sync && p->seen->v[i].broker != broker)
            return false;
    return candidate && candidate->broker->fenced;
}

struct plan plan_drain(struct arena *a, const struct view *v, struct ids brokers)
{
    int32_t broker = brokers.v[0];
    struct draft d = draft_begin(a, v);

    for (int i = 0; i < d.n_parts; i++) {
        struct planned *p = &d.parts[i];
        int at = replica_index(p, broker);
        const struct view_replica *now = view_replica(p->seen, broker);

        if (at < 0) {
            p->changed = now && now->removing; /* the replica is being removed already: wait for that, too */
            continue;
        }
        if (is_only_copy_offline(&d, p, broker))
            return (struct plan){
                .why = arena_printf(
                    a, "broker %d isn't running and has the only replica in sync of %.*s-%d: start it first",
                    broker, (int)p->seen->topic.len, p->seen->topic.p, p->seen->id)};
        struct candidate *to = broker_choose(&d, p, at, broker);
        if (!to)
            return (struct plan){.why = no_broker_reason(a, &d, p, broker)};
        move_replica(&d, p, at, to);
    }
    return plan_from_draft(&d);
}

/* Removes one replica: an out-of-sync one if there is any, or else the last one whose removal keeps the most racks. */
static void replica_remove(struct draft *d, struct planned *p)
{
    int at = p->n - 1;

    for (int i = at; i >= 0; i--) {
        if (!view_replica(p->seen, p->replicas[i])->in_sync) {
            at = i;
            break;
        }
        if (count_racks_if_moved(d, p, i, NULL) > count_racks_if_moved(d, p, at, NULL))
            at = i;
    }
    load_add(find_candidate(d, p->replicas[at]), p, at, -1);
    p->n--;
    memmove(p->replicas + at, p->replicas + at + 1, (size_t)(p->n - at) * sizeof(*p->replicas));
    struct candidate *first = find_candidate(d, p->replicas[0]);
    if (at == 0 && first)
        first->leaders++;
    p->changed = true;
}

struct plan plan_replicas(struct arena *a, const struct view *v, int replicas, const char *const *topics,
                          int n_topics)
{
    struct draft d = draft_begin(a, v);

    for (int i = 0; i < d.n_parts; i++) {
        struct planned *p = &d.parts[i];
        int had = p->n;
        bool wanted = n_topics == 0;

        for (int k = 0; k < n_topics; k++)
            wanted = wanted || slice_eq(p->seen->topic, SLICE(topics[k]));
        p->fixed = p->fixed || !wanted || had == replicas;
        if (p->fixed)
            continue;
        while (p->n > replicas)
            replica_remove(&d, p);
        int32_t *all = arena_alloc(a, (size_t)replicas * sizeof(*all));
        for (int k = 0; k < replicas; k++)
            all[k] = k < had ? p->replicas[k] : -1;
        p->replicas = all;
        p->n = replicas;
        for (int at = had; at < replicas; at++) {
            struct candidate *to = broker_choose(&d, p, at, -1);

            if (!to)
                return (struct plan){.why = no_broker_reason(a, &d, p, -1)};
            move_replica(&d, p, at, to);
        }
        leader_change(&d, p);
    }
    return plan_from_draft(&d);
}

/* ---- generate ---- */

/* Orders the brokers so that neighbours are in different racks. */
static int brokers_interleave(const struct draft *d, const int32_t *brokers, int n, bool racks,
                              struct candidate **out)
{
    int found = 0;

    for (int round = 0; found < n; round++) {
        int before = found;

        for (int rack = 0; rack < (racks ? d->racks : 1); rack++) {
            int nth = 0;

            for (int i = 0; i < n; i++) {
                struct candidate *p = find_candidate(d, brokers[i]);

                if (p && (!racks || p->rack == rack) && nth++ == round)
                    out[found++] = p;
            }
        }
        if (found == before)
            break;
    }
    return found;
}

struct assignments plan_generate(struct arena *a, const struct view *v, const struct slice *topics,
                                 int n_topics, const int32_t *brokers, int n_brokers, bool racks,
                                 uint32_t seed)
{
    struct draft d = draft_begin(a, v);
    struct candidate **order = arena_alloc(a, ((size_t)n_brokers + 1) * sizeof(struct candidate *));
    int n = brokers_interleave(&d, brokers, n_brokers, racks, order), nth = 0;
    struct assignments out = {.v = arena_alloc(a, ((size_t)d.n_parts + 1) * sizeof(*out.v))};

    for (int i = 0; i < d.n_parts; i++) {
        struct planned *p = &d.parts[i];
        bool wanted = false;

        for (int k = 0; k < n_topics; k++)
            wanted = wanted || slice_eq(topics[k], p->seen->topic);
        if (!wanted)
            continue;
        int have = p->n < n ? p->n : n;
        uint32_t first = seed + (uint32_t)nth, shift = (uint32_t)(nth / (n ? n : 1));
        p->n = 0;
        for (int k = 0; k < have; k++) {
            struct candidate *best = NULL;

            /* The next broker without a replica of this partition, in a new rack if there is one. */
            for (int l = 0; l < n; l++) {
                struct candidate *to = order[(first + (uint32_t)(k + l) + (k ? shift : 0)) % (uint32_t)n];
                if (replicas_contain(p->replicas, p->n, to->broker->id))
                    continue;
                p->replicas[p->n] = to->broker->id;
                p->n++;
                bool new_rack = racks && count_racks(&d, p) == p->n;
                p->n--;
                if (!best || new_rack)
                    best = to;
                if (new_rack || !racks)
                    break;
            }
            p->replicas[p->n++] = best->broker->id;
        }
        nth++;
        assignment_add(a, &out, p, p->replicas, p->n);
    }
    return out;
}

struct load *plan_loads(struct arena *a, const struct view *v, const struct assignments *moved, int *n)
{
    struct draft d = draft_begin(a, v);
    struct load *out = arena_alloc(a, ((size_t)d.n_candidates + 1) * sizeof(*out));

    for (int i = 0; moved && i < d.n_parts; i++) {
        struct planned *p = &d.parts[i];
        const struct assignment *to = assignments_find(moved, p->seen->topic, p->seen->id);

        for (int k = 0; k < p->n && to; k++)
            load_add(find_candidate(&d, p->replicas[k]), p, k, -1);
        for (int k = 0; to && k < to->n; k++)
            load_add(find_candidate(&d, to->replicas[k]), p, k, 1);
    }
    *n = d.n_candidates;
    for (int i = 0; i < d.n_candidates; i++)
        out[i] = (struct load){d.candidates[i].broker->id, d.candidates[i].bytes, d.candidates[i].replicas,
                               d.candidates[i].leaders};
    return out;
}
