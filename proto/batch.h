/* Reads, validates and builds Kafka's record batches, in message format 2 (KIP-98). A batch has this layout:
 *
 *       offset size
 *            0    8  base offset             not covered by the CRC, because the log assigns it
 *            8    4  length                  of the bytes after this field
 *           12    4  partition leader epoch  not covered by the CRC, because the log assigns it
 *           16    1  magic                   2
 *           17    4  CRC32C                  of everything from the attributes on
 *           21    2  attributes              bits: codec 0-2, timestamp type 3, transactional 4, control 5,
 *                                            delete horizon 6
 *           23    4  last offset delta
 *           27    8  base timestamp          or the delete horizon, if that bit is set. The records'
 *                                            timestamp deltas count from this field
 *           35    8  max timestamp
 *           43    8  producer id
 *           51    2  producer epoch
 *           53    4  base sequence
 *           57    4  count of records
 *           61       the records, compressed as a whole. Each record has:
 *                    varint length, 1 byte attributes, varlong timestamp delta, varint offset delta,
 *                    varint key length (-1 for null), key, varint value length, value,
 *                    varint count of headers,
 *                    and for each header: varint key length, key, varint value length, value
 *
 * Loop:   any, but a codec_cache belongs to one thread.
 * Memory: a struct batch_view or struct record points into the bytes from which it was read. A record of a
 *         compressed batch is valid only until the next record is read.
 * Always: no input causes an out-of-bounds read, and no length field alone causes an allocation. */
#pragma once
#include "base/compression/codec.h"
#include "proto/schema_id.h"

enum {
    BATCH_HEAD = 61,   /* bytes of the batch's header, which precedes the records */
    BATCH_PREFIX = 12, /* bytes of the base offset and the length, which the length field doesn't count */
    BATCH_CRC_FROM = 21,
    BATCH_FAULTS_MAX = 16 /* the most rejected records that a Produce response lists for one batch */
};
/* The positions of the header's fields. The base offset is at 0. */
enum {
    BATCH_LENGTH_AT = 8,
    BATCH_LEADER_EPOCH_AT = 12,
    BATCH_MAGIC_AT = 16,
    BATCH_CRC_AT = 17,
    BATCH_ATTRIBUTES_AT = 21,
    BATCH_LAST_OFFSET_DELTA_AT = 23,
    BATCH_BASE_TIMESTAMP_AT = 27,
    BATCH_MAX_TIMESTAMP_AT = 35,
    BATCH_PRODUCER_ID_AT = 43,
    BATCH_PRODUCER_EPOCH_AT = 51,
    BATCH_BASE_SEQUENCE_AT = 53,
    BATCH_COUNT_AT = 57,
};
/* The bits of the attributes. */
enum {
    BATCH_CODEC = 7,
    BATCH_APPEND_TIME = 8,
    BATCH_TRANSACTIONAL = 16,
    BATCH_CONTROL = 32,
    BATCH_DELETE_HORIZON = 64
};

struct batch_view {
    uint8_t *p; /* the batch's first byte */
    size_t len; /* the batch's total size in bytes, including the base offset and the length field */
    int64_t base_offset;
    int64_t last_offset;
    int64_t base_timestamp;
    int64_t max_timestamp;
    int64_t producer_id; /* -1 if the producer isn't idempotent */
    int32_t leader_epoch;
    int32_t base_sequence;
    int32_t last_offset_delta;
    int32_t count;
    uint32_t crc;
    uint16_t attributes;
    int16_t producer_epoch;
};

static inline enum codec batch_codec(const struct batch_view *v)
{
    return (enum codec)(v->attributes & BATCH_CODEC);
}

/* Parses only the header of a batch into `v`. `bytes` may end after the header, so v->len may exceed
 * bytes.len. Errors:
 *   E_TRUNCATED                       `bytes` is shorter than BATCH_HEAD
 *   E_CORRUPT_MESSAGE                 the length, the count or the last offset delta is impossible
 *   E_UNSUPPORTED_FOR_MESSAGE_FORMAT  the magic is 0 or 1 */
enum err batch_head(struct slice bytes, struct batch_view *v);
/* Parses a batch's header like batch_head(), but returns E_TRUNCATED unless `bytes` has the whole batch. More
 * data may follow the batch. */
enum err batch_view(struct slice bytes, struct batch_view *v);
/* Parses the first batch of *rest into `v`, and advances *rest past that batch. Returns E_EOF if *rest was
 * empty. */
enum err batch_next(struct slice *rest, struct batch_view *v);
/* Returns `records` without the last batch if that batch is incomplete. */
struct slice batches_trim_partial(struct slice records);
bool batch_crc_ok(const struct batch_view *v);

