/* The identity of a partition: its topic's id and its index. Requests, replicas and reports all name a
 * partition by this identity. The topic's name is in the metadata image, and determines the partition's
 * directory and the serving loop that owns the partition. */
#pragma once
#include "broker/node/node.h"
#include "metadata/topic_name.h"

enum partition_use { FOR_READING, FOR_APPENDING };

struct partition_id {
    struct uuid topic_id;
    int32_t index;
};
static_assert(sizeof(struct partition_id) == 20, "no padding, so that its bytes can be the key of a map");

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

/* Returns the serving loop that owns the partition. Every loop computes the same result. The result depends
 * on the topic's name, and not on its id. So when a topic is deleted and created again, the same loop removes
 * the old directory and then creates the new directory. */
struct serving_loop *partition_loop(const struct node *node, struct slice topic, int32_t index);
/* Like partition_loop(), but doesn't hash the topic's name again. `first` is the loop that owns the topic's
 * partition 0. */
struct serving_loop *partition_loop_from(const struct serving_loop *first, int32_t index);

/* Returns E_OK if the metadata names this node as the partition's leader, and otherwise
 * E_NOT_LEADER_OR_FOLLOWER. The exception: a partition without a leader also gets E_OK if this node has a
 * replica. The partition's serving loop then chooses the error, because it knows whether a failed directory
 * is the reason. */
enum err partition_check_leader(const struct image_partition *ip, int32_t node_id);
