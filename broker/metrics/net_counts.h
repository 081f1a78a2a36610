/* The request metrics of one loop: numbers of requests, latencies and errors.
 * Loop:   that loop. The monitor reads by a message to it (monitor/collect.h), so these are plain numbers.
 * Memory: one row for each API, error and topic that has occurred. Rows of deleted topics are removed as new
 *         ones are added. */
#pragma once
#include "base/map.h"
#include "base/vector.h"
#include "metadata/image.h"

/* The upper bounds of a latency histogram; the last bucket has none. */
enum { LATENCY_BOUNDS = 16, LATENCY_BUCKETS = LATENCY_BOUNDS + 1 };
extern const int64_t latency_bounds_us[LATENCY_BOUNDS];

struct api_counts {
    int16_t key;
    uint64_t requests;
    uint64_t ns; /* the sum of all durations */
    uint64_t buckets[LATENCY_BUCKETS];
};

/* Responses whose first error code is `code`. If there are more than ERROR_ROWS_MAX kinds, the last row also counts the rest. */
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

enum { API_ROWS_MAX = 160, ERROR_ROWS_MAX = 256 };
struct net_counts {
    struct heap *heap;
    VECTOR(struct api_counts) apis; /* in order of appearance */
    uint8_t api_at[API_ROWS_MAX];   /* by API key: its index in `apis` plus one */
    VECTOR(struct error_counts) errors;
    struct map topics;  /* id → struct topic_reads */
    uint32_t looked_at; /* cursor in `topics`, for finding deleted topics */
    uint64_t received_bytes;
    uint64_t sent_bytes;
    uint64_t connections; /* since the start */
};

void net_counts_init(struct net_counts *c, struct heap *heap, uint64_t seed);
void net_counts_drop(struct net_counts *c);
/* Counts a request that took `ns` from arrival to response. error: the first error code in the response, or 0. */
void net_counts_add_request(struct net_counts *c, int16_t key, int16_t error, int64_t ns);
/* image: the newest metadata of this loop. */
void net_counts_add_read(struct net_counts *c, const struct image *image, const struct uuid *topic_id,
                         size_t bytes, bool follower);
