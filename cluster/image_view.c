#include "cluster/image_view.h"

struct view_broker image_view_broker(const struct image *image, int32_t id)
{
    const struct image_broker *registered = image_broker(image, id);
    struct view_broker b = {.id = id, .host = SLICE(""), .epoch = -1};

    if (!registered)
        return b;
    b.epoch = registered->reg.epoch;
    b.rack = registered->reg.rack;
    b.fenced = registered->reg.fenced;
    if (registered->reg.n_endpoints > 0) {
        b.host = registered->reg.endpoints[0].host;
        b.port = registered->reg.endpoints[0].port;
    }
    return b;
}

struct view_partition image_view_partition(struct arena *a, const struct image_topic *t,
                                           const struct image_partition *p, int min_isr)
{
    struct view_replica *v = arena_array(a, struct view_replica, p->n_replicas);
    struct meta_record record;
    const struct record_partition *r = &record.partition;

    partition_record(t, p, &record);
    for (int i = 0; i < p->n_replicas; i++)
        v[i] = (struct view_replica){
            .broker = p->ids[i],
            .in_sync = ids_has(r->isr, p->ids[i]),
            .adding = ids_has(r->adding, p->ids[i]),
            .removing = ids_has(r->removing, p->ids[i]),
            .eligible = p->leader < 0 && (ids_has(r->elr, p->ids[i]) || ids_has(r->last_elr, p->ids[i])),
            .size = -1};
    return (struct view_partition){.topic = t->name,
                                   .id = r->index,
                                   .leader = p->leader,
                                   .v = v,
                                   .n = p->n_replicas,
                                   .min_isr = min_isr};
}
