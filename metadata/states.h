/* The states of partitions and replicas that Kafka's old controller stored, computed from the image. Tools
 * show them; nothing stores them.
 *
 *     partition  Nonexistent  not in the image: never created, or deleted
 *                New          created, but it never had a leader
 *                Online       its leader is a registered, unfenced broker
 *                Offline      it has no leader now, or the leader is fenced or gone and the controller hasn't reacted yet
 *     replica    Nonexistent  the broker isn't among the partition's replicas
 *                New          being added by a reassignment and not in the ISR yet, or its partition is New
 *                Offline      its broker isn't registered or is fenced, or its log directory has failed
 *                Online       any other: it leads or follows
 *
 * Loop: any. */
#pragma once
#include "metadata/image.h"

enum partition_state { PARTITION_NONEXISTENT, PARTITION_NEW, PARTITION_ONLINE, PARTITION_OFFLINE };
enum replica_state { REPLICA_NONEXISTENT, REPLICA_NEW, REPLICA_ONLINE, REPLICA_OFFLINE };

/* Returns the state of the partition. If `p` is NULL, the state is PARTITION_NONEXISTENT. */
enum partition_state partition_state(const struct image *i, const struct image_partition *p);
enum replica_state replica_state(const struct image *i, const struct image_partition *p, int32_t broker);
/* Returns false if the broker's log directory `dir` has failed. A directory that isn't assigned yet counts as
 * online, and so does any directory of a broker that registers none. */
bool broker_has_dir_online(const struct image_broker *b, struct uuid dir);
/* Returns true if the partition has fewer in-sync replicas than it should. The `adding` replicas, which a
 * reassignment is still adding, needn't be in sync yet. */
static inline bool is_under_replicated(int in_sync, int replicas, int adding)
{
    return in_sync < replicas - adding;
}
const char *partition_state_name(enum partition_state s); /* returns a name such as "Online" */
const char *replica_state_name(enum replica_state s);
