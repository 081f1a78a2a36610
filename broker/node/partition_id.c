#include "broker/node/partition_id.h"
#include <stdio.h>

struct slice partition_dir_name(struct slice topic, int32_t index, char buffer[PARTITION_NAME_SIZE])
{
    const int len = snprintf(buffer, PARTITION_NAME_SIZE, "%.*s-%d", STR_HEAD(topic, TOPIC_NAME_MAX), index);

    return slice_of(buffer, (size_t)len);
}

/* Consecutive partitions go to consecutive loops, so that the partitions of one busy topic use all loops. */
struct serving_loop *partition_loop_from(const struct serving_loop *first, int32_t index)
{
    const struct serving_loops *all = first->node->serving;

    return all->v[((uint32_t)first->index + (uint32_t)index) % (uint32_t)all->n];
}

struct serving_loop *partition_loop(const struct node *node, struct slice topic, int32_t index)
{
    uint32_t hash = 2166136261u; /* FNV-1a */

    for (size_t i = 0; i < topic.len; i++)
        hash = (hash ^ topic.p[i]) * 16777619u;
    return partition_loop_from(node->serving->v[(hash >> 8) % (uint32_t)node->serving->n], index);
}

enum err partition_check_leader(const struct image_partition *ip, int32_t node_id)
{
    if (ip->leader == node_id || (ip->leader < 0 && ids_has(partition_replicas(ip), node_id)))
        return E_OK;
    return E_NOT_LEADER_OR_FOLLOWER;
}
