/* Turns the payload of a PushTelemetry request into samples for Prometheus. Pure; the work may take long.
 *
 *     org.apache.kafka.producer.record.send.total, a monotonic sum  ──►  kafka_client_producer_record_send_total
 *
 * Memory: the samples are from the arena, and take at most about SAMPLES_BYTES_MAX. Decoding takes a multiple of `bytes_max`
 *         during the call.
 * Always: whatever the bytes are,
 *  1. a sample's name is valid, and begins with kafka_client_. So it is none of weir's or Prometheus' own.
 *  2. The name ends with _total if and only if the sample is a counter. So clients can't disagree about a type.
 *  3. Its labels are valid, distinct, sorted and not empty. So two samples are the same series only if their texts are equal.
 *  4. No label has a name that identifies a client (telemetry.h), or that has a meaning for Prometheus.
 *  5. Its value is finite, and a counter's isn't negative. */
#pragma once
#include "base/compression/codec.h"
#include "base/containers/vector.h"

enum {
    POINTS_MAX = 10000, /* in one payload */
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
    struct slice labels; /* each with a comma before it: ,node_id="1",topic="a" */
    double value;
    bool is_counter;
    bool is_delta; /* the value is added to the previous one */
};

struct samples {
    VECTOR(struct sample);
    uint64_t dropped; /* points beyond a limit, of an unknown type, or not requested */
};

struct payload {
    struct slice bytes;
    enum codec codec;
    size_t bytes_max; /* after decompression */
    struct prefixes requested;
};

/* E_TELEMETRY_TOO_LARGE: it decompresses to more than bytes_max. E_INVALID_RECORD: it is malformed, or needs too much memory. */
enum err payload_decode(const struct payload *p, struct codec_cache *codecs, struct arena *a,
                        struct samples *out);
