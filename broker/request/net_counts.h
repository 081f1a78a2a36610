/* The request metrics of one event loop: numbers of requests, latencies and errors.
 * Loop:   only that loop uses its metrics. The monitor reads them by sending a message to the loop
 *         (monitor/collect.h), so they need no atomics.
 * Memory: one row for each API, error and topic that has occurred. Rows of deleted topics are removed as new
 *         rows are added. */
#pragma once
#include "base/containers/histogram.h"
#include "base/containers/map.h"
#include "base/containers/vector.h"
#include "broker/request/cost_meter.h"
#include "broker/request/stopwatch.h"
#include "metadata/image.h"

/* Fetch is counted for each kind of reader, as if these were different APIs. */
enum fetch_origin { NO_FETCH, FETCH_OF_CONSUMER, FETCH_OF_FOLLOWER, FETCH_OF_METADATA };

enum { API_VERSIONS_MAX = 24 };
struct api_counts {
    int16_t key;
    enum fetch_origin origin;
    uint64_t requests;
    uint64_t by_version[API_VERSIONS_MAX];
    uint64_t throttle_ms;
    struct histogram total, phases[REQUEST_PHASES];
};

/* Counts the responses of the API `key` whose first error code is `code`. If more than ERROR_ROWS_MAX pairs
 * of an API and a code occur, the last of these structs also counts the further pairs. */
struct error_counts {
    int16_t key;
    int16_t code;
    uint64_t n;
};

/* What was written to a topic and read from it. As in Kafka, a request counts once for each of its
 * partitions, and has "failed" only with an error that clients don't meet in normal operation. */
struct topic_counts {
    uint64_t produces, failed_produces;
    uint64_t received_bytes, received_records;
    uint64_t rejected_bytes; /* of batches that exceed max.message.bytes */
    uint64_t fetches, failed_fetches;
    uint64_t read_bytes;       /* by consumers */
    uint64_t replicated_bytes; /* by followers */
    uint64_t cross_zone_bytes; /* written, read or copied by a peer that is known to be in another zone */
};

struct topic_row {
    struct uuid topic_id;
    struct topic_counts counts;
    /* For `weir cost` (load.h): the topic's recent bytes, and when the loop has first counted the topic and
     * has last served a consumer of it. The times are 0 until then. */
    struct cost_counter cost;
    int64_t first_ms, read_ms;
};

enum { API_KEYS_MAX = 160, API_ROWS_MAX = API_KEYS_MAX + FETCH_OF_METADATA, ERROR_ROWS_MAX = 256 };
struct net_counts {
    struct heap *heap;
    VECTOR(struct api_counts) apis; /* in order of appearance */
    /* By API key: the index of the API's entry in `apis`, plus one; 0 if the API has no entry. */
    uint8_t api_at[API_ROWS_MAX];
    VECTOR(struct error_counts) errors;
    struct map topics;  /* id → struct topic_row */
    uint32_t looked_at; /* cursor in `topics`, for finding deleted topics */
    /* The sums over all topics. They include deleted topics, so that they never fall. */
    struct topic_counts all_topics;
    int produces_in_progress, fetches_in_progress;
    int fetch_sessions;
    uint64_t fetch_sessions_evicted;
    uint64_t received_bytes;
    uint64_t sent_bytes;
    uint64_t zone_bytes[COST_TOTALS]; /* of requests and responses, by cost_index() */
    uint64_t connections;             /* connections made since the node's start */
};

void net_counts_init(struct net_counts *c, struct heap *heap, uint64_t seed);
void net_counts_drop(struct net_counts *c);
/* Returns the counters of an API, and adds them if the API has none yet. The pointer is valid until the next
 * call. */
struct api_counts *net_counts_api(struct net_counts *c, int16_t key, enum fetch_origin origin);
void api_counts_add(struct api_counts *a, int16_t version, const struct stopwatch *stopped,
                    int32_t throttle_ms);
void api_counts_merge(struct api_counts *to, const struct api_counts *from);
void net_counts_add_error(struct net_counts *c, int16_t key, int16_t code);
/* Returns the row of a topic, and adds the row if needed. The topic must exist or have existed, or else a
 * client could add any number of rows. `image` is the newest metadata of this loop. The pointer is valid until
 * the next call. */
struct topic_row *net_counts_topic(struct net_counts *c, const struct image *image,
                                   const struct uuid *topic_id);
/* Adds `more` to the counts of a topic, and returns the topic's row as net_counts_topic() does. */
struct topic_row *net_counts_add_to_topic(struct net_counts *c, const struct image *image,
                                          const struct uuid *topic_id, const struct topic_counts *more);
void topic_counts_merge(struct topic_counts *to, const struct topic_counts *from);
