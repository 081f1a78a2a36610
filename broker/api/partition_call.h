/* Helpers for the handlers of requests that name partitions. The main helper, partition_resolve(), finds a
 * partition, and checks that the client may access the partition and that this broker leads it. */
#pragma once
#include "base/containers/map.h"
#include "broker/data/replica/scatter.h"
#include "broker/request/request.h"
#include "metadata/topic_name.h"

/* A topic that a request names, as found in the cluster's metadata, and whether the client may access the
 * topic. */
struct named_topic {
    const struct image_topic *topic; /* NULL if the topic doesn't exist */
    bool allowed;
};

/* Looks up the topic, and checks whether the client may do `op` on it. If `op` is OP_CLUSTER_ACTION, the
 * client needs either that right on the cluster, or DESCRIBE on the topic. */
struct named_topic topic_resolve(const struct request *r, struct slice name, enum acl_operation op);
/* Checks that the client may access the topic `t`, that the topic has the partition item->id.index, and that
 * this broker leads that partition. Sets the item's topic id, and the event loop that owns the partition.
 * Returns E_OK, E_TOPIC_AUTHORIZATION_FAILED, E_UNKNOWN_TOPIC_OR_PARTITION or E_NOT_LEADER_OR_FOLLOWER. */
enum err partition_resolve(const struct request *r, struct named_topic t, struct scatter_item *item);
/* Finds a partition like partition_resolve(), but for a request that a follower may serve too. So it doesn't
 * check that this broker leads the partition, or even has a replica. If the broker has no replica, the
 * partition's event loop refuses the request later. */
enum err partition_resolve_replica(const struct request *r, struct named_topic t, struct scatter_item *item);
/* Initializes a hash map with a random seed, so that a client can't choose keys that collide. */
void request_map_init(const struct request *r, struct map *m);
