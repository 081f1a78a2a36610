#include "metadata/letter_case.h"
#include "base/text/text.h"
#include <strings.h>

const struct image_broker *broker_that_ignores_case(const struct image *i)
{
    struct image_brokers all = image_brokers_all(i);

    for (const struct image_broker *b; (b = image_brokers_next(&all));)
        for (int k = 0; k < b->reg.n_features; k++)
            if (slice_is(b->reg.features[k].name, DISK_IGNORES_CASE))
                return b;
    return NULL;
}

static bool has_replica(const struct image_topic *t, int32_t broker, int32_t index)
{
    const struct image_partition *p = image_partition(t, index);

    return p && ids_has(partition_replicas(p), broker);
}

static bool differ_only_in_case(struct slice a, struct slice b)
{
    return a.len == b.len && strncasecmp((const char *)a.p, (const char *)b.p, a.len) == 0 && !slice_eq(a, b);
}

const struct image_topic *topic_in_other_case(const struct image *i, struct slice name, int32_t broker,
                                              int32_t index)
{
    struct image_topics all = image_topics_from(i, SLICE_NULL);

    for (const struct image_topic *t; (t = image_topics_next(&all));) {
        if (!differ_only_in_case(t->name, name))
            continue;
        if (broker < 0 || has_replica(t, broker, index))
            return t;
    }
    return NULL;
}
