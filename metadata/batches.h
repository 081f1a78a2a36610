/* Converts metadata records to Kafka record batches and back. The batches of a snapshot are compressed, and
 * the batches of the metadata log aren't.
 * Loop:   any.
 * Memory: encoding appends to `out`; decoding allocates in the arena. */
#pragma once
#include "base/compression/codec.h"
#include "metadata/record.h"

/* The types of Kafka's control records that occur in the metadata log and its snapshots. */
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

/* Appends one batch of `n` metadata records to `out`. `values` has the encoded records, one after the other,
 * and ends[i] is the position in `values` at which record i ends. */
void batches_write_data(const struct batch_place *at, struct slice values, const size_t *ends, int n,
                        struct arena *a, struct bytes *out);
/* Like batches_write_data(), but compresses the batch with zstd. The batch stays uncompressed if it would
 * become shorter than one of its own records, because Kafka refuses such a batch. */
void batches_write_data_packed(const struct batch_place *at, struct slice values, const size_t *ends, int n,
                               struct codec_cache *codecs, struct arena *a, struct bytes *out);
struct control_record {
    enum control_type type;
    struct slice value; /* the encoded message, whose first field is its version */
};
/* Encodes version 0 of a message as a control record. Unlike a metadata record, the value has no prefix with
 * a type and a version, because the message's first field is its version. */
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
    const struct meta_record *records; /* the `n` metadata records, unless is_control is set */
    const struct control_record *control;
    int n;
};
/* The memory limit for the decoded records of one batch. weir's batches have about 1 MiB. Kafka's batches
 * have up to 8 MiB of small records, which take ten times as much memory when they are decoded. */
enum { BATCHES_MEMORY_MAX = 128 << 20 };
/* Decodes the first batch of `in`, and sets *used to that batch's length. Returns E_TRUNCATED if `in` doesn't
 * hold a whole batch, and E_NOMEM if the records need more than BATCHES_MEMORY_MAX. An invalid batch gives
 * E_CORRUPT_MESSAGE, E_MALFORMED or E_UNSUPPORTED_VERSION. */
enum err batches_read(struct slice in, struct arena *a, struct batch_content *out, size_t *used);
/* batches_read_packed() is like batches_read(), but also accepts a compressed batch. A small compressed batch
 * can expand to a huge one, so the batch may have at most BATCHES_PACKED_MAX records. */
enum { BATCHES_PACKED_MAX = 10000 };
enum err batches_read_packed(struct slice in, struct codec_cache *codecs, struct arena *a,
                             struct batch_content *out, size_t *used);
