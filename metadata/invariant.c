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
    each_value (id, v)
        if (id < 0)
            return false;
    return true;
}

static bool are_disjoint(struct ids a, struct ids b)
{
    each_value (id, a)
        if (ids_has(b, id))
            return false;
    return true;
}

const char *partition_basic_fault(const struct record_partition *p)
{
    const bool are_replicas_valid =
        p->replicas.n != 0 && none_negative(p->replicas) && are_distinct(p->replicas);

    if (!are_replicas_valid || p->dirs.n != p->replicas.n)
        return "1: there are replicas, each on another broker and with a directory";
    if (p->leader_epoch < 0 || p->partition_epoch < 0)
        return "7: epochs aren't negative";
    return NULL;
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

/* Checks a topic and each of its partitions, and adds the number of those partitions to *partitions. Returns
 * the first violated invariant, or NULL. */
static const char *check_topic(const struct image *i, const struct image_topic *t, uint64_t *partitions)
{
    struct image_partitions w = image_partitions_from(t, 0);
    const struct image_topic *named = image_topic_by_name(i, t->name);
    int32_t n = 0;

    if (!named || !uuid_eq(named->id, t->id))
        return "9: topics and names match";
    for (const struct image_partition *p; (p = image_partitions_next(&w)); n++) {
        struct meta_record r;

        partition_record(t, p, &r);
        if (partition_index(p) != n)
            return "8: partitions are 0 … n-1";
        const char *fault = partition_fault(&r.partition);

        if (!fault)
            fault = check_liveness(i, &r.partition);
        if (fault)
            return fault;
    }
    *partitions += (uint64_t)n;
    return n ? NULL : "8: a topic has a partition";
}

/* Checks all topics, and that the two indexes of their names and the count of partitions agree with those
 * topics. */
static const char *check_topics(const struct image *i)
{
    struct image_topics topics = image_topics_from(i, SLICE_NULL);
    struct pmap_iter collisions = pmap_first(&i->collisions);
    uint64_t partitions = 0;
    uint32_t may_collide = 0;

    if (i->names.count != i->topics.count)
        return "9: as many names as topics";
    for (const struct image_topic *t; (t = image_topics_next(&topics));) {
        const char *fault = check_topic(i, t, &partitions);
        uint8_t buffer[NAME_KEY_MAX];
        struct slice key;

        if (fault)
            return fault;
        may_collide += image_collision_prefix(t->name, buffer, &key);
    }
    for (const struct image_name *n; (n = (const struct image_name *)pmap_next(&collisions));)
        if (!image_topic_by_name(i, n->name))
            return "9: each name in collisions belongs to a topic";
    if (may_collide != i->collisions.count)
        return "9: each name that may collide is in collisions";
    if (partitions != i->n_partitions)
        return "8: n_partitions is the sum over all topics";
    return NULL;
}

/* Checks that no id of a log directory is registered twice. */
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

/* Checks the settings and the feature levels (invariants 12 to 14). */
static const char *check_settings(const struct image *i)
{
    struct image_configs w = image_configs_all(i);
    const bool elr = image_feature(i, FEATURE_ELR) > 0;

    for (const struct image_config *c; (c = image_configs_next(&w));) {
        const bool is_of_one_broker = c->type == CONFIG_BROKER && c->resource.len > 0;

        if (c->type == CONFIG_TOPIC && !image_topic_by_name(i, c->resource))
            return "12: topic settings belong to an existing topic";
        if (elr && is_of_one_broker && slice_eq(c->name, SLICE(SETTING_MIN_ISR)))
            return "13: no broker has its own min.insync.replicas";
    }
    if (elr && !image_config(i, CONFIG_BROKER, SLICE(""), SETTING_MIN_ISR).p)
        return "13: the brokers' min.insync.replicas is set";
    return image_unsupported_feature(i) ? "14: features are supported" : NULL;
}

/* ---- invariants between two images ---- */

/* Where the callbacks of image_diff() leave a violation of invariant 15. */
struct successor_check {
    const char *fault;
};

static void check_partition_epochs(void *arg, const struct image_topic *topic,
                                   const struct image_partition *before, const struct image_partition *after)
{
    struct successor_check *check = arg;

    if (!before || !after)
        return;
    if (after->leader_epoch < before->leader_epoch || after->partition_epoch < before->partition_epoch)
        check->fault = "15: epochs of partitions only rise";
}

static void check_partition_count(void *arg, const struct image_topic *before,
                                  const struct image_topic *after)
{
    struct successor_check *check = arg;

    if (before && after && after->partitions.count < before->partitions.count)
        check->fault = "15: partitions only grow";
}

static void check_broker_epoch(void *arg, const struct image_broker *before, const struct image_broker *after)
{
    struct successor_check *check = arg;

    if (before && after && after->reg.epoch < before->reg.epoch)
        check->fault = "15: epochs of brokers only rise";
}

const char *image_check_invariants(const struct image *before, const struct image *after, struct heap *h)
{
    struct successor_check check = {0};
    struct image_diff ops = {.partition = check_partition_epochs,
                             .topic = check_partition_count,
                             .broker = check_broker_epoch,
                             .arg = &check};
    const char *fault = check_topics(after);

    if (!fault)
        fault = check_brokers(after, h);
    if (!fault)
        fault = check_settings(after);
    if (fault || !before)
        return fault;
    image_diff(before, after, &ops);
    if (after->next_producer_id < before->next_producer_id)
        check.fault = "15: producer ids only rise";
    return check.fault;
}
