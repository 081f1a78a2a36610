/* Reads record batches and their records, and changes single fields of a batch's header: base offset, leader
 * epoch, timestamps. batch_check.c validates batches, and batch_build.c builds them. */
#include "proto/batch.h"
#include "base/check.h"
#include "proto/bigend.h"
#include "proto/varint.h"
#include <limits.h>

/* The shortest length field of a message in the old formats 0 and 1. */
enum { OLD_FORMAT_LENGTH_MIN = 14 };

enum err batch_head(struct slice bytes, struct batch_view *v)
{
    const uint8_t *p = bytes.p;

    /* The length and the magic are in the same places in all formats. */
    if (bytes.len < BATCH_MAGIC_AT + 1)
        return E_TRUNCATED;

    const int32_t length = (int32_t)get_be32(p + BATCH_LENGTH_AT);
    const uint8_t magic = p[BATCH_MAGIC_AT];

    if (magic < 2)
        return length < OLD_FORMAT_LENGTH_MIN ? E_CORRUPT_MESSAGE : E_UNSUPPORTED_FOR_MESSAGE_FORMAT;
    if (magic != 2 || length < BATCH_HEAD - BATCH_PREFIX)
        return E_CORRUPT_MESSAGE;
    if (bytes.len < BATCH_HEAD)
        return E_TRUNCATED;
    *v = (struct batch_view){
        .p = bytes.p,
        .len = (size_t)length + BATCH_PREFIX,
        .base_offset = (int64_t)get_be64(p),
        .leader_epoch = (int32_t)get_be32(p + BATCH_LEADER_EPOCH_AT),
        .crc = get_be32(p + BATCH_CRC_AT),
        .attributes = get_be16(p + BATCH_ATTRIBUTES_AT),
        .last_offset_delta = (int32_t)get_be32(p + BATCH_LAST_OFFSET_DELTA_AT),
        .base_timestamp = (int64_t)get_be64(p + BATCH_BASE_TIMESTAMP_AT),
        .max_timestamp = (int64_t)get_be64(p + BATCH_MAX_TIMESTAMP_AT),
        .producer_id = (int64_t)get_be64(p + BATCH_PRODUCER_ID_AT),
        .producer_epoch = (int16_t)get_be16(p + BATCH_PRODUCER_EPOCH_AT),
        .base_sequence = (int32_t)get_be32(p + BATCH_BASE_SEQUENCE_AT),
        .count = (int32_t)get_be32(p + BATCH_COUNT_AT),
    };
    if (v->last_offset_delta < 0 || v->count < 0 || v->base_offset < 0)
        return E_CORRUPT_MESSAGE;
    if (v->base_offset > INT64_MAX - v->last_offset_delta - 1) /* The next offset must not overflow. */
        return E_CORRUPT_MESSAGE;
    v->last_offset = v->base_offset + v->last_offset_delta;
    return E_OK;
}

enum err batch_view(struct slice bytes, struct batch_view *v)
{
    enum err err = batch_head(bytes, v);

    if (!err && v->len > bytes.len)
        err = E_TRUNCATED;
    return err;
}

enum err batch_next(struct slice *rest, struct batch_view *v)
{
    if (rest->len == 0)
        return E_EOF;

    const enum err err = batch_view(*rest, v);

    if (!err)
        *rest = slice_of(rest->p + v->len, rest->len - v->len);
    return err;
}

struct slice batches_trim_partial(struct slice records)
{
    struct slice rest = records;
    struct batch_view v;

    while (rest.len > 0 && batch_next(&rest, &v) == E_OK)
        ;
    return slice_of(records.p, records.len - rest.len);
}

static uint32_t batch_crc(const struct batch_view *v)
{
    return crc32c(0, v->p + BATCH_CRC_FROM, v->len - BATCH_CRC_FROM);
}

static void update_crc(struct batch_view *v)
{
    v->crc = batch_crc(v);
    put_be32(v->p + BATCH_CRC_AT, v->crc);
}

