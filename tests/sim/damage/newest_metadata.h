/* The state of the partitions, from the metadata logs on the disks of the nodes 1 to 3. These must be the voters, and keep the log in a log
 * directory. A log whose first segments were deleted is ignored. Reading the state also runs the checks of committed_metadata.h. */
#pragma once
#include "tests/sim/cluster/committed_metadata.h"

struct newest_metadata {
    struct model model; /* of the voter's log that is most up to date */
};

struct newest_metadata newest_metadata_read(struct sim *s);
void newest_metadata_drop(struct newest_metadata *m);
/* Returns the partition's newest state; NULL: there is no such partition yet. */
const struct model_part *newest_partition(const struct newest_metadata *m, const char *topic, int32_t index);

static inline bool has_node(uint32_t nodes, int node)
{
    return nodes >> node & 1;
}
