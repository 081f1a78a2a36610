/* Computes whole plans for the commands. Each plan pursues some of the goals in plan/, and then compares the
 * draft with the view to find the partitions that change. */
#include "cluster/plan.h"
#include "cluster/plan/draft.h"

/* A goal is pursued again as long as that changes something, because one change may make room for another. A
 * few repetitions are the rule. */
enum { REPETITIONS_MAX = 32 };

static const struct ids NO_BROKERS;
/* The operator has asked for the plan, so unlike the balancer, the commands even out even a few bytes. */
static const struct tolerance TOLERANCE = {.percent = 5, .bytes_per_s = NEGLIGIBLE_BYTES_PER_S};

static void assignment_add(struct arena *a, struct assignments *to, const struct planned *p,
                           int32_t *replicas, int n)
{
    struct assignment *x = &to->v[to->n++];

    *x = (struct assignment){.topic = arena_copy(a, p->seen->topic), .partition = p->seen->id, .n = n};
    x->replicas = replicas;
}

/* Lists the partitions whose replicas in the draft differ from their present replicas. */
static struct plan plan_from_draft(const struct draft *d)
{
    struct plan plan = {.fewer_racks = d->fewer_racks};

    plan.moves.v = arena_array(d->a, *plan.moves.v, d->n_parts + 1);
    plan.before.v = arena_array(d->a, *plan.before.v, d->n_parts + 1);
    for (const struct planned *p = d->parts; p < d->parts + d->n_parts; p++) {
        if (!p->is_changed)
            continue;
        int32_t *now = arena_array(d->a, int32_t, p->seen->n + 1);
        int32_t *then = draft_replica_ids(d, p);
        int copies = 0;
        int n = 0;

        for (int k = 0; k < p->seen->n; k++)
            if (!p->seen->v[k].adding)
                now[n++] = p->seen->v[k].broker;
        if (!p->is_moving && ids_equal((struct ids){now, n}, (struct ids){then, p->n}))
            continue; /* the partition's replicas have moved away and back */
        for (int k = 0; k < p->n; k++)
            copies += !replicas_contain(now, n, then[k]);
        plan.copies += copies;
        plan.bytes += copies * p->size;
        assignment_add(d->a, &plan.moves, p, then, p->n);
        assignment_add(d->a, &plan.before, p, now, n);
    }
    return plan;
}

static void even_out_leaders(struct draft *d)
{
    for (int i = 0; i < REPETITIONS_MAX && leaders_even_out(d, &TOLERANCE, true); i++)
        ;
    (void)traffic_move_leaders(d, &TOLERANCE);
}

struct plan plan_balance(struct arena *a, const struct view *v)
{
    struct draft d = draft_begin(a, v, NO_BROKERS, 0);

    mend_racks(&d);
    mend_full_disks(&d, false);
    spread_topics(&d, &TOLERANCE);
    for (int i = 0; i < REPETITIONS_MAX; i++)
        if (!traffic_move_replicas(&d, &TOLERANCE) && !share_even_out(&d, &TOLERANCE))
            break;
    even_out_leaders(&d);
    return plan_from_draft(&d);
}

/* ---- drain ---- */

/* Returns true if the records can't be copied, because the broker is down and no other replica is in sync. */
static bool is_only_copy_offline(const struct draft *d, const struct planned *p, int32_t broker)
{
    for (int i = 0; i < p->seen->n; i++)
        if (p->seen->v[i].in_sync && p->seen->v[i].broker != broker)
            return false;
    return draft_candidate(d, broker)->broker->fenced;
}

static void drain_partition(struct draft *d, struct planned *p, struct ids brokers)
{
    /* The plan also lists a partition that is already moving off these brokers, so that the command waits for
     * that move. */
    for (int i = 0; i < p->seen->n; i++)
        p->is_changed |= ids_has(brokers, p->seen->v[i].broker);
    for (int at = 0; at < p->n; at++) {
        const int32_t broker = p->v[at].seen->broker;

        if (!ids_has(brokers, broker))
            continue;
        if (is_only_copy_offline(d, p, broker))
            d->obstacle =
                arena_printf(d->a,
                             "broker %d isn't running and has the only replica in sync of " PARTITION_FORMAT
                             ": start it first",
                             broker, PARTITION_ARGS(p));
        else
            mend_replace_replica(d, p, at);
    }
}

