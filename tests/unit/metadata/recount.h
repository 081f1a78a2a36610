/* Compares what replay keeps up to date in an image with a walk over all partitions. */
#pragma once
#include "metadata/image.h"

/* Checks image.counts, the two special sets, and the sets of the brokers 0 to 15 (kinds/partition_sets.h). */
void check_partition_sets(const struct image *i);
