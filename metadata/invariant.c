#include "metadata/invariant.h"
#include "base/containers/map.h"
#include "metadata/kinds/kinds.h"

/* The numbers in the messages refer to the invariants in invariant.h. */

static bool are_distinct(struct ids v)
{
    for (int i = 0; i < v.n; i++)
        if (ids_has((struct ids){v.v, i}, v.v[i]))
            return false;
    return true;
}

static bool none_negative(struct ids v)
{
    for (int i = 0; i < v.n; i++)
        if (v.v[i] < 0)
            return false;
    return true;
}

static bool are_disjoint(struct ids a, struct ids b)
{
    for (int i = 0; i < a.n; i++)
        if (ids_has(b, a.v[i]))
            return false;
    return true;
}

const char *partition_basic_fault(const struct record_partition *p)
{
    if (p->replicas.n == 0 || !none_negative(p->replicas) || !are_distinct(p->replicas) ||
        p->dirs.n != p->replicas.n)
        return "1: there are replicas, each on another broker and with a directory";
    return p->leader_epoch < 0 || p->partition_epoch < 0 ? "7: epochs aren't negative" : NULL;
}

const char *partition_list_fault(const struct record_partition *p)
{
    if (!ids_is_subset(p->isr, p->replicas) || !are_distinct(p->isr))
        return "2: the ISR names only replicas, and none twice";
    if (p->leader != LEADER_NONE && !ids_has(p->isr, p->leader))
        return "4: the leader is in the ISR";
    if (!ids_is_subset(p->adding, p->replicas) || !ids_is_subset(p->removing, p->replicas))
        return "5: brokers that are being added or removed are replicas";
    if (p->recovering && p->isr.n > 1)
        return "6: the ISR has one replica at most while the leader recovers";
    return NULL;
}

static const char *partition_fault(const struct record_partition *p)
{
    const char *fault = partition_basic_fault(p);

    if (fault)
        return fault;
    if (!ids_is_subset(p->elr, p->replicas) || !are_distinct(p->elr) || !are_disjoint(p->elr, p->isr))
        return "3: the ELR lies within the replicas and outside the ISR";
    return partition_list_fault(p);
}

bool partition_is_valid(const struct record_partition *p)
{
    return partition_fault(p) == NULL;
}

/* ---- invariants of the cluster ---- */

static const char *check_liveness(const struct image *i, const struct record_partition *p)
{
    if (p->replicas.n > 1 && p->leader != LEADER_NONE && !broker_is_unfenced(i, p->leader))
        return "10: no leader is fenced";
    each_value (id, p->isr)
        if (p->isr.n > 1 && !broker_is_unfenced(i, id))
            return "10: no broker in the ISR is fenced";
    return NULL;
}

static const char *check_topic(const struct image *i, const struct image_topic *t, uint64_t *partitions)
{
    struct image_partitions w = image_partitions_from(t, 0);
    const struct image_topic *named = image_topic_by_name(i, t->name);
    const struct image_partition *p;
    int32_t n = 0;

    if (!named || !uuid_eq(named->id, t->id))
        return "9: topics and names match";
    for (; (p = image_partitions_next(&w)); n++) {
        struct meta_record r;
        const char *fault;

        partition_record(t, p, &r);
        if (partition_index(p) != n)
            return "8: partitions are 0 … n-1";
        fault = partition_fault(&r.partition);
        if (!fault)
            fault = check_liveness(i, &r.partition);
        if (fault)
            return fault;
    }
    *partitions += (uint64_t)n;
    return n ? NULL : "8: a topic has a partition";
}

static const char *check_topics(const struct image *i)
{
    struct image_topics w = image_topics_from(i, SLICE_NULL);
    struct pmap_iter it = pmap_first(&i->collisions);
    const struct image_topic *t;
    const struct image_name *n;
    const char *fault = NULL;
    uint64_t partitions = 0;
    uint8_t buffer[NAME_KEY_MAX];
    struct slice key;
    uint32_t may_collide = 0;

    if (i->names.count != i->topics.count)
        return "9: as many names as topics";
    while (!fault && (t = image_topics_next(&w))) {
        may_collide += image_collision_prefix(t->name, buffer, &key);
        fault = check_topic(i, t, &partitions);
    }
    while (!fault && (n = (const struct image_name *)pmap_next(&it)))
        if (!image_topic_by_name(i, n->name))
            fault = "9: each name in collisions belongs to a topic";
    if (!fault && may_collide != i->collisions.count)
        fault = "9: each name that may collide is in collisions";
    if (!fault && partitions != i->n_partitions)
        fault = "8: n_partitions is the sum over all topics";
    return fault;
}

static const char *check_brokers(const struct image *i, struct heap *h)
{
    struct image_brokers w = image_brokers_all(i);
    const struct image_broker *b;
    const char *fault = NULL;
    struct map dirs;

    map_init(&dirs, h, 1);
    while ((b = image_brokers_next(&w)))
        each (dir, b->reg.dirs)
            if (map_put(&dirs, slice_of(dir->b, sizeof(struct uuid)), (void *)b))
                fault = "11: each directory id occurs once";
    map_drop(&dirs);
    return fault;
}

static const char *check_settings(const struct image *i)
{
    struct image_configs w = image_configs_all(i);
    const struct image_config *c;
    bool elr = image_feature(i, FEATURE_ELR) > 0;

    while ((c = image_configs_next(&w))) {
        if (c->type == CONFIG_TOPIC && !image_topic_by_name(i, c->resource))
            return "12: topic settings belong to an existing topic";
        if (elr && c->type == CONFIG_BROKER && c->resource.len && slice_eq(c->name, SLICE(SETTING_MIN_ISR)))
            return "13: no broker has its own min.insync.replicas";
    }
    if (elr && !image_config(i, CONFIG_BROKER, SLICE(""), SETTING_MIN_ISR).p)
        return "13: the brokers' min.insync.replicas is set";
    return image_unsupported_feature(i) ? "14: features are supported" : NULL;
}

/* ---- invariants between two images ---- */

struct successor_check {
    const char *fault;
};

static void check_partition_epochs(void *arg, const struct image_topic *topic,
                                   const struct image_partition *before, const struct image_partition *after)
{
    struct successor_check *l = arg;

    if (before && after &&
        (after->leader_epoch < before->leader_epoch || after->partition_epoch < before->partition_epoch))
        l->fault = "15: epochs of partitions only rise";
}

static void check_partition_count(void *arg, const struct image_topic *before,
                                  const struct image_topic *after)
{
    struct successor_check *l = arg;

    if (before && after && after->partitions.count < before->partitions.count)
        l->fault = "15: partitions only grow";
}

static void check_broker_epoch(void *arg, const struct image_broker *before, const struct image_broker *after)
{
    struct successor_check *l = arg;

    if (before && after && after->reg.epoch < before->reg.epoch)
        l->fault = "15: epochs of brokers only rise";
}

const char *image_check_invariants(const struct image *before, const struct image *after, struct heap *h)
{
    struct successor_check l = {0};
    struct image_diff ops = {.partition = check_partition_epochs,
                             .topic = check_partition_count,
                             .broker = check_broker_epoch,
                             .arg = &l};
    const char *fault = check_topics(after);

    if (!fault)
        fault = check_brokers(after, h);
    if (!fault)
        fault = check_settings(after);
    if (fault || !before)
        return fault;
    image_diff(before, after, &ops);
    if (after->next_producer_id < before->next_producer_id)
        l.fault = "15: producer ids only rise";
    return l.fault;
}
