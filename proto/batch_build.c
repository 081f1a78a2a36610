/* Builds a record batch from records. */
#include "proto/batch.h"
#include "proto/bigend.h"
#include "proto/varint.h"
#include <limits.h>

void batch_spec_init(struct batch_spec *s)
{
    *s = (struct batch_spec){.producer_id = -1,
                             .leader_epoch = -1,
                             .base_sequence = -1,
                             .producer_epoch = -1,
                             .level = INT_MIN,
                             .max_timestamp = -1,
                             .delete_horizon = -1};
}

/* A key, a value or a part of a header is written as its length, which is -1 for null, and its bytes. */
static size_t bytes_field_size(struct slice s)
{
    return varint_size(zigzag(s.p ? (int64_t)s.len : -1)) + (s.p ? s.len : 0);
}

static uint8_t *bytes_field_write(uint8_t *to, struct slice s)
{
    to = varint_write(to, zigzag(s.p ? (int64_t)s.len : -1));
    if (s.len > 0)
        memcpy(to, s.p, s.len);
    return to + s.len;
}

void batch_spec_init_from(struct batch_spec *s, const struct batch_view *v)
{
    batch_spec_init(s);
    s->base_offset = v->base_offset;
    s->producer_id = v->producer_id;
    s->leader_epoch = v->leader_epoch;
    s->base_sequence = v->base_sequence;
    s->last_offset_delta = v->last_offset_delta;
    s->producer_epoch = v->producer_epoch;
    s->attributes = v->attributes & (BATCH_APPEND_TIME | BATCH_TRANSACTIONAL | BATCH_CONTROL);
    s->sparse = true;
    s->max_timestamp = v->max_timestamp;
}

void batch_builder_open(struct batch_builder *b, const struct batch_spec *s, struct bytes *out)
{
    *b = (struct batch_builder){.spec = s,
                                .out = out,
                                .at = out->len,
                                .base_timestamp = s->delete_horizon >= 0 ? s->delete_horizon : -1,
                                .max_timestamp = -1};
    bytes_init(&b->plain, out->heap);
    (void)bytes_more(out, BATCH_HEAD); /* The header is filled in when the records are complete. */
}

/* Writes a record up to and including its count of headers. Returns the place for the r->headers.len bytes of
 * the headers, which the caller writes. */
static uint8_t *record_begin(struct batch_builder *b, const struct record *r)
{
    /* The timestamps count from the first record's, unless the batch has a delete horizon. */
    if (b->count++ == 0 && b->spec->delete_horizon < 0)
        b->base_timestamp = r->timestamp;
    b->max_timestamp = max(b->max_timestamp, r->timestamp);

    uint64_t time_delta = zigzag((int64_t)((uint64_t)r->timestamp - (uint64_t)b->base_timestamp));
    size_t size = 1 + varint_size(time_delta) + varint_size(zigzag(r->offset_delta)) +
                  bytes_field_size(r->key) + bytes_field_size(r->value) + varint_size(zigzag(r->headers_n)) +
                  r->headers.len;
    uint8_t *p = bytes_more(b->spec->codec == CODEC_NONE ? b->out : &b->plain,
                            varint_size(zigzag((int64_t)size)) + size);

    p = varint_write(p, zigzag((int64_t)size));
    *p++ = 0; /* the record's attributes */
    p = varint_write(p, time_delta);
    p = varint_write(p, zigzag(r->offset_delta));
    p = bytes_field_write(p, r->key);
    p = bytes_field_write(p, r->value);
    return varint_write(p, zigzag(r->headers_n));
}

void batch_builder_copy(struct batch_builder *b, const struct record *r)
{
    uint8_t *p = record_begin(b, r);

    if (r->headers.len > 0)
        memcpy(p, r->headers.p, r->headers.len);
}

static void record_add(struct batch_builder *b, const struct batch_record *from)
{
    struct record r = {.timestamp = from->timestamp,
                       .key = from->key,
                       .value = from->value,
                       .headers_n = from->headers_n,
                       .offset_delta = b->spec->sparse ? from->offset_delta : b->count};

    for (int32_t i = 0; i < from->headers_n; i++)
        r.headers.len += bytes_field_size(from->headers[i].key) + bytes_field_size(from->headers[i].value);
    uint8_t *p = record_begin(b, &r);
    for (int32_t i = 0; i < from->headers_n; i++) {
        p = bytes_field_write(p, from->headers[i].key);
        p = bytes_field_write(p, from->headers[i].value);
    }
}

static void write_batch_header(const struct batch_builder *b)
{
    const struct batch_spec *s = b->spec;
    uint8_t *p = b->out->p + b->at;
    size_t len = b->out->len - b->at;
    uint16_t horizon = s->delete_horizon >= 0 ? BATCH_DELETE_HORIZON : 0;
    const int32_t last_delta = s->sparse ? s->last_offset_delta : max(b->count - 1, 0);
    const bool takes_given_time = s->attributes & BATCH_APPEND_TIME || b->count == 0;
    const int64_t max_timestamp = takes_given_time ? s->max_timestamp : b->max_timestamp;

    put_be64(p, (uint64_t)s->base_offset);
    put_be32(p + BATCH_LENGTH_AT, (uint32_t)(len - BATCH_PREFIX));
    put_be32(p + BATCH_LEADER_EPOCH_AT, (uint32_t)s->leader_epoch);
    p[BATCH_MAGIC_AT] = 2;
    put_be16(p + BATCH_ATTRIBUTES_AT, (uint16_t)(s->attributes | s->codec | horizon));
    put_be32(p + BATCH_LAST_OFFSET_DELTA_AT, (uint32_t)last_delta);
    put_be64(p + BATCH_BASE_TIMESTAMP_AT, (uint64_t)b->base_timestamp);
    put_be64(p + BATCH_MAX_TIMESTAMP_AT, (uint64_t)max_timestamp);
    put_be64(p + BATCH_PRODUCER_ID_AT, (uint64_t)s->producer_id);
    put_be16(p + BATCH_PRODUCER_EPOCH_AT, (uint16_t)s->producer_epoch);
    put_be32(p + BATCH_BASE_SEQUENCE_AT, (uint32_t)s->base_sequence);
    put_be32(p + BATCH_COUNT_AT, (uint32_t)b->count);
    put_be32(p + BATCH_CRC_AT, crc32c(0, p + BATCH_CRC_FROM, len - BATCH_CRC_FROM));
}

void batch_builder_close(struct batch_builder *b, struct codec_cache *cache)
{
    if (b->spec->codec != CODEC_NONE)
        codec_compress(cache, b->spec->codec, b->spec->level, bytes_slice(&b->plain), b->out);
    write_batch_header(b);
    bytes_drop(&b->plain);
}

void batch_builder_cancel(struct batch_builder *b)
{
    b->out->len = b->at;
    bytes_drop(&b->plain);
}

void batch_build(struct codec_cache *cache, const struct batch_spec *s, struct bytes *out)
{
    struct batch_builder b;

    batch_builder_open(&b, s, out);
    for (int32_t i = 0; i < s->n; i++)
        record_add(&b, &s->v[i]);
    batch_builder_close(&b, cache);
}
