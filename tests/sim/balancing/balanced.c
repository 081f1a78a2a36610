/* The demands on a cluster at rest: see judge.h. */
#include "judge.h"
#include <stdio.h>

struct census {
    const struct world *w;
    struct placement all;
    uint32_t takers; /* the brokers that may get replicas */
    int64_t bytes[VIEW_NODES_MAX + 1], all_bytes;
    int replicas[VIEW_NODES_MAX + 1];
};

static int64_t size_of(const struct world *w, const struct placed *p)
{
    return p->state.leader > 0 ? balancing_replica_bytes(w, p, p->state.leader) : 0;
}

static struct census take_census(const struct world *w, struct arena *a)
{
    struct census c = {
        .w = w, .all = balancing_partitions(w, a), .takers = balancing_staying(w) & ~NODE_BIT(w->crowded)};

    for (const struct placed *p = c.all.v; p < c.all.v + c.all.n; p++) {
        const int64_t size = size_of(w, p);

        for (int i = 0; i < p->state.replicas.n; i++) {
            c.bytes[p->state.replicas.v[i]] += size;
            c.replicas[p->state.replicas.v[i]]++;
            c.all_bytes += size;
        }
    }
    return c;
}

/* Two brokers that are both within a tenth of the mean differ by a fifth of it at most. */
static const char *find_reason_to_move(const struct census *c, const struct placed *p, int from, int to)
{
    const struct world *w = c->w;
    const int gain = balancing_count_racks(w, p->replicas ^ NODE_BIT(from) ^ NODE_BIT(to)) -
                     balancing_count_racks(w, p->replicas);
    const int64_t gap = c->bytes[from] - c->bytes[to], brokers = count_nodes(c->takers);
    const int surplus = c->replicas[from] - c->replicas[to];

    if (gain != 0)
        return gain > 0 ? "be in more racks" : NULL;
    if (from == w->crowded)
        return sim_disk_used(w->s, from) > w->crowded_disk_bytes / 10 * 9 && size_of(w, p) > 0
                   ? "relieve a full disk"
                   : NULL;
    if (gap > c->all_bytes / brokers / 5 && surplus > 2 + c->all.n * REPLICAS / brokers / 5 &&
        2 * size_of(w, p) <= gap)
        return "even them out";
    return NULL;
}

static int count_leaders(const struct census *c, const struct image_topic *topic, int node)
{
    int n = 0;

    for (int i = 0; i < c->all.n; i++)
        n += c->all.v[i].topic == topic && c->all.v[i].state.replicas.v[0] == node;
    return n;
}

static const char *find_better_leader(const struct census *c, const struct placed *p, struct arena *a)
{
    const struct world *w = c->w;
    const int leader = p->state.replicas.v[0];
    const uint32_t fit = p->replicas & balancing_rack(w, w->leader_rack) ?: p->replicas;

    if (!(fit & NODE_BIT(leader)))
        return "has its leader outside the preferred rack";
    for (int i = 1; i <= w->n; i++)
        if (fit & NODE_BIT(i) && count_leaders(c, p->topic, leader) - count_leaders(c, p->topic, i) >= 2)
            return arena_printf(a, "could even out its topic's leaders with broker %d", i);
    return NULL;
}

static const char *find_flaw(const struct census *c, const struct placed *p, struct arena *a)
{
    const struct world *w = c->w;
    const char *reason;

    if (is_moving(&p->state))
        return "is moving";
    if (p->state.replicas.n != REPLICAS)
        return "has another number of replicas";
    if (p->replicas & ~balancing_staying(w))
        return "is on a broker that is to leave, or is lost";
    if (!(p->replicas & NODE_BIT(w->crowded)) &&
        (p->isr != p->replicas || p->state.leader != p->state.replicas.v[0]))
        return "lacks a replica in sync, or its preferred leader";
    if (is_pinned(p))
        return NULL;
    for (int i = 0; i < REPLICAS; i++)
        for (int from = p->state.replicas.v[i], to = 1; to <= w->n; to++)
            if (c->takers & ~p->replicas & NODE_BIT(to) && (!w->crowded || from == w->crowded) &&
                (reason = find_reason_to_move(c, p, from, to)))
                return arena_printf(a, "could move from broker %d to %d, and %s", from, to, reason);
    return w->crowded ? NULL : find_better_leader(c, p, a);
}

const char *find_imbalance(const struct world *w, struct arena *a)
{
    const struct census c = take_census(w, a);
    const char *flaw;

    for (const struct placed *p = c.all.v; p < c.all.v + c.all.n; p++)
        if ((flaw = find_flaw(&c, p, a)))
            return arena_printf(a, "%.*s-%d %s", QUOTED(p->topic->name), p->state.index, flaw);
    for (int i = 1; i <= w->n; i++) {
        if (w->leaving & w->view->absent & NODE_BIT(i) && image_broker(w->image, i))
            return arena_printf(a, "broker %d has left, and is still registered", i);
        if (balancing_present(w) & NODE_BIT(i) && !broker_is_unfenced(w->image, i))
            return arena_printf(a, "broker %d is fenced", i);
    }
    return balancing_setting(w, "balancer.moves").len > 0 ? "balancer.moves isn't empty" : NULL;
}

void print_placement(const struct world *w, struct arena *a)
{
    const struct census c = take_census(w, a);

    for (const struct placed *p = c.all.v; p < c.all.v + c.all.n; p++)
        fprintf(stderr, "  %.*s-%d: replicas %s, ISR %s, leader %d, %lld bytes\n", QUOTED(p->topic->name),
                p->state.index, ids_as_digits(a, p->state.replicas), ids_as_digits(a, p->state.isr),
                p->state.leader, (long long)size_of(w, p));
    for (int i = 1; i <= w->joined; i++)
        fprintf(stderr, "  broker %d: rack %d, %d replicas, %lld bytes%s%s%s\n", i, w->rack[i], c.replicas[i],
                (long long)c.bytes[i], w->leaving & NODE_BIT(i) ? ", to leave" : "",
                w->view->absent & NODE_BIT(i) ? ", absent" : "", i == w->crowded ? ", full" : "");
}