bool batch_crc_ok(const struct batch_view *v)
{
    return batch_crc(v) == v->crc;
}

void batch_base_offset_set(struct batch_view *v, int64_t base_offset)
{
    v->base_offset = base_offset;
    v->last_offset = base_offset + v->last_offset_delta;
    put_be64(v->p, (uint64_t)base_offset);
}

void batch_leader_epoch_set(struct batch_view *v, int32_t epoch)
{
    v->leader_epoch = epoch;
    put_be32(v->p + BATCH_LEADER_EPOCH_AT, (uint32_t)epoch);
}

void batch_producer_id_set(struct batch_view *v, int64_t id)
{
    v->producer_id = id;
    put_be64(v->p + BATCH_PRODUCER_ID_AT, (uint64_t)id);
    update_crc(v);
}

void batch_base_sequence_set(struct batch_view *v, int32_t sequence)
{
    v->base_sequence = sequence;
    put_be32(v->p + BATCH_BASE_SEQUENCE_AT, (uint32_t)sequence);
    update_crc(v);
}

static void batch_time_set(struct batch_view *v, int64_t max_timestamp, uint16_t attributes)
{
    v->max_timestamp = max_timestamp;
    v->attributes = attributes;
    put_be16(v->p + BATCH_ATTRIBUTES_AT, attributes);
    put_be64(v->p + BATCH_MAX_TIMESTAMP_AT, (uint64_t)max_timestamp);
    update_crc(v);
}

void batch_append_time_set(struct batch_view *v, int64_t now_ms)
{
    batch_time_set(v, now_ms, v->attributes | BATCH_APPEND_TIME);
}

void batch_max_timestamp_set(struct batch_view *v, int64_t max_timestamp)
{
    batch_time_set(v, max_timestamp, v->attributes & (uint16_t)~BATCH_APPEND_TIME);
}

/* ---- records ---- */

void record_iter_open(struct record_iter *it, struct heap *h, struct codec_cache *cache,
                      const struct batch_view *v, size_t record_max)
{
    struct slice body = slice_of(v->p + BATCH_HEAD, v->len - BATCH_HEAD);

    *it = (struct record_iter){.batch = *v, .left = v->count, .record_max = record_max};
    bytes_init(&it->joined, h);
    if (batch_codec(v) == CODEC_NONE)
        it->rest = body;
    else if (batch_codec(v) <= CODEC_ZSTD)
        it->stream = codec_open(cache, batch_codec(v), body);
    else
        it->left = -1; /* there is no such codec: record_next() fails */
}

void record_iter_close(struct record_iter *it)
{
    if (it->stream)
        codec_close(it->stream);
    it->stream = NULL;
    bytes_drop(&it->joined);
}

/* Appends the stream's next `len` bytes to it->joined. Returns E_INVALID_RECORD if the stream ends before
 * that. */
static enum err join_stream_bytes(struct record_iter *it, size_t len)
{
    while (len > 0) {
        if (it->rest.len == 0) {
            enum err err = codec_next(it->stream, &it->rest);

            if (err)
                return err;
            if (it->rest.len == 0)
                return E_INVALID_RECORD;
        }

        const size_t n = min(len, it->rest.len);

        bytes_add(&it->joined, it->rest.p, n);
        it->rest = slice_of(it->rest.p + n, it->rest.len - n);
        len -= n;
    }
    return E_OK;
}

/* Like take_record_bytes(), for a record that continues in the stream's next pieces. The record is copied to
 * it->joined: first its length, byte by byte, and then the rest. */
static enum err join_record_bytes(struct record_iter *it, struct slice *out, size_t *size)
{
    enum err err;

    it->joined.len = 0;
    do {
        err = join_stream_bytes(it, 1);
        if (err)
            return err;
        if (it->joined.len > VARINT32_MAX)
            return E_INVALID_RECORD;
    } while (it->joined.p[it->joined.len - 1] & 128);

    const size_t head = it->joined.len;
    const uint8_t *p = it->joined.p;
    int32_t len;

