#include "broker/monitor/cluster_health.h"
#include "metadata/kinds/partition_sets.h"
#include "metadata/program.h"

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
    struct set_partitions own = set_partitions_all(image, broker);

    if (!b || b->reg.fenced || !uuid_eq(b->reg.incarnation, incarnation))
        return false;
    for (const struct image_partition *p; (p = set_partitions_next(&own));)
        if (must_catch_up(own.topic, p, broker))
            return false;
    return true;
}

struct cluster_counts cluster_count(const struct image *image)
{
    struct cluster_counts c = {0};
    const struct image_broker *b;

    if (!image)
        return c;
    struct image_brokers brokers = image_brokers_all(image);
    while ((b = image_brokers_next(&brokers))) {
        c.brokers++;
        c.kafka_brokers += program_of_node(image, b->reg.id) == PROGRAM_KAFKA;
        c.fenced += b->reg.fenced;
    }
    c.topics = (int)image->topics.count;
    c.partitions = (int)image->n_partitions;
    c.offline = (int)partition_set_size(image, SET_LEADERLESS);
    c.moving = (int)partition_set_size(image, SET_MOVING);
    c.under_replicated = image->counts.under_replicated;
    c.not_preferred = image->counts.not_preferred;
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
