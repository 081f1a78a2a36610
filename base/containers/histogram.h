/* A histogram of durations, for metrics. It is a plain value, and all zeros is the empty one. */
#pragma once
#include <stdint.h>

/* The upper bounds of the buckets, from 100 us to 10 s. The last one is INT64_MAX. */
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

void histogram_merge(struct histogram *to, const struct histogram *from);