struct plan plan_drain(struct arena *a, const struct view *v, struct ids brokers)
{
    struct draft d = draft_begin(a, v, brokers, 0);

    d.may_lose_racks = true;
    for (int i = 0; i < d.n_parts && !d.obstacle; i++)
        drain_partition(&d, d.by_size[i], brokers);
    return d.obstacle ? (struct plan){.why = d.obstacle} : plan_from_draft(&d);
}

/* ---- leaders off a broker ---- */

/* A broker that an operator has relieved of load comes last. Otherwise the broker that leads fewer partitions
 * is better. */
static bool is_better_leader(const struct candidate *x, const struct candidate *y)
{
    if (x->is_held != y->is_held)
        return y->is_held;
    return x->leaders < y->leaders;
}

/* Returns the index of the best in-sync replica to take over from the broker `demoted`, or -1 if there is
 * none. */
static int choose_successor(const struct planned *p, const struct candidate *demoted)
{
    int best = -1;

    for (int at = 0; at < p->n; at++) {
        const struct candidate *c = p->v[at].on;

        if (c == demoted || !c->is_up || !p->v[at].seen->in_sync)
            continue;
        if (best < 0 || is_better_leader(c, p->v[best].on))
            best = at;
    }
    return best;
}

struct plan plan_demotion(struct arena *a, const struct view *v, int32_t broker, struct ids held)
{
    struct draft d = draft_begin(a, v, NO_BROKERS, 0);
    const struct candidate *demoted = draft_candidate(&d, broker);

    each_value (id, held)
        draft_candidate(&d, id)->is_held = true;
    for (struct planned *p = d.parts; p < d.parts + d.n_parts; p++) {
        if (p->is_moving || p->n == 0)
            continue;
        if (p->v[0].on == demoted || p->seen->leader == broker) {
            const int successor = choose_successor(p, demoted);

            if (successor < 0)
                continue;
            planned_put_first(p, successor);
        }
        /* As the last replica, the broker is also the last choice when the new leader fails. */
        for (int at = 1; at + 1 < p->n; at++)
            if (p->v[at].on == demoted) {
                const struct planned_replica last = p->v[p->n - 1];

                p->v[p->n - 1] = p->v[at];
                p->v[at] = last;
                p->is_changed = true;
            }
    }
    return plan_from_draft(&d);
}

/* ---- another number of replicas ---- */

/* Returns the index of the replica to remove: a replica that is out of sync, or else the last replica that
 * shares its rack with another, or else the last replica. */
static int choose_spare_replica(const struct planned *p)
{
    for (int i = p->n - 1; i >= 0; i--)
        if (!p->v[i].seen->in_sync)
            return i;
    for (int i = p->n - 1; i >= 0; i--)
        if (!planned_adds_rack(p, i, p->v[i].on))
            return i;
    return p->n - 1;
}

/* Gives the partition this number of replicas. An added replica begins on the stand-in for unregistered
 * brokers, and is then replaced like the replica of a dead broker. */
static void resize_partition(struct draft *d, struct planned *p, int replicas)
{
    struct planned_replica *all = arena_array(d->a, struct planned_replica, replicas);
    const int had = p->n;

    planned_count(p, -1);
    while (p->n > replicas)
        vector_remove(p, choose_spare_replica(p), 1);
    for (int i = 0; i < replicas; i++)
        all[i] = i < had ? p->v[i] : (struct planned_replica){.on = &d->candidates[d->n_candidates]};
    p->v = all;
    p->n = replicas;
    p->topic->n_replicas += replicas - had;
    p->is_changed = true;
    planned_count(p, 1);
    for (int at = had; at < replicas && !d->obstacle; at++)
        mend_replace_replica(d, p, at);
}

struct plan plan_replicas(struct arena *a, const struct view *v, int replicas, const char *const *topics,
                          int n_topics)
{
    struct draft d = draft_begin(a, v, NO_BROKERS, 0);

    for (int i = 0; i < d.n_parts; i++) {
        struct planned *p = d.by_size[i];
        bool wanted = n_topics == 0;

        for (int k = 0; k < n_topics; k++)
            wanted = wanted || slice_eq(p->seen->topic, SLICE(topics[k]));
        if (wanted && !p->is_moving && p->n != replicas)
            resize_partition(&d, p, replicas);
        else
            p->freedom = FOR_NO_GOAL;
        if (d.obstacle)
            return (struct plan){.why = d.obstacle};
    }
    even_out_leaders(&d);
    return plan_from_draft(&d);
}

