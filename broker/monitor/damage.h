/* A broker's numbers about damaged records, for the status page and /metrics: how many replicas are being
 * repaired, and which offsets are lost because they are damaged on every replica. */
#pragma once
#include "base/mem.h"
#include "log/damage/ranges.h"

enum { LOST_RANGES_MAX = 20 };

struct partition;

struct lost_range {
    struct slice topic;
    int32_t index;
    struct offset_range offsets;
};

/* Sums of the damage in a broker's replicas. Records are lost if they are damaged on every replica. Only a
 * partition's leader reports records as lost, because only the leader can skip such records for good (`weir
 * scrub --skip`). Damaged followers wait for that skip, and count in `replicas_in_repair`. */
struct damage_numbers {
    uint64_t found; /* how often damage was found since the node's start */
    int replicas_in_repair;
    int unverified_replicas;
    int partitions_with_loss;
    int n_lost; /* entries in `lost`; ranges beyond LOST_RANGES_MAX are left out */
    struct lost_range lost[LOST_RANGES_MAX];
};

/* Adds the damage of one partition to `d`. Call it on the partition's loop. `topic` isn't copied, so it must
 * live as long as `d`. */
void damage_numbers_add(struct damage_numbers *d, struct slice topic, const struct partition *p);
void damage_numbers_merge(struct damage_numbers *to, const struct damage_numbers *from);
