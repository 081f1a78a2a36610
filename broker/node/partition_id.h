/* The identity of a partition: its topic's id and its index. Requests, replicas and reports all name a partition by it.
 * The image has the topic's name, from which the partition's directory and its serving loop follow. */
#pragma once
#include "broker/node/node.h"
#include "metadata/topic_name.h"

enum partition_use { FOR_READING, FOR_APPENDING };

struct partition_id {
    struct uuid topic_id;
    int32_t index;
};
_Static_assert(sizeof(struct partition_id) == 20, "no padding, so that its bytes can be the key of a map");

static inline struct partition_id partition_id_of(const struct image_topic *topic, int32_t index)
{
    return (struct partition_id){.topic_id = topic->id, .index = index};
}

static inline struct slice partition_id_key(const struct partition_id *id)
{
    return slice_of(id, sizeof(*id));
}

/* Writes the name of the partition's directory, TOPIC-INDEX, into `buffer`, NUL-terminated. */
enum { PARTITION_NAME_SIZE = TOPIC_NAME_MAX + sizeof("-2147483648") + 1 };
struct slice partition_dir_name(struct slice topic, int32_t index, char buffer[PARTITION_NAME_SIZE]);

/* The serving loop that owns the partition. Every loop computes the same one. It depends on the topic's name, not on its id: when a
 * topic is deleted and created again, one loop removes the old directory and then creates the new one. */
struct serving_loop *partition_loop(const struct node *node, struct slice topic, int32_t index);
/* The same without hashing the name again. `first` is the loop of the topic's partition 0. */
struct serving_loop *partition_loop_from(const struct serving_loop *first, int32_t index);

/* Returns E_OK if the image names this node as the partition's leader, else E_NOT_LEADER_OR_FOLLOWER. A leaderless partition with a
 * replica here also gets E_OK: its serving loop knows whether a failed directory is the reason. */
enum err partition_check_leader(const struct image_partition *ip, int32_t node_id);
