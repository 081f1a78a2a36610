/* Kafka's record batch, format 2.
 *
 *     offset size
 *          0    8  base offset             outside the CRC: the log assigns it
 *          8    4  length                  of what follows this field
 *         12    4  partition leader epoch  outside the CRC: the log assigns it
 *         16    1  magic                   2
 *         17    4  CRC32C                  of everything from the attributes on
 *         21    2  attributes              bits: codec 0-2, timestamp type 3, transactional 4, control 5,
 *                                          delete horizon 6
 *         23    4  last offset delta
 *         27    8  base timestamp          or the delete horizon, if that bit is set: deltas count from it
 *         35    8  max timestamp
 *         43    8  producer id
 *         51    2  producer epoch
 *         53    4  base sequence
 *         57    4  count of records
 *         61       the records, compressed as a whole:
 *                  varint length, 1 byte attributes, varlong timestamp delta, varint offset delta,
 *                  varint key length (-1: null), key, varint value length, value, varint count of headers,
 *                  each: varint key length, key, varint value length, value
 *
 * Loop:   any; a codec cache belongs to one thread.
 * Memory: views and records point into the bytes they were read from; a record of a compressed batch lives
 *         until the next one is read.
 * Always: no input causes an out-of-bounds read, and no length field alone causes an allocation. */
#pragma once
#include "base/compression/codec.h"
#include "proto/schema_id.h"

enum {
    BATCH_HEAD = 61,   /* bytes before the records */
    BATCH_PREFIX = 12, /* bytes that the length field doesn't count */
    BATCH_MAGIC_AT = 16,
    BATCH_CRC_FROM = 21,
    BATCH_FAULTS_MAX = 16 /* record errors listed in a response */
};
enum {
    BATCH_CODEC = 7,
    BATCH_APPEND_TIME = 8,
    BATCH_TRANSACTIONAL = 16,
    BATCH_CONTROL = 32,
    BATCH_DELETE_HORIZON = 64
};

