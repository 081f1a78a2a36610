/* Latency statistics as in kafka-producer-perf-test: a reporting window, and percentiles of a sample.
 * Loop: any one thread. Memory: at most LATENCY_SAMPLES numbers. */
#pragma once
#include "base/mem.h"

enum { LATENCY_SAMPLES = 500000 };

struct latency_window {
    int64_t n, bytes, sum_us, max_us, start_us;
};
struct latency {
    struct heap *heap;
    int32_t *samples_us;
    int64_t n_samples, every; /* one in `every` latencies is sampled */
    struct latency_window all, window;
};
void latency_init(struct latency *l, struct heap *h, int64_t expected, int64_t now_us);
void latency_drop(struct latency *l);
void latency_add(struct latency *l, int64_t us, int64_t bytes);
/* Prints Kafka's progress line ("N records sent, … ms max latency.") for the current window, and starts a new
 * window. */
void latency_window_print(struct latency *l, int64_t now_us, struct bytes *out);
/* Returns a percentile of the sampled latencies. Call it only after the last latency_add(). */
int64_t latency_percentile_us(struct latency *l, double part);
