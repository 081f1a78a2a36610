#include "metadata/election/witnesses.h"
#include "metadata/kinds/partition_sets.h"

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
    /* A leader that is alone in the ISR may just have been elected, which doesn't make it a witness (rule 1).
     * LastKnownElr then lists the witnesses without that leader (rule 4). */
    if (broker == p->leader && p->isr.n == 1 && p->last_elr.n > 0)
        return ids_has(p->last_elr, broker);
    return ids_has(p->isr, broker) || ids_has(p->elr, broker) || ids_has(p->last_elr, broker);
}

struct ids witnesses_of(struct arena *a, const struct record_partition *p)
{
    int32_t *v = ids_new(a, p->replicas.n);
    int n = 0;

    each_value (id, p->replicas)
        if (is_witness_of(p, id))
            v[n++] = id;
    return (struct ids){v, n};
}

/* Returns the broker that leads the partition in the state `now`, or else the broker that has led last. */
static int32_t newest_leader(const struct record_partition *old, const struct record_partition *now)
{
    if (now->leader != LEADER_NONE)
        return now->leader;
    if (old->leader != LEADER_NONE)
        return old->leader;
    return old->last_elr.n > 0 ? old->last_elr.v[0] : LEADER_NONE;
}

struct ids witnesses_as_last_elr(struct arena *a, struct ids witnesses, const struct record_partition *old,
                                 const struct record_partition *now)
{
    const int32_t leader = newest_leader(old, now);
    const bool is_leader_witness = ids_has(witnesses, leader);
    int32_t *v = ids_new(a, witnesses.n);
    int n = 0;
    /* The list must name all witnesses if the ISR and the ELR don't show them: if the leader is no witness,
     * or if a witness is in neither list. */
    bool lists_all = now->leader != LEADER_NONE && !is_leader_witness;

    if (is_leader_witness)
        v[n++] = leader;
    each_value (witness, witnesses) {
        if (witness == leader)
            continue;
        v[n++] = witness;
        lists_all |= !ids_has(now->isr, witness) && !ids_has(now->elr, witness);
    }
    if (lists_all)
        return (struct ids){v, n};
    /* Otherwise the list is as in Kafka: it names the last leader while there is no leader, and else is
     * empty. */
    const bool names_last_leader = is_leader_witness && now->leader == LEADER_NONE;

    return (struct ids){v, names_last_leader ? 1 : 0};
}

bool witnesses_may_predate(const struct image *image, int32_t broker, struct uuid incarnation)
{
    const struct image_broker *b = image_broker(image, broker);
    const bool is_registered = b && uuid_eq(b->reg.incarnation, incarnation);
    struct set_partitions own = set_partitions_all(image, broker);

    for (const struct image_partition *p; (p = set_partitions_next(&own));) {
        /* Until the image has this process's registration, any replica of the broker may still enter the ELR. */
        const struct ids suspects = is_registered ? partition_elr(p) : partition_replicas(p);

        if (ids_has(suspects, broker) && witnesses_are_kept(image, partition_replicas(p)))
            return true;
    }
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
