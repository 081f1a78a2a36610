/* Writes the metrics of a node in Prometheus' text format, piece by piece. metrics.def lists the metrics.
 * Loop:   the monitor's loop.
 * Memory: only one piece of the text is in memory at a time. The struct numbers must outlive the struct
 *         exposition. */
#pragma once
#include "broker/monitor/cluster_health.h"
#include "broker/monitor/numbers.h"
#include "broker/monitor/own_findings.h"
#include "broker/monitor/recent.h"

struct exposition {
    const struct numbers *numbers;
    struct cluster_counts cluster;
    struct own_findings findings; /* the caller may set this after exposition_begin() */
    bool partitions;              /* the setting metrics.partitions: write metrics for each partition */
    /* The setting metrics.kafka.names. The caller may set it after exposition_begin(), together with `recent`. */
    bool has_kafka_names;
    struct recent_numbers recent;
    bool writes_kafka_names; /* weir's names are written, and the second walk over metrics.def has begun */
    int metric;              /* the row of metrics.def that comes next */
    int at;                  /* the index of the next series to write of the metric `metric` */
};
struct exposition exposition_begin(const struct numbers *n, bool partitions);
/* Appends the next metrics to `to` in Prometheus' text format: about `len` bytes, in complete lines. Returns
 * false when all metrics are written. */
bool exposition_write_next(struct exposition *e, struct bytes *to, size_t len);
