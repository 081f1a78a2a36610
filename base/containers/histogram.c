#include "base/containers/histogram.h"
#include "base/time.h"

const int64_t histogram_bounds_ns[HISTOGRAM_BUCKETS] = {
    100 * NS_PER_US, 250 * NS_PER_US,  500 * NS_PER_US, NS_PER_MS,       2500 * NS_PER_US, 5 * NS_PER_MS,
    10 * NS_PER_MS,  25 * NS_PER_MS,   50 * NS_PER_MS,  100 * NS_PER_MS, 250 * NS_PER_MS,  500 * NS_PER_MS,
    NS_PER_S,        2500 * NS_PER_MS, 5 * NS_PER_S,    10 * NS_PER_S,   INT64_MAX};

uint64_t histogram_count(const struct histogram *h)
{
    uint64_t count = 0;

    for (int i = 0; i < HISTOGRAM_BUCKETS; i++)
        count += h->buckets[i];
    return count;
}

void histogram_merge(struct histogram *to, const struct histogram *from)
{
    to->sum_ns += from->sum_ns;
    for (int i = 0; i < HISTOGRAM_BUCKETS; i++)
        to->buckets[i] += from->buckets[i];
}
