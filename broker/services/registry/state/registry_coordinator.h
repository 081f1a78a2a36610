/* Runs the registry's core (registry.h) on the broker that leads partition 0 of its topic. */
#pragma once
#include "broker/node/partition_id.h"
#include "broker/services/registry/state/registry.h"

/* Call it on the partition's loop, right before a client's batch is appended to any partition. It keeps the registry's topic to one writer.
 * E_INVALID_TOPIC_EXCEPTION: weir owns that topic. E_NOT_ENOUGH_REPLICAS: that isn't known yet, and the producer should retry. */
enum err registry_admit_produce(struct serving_loop *owner, const struct partition_id *id);
