/* The request metrics of one event loop: numbers of requests, latencies and errors.
 * Loop:   only that loop uses its metrics. The monitor reads them by sending a message to the loop
 *         (monitor/collect.h), so they need no atomics.
 * Memory: one row for each API, error and topic that has occurred. Rows of deleted topics are removed as new
 *         rows are added. */
#pragma once
#include "base/containers/histogram.h"
#include "base/containers/map.h"
#include "base/containers/vector.h"
#include "broker/request/stopwatch.h"
#include "metadata/image.h"

/* Fetch is counted for each kind of reader, as if these were different APIs. */
enum fetch_origin { NO_FETCH, FETCH_OF_CONSUMER, FETCH_OF_FOLLOWER, FETCH_OF_METADATA };

struct api_counts {
    int16_t key;
    enum fetch_origin origin;
    uint64_t requests;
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

/* Bytes of records that were read from a topic. */
struct topic_reads {
    struct uuid topic_id;
    uint64_t by_consumers;
    uint64_t by_followers;
};

enum { API_KEYS_MAX = 160, API_ROWS_MAX = API_KEYS_MAX + FETCH_OF_METADATA, ERROR_ROWS_MAX = 256 };
struct net_counts {
    struct heap *heap;
    VECTOR(struct api_counts) apis; /* in order of appearance */
    /* By API key: the index of the API's entry in `apis`, plus one; 0 if the API has no entry. */
    uint8_t api_at[API_ROWS_MAX];
    VECTOR(struct error_counts) errors;
    struct map topics;  /* id → struct topic_reads */
    uint32_t looked_at; /* cursor in `topics`, for finding deleted topics */
    uint64_t received_bytes;
    uint64_t sent_bytes;
    uint64_t connections; /* connections made since the node's start */
};

void net_counts_init(struct net_counts *c, struct heap *heap, uint64_t seed);
void net_counts_drop(struct net_counts *c);
/* Returns the counters of an API, and adds them if the API has none yet. The pointer is valid until the next
 * call. */
struct api_counts *net_counts_api(struct net_counts *c, int16_t key, enum fetch_origin origin);
void api_counts_add(struct api_counts *a, const struct stopwatch *stopped, int32_t throttle_ms);
void api_counts_merge(struct api_counts *to, const struct api_counts *from);
void net_counts_add_error(struct net_counts *c, int16_t key, int16_t code);
/* Counts bytes that a consumer or a follower has read from a topic. `image` is the newest metadata of this
 * loop. */
void net_counts_add_read(struct net_counts *c, const struct image *image, const struct uuid *topic_id,
                         size_t bytes, bool follower);