struct batch_view {
    uint8_t *p; /* the batch's first byte */
    size_t len; /* total size, including the prefix */
    int64_t base_offset;
    int64_t last_offset;
    int64_t base_timestamp;
    int64_t max_timestamp;
    int64_t producer_id; /* -1: none */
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

/* Parses only the header. `bytes` may end after it, so v->len may exceed bytes.len.
 * E_TRUNCATED                       fewer than BATCH_HEAD bytes
 * E_CORRUPT_MESSAGE                 an impossible length, count or offset delta
 * E_UNSUPPORTED_FOR_MESSAGE_FORMAT  magic 0 or 1 */
enum err batch_head(struct slice bytes, struct batch_view *v);
/* Like batch_head(), but returns E_TRUNCATED unless `bytes` has the whole batch. More data may follow it. */
enum err batch_view(struct slice bytes, struct batch_view *v);
/* Takes the next batch off the front of `rest`. E_EOF: `rest` was empty. */
enum err batch_next(struct slice *rest, struct batch_view *v);
/* Returns `records` without the last batch if that batch is incomplete. */
struct slice batches_trim_partial(struct slice records);
bool batch_crc_ok(const struct batch_view *v);

/* These setters update both the bytes and the view. The first two don't affect the CRC; the others recompute it. */
void batch_base_offset_set(struct batch_view *v, int64_t base_offset);
void batch_leader_epoch_set(struct batch_view *v, int32_t epoch);
void batch_producer_id_set(struct batch_view *v, int64_t id);
void batch_base_sequence_set(struct batch_view *v, int32_t sequence);
void batch_append_time_set(struct batch_view *v, int64_t now_ms);
void batch_max_timestamp_set(struct batch_view *v, int64_t max_timestamp);

/* ---- records ---- */
struct record {
    int64_t offset;
    int64_t timestamp; /* with LogAppendTime, the batch's timestamp */
    struct slice key;  /* p == NULL: null */
    struct slice value;
    struct slice headers; /* as encoded, without their count */
    int32_t headers_n;
    int32_t offset_delta;
    size_t size; /* as encoded, length field included */
};
struct record_iter {
    struct batch_view batch;
    struct slice rest;           /* unread bytes of the current decompressed piece */
    struct codec_stream *stream; /* NULL: not compressed */
    struct bytes joined;         /* a record that continues in the next piece */
    size_t record_max;
    int32_t left;
};
/* A compressed record larger than record_max gives E_NOMEM, so that a small batch can't cause an allocation of gigabytes. */
void record_iter_open(struct record_iter *it, struct heap *h, struct codec_cache *cache,
                      const struct batch_view *v, size_t record_max);
/* Reads the next record. Returns E_EOF at the end. Errors: E_INVALID_RECORD, E_CORRUPT_MESSAGE, E_TOO_SLOW (codec.h). */
enum err record_next(struct record_iter *it, struct record *r);
void record_iter_close(struct record_iter *it);
/* Takes the next record header from `rest`. Returns false at the end, or with *bad set if the bytes are malformed. */
bool record_header_next(struct slice *rest, struct slice *key, struct slice *value, bool *bad);

/* ---- validating a client's batch before the append ---- */
enum record_field { RECORD_KEY, RECORD_VALUE, RECORD_FIELDS };
/* The schemas that a key or a value may have. Unless it is null, its record must name one of these (schema_id.h). */
struct schema_ids {
    const char *subject;
    const int32_t *v; /* ascending */
    int32_t n;
    const struct uuid *guids; /* ascending too; NULL: they aren't known */
};
struct batch_rules {
    int16_t produce_version;
    bool compacted;   /* records need keys */
    bool internal;    /* an internal topic: a coordinator loads a whole batch in one step */
    bool append_time; /* message.timestamp.type=LogAppendTime */
    bool recompress;  /* compression.type isn't `producer` */
    enum codec codec; /* the topic's codec, if `recompress` is set */
    int32_t max_message_bytes;
    int32_t max_record_bytes; /* max.decompressed.message.bytes, for records of compressed batches; 0: any */
    int64_t before_max_ms;
    int64_t after_max_ms;
    int64_t now_ms;
    const struct schema_ids *schemas[RECORD_FIELDS]; /* NULL: any bytes will do */
};
struct batch_fault {
    int32_t index; /* of the record in its batch */
    enum {
        FAULT_KEY,
        FAULT_TIMESTAMP,
        FAULT_TIMESTAMP_TYPE,
        FAULT_OFFSET,
        FAULT_KEY_SCHEMA,
        FAULT_VALUE_SCHEMA
    } what;
    int64_t value; /* the timestamp, or the offset delta */
    struct schema_id schema;
};
struct batch_checked {
    struct batch_view batch;
    const char *why; /* the response's error message; NULL if the error code is enough */
    int64_t max_timestamp;
    bool recompress;  /* the topic requires another codec, or not every client could read it */
    int32_t faults_n; /* total count; the first BATCH_FAULTS_MAX are in `faults` */
    struct batch_fault faults[BATCH_FAULTS_MAX];
};
/* Validates the single batch in `bytes` and all its records, and prepares it for log_append(): corrects a wrong max
 * timestamp, sets LogAppendTime, and updates the CRC.
 * E_OK                            *out describes it
 * E_INVALID_RECORD                not exactly one batch, an old magic, a control batch, counts that disagree, a
 *                                 record without a key where one is needed, a wrong offset delta or schema id
 *                                 (out->faults), a record larger than max_record_bytes
 * E_CORRUPT_MESSAGE               length, magic or CRC are wrong, or gzip's data can't be decompressed
 * E_UNKNOWN_SERVER_ERROR          the codec doesn't exist, or data of another codec can't be decompressed
 * E_MESSAGE_TOO_LARGE             larger than max_message_bytes; or it unpacks to more than 32 MiB plus twice its size,
 *                                 to more than 128 MiB, or for an internal topic to more than 1 MiB
 * E_TOO_SLOW                          over the step's time limit (codec.h); the batch is unchanged
 * E_INVALID_TIMESTAMP             outside the topic's limits (out->faults)
 * E_UNSUPPORTED_COMPRESSION_TYPE  zstd before version 7 */
enum err batch_check(const struct batch_rules *rules, struct codec_cache *cache, struct slice bytes,
                     struct batch_checked *out);
/* Appends the error message for one rejected record. */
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
    int32_t offset_delta; /* used where batch_spec.sparse is set */
};
struct batch_spec {
    int64_t base_offset;
    int64_t producer_id; /* batch_spec_init(): -1 */
    int32_t leader_epoch;
    int32_t base_sequence;
    int32_t last_offset_delta; /* used where sparse */
    int16_t producer_epoch;
    uint16_t attributes; /* BATCH_APPEND_TIME, _TRANSACTIONAL, _CONTROL; the codec comes from `codec` */
    bool sparse;         /* use the given offset deltas, which may have gaps (compaction) */
    enum codec codec;
    int level;              /* INT_MIN: the codec's default */
    int64_t max_timestamp;  /* used with BATCH_APPEND_TIME, or if there are no records */
    int64_t delete_horizon; /* -1: none */
    const struct batch_record *v;
    int32_t n;
};
void batch_spec_init(struct batch_spec *s);
/* For a sparse batch with the header of `v`, but without its codec and its delete horizon. */
void batch_spec_init_from(struct batch_spec *s, const struct batch_view *v);
/* Adds one batch to `out`. cache may be NULL for CODEC_NONE. */
void batch_build(struct codec_cache *cache, const struct batch_spec *s, struct bytes *out);

/* Builds a batch from records of another one, one at a time. It allocates memory only for their bytes, not for each record or
 * header. The spec must be `sparse` and have no records of its own. It is lent until the builder is closed or canceled. */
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
void batch_builder_cancel(struct batch_builder *b); /* leaves `out` as it was */
