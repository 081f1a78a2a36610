/* Runs the schema registry's logic (registry.h) as a coordinator, on the broker that leads partition 0 of the
 * registry's topic, _schemas. */
#pragma once
#include "broker/node/partition_id.h"
#include "broker/services/registry/state/registry.h"

/* Keeps clients from producing to the registry's topic while weir's own registry writes to it. Call it on the
 * partition's loop, right before a client's batch is appended to any partition. Returns
 * E_INVALID_TOPIC_EXCEPTION if the partition belongs to that topic, and weir owns the topic. Returns
 * E_NOT_ENOUGH_REPLICAS, so that the producer retries, if the topic's owner isn't known yet. */
enum err registry_admit_produce(struct serving_loop *owner, const struct partition_id *id);
