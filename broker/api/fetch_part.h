/* One partition of a Fetch request, and how its serving loop reads it. */
#pragma once
#include "broker/api/fetch_session.h"
#include "broker/replica/scatter.h"
#include "broker/replica/watchers.h"

/* The consumer or follower that fetches. The same for all partitions of a request. */
struct fetch_reader {
    int32_t replica; /* the broker that follows; -1: a consumer */
    int64_t replica_epoch;
    enum reader reads;
    bool may_read_followers; /* a consumer that supports KIP-392 */
    struct slice rack;
    bool malformed; /* a limit of the request is negative, or its isolation level unknown */
};

struct fetch_part {
    struct fetch_part *next; /* in request order */
    struct scatter_item item;
    struct requested_partition *requested;
    struct watch watch;
    int16_t error; /* found before any pass; item.err has later ones */
    int64_t hw, last_stable, log_start;
    struct epoch_end diverging; /* epoch -1: none */
    int32_t nearest;            /* the replica that the consumer should read from; -1: this one */
    struct log_range range;
    struct aborted_list aborted; /* for consumers with read_committed; v is from the node's heap */
    bool warm;                   /* the range was written lately, so it is in memory */
    bool in_sync;                /* the follower is in the ISR */
    bool throttled;              /* leader.replication.throttled.rate limits it */
    bool risen;                  /* the follower must get the new high watermark */
    bool no_space;               /* the response has no space for its records */
    size_t len;                  /* how much of the range is sent */
};

/* Finds the range of the partition to send. `counted`: the follower's fetch offset has been recorded already. */
enum err fetch_part_read(struct serving_loop *owner, const struct fetch_reader *by, struct fetch_part *part,
                         bool counted);
/* True if the response must be sent at once, even with less than min.bytes. */
bool fetch_part_has_news(const struct fetch_reader *by, const struct fetch_part *part);
void fetch_part_drop(struct fetch_part *p); /* releases the range */
