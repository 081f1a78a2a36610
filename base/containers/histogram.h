/* A histogram of durations, for metrics. The struct owns no memory and may be copied. A zeroed struct is an
 * empty histogram. */
#pragma once
#include <stdint.h>

/* histogram_bounds_ns has the upper bound of each bucket, from 100 microseconds to 10 seconds. One last
 * bucket, with the bound INT64_MAX, takes all longer durations. */
enum { HISTOGRAM_BUCKETS = 17 };
extern const int64_t histogram_bounds_ns[HISTOGRAM_BUCKETS];

struct histogram {
    uint64_t sum_ns;
    uint64_t buckets[HISTOGRAM_BUCKETS];
};

static inline void histogram_add(struct histogram *h, int64_t ns)
{
    int i = 0;

    while (ns > histogram_bounds_ns[i])
        i++;
    h->buckets[i]++;
    h->sum_ns += (uint64_t)ns;
}

uint64_t histogram_count(const struct histogram *h);
void histogram_merge(struct histogram *to, const struct histogram *from);
