#include "broker/api/partition_call.h"

struct named_topic topic_resolve(const struct request *r, struct slice name, enum acl_operation op)
{
    bool allowed;

    if (op == OP_CLUSTER_ACTION)
        allowed = may(r, op, RES_CLUSTER, CLUSTER_NAME) || authorize(r, OP_DESCRIBE, RES_TOPIC, name);
    else
        allowed = authorize(r, op, RES_TOPIC, name);
    return (struct named_topic){.topic = image_topic_by_name(r->net->image, name), .allowed = allowed};
}

enum err partition_resolve(const struct request *r, struct named_topic t, struct scatter_item *item)
{
    const struct image_partition *p = t.topic ? image_partition(t.topic, item->id.index) : NULL;

    if (!t.allowed)
        return E_TOPIC_AUTHORIZATION_FAILED;
    if (!p)
        return E_UNKNOWN_TOPIC_OR_PARTITION;
    scatter_set_destination(r, item, t.topic);
    return partition_check_leader(p, r->net->node->id);
}

enum err partition_resolve_replica(const struct request *r, struct named_topic t, struct scatter_item *item)
{
    enum err err = partition_resolve(r, t, item);

    return err == E_NOT_LEADER_OR_FOLLOWER ? E_OK : err;
}

void request_map_init(const struct request *r, struct map *m)
{
    uint64_t seed;

    io_random(r->net->node->io, &seed, sizeof(seed));
    map_init(m, r->net->node->heap, seed);
}
