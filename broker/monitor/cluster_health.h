/* Finds the cluster's problems in its metadata, and remembers when they began. Pure. */
#pragma once
#include "metadata/image.h"

struct cluster_counts {
    int brokers, fenced; /* all registered brokers; the fenced ones among them */
    int kafka_brokers;
    int topics;
    int partitions, offline, under_replicated, moving, not_preferred;
};
struct cluster_counts cluster_count(const struct image *image); /* NULL: all zero */
bool partition_is_moving(const struct image_partition *p);
/* True if this process of the broker is unfenced, and its replicas are in their ISRs. Partitions without a leader don't count, because
 * they may wait for a broker that is started only after this one. Nor do replicas that a move is adding: no write needs them yet. */
bool broker_is_caught_up(const struct image *image, int32_t broker, struct uuid incarnation);

/* When each problem began: wall clock in ms, 0: there is none. */
enum { HEALTH_FENCED_MAX = 64 };
struct health {
    struct cluster_counts counts;
    int64_t offline_since;
    int64_t behind_since;
    struct {
        int32_t broker;
        int64_t since;
    } fenced[HEALTH_FENCED_MAX];
    int n_fenced;
};
void health_update(struct health *h, const struct image *image, int64_t now_ms);
