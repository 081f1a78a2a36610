/* Writes the metrics of a node in Prometheus' text format, piece by piece. metrics.def lists them.
 * Loop:   the monitor's loop.
 * Memory: a piece at a time. The numbers must outlive the exposition. */
#pragma once
#include "broker/monitor/cluster_health.h"
#include "broker/monitor/numbers.h"

struct exposition {
    const struct numbers *numbers;
    struct cluster_counts cluster;
    bool partitions; /* metrics.partitions */
    int metric;      /* the row of metrics.def that comes next */
    int at;          /* the next series of that metric */
};
struct exposition exposition_begin(const struct numbers *n, bool partitions);
/* Appends about `len` bytes of complete lines. Returns false when all metrics are written. */
bool exposition_write_next(struct exposition *e, struct bytes *to, size_t len);
