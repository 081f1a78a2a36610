/* A broker's numbers about damage, for the status page and /metrics: how many replicas are being repaired, and which offsets are lost
 * because they are damaged on every replica. */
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

/* Only the leader reports records as lost, because only it can give them up. Its damaged followers wait for that. */
struct damage_numbers {
    uint64_t found; /* since the start */
    int replicas_in_repair;
    int unverified_replicas;
    int partitions_with_loss;
    int n_lost; /* further ranges are left out */
    struct lost_range lost[LOST_RANGES_MAX];
};

/* On the partition's loop. `topic` must live as long as the numbers. */
void damage_numbers_add(struct damage_numbers *d, struct slice topic, const struct partition *p);
void damage_numbers_merge(struct damage_numbers *to, const struct damage_numbers *from);
