/* Notes which topics an event in a node's history concerns, so that `weir events --topic` can filter the
 * events. The list is the field TopicHashes in a NodeEvents response.
 *
 * One event, such as a failover, may concern a thousand topics, but its text names only ten partitions. So
 * the event also has a hash of four bytes for each topic.
 *
 * Always: the filter never misses an event of the topic. A full list (EVENT_TOPICS_MAX hashes) matches every
 *         topic. */
#pragma once
#include "base/compression/codec.h"
#include "base/containers/vector.h"

enum { EVENT_TOPICS_MAX = 2000 };

/* The hashes of the topics that one event concerns. A zeroed struct is an empty list. */
struct event_topics {
    VECTOR(int32_t);
};

static inline int32_t event_topic_hash(struct slice topic)
{
    return (int32_t)crc32c(0, topic.p, topic.len);
}

/* Returns true if the `n` hashes include `hash`, or if the list is full and so matches every topic. The
 * search begins at the end, because the partitions of one topic are mostly added one after another. */
static inline bool event_topics_have(const int32_t *hashes, int n, int32_t hash)
{
    for (int i = n - 1; i >= 0; i--)
        if (n >= EVENT_TOPICS_MAX || hashes[i] == hash)
            return true;
    return false;
}

static inline void event_topics_add(struct event_topics *topics, struct arena *a, int32_t hash)
{
    if (!event_topics_have(topics->v, topics->n, hash))
        *vector_add(a, topics) = hash;
}
