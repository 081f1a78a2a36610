/* Kafka's rules for names of topics. Pure. */
#pragma once
#include "base/mem.h"
#include <stdbool.h>

#define REGISTRY_TOPIC "_schemas"

enum { TOPIC_NAME_MAX = 249 };

enum topic_name_fault {
    TOPIC_NAME_FINE,
    TOPIC_NAME_EMPTY,
    TOPIC_NAME_DOTS,
    TOPIC_NAME_LONG,
    TOPIC_NAME_CHARS
};
enum topic_name_fault topic_name_fault(struct slice name); /* null is empty */

static inline bool topic_name_ok(struct slice name)
{
    return topic_name_fault(name) == TOPIC_NAME_FINE;
}
/* With more partitions, "<topic>-<partition>" would exceed the 255 bytes of a file name. At least 100,000 for a valid name. */
int32_t topic_partitions_max(struct slice name);
bool topic_is_internal(struct slice name); /* it stores a coordinator's state */
/* The metadata log as a topic. */
#define METADATA_TOPIC "__cluster_metadata"
