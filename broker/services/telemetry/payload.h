/* Turns the OpenTelemetry payload of a PushTelemetry request (KIP-714) into samples for Prometheus. The code
 * does no I/O, but may take long.
 *
 *       org.apache.kafka.producer.record.send.total, a monotonic sum  ──►  kafka_client_producer_record_send_total
 *
 * Memory: the samples are from the arena, and take at most about SAMPLES_BYTES_MAX. Decoding takes a multiple
 *         of `bytes_max` during the call.
 * Always: whatever bytes the client has sent,
 * 1. A sample's name is valid, and begins with kafka_client_. So the name can't be one of weir's or
 *    Prometheus' own.
 * 2. The name ends with _total if and only if the sample is a counter. So clients can't disagree about a
 *    metric's type.
 * 3. A sample's labels are valid, distinct, sorted and not empty. So two samples are the same series only if
 *    their texts are equal.
 * 4. No label has one of the names by which the broker identifies a client (telemetry.h), or a name that has
 *    a meaning for Prometheus.
 * 5. A sample's value is finite, and a counter's value isn't negative. */
#pragma once
#include "base/compression/codec.h"
#include "base/containers/vector.h"

enum {
    POINTS_MAX = 10000, /* data points in one payload */
    SAMPLES_BYTES_MAX = 4 << 20,
    SAMPLE_LABELS_MAX = 16,
    SAMPLE_TEXT_MAX = 255 /* bytes of a metric's name, an attribute's key, or its value */
};

/* The prefixes of the names of the metrics that a client should push. "*" stands for all. */
struct prefixes {
    VECTOR(struct slice);
};

struct sample {
    struct slice name;
    struct slice labels; /* as text, each label with a comma before it: ,node_id="1",topic="a" */
    double value;
    bool is_counter;
    bool is_delta; /* the value is to be added to the series' previous value */
};

struct samples {
    VECTOR(struct sample);
    uint64_t dropped; /* data points that were beyond a limit, of an unknown type, or not requested */
};

struct payload {
    struct slice bytes;
    enum codec codec;
    size_t bytes_max; /* the limit on the size after decompression */
    struct prefixes requested;
};

/* Decompresses and decodes a client's pushed metrics into `out`. Returns E_TELEMETRY_TOO_LARGE if the payload
 * decompresses to more than p->bytes_max. Returns E_INVALID_RECORD if the payload is malformed, or needs too
 * much memory. */
enum err payload_decode(const struct payload *p, struct codec_cache *codecs, struct arena *a,
                        struct samples *out);
