/* Gets the end offsets (high watermarks) of any partitions from their leaders, with one ListOffsets call for each leader.
 *
 *     end_offsets_init(), end_offsets_want() for each partition, end_offsets_request() ─► done(): end_offset(), end_offsets_drop()
 *
 * Loop:   the channel's home. All calls up to end_offsets_request() must use the same image. It isn't needed afterwards.
 * Order:  done() runs once, never inside a function of this header.
 * Always: if a leader doesn't respond, only the offsets of its partitions are unknown. */
#pragma once
#include "base/containers/map.h"
#include "broker/peer/channel.h"
#include "metadata/image.h"

struct topic_ends {
    const struct image_topic *topic; /* valid as long as its image */
    struct slice name;
    uint32_t partitions;
    bool *wanted;
    int64_t *end;
};

struct end_offsets {
    int64_t timeout_ms; /* may be set after end_offsets_init(); 0: the channel's */
    /* private */
    struct net_loop *net;
    void (*done)(struct end_offsets *e);
    struct arena arena;
    struct map topics; /* name → struct topic_ends */
    int calls;         /* in progress */
    struct msg finish;
};

void end_offsets_init(struct end_offsets *e, struct net_loop *net, void (*done)(struct end_offsets *e));
/* Finds or adds the topic. NULL gives NULL. The functions below accept that, and partitions that don't exist. */
struct topic_ends *end_offsets_topic(struct end_offsets *e, const struct image_topic *topic);
bool topic_ends_has(const struct topic_ends *t, int32_t partition);
void end_offsets_want(struct topic_ends *t, int32_t partition);
/* channel == NULL: the node stops, and all offsets stay unknown. */
void end_offsets_request(struct end_offsets *e, const struct image *image, struct channel *channel);
int64_t end_offset(const struct topic_ends *t, int32_t partition); /* -1: unknown */
void end_offsets_drop(struct end_offsets *e);
