/* Gets the end offsets (high watermarks) of any partitions from their leaders, with one ListOffsets request
 * for each leader. They are needed for the lag of groups, for example.
 *
 * Call end_offsets_init(), then end_offsets_want() for each partition, and then end_offsets_request(). When
 * the callback done() runs, read the results with end_offset(), and call end_offsets_drop().
 *
 * Loop:   the loop on which the channel is called. All calls up to end_offsets_request() must use the same
 *         metadata image. The image isn't needed afterwards.
 * Order:  done() runs once, and never inside a function of this header.
 * Always: if a leader doesn't respond, only the offsets of that leader's partitions are unknown. */
#pragma once
#include "base/containers/map.h"
#include "broker/peer/channel.h"
#include "metadata/image.h"

struct topic_ends {
    /* The topic in the cluster's metadata. The pointer is valid only as long as the metadata image that it
     * came from. */
    const struct image_topic *topic;
    struct slice name;
    uint32_t partitions;
    bool *wanted;
    int64_t *end;
};

struct end_offsets {
    /* The timeout of the ListOffsets requests, or 0 for the channel's default. The caller may set it after
     * end_offsets_init(). */
    int64_t timeout_ms;
    bool is_patient; /* The caller may set this too: only silence then counts towards the timeout. */
    /* private */
    struct net_loop *net;
    void (*done)(struct end_offsets *e);
    struct arena arena;
    struct map topics; /* Maps a topic's name to its struct topic_ends. */
    int calls;         /* the requests in progress */
    struct msg finish;
};

void end_offsets_init(struct end_offsets *e, struct net_loop *net, void (*done)(struct end_offsets *e));
/* Returns the struct that will hold the end offsets of the topic's partitions, and creates that struct first
 * if there is none. Returns NULL if `topic` is NULL. topic_ends_has(), end_offsets_want() and end_offset()
 * accept such a NULL, and also partitions that don't exist. */
struct topic_ends *end_offsets_topic(struct end_offsets *e, const struct image_topic *topic);
bool topic_ends_has(const struct topic_ends *t, int32_t partition);
void end_offsets_want(struct topic_ends *t, int32_t partition);
/* Asks the leaders for the end offsets of all wanted partitions. Pass NULL for `channel` if the node is
 * stopping; then all offsets stay unknown. */
void end_offsets_request(struct end_offsets *e, const struct image *image, struct channel *channel);
/* Returns the partition's end offset (its high watermark), or -1 if the offset is unknown. */
int64_t end_offset(const struct topic_ends *t, int32_t partition);
void end_offsets_drop(struct end_offsets *e);
