#include "broker/api/records/new_leaders.h"
#include "broker/node/node.h"

static void leader_add(struct new_leaders *l, const struct node_view *node)
{
    for (int i = 0; i < l->n; i++)
        if (l->v[i] == node)
            return;
    l->v[l->n++] = node;
}

struct new_leader new_leaders_look_up(struct new_leaders *l, const struct uuid *topic_id, int32_t partition)
{
    const struct image *image = l->request->net->image;
    const struct image_topic *topic = image_topic_by_id(image, *topic_id);
    const struct image_partition *ip = topic ? image_partition(topic, partition) : NULL;

    if (!l->v) {
        cluster_view_init(&l->cluster, l->request);
        l->v = arena_array(&l->request->arena, *l->v, l->cluster.n + 1);
    }
    const struct node_view *node = ip ? cluster_node(&l->cluster, ip->leader) : NULL;

    if (!node_alive(node) || ip->leader == l->request->net->node->id)
        return (struct new_leader){-1, -1};
    leader_add(l, node);
    return (struct new_leader){ip->leader, ip->leader_epoch};
}
