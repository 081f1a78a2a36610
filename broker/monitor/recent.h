/* Averages and percentiles of the recent past, which some of Kafka's metrics are. weir's loops only count since
 * the start, so the monitor keeps the counts of two earlier scrapes, and subtracts the older counts. "Recent"
 * is therefore the last one or two RECENT_MS, or the time of up to two scrapes if scrapes are rarer.
 * Loop: the monitor's loop. */
#pragma once
#include "broker/monitor/numbers.h"

enum { RECENT_MS = 30000 };

/* The counts of one earlier scrape. */
struct earlier_counts {
    int64_t at_ns;
    double serving_cpu_seconds;
    int64_t metadata_end; /* -1 before the first scrape */
    VECTOR(struct earlier_times {
        int16_t key;
        enum fetch_origin origin;
        struct histogram total;
    })
    apis;
};

struct recent {
    struct heap *heap;
    struct earlier_counts older, newer;
};

struct recent_numbers {
    double idle_ratio; /* the part of the time in which the serving loops had nothing to do */
    double metadata_records_per_second;
    const struct histogram *request_times; /* in the order of numbers.apis */
};

void recent_init(struct recent *r, struct heap *heap, int64_t now_ns);
/* Returns what has happened recently up to the scrape `n`, and remembers that scrape's counts if new ones are
 * due. The result's memory is from `arena`. */
struct recent_numbers recent_update(struct recent *r, const struct numbers *n, int64_t now_ns,
                                    struct arena *arena);
/* Returns the duration in milliseconds that the part `quantile` of the histogram's durations don't exceed. The
 * durations are taken to be evenly spread within a bucket. An empty histogram gives 0. */
double recent_quantile_ms(const struct histogram *h, double quantile);
void recent_drop(struct recent *r);