    if (!varint_read_i32(&p, p + head, &len) || len < 0)
        return E_INVALID_RECORD;
    if ((size_t)len > it->record_max)
        return E_NOMEM;
    err = join_stream_bytes(it, (size_t)len);
    if (err)
        return err;
    *out = slice_of(it->joined.p + head, (size_t)len);
    *size = head + (size_t)len;
    return E_OK;
}

/* Sets *out to the next record's bytes behind its length field, as one contiguous slice. Sets *size to the
 * record's size including that field. */
static enum err take_record_bytes(struct record_iter *it, struct slice *out, size_t *size)
{
    const uint8_t *p = it->rest.p;
    const uint8_t *end = it->rest.len > 0 ? p + it->rest.len : p;
    int32_t len;

    /* Most records lie within the current piece, and need no copy. */
    if (it->rest.len > 0 && varint_read_i32(&p, end, &len) && len >= 0 && len <= end - p) {
        *out = slice_of(p, (size_t)len);
        *size = (size_t)(p - it->rest.p) + (size_t)len;
        it->rest = slice_of(p + len, (size_t)(end - p) - (size_t)len);
        return E_OK;
    }
    if (!it->stream)
        return E_INVALID_RECORD;
    return join_record_bytes(it, out, size);
}

/* Reads a varint length and that many bytes. A length of -1 means null. */
static inline bool take_bytes(const uint8_t **p, const uint8_t *end, struct slice *out)
{
    int32_t len;

    if (!varint_read_i32(p, end, &len) || len < -1 || len > end - *p)
        return false;
    *out = len < 0 ? SLICE_NULL : slice_of(*p, (size_t)len);
    *p += max(len, 0);
    return true;
}

bool record_header_next(struct slice *rest, struct slice *key, struct slice *value, bool *bad)
{
    const uint8_t *p = rest->p;
    const uint8_t *end = p + rest->len;

    *bad = false;
    if (rest->len == 0)
        return false;
    *bad = !take_bytes(&p, end, key) || !key->p || !take_bytes(&p, end, value);
    if (*bad)
        return false;
    *rest = slice_of(p, (size_t)(end - p));
    return true;
}

static bool record_parse(const struct batch_view *v, struct slice in, struct record *r)
{
    const uint8_t *p = in.p;
    const uint8_t *end = p + in.len;
    int64_t delta;

    if (in.len < 1)
        return false;
    p++; /* The record's attributes are unused. */
    if (!varint_read_i64(&p, end, &delta) || !varint_read_i32(&p, end, &r->offset_delta))
        return false;
    if (!take_bytes(&p, end, &r->key) || !take_bytes(&p, end, &r->value))
        return false;
    /* A header takes at least two bytes. */
    if (!varint_read_i32(&p, end, &r->headers_n) || r->headers_n < 0 || r->headers_n > (end - p) / 2)
        return false;
    r->headers = slice_of(p, (size_t)(end - p));
    r->offset = v->base_offset + r->offset_delta;
    if (v->attributes & BATCH_APPEND_TIME)
        r->timestamp = v->max_timestamp;
    else /* The sum is unsigned, because a client's timestamps may overflow. */
        r->timestamp = (int64_t)((uint64_t)v->base_timestamp + (uint64_t)delta);
    return true;
}

enum err record_next(struct record_iter *it, struct record *r)
{
    struct slice whole;
    enum err err;

    if (it->left < 0)
        return E_CORRUPT_MESSAGE;
    if (it->left == 0) { /* No bytes may follow the last record. */
        if (it->rest.len == 0 && it->stream) {
            err = codec_next(it->stream, &it->rest);
            if (err)
                return err;
        }
        return it->rest.len > 0 ? E_INVALID_RECORD : E_EOF;
    }
    err = take_record_bytes(it, &whole, &r->size);
    if (err)
        return err;
    if (!record_parse(&it->batch, whole, r))
        return E_INVALID_RECORD;
    it->left--;
    return E_OK;
}
