#include "broker/monitor/cluster_health.h"
#include "cluster/findings.h"
#include "metadata/program.h"

bool partition_is_moving(const struct image_partition *p)
{
    return p->n_adding > 0 || p->n_removing > 0;
}

/* Returns true if a replica is out of sync. Replicas that a reassignment is adding don't count. */
static bool partition_is_under_replicated(const struct image_partition *p)
{
    return is_under_replicated(p->n_isr, p->n_replicas, p->n_adding);
}

/* Returns true if the broker's replica is out of the ISR, and has a leader to catch up with. A replica that a
 * reassignment is adding doesn't count, because its copy may take hours. */
static bool must_catch_up(const struct image_topic *t, const struct image_partition *p, int32_t broker)
{
    struct meta_record record;

    if (p->leader < 0 || !ids_has(partition_replicas(p), broker) || ids_has(partition_isr(p), broker))
        return false;
    partition_record(t, p, &record);
    return !ids_has(record.partition.adding, broker);
}

bool broker_is_caught_up(const struct image *image, int32_t broker, struct uuid incarnation)
{
    const struct image_broker *b = image_broker(image, broker);
    struct image_topics topics = image_topics_from(image, SLICE_NULL);
    const struct image_topic *t;
    const struct image_partition *p;

    if (!b || b->reg.fenced || !uuid_eq(b->reg.incarnation, incarnation))
        return false;
    while ((t = image_topics_next(&topics)))
        for (struct image_partitions all = image_partitions_from(t, 0); (p = image_partitions_next(&all));)
            if (must_catch_up(t, p, broker))
                return false;
    return true;
}

struct cluster_counts cluster_count(const struct image *image)
{
    struct cluster_counts c = {0};
    const struct image_broker *b;
    const struct image_topic *t;
    const struct image_partition *p;

    if (!image)
        return c;
    struct image_brokers brokers = image_brokers_all(image);
    while ((b = image_brokers_next(&brokers))) {
        c.brokers++;
        c.kafka_brokers += program_of_node(image, b->reg.id) == PROGRAM_KAFKA;
        c.fenced += b->reg.fenced;
    }
    struct image_topics topics = image_topics_from(image, SLICE_NULL);
    while ((t = image_topics_next(&topics))) {
        struct image_partitions all = image_partitions_from(t, 0);
        c.topics++;
        while ((p = image_partitions_next(&all))) {
            c.partitions++;
            c.offline += p->leader < 0;
            c.under_replicated += partition_is_under_replicated(p);
            c.moving += partition_is_moving(p);
            c.not_preferred += p->leader != p->ids[0];
        }
    }
    return c;
}

static int64_t health_fenced_since(const struct health *h, int32_t broker)
{
    for (int i = 0; i < h->n_fenced; i++)
        if (h->fenced[i].broker == broker)
            return h->fenced[i].since;
    return 0;
}

/* Returns when a problem began, or 0 if there is no problem now. `before` is the result of the previous
 * update. */
static int64_t trouble_start_ms(int64_t before, bool trouble, int64_t now_ms)
{
    if (!trouble)
        return 0;
    return before ? before : now_ms;
}

void health_update(struct health *h, const struct image *image, int64_t now_ms)
{
    const struct health before = *h;
    struct image_brokers brokers = image_brokers_all(image);
    const struct image_broker *b;

    h->counts = cluster_count(image);
    h->offline_since = trouble_start_ms(before.offline_since, h->counts.offline > 0, now_ms);
    h->behind_since = trouble_start_ms(before.behind_since, h->counts.under_replicated > 0, now_ms);
    h->n_fenced = 0;
    while (h->n_fenced < HEALTH_FENCED_MAX && (b = image_brokers_next(&brokers))) {
        if (!b->reg.fenced)
            continue;
        h->fenced[h->n_fenced].broker = b->reg.id;
        h->fenced[h->n_fenced++].since =
            trouble_start_ms(health_fenced_since(&before, b->reg.id), true, now_ms);
    }
}
