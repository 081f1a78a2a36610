/* Measures how many bytes a replica receives in a second, and how much its log grows, for the balancer.
 *
 * Most topics are busier at some hours than at others. The balancer must not follow those peaks, so the meter averages over a *window* of
 * exactly one day (balancer.window.ms). It takes a sample six times in a window, and compares the newest sample with the oldest. Pure.
 *
 * Memory: none beyond the struct. A restart begins a new measurement.
 * Always: if the traffic repeats itself with the window's period, a full window gives the same result at any time. */
#pragma once
#include <stdbool.h>
#include <stdint.h>

enum { TRAFFIC_STEPS = 6 };

struct traffic_meter {
    int64_t received; /* bytes in all; the owner adds to it */
    int64_t window_ms;
    int64_t began_ms;
    int64_t sampled_ms; /* when the newest sample was due */
    int n;              /* 0: the measurement hasn't begun */
    struct traffic_sample {
        int64_t received, size;
    } v[TRAFFIC_STEPS + 1]; /* the oldest first */
};

struct traffic {
    int64_t bytes_per_s;
    int64_t growth;   /* of the log in a whole window; may be negative. 0 for the first sixth of a window */
    int32_t measured; /* for how long the meter has run, in thousandths of a window; at most two windows */
};

/* Call it before each change of `received`, and before traffic_meter_read(). The first call begins the measurement, and so does a call
 * with another window. size: of the log. */
void traffic_meter_advance(struct traffic_meter *m, int64_t now_ms, int64_t window_ms, int64_t size);
struct traffic traffic_meter_read(const struct traffic_meter *m, int64_t now_ms);