/* These setters update both the batch's bytes and the view. The CRC doesn't cover the base offset or the
 * leader epoch, so their setters leave the CRC alone. The other setters recompute the CRC. */
void batch_base_offset_set(struct batch_view *v, int64_t base_offset);
void batch_leader_epoch_set(struct batch_view *v, int32_t epoch);
void batch_producer_id_set(struct batch_view *v, int64_t id);
void batch_base_sequence_set(struct batch_view *v, int32_t sequence);
void batch_append_time_set(struct batch_view *v, int64_t now_ms);
void batch_max_timestamp_set(struct batch_view *v, int64_t max_timestamp);

/* ---- records ---- */
struct record {
    int64_t offset;
    int64_t timestamp; /* if the batch has LogAppendTime, this is the batch's timestamp */
    struct slice key;  /* key.p is NULL for a null key */
    struct slice value;
    struct slice headers; /* the record's headers as they are encoded, without the leading count */
    int32_t headers_n;
    int32_t offset_delta;
    size_t size; /* the record's encoded size in bytes, including its length field */
};
struct record_iter {
    struct batch_view batch;
    struct slice rest;           /* the unread bytes of the current piece of decompressed data */
    struct codec_stream *stream; /* NULL if the batch isn't compressed */
    /* A buffer for joining a record that spans several pieces of decompressed data. */
    struct bytes joined;
    size_t record_max;
    int32_t left;
};
/* Begins to iterate over the records of the batch `v`. If the batch is compressed, reading a record larger
 * than `record_max` bytes fails with E_NOMEM. So a small batch can't cause an allocation of gigabytes. */
void record_iter_open(struct record_iter *it, struct heap *h, struct codec_cache *cache,
                      const struct batch_view *v, size_t record_max);
/* Reads the batch's next record. Returns E_EOF after the last record. The errors are E_INVALID_RECORD,
 * E_CORRUPT_MESSAGE, and E_TOO_SLOW if decompressing would block the event loop for too long (see
 * codec_short_begin()). */
enum err record_next(struct record_iter *it, struct record *r);
void record_iter_close(struct record_iter *it);
/* Parses the first record header in *rest, and advances *rest past it. Returns false if no header is left. If
 * the bytes are malformed, returns false and sets *bad. */
bool record_header_next(struct slice *rest, struct slice *key, struct slice *value, bool *bad);

/* ---- validating a client's batch before the append ---- */
enum record_field { RECORD_KEY, RECORD_VALUE, RECORD_FIELDS };
/* The schemas that a topic allows for its keys or for its values. Each key or value that isn't null must
 * refer to one of these schemas, by id or by GUID (schema_id.h). */
struct schema_ids {
    const char *subject;
    const int32_t *v; /* the allowed schema ids, in ascending order */
    int32_t n;
    const struct uuid *guids; /* the allowed GUIDs in ascending order, or NULL if they aren't known */
};
struct batch_rules {
    int16_t produce_version;
    bool compacted; /* the topic is compacted, so each record needs a key */
    /* True for an internal topic, such as __consumer_offsets. Such a topic has a lower limit on a batch's
     * decompressed size, because a coordinator loads a whole batch without a pause. */
    bool internal;
    bool append_time; /* the topic has message.timestamp.type=LogAppendTime */
    bool recompress;  /* the topic's compression.type isn't `producer` */
    enum codec codec; /* the topic's codec, if `recompress` is set */
    int32_t max_message_bytes;
    /* The largest size of one decompressed record of a compressed batch (max.decompressed.message.bytes). 0
     * for no limit. */
    int32_t max_record_bytes;
    int64_t before_max_ms;
    int64_t after_max_ms;
    int64_t now_ms;
    /* The allowed schemas for the keys and for the values. NULL if that field isn't validated. */
    const struct schema_ids *schemas[RECORD_FIELDS];
};
struct batch_fault {
    int32_t index; /* the position of the rejected record in its batch */
    enum {
        FAULT_KEY,
        FAULT_TIMESTAMP,
        FAULT_TIMESTAMP_TYPE,
        FAULT_OFFSET,
        FAULT_KEY_SCHEMA,
        FAULT_VALUE_SCHEMA
    } what;
    int64_t value; /* the record's invalid timestamp or invalid offset delta */
    struct schema_id schema;
};
struct batch_checked {
    struct batch_view batch;
    /* The error message for the Produce response. NULL if the error code needs no message. */
    const char *why;
    int64_t max_timestamp;
    /* True if the batch must be compressed anew: the topic requires another codec, or not every client could
     * read the batch's compressed data. */
    bool recompress;
    /* How many records were rejected. `faults` describes only the first BATCH_FAULTS_MAX. */
    int32_t faults_n;
    struct batch_fault faults[BATCH_FAULTS_MAX];
};
/* Validates a producer's batch and all its records, and prepares the batch for log_append(): corrects a wrong
 * max timestamp, sets LogAppendTime, and updates the CRC. `bytes` must have exactly one batch. Returns:
 * - E_OK: the batch is valid, and *out describes it.
 * - E_INVALID_RECORD: `bytes` isn't exactly one batch; the batch has an old magic, is a control batch, or has
 *   counts that disagree; a record lacks a required key, or has a wrong offset delta or schema id (see
 *   out->faults); or a record is larger than max_record_bytes.
 * - E_CORRUPT_MESSAGE: the length, the magic or the CRC is wrong, or gzip data can't be decompressed.
 * - E_UNKNOWN_SERVER_ERROR: the codec doesn't exist, or the data of a codec other than gzip can't be
 *   decompressed.
 * - E_MESSAGE_TOO_LARGE: the batch is larger than max_message_bytes. Or it decompresses to more than 32 MiB
 *   plus twice its size, to more than 128 MiB, or for an internal topic to more than 1 MiB.
 * - E_TOO_SLOW: validating exceeds the limits of codec_short_begin(). The batch is unchanged.
 * - E_INVALID_TIMESTAMP: a timestamp is outside the topic's limits (see out->faults).
 * - E_UNSUPPORTED_COMPRESSION_TYPE: the batch uses zstd, but the Produce version is below 7. */
