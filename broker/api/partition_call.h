/* Helpers for handlers of requests that name partitions. The main one finds a partition, and checks that the
 * client may access it and that this broker leads it. */
#pragma once
#include "base/containers/map.h"
#include "broker/data/replica/scatter.h"
#include "broker/request/request.h"
#include "metadata/topic_name.h"

/* A topic that a request names, in the loop's image. */
struct named_topic {
    const struct image_topic *topic; /* NULL: it doesn't exist */
    bool allowed;
};

/* Looks up the topic and authorizes `op`. With OP_CLUSTER_ACTION, DESCRIBE on the topic is enough, too. */
struct named_topic topic_resolve(const struct request *r, struct slice name, enum acl_operation op);
/* Finds partition item->id.index of the topic, and sets the item's topic id and serving loop.
 * E_TOPIC_AUTHORIZATION_FAILED, E_UNKNOWN_TOPIC_OR_PARTITION, E_NOT_LEADER_OR_FOLLOWER */
enum err partition_resolve(const struct request *r, struct named_topic t, struct scatter_item *item);
/* The same for a request that a follower may serve too. If this broker has no replica, the partition's loop refuses it. */
enum err partition_resolve_replica(const struct request *r, struct named_topic t, struct scatter_item *item);
/* Initializes a map with a random seed, for keys that the client has chosen. */
void request_map_init(const struct request *r, struct map *m);
