/* Counts the bytes of each user and each topic on one event loop by zone, for `weir cost` and the metrics. It
 * adds to the counting for `weir top` (load.h), which calls it for each request.
 *
 * A user's bytes are those of whole requests and responses, and a topic's bytes are those of its records. A
 * follower's zone is its broker.rack. A client's zone comes from client.rack.ranges, or else from the
 * client.rack of a consumer. Only the broker that serves a request counts it, so no byte counts twice.
 *
 * Loop:   the loop of `net`, or of the request.
 * Memory: 250 bytes for each topic, and for each of at most LOAD_COUNTERS_MAX users. */
#pragma once
#include "broker/request/request.h"

struct net;

/* Says who has sent a Fetch. `follower` is a broker's id, or -1 for a consumer, which may name its `rack`.
 * is_movable() tells whether setting client.rack.ranges would redirect the consumer. A connection remembers
 * the results for some seconds. */
void cost_begin_fetch(struct request *r, int32_t follower, struct slice rack,
                      bool (*is_movable)(const struct request *r));
/* Counts the records that the request has written to the topic, or has read from it. Call it for a read that
 * has found no records too, because the topic then has a reader. */
void cost_add_records(const struct request *r, struct topic_row *topic, size_t bytes);
/* Counts the arrival of a replica on this broker as a read of its topic. Until then, readers were served by
 * brokers that may have gone since, or that knew the topic by another id, as before an undeletion. Call it on
 * each loop for each new image. `old` is the loop's previous image. */
void cost_note_new_replicas(struct net *net, const struct image *old);

/* The sums over the loops of a broker. */
struct cost_report {
    struct arena *arena;
    struct map users, topics; /* of struct cost_row */
    int64_t observed_ms;      /* the rates are averages over this time */
    int64_t uptime_ms;
    uint32_t next_topic;
};

void cost_report_init(struct cost_report *report, struct arena *a, uint64_t seed);
void cost_report_drop(struct cost_report *report);
/* Adds a part of one loop's counters to the report. Returns true after the last part. */
bool cost_report_step(struct net *net, struct cost_report *report);
