/* Converts metadata records to Kafka record batches and back. Batches of a snapshot are compressed, those of the
 * log aren't.
 * Loop: any. Memory: encoding appends to `out`; decoding allocates in the arena. */
#pragma once
#include "base/compression/codec.h"
#include "metadata/record.h"

/* Kafka's control record types that the metadata log has. */
enum control_type {
    CONTROL_LEADER_CHANGE = 2,
    CONTROL_SNAPSHOT_HEADER,
    CONTROL_SNAPSHOT_FOOTER,
    CONTROL_KRAFT_VERSION,
    CONTROL_KRAFT_VOTERS
};

struct batch_place {
    int64_t base_offset;
    int32_t epoch;
    int64_t now_ms;
};

/* values: encoded records, one after the other; ends[i] is where the i-th ends. */
void batches_write_data(const struct batch_place *at, struct slice values, const size_t *ends, int n,
                        struct arena *a, struct bytes *out);
/* The same, compressed with zstd, unless the batch would then be shorter than one of its records: Kafka refuses such a batch. */
void batches_write_data_packed(const struct batch_place *at, struct slice values, const size_t *ends, int n,
                               struct codec_cache *codecs, struct arena *a, struct bytes *out);
struct control_record {
    enum control_type type;
    struct slice value; /* the message, whose first field is its version */
};
/* Encodes version 0 of a message as a control record. The value has no frame, because the message's first field is its version. */
struct control_record control_record_of(enum control_type type, const struct proto_type *t, const void *msg,
                                        struct arena *a);
void batches_write_control(const struct batch_place *at, const struct control_record *v, int n,
                           struct arena *a, struct bytes *out);

/* A decoded batch whose CRC has been checked. */
struct batch_content {
    int64_t base_offset;
    int64_t last_offset;
    int32_t epoch;
    int64_t append_ms;
    bool is_control;
    const struct meta_record *records; /* if it isn't a control batch */
    const struct control_record *control;
    int n;
};
/* The memory limit for the decoded records of one batch. Our batches have about 1 MiB. Kafka's have up to 8 MiB of small records, which
 * take ten times as much when they are decoded. */
enum { BATCHES_MEMORY_MAX = 128 << 20 };
/* E_TRUNCATED: `in` doesn't hold a whole batch. E_NOMEM: BATCHES_MEMORY_MAX. E_CORRUPT_MESSAGE, E_MALFORMED, E_UNSUPPORTED_VERSION. */
enum err batches_read(struct slice in, struct arena *a, struct batch_content *out, size_t *used);
/* Like batches_read(), but the batch may be compressed. A small batch can expand to a huge one, so it may
 * have at most BATCHES_PACKED_MAX records. */
enum { BATCHES_PACKED_MAX = 10000 };
enum err batches_read_packed(struct slice in, struct codec_cache *codecs, struct arena *a,
                             struct batch_content *out, size_t *used);