/* ---- generate ---- */

/* Orders the brokers so that neighbours are in different racks: the first broker of each rack, then the
 * second of each rack, and so on. Leaves out unregistered brokers, and returns the number of the others. */
static int brokers_interleave(const struct draft *d, const int32_t *brokers, int n, bool racks,
                              struct candidate **out)
{
    const int n_racks = racks ? d->n_racks : 1;
    int found = 0;

    for (int rank = 0; found < n; rank++) {
        const int found_before = found;

        for (int rack = 0; rack < n_racks; rack++) {
            int nth = 0;

            for (int i = 0; i < n; i++) {
                struct candidate *c = draft_candidate(d, brokers[i]);
                const bool is_in_rack = racks ? c->rack == rack : c->rack >= 0;

                if (is_in_rack && nth++ == rank)
                    out[found++] = c;
            }
        }
        if (found == found_before)
            break;
    }
    return found;
}

/* Returns the next broker in `order`, from the index `first` on, that has no replica of this partition. With
 * `racks`, a broker in a new rack is preferred. */
static struct candidate *next_broker(const struct planned *p, struct candidate **order, int n, uint32_t first,
                                     bool racks)
{
    struct candidate *next = NULL;

    for (int i = 0; i < n; i++) {
        struct candidate *c = order[((uint64_t)first + (uint64_t)i) % (uint64_t)n];

        if (planned_is_on(p, c))
            continue;
        if (!racks || planned_adds_rack(p, -1, c))
            return c;
        if (!next)
            next = c;
    }
    return next;
}

struct assignments plan_generate(struct arena *a, const struct view *v, const struct slice *topics,
                                 int n_topics, const int32_t *brokers, int n_brokers, bool racks,
                                 uint32_t seed)
{
    struct draft d = draft_begin(a, v, NO_BROKERS, 0);
    struct candidate **order = arena_array(a, struct candidate *, n_brokers + 1);
    const int n = brokers_interleave(&d, brokers, n_brokers, racks, order);
    struct assignments out = {.v = arena_array(a, *out.v, d.n_parts + 1)};

    for (struct planned *p = d.parts; p < d.parts + d.n_parts; p++) {
        const int replicas = min(p->n, n);
        bool wanted = false;

        for (int k = 0; k < n_topics; k++)
            wanted = wanted || slice_eq(topics[k], p->seen->topic);
        if (!wanted)
            continue;
        for (p->n = 0; p->n < replicas; p->n++) {
            /* Each partition begins one broker further. After each lap, the followers shift against their
             * leader, so that a broker's partitions don't all fail over to the same broker. */
            const int shift = p->n > 0 ? out.n / n : 0;
            const uint32_t first = seed + (uint32_t)(out.n + p->n + shift);

            p->v[p->n] = (struct planned_replica){.on = next_broker(p, order, n, first, racks)};
        }
        assignment_add(a, &out, p, draft_replica_ids(&d, p), p->n);
    }
    return out;
}

struct load *plan_loads(struct arena *a, const struct view *v, const struct assignments *moved, int *n)
{
    struct draft d = draft_begin(a, v, NO_BROKERS, 0);
    struct load *out = arena_array(a, struct load, d.n_candidates + 1);

    for (const struct planned *p = d.parts; p < d.parts + d.n_parts; p++) {
        const struct assignment *to = moved ? assignments_find(moved, p->seen->topic, p->seen->id) : NULL;

        const int n_replicas = to ? to->n : p->n;

        for (int k = 0; k < n_replicas; k++) {
            const struct candidate *c = to ? draft_candidate(&d, to->replicas[k]) : p->v[k].on;
            struct load *load = &out[c->index];

            load->bytes += p->size;
            load->replicas++;
            load->leaders += k == 0;
        }
    }
    *n = d.n_candidates;
    for (int i = 0; i < d.n_candidates; i++)
        out[i].broker = v->brokers[i].id;
    return out;
}
