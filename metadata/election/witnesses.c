#include "metadata/election/witnesses.h"

static int32_t *ids_new(struct arena *a, int n)
{
    return arena_array(a, int32_t, n + 1);
}

bool broker_reports_logs(const struct image_broker *b)
{
    for (int i = b->reg.n_features - 1; i >= 0; i--)
        if (slice_eq(b->reg.features[i].name, SLICE(FEATURE_WEIR)))
            return true;
    return false;
}

bool witnesses_are_kept(const struct image *image, struct ids replicas)
{
    if (replicas.n < 2 || image_feature(image, FEATURE_ELR) == 0)
        return false;
    each_value (replica, replicas) {
        const struct image_broker *b = image_broker(image, replica);

        if (b && !broker_reports_logs(b))
            return false;
    }
    return true;
}

bool is_witness_of(const struct record_partition *p, int32_t broker)
{
    if (broker == p->leader && p->isr.n == 1 && p->last_elr.n > 0)
        return ids_has(p->last_elr, broker);
    return ids_has(p->isr, broker) || ids_has(p->elr, broker) || ids_has(p->last_elr, broker);
}

struct ids witnesses_of(struct arena *a, const struct record_partition *p)
{
    int32_t *v = ids_new(a, p->replicas.n);
    int n = 0;

    for (const int32_t *id = p->replicas.v; id < p->replicas.v + p->replicas.n; id++)
        if (is_witness_of(p, *id))
            v[n++] = *id;
    return (struct ids){v, n};
}

static int32_t newest_leader(const struct record_partition *old, const struct record_partition *now)
{
    if (now->leader != LEADER_NONE)
        return now->leader;
    return old->leader == LEADER_NONE && old->last_elr.n > 0 ? old->last_elr.v[0] : old->leader;
}

struct ids witnesses_as_last_elr(struct arena *a, struct ids witnesses, const struct record_partition *old,
                                 const struct record_partition *now)
{
    const int32_t leader = newest_leader(old, now);
    const bool has_leader = ids_has(witnesses, leader);
    int32_t *v = ids_new(a, witnesses.n);
    bool lists_all = now->leader != LEADER_NONE && !has_leader;
    int n = 0;

    if (has_leader)
        v[n++] = leader;
    each_value (witness, witnesses) {
        if (witness == leader)
            continue;
        v[n++] = witness;
        lists_all |= !ids_has(now->isr, witness) && !ids_has(now->elr, witness);
    }
    return (struct ids){v, lists_all ? n : has_leader && now->leader == LEADER_NONE};
}

bool witnesses_may_predate(const struct image *image, int32_t broker, struct uuid incarnation)
{
    const struct image_broker *b = image_broker(image, broker);
    const bool is_current = b && uuid_eq(b->reg.incarnation, incarnation);
    struct image_topics topics = image_topics_from(image, SLICE_NULL);
    const struct image_partition *p;
    const struct image_topic *t;

    while ((t = image_topics_next(&topics)))
        for (struct image_partitions all = image_partitions_from(t, 0); (p = image_partitions_next(&all));)
            if (ids_has(is_current ? partition_elr(p) : partition_replicas(p), broker) &&
                witnesses_are_kept(image, partition_replicas(p)))
                return true;
    return false;
}

void witnesses_give_up(struct arena *a, struct record_partition *p, struct ids lost)
{
    if (ids_except(a, witnesses_of(a, p), lost).n == 0)
        return;
    p->isr = ids_except(a, p->isr, lost);
    p->elr = ids_except(a, p->elr, lost);
    p->last_elr = ids_except(a, p->last_elr, lost);
    if (ids_has(lost, p->leader))
        p->leader = p->isr.n > 0 ? p->isr.v[0] : LEADER_NONE;
}
