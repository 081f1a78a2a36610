/* Kafka's rules for names of topics. Pure. */
#pragma once
#include "base/mem.h"

#define REGISTRY_TOPIC "_schemas"

enum { TOPIC_NAME_MAX = 249 };

enum topic_name_fault {
    TOPIC_NAME_FINE,
    TOPIC_NAME_EMPTY,
    TOPIC_NAME_DOTS,
    TOPIC_NAME_LONG,
    TOPIC_NAME_CHARS
};
/* Returns what is wrong with the name, or TOPIC_NAME_FINE. A null name counts as empty. */
enum topic_name_fault topic_name_fault(struct slice name);

static inline bool topic_name_ok(struct slice name)
{
    return topic_name_fault(name) == TOPIC_NAME_FINE;
}
/* Returns the most partitions that a topic with this name can have. With more, the directory name
 * "<topic>-<partition>" would exceed the 255 bytes of a file name. The result is at least 100,000 for a valid
 * name. */
int32_t topic_partitions_max(struct slice name);
/* Returns true for a topic that stores a coordinator's state, such as __consumer_offsets. */
bool topic_is_internal(struct slice name);
/* The topic name under which Kafka's requests and directories refer to the metadata log. */
#define METADATA_TOPIC "__cluster_metadata"
