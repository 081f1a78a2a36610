/* Finds the cluster's problems, such as fenced brokers and offline partitions, in the metadata, and remembers
 * when each problem began. This code does no I/O. */
#pragma once
#include "metadata/image.h"

struct cluster_counts {
    int brokers, fenced; /* all registered brokers; the fenced ones among them */
    int kafka_brokers;
    int topics;
    int partitions, offline, under_replicated, moving, not_preferred;
};
/* Returns the counts of `image`, without visiting any partition. All counts are zero if `image` is NULL. */
struct cluster_counts cluster_count(const struct image *image);
/* Returns true if the broker's process with this incarnation id is unfenced, and the broker's replicas are in
 * their ISRs. Partitions without a leader are ignored, because they may wait for another broker that is
 * started only after this broker. Replicas that a reassignment is adding are ignored too, because no write
 * needs them yet. */
bool broker_is_caught_up(const struct image *image, int32_t broker, struct uuid incarnation);

/* struct health has the time at which each of the cluster's problems began, in ms of the wall clock. A time
 * is 0 if that problem doesn't exist now. The struct tracks at most HEALTH_FENCED_MAX fenced brokers. */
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