enum err batch_check(const struct batch_rules *rules, struct codec_cache *cache, struct slice bytes,
                     struct batch_checked *out);
/* Appends the error message for one rejected record to `out`. */
void batch_fault_text(const struct batch_rules *rules, const struct batch_fault *f, struct bytes *out);

/* ---- building ---- */
struct batch_header {
    struct slice key, value;
};
struct batch_record {
    int64_t timestamp;
    struct slice key, value;
    const struct batch_header *headers;
    int32_t headers_n;
    int32_t offset_delta; /* used only if batch_spec.sparse is set */
};
struct batch_spec {
    int64_t base_offset;
    int64_t producer_id; /* batch_spec_init() sets this to -1, for no producer id */
    int32_t leader_epoch;
    int32_t base_sequence;
    int32_t last_offset_delta; /* used only if `sparse` is set */
    int16_t producer_epoch;
    /* Any of BATCH_APPEND_TIME, BATCH_TRANSACTIONAL and BATCH_CONTROL. The codec's bits are taken from the
     * field `codec`. */
    uint16_t attributes;
    /* If true, the records keep their given offset deltas, which may have gaps, as after compaction.
     * Otherwise the records get consecutive offsets. */
    bool sparse;
    enum codec codec;
    int level;              /* the compression level, or INT_MIN for the codec's default */
    int64_t max_timestamp;  /* used only with BATCH_APPEND_TIME, or if the batch has no records */
    int64_t delete_horizon; /* -1 if the batch has no delete horizon */
    const struct batch_record *v;
    int32_t n;
};
void batch_spec_init(struct batch_spec *s);
/* Initializes `s` for rebuilding the batch `v` with some of its records, as compaction does. Copies the
 * header's fields except the codec and the delete horizon, and sets `sparse`, so that the records keep their
 * offsets. */
void batch_spec_init_from(struct batch_spec *s, const struct batch_view *v);
/* Builds the batch that `s` describes, and appends it to `out`. `cache` may be NULL if the codec is
 * CODEC_NONE. */
void batch_build(struct codec_cache *cache, const struct batch_spec *s, struct bytes *out);

/* Builds a batch by copying records from another batch, one record at a time. The builder allocates memory
 * only for the records' bytes, and not for each record or header. The batch_spec must have `sparse` set, and
 * must have no records of its own. The spec must stay valid until the builder is closed or canceled. */
struct batch_builder {
    const struct batch_spec *spec;
    struct bytes *out;
    size_t at;          /* where the batch begins in `out` */
    struct bytes plain; /* the records before they are compressed */
    int64_t base_timestamp;
    int64_t max_timestamp;
    int32_t count;
};
void batch_builder_open(struct batch_builder *b, const struct batch_spec *s, struct bytes *out);
void batch_builder_copy(struct batch_builder *b, const struct record *r);
void batch_builder_close(struct batch_builder *b, struct codec_cache *cache);
/* Abandons the batch, and restores `out` to what it was before batch_builder_open(). */
void batch_builder_cancel(struct batch_builder *b);
