/* What the monitor keeps from one measurement of the groups' lag (group_lag.h) to the next:
 *
 * - The connections to the partitions' leaders. With TLS and a login, a new connection takes about seven
 *   round trips, while a request on an open connection takes one.
 * - The last known end offset of each partition. End offsets grow, so the last known one gives a lower bound
 *   of the lag while the partition's leader doesn't respond.
 *
 * Loop:   the monitor's loop.
 * Memory: 8 bytes for each partition of the existing topics in which a group has committed an offset. */
#pragma once
#include "base/containers/map.h"
#include "broker/peer/channel.h"
#include "metadata/image.h"

/* A measurement stops waiting for a broker that has been silent for this long. */
enum { GROUP_LAG_MS = 700 };

struct lag_source {
    struct channel *channel;
    struct map last_ends; /* a topic's id → its last known end offsets */
};

void lag_source_init(struct lag_source *s, struct net_loop *net);
/* Returns the last known end offsets of the topic, one for each partition, for the caller to read and to
 * update. An end offset that was never known is 0. The array is valid until the next call for `s`. */
int64_t *lag_source_last_ends(struct lag_source *s, const struct image_topic *topic);
void lag_source_forget_deleted_topics(struct lag_source *s, const struct image *image);
/* Closes the connections, frees the source's memory, and then completes `call`. No measurement may be in
 * progress. */
void lag_source_stop(struct lag_source *s, struct msg *call);
