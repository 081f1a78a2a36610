/* Measures, for the balancer, how many bytes a replica receives in a second, and how much its log grows.
 *
 * Most topics are busier at some hours than at others. The balancer must not follow those peaks, so the meter
 * averages over a window of exactly one day (balancer.window.ms). The meter takes a sample six times in a
 * window, and compares the newest sample with the oldest. The functions are pure.
 *
 * Memory: none beyond the struct. After a restart, the measurement begins anew.
 * Always: if the traffic repeats itself in each window, a full window gives the same result at any time of
 *         the day. */
#pragma once
#include <stdint.h>

enum { TRAFFIC_STEPS = 6 };

struct traffic_meter {
    int64_t received; /* the total bytes received; the meter's owner adds to this field */
    int64_t window_ms;
    int64_t began_ms;
    int64_t sampled_ms; /* when the newest sample was due */
    int n;              /* the number of samples in `v`; 0 until the measurement has begun */
    struct traffic_sample {
        int64_t received, size;
    } v[TRAFFIC_STEPS + 1]; /* the oldest first */
};

struct traffic {
    int64_t bytes_per_s;
    /* The bytes by which the log grows in a whole window; may be negative. 0 during the first sixth of a
     * window. */
    int64_t growth;
    int32_t measured; /* how long the meter has run, in thousandths of a window; at most 2000 */
};

/* Records the samples of the received bytes and of the log's size that are due by `now_ms`. `size` is the
 * log's current size. Call it before each change of m->received, and before traffic_meter_read(). The first
 * call begins the measurement, and a call with another `window_ms` begins it anew. */
void traffic_meter_advance(struct traffic_meter *m, int64_t now_ms, int64_t window_ms, int64_t size);
struct traffic traffic_meter_read(const struct traffic_meter *m, int64_t now_ms);
