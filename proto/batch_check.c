/* Checks a batch that a client produces. Every record is read once, and nothing is copied. A compressed batch
 * is decompressed piece by piece, so only one piece is in memory.
 *
 * `struct walk` has the current piece and, for a compressed batch, the stream that the next piece comes from.
 * A record is read in one of three ways:
 *   fast path       a record without headers and with short fields, as nearly all are
 *   general path    any other record that lies within one piece
 *   streaming path  a record that continues in the next piece */
#include "base/check.h"
#include "proto/batch.h"
#include "proto/bigend.h"
#include "proto/order.h"
#include "proto/varint.h"
#include <inttypes.h>
#include <stdckdint.h>
#include <stdlib.h>

/* Only this many bytes of a key, a value or a header are looked at: enough for a reference to a schema. */
enum { SCHEMA_PREFIX = SCHEMA_GUID_BYTES };
static_assert(sizeof(VALUE_SCHEMA_HEADER) - 1 <= SCHEMA_PREFIX,
              "a header's name is compared within its prefix");

struct walk {
    const uint8_t *p;
    const uint8_t *end;
    struct codec_stream *stream; /* NULL if the batch isn't compressed, and so has only one piece */
    int64_t bytes_left;          /* how many more decompressed bytes are allowed */
    /* Copies of the first bytes of the key and of the value, for a record on the streaming path. */
    uint8_t prefixes[RECORD_FIELDS][SCHEMA_PREFIX];
};

/* The limits on a batch's decompressed size, for max_decompressed_bytes(). A small batch may expand to
 * gigabytes, and later readers keep a whole record or batch in memory. */
enum {
    UNPACKED_ANY = 32 << 20,
    UNPACKED_PER_BYTE = 2,
    UNPACKED_MAX = 128 << 20,
    UNPACKED_INTERNAL = 1 << 20
};

/* A record's key or value, or a header's name or value. */
struct field {
    const uint8_t *p; /* Only the first SCHEMA_PREFIX bytes may be read. */
    int32_t len;      /* -1 for null */
};

/* What the rules need to know of a record. */
struct record_info {
    int64_t time_delta;
    int32_t offset_delta;
    int32_t len; /* without the length field */
    struct field key, value;
    struct schema_header {
        bool exists;
        struct schema_id id;
    } schema_headers[RECORD_FIELDS];
};

/* If the header is one that names a schema, notes that schema. A later header replaces an earlier one, and a
 * header with a null value names no schema. */
static inline void note_header(struct record_info *w, struct field name, struct field value)
{
    const struct slice text = slice_of(name.p, (size_t)name.len);
    const bool is_key = slice_eq(text, SLICE(KEY_SCHEMA_HEADER));

    if (!is_key && !slice_eq(text, SLICE(VALUE_SCHEMA_HEADER)))
        return;

    struct schema_header *header = &w->schema_headers[is_key ? RECORD_KEY : RECORD_VALUE];

    header->exists = value.len >= 0;
    header->id = schema_id_read(slice_of(value.p, (size_t)max(value.len, 0)), true);
}

/* ---- the general path ---- */

/* These two read a signed varint, with a shortcut for the usual varint of one byte. */
static inline bool read_zigzag32(const uint8_t **p, const uint8_t *end, int32_t *out)
{
    if (*p < end && **p < 128) {
        *out = (int32_t)unzigzag(*(*p)++);
        return true;
    }
    return varint_read_i32(p, end, out);
}

static inline bool read_zigzag64(const uint8_t **p, const uint8_t *end, int64_t *out)
{
    if (*p < end && **p < 128) {
        *out = unzigzag(*(*p)++);
        return true;
    }
    return varint_read_i64(p, end, out);
}

/* Skips a length-prefixed field. `min_len` is -1 if the field may be null, otherwise 0. */
static inline bool skip_field(const uint8_t **p, const uint8_t *end, int32_t min_len, struct field *out)
{
    int32_t len;

    if (!read_zigzag32(p, end, &len) || len < min_len || len > end - *p)
        return false;
    *out = (struct field){*p, len};
    *p += max(len, 0);
    return true;
}

/* Returns true and fills *w if the record from p to `end` is valid. */
static inline bool parse_any_record(const uint8_t *p, const uint8_t *end, struct record_info *w)
{
    int32_t headers_n;
    struct field name, value;

    if (p == end)
        return false;
    p++; /* The record's attributes are unused. */
    if (!read_zigzag64(&p, end, &w->time_delta) || !read_zigzag32(&p, end, &w->offset_delta))
        return false;
    if (!skip_field(&p, end, -1, &w->key) || !skip_field(&p, end, -1, &w->value))
        return false;
    if (!read_zigzag32(&p, end, &headers_n) || headers_n < 0)
        return false;
    for (int32_t i = 0; i < headers_n; i++) {
        if (!skip_field(&p, end, 0, &name) || !skip_field(&p, end, -1, &value))
            return false;
        note_header(w, name, value);
    }
    return p == end;
}

/* ---- the fast path ----
 *
 * It reads a record without headers whose varints have at most three bytes, and doesn't check the bounds of
 * each byte. It reports no errors: a record that it can't parse takes the general path. */

enum { FAST_OVERREAD = 16 /* the fast path may read this far past a record's end */ };

/* Reads the signed varint at `p`, and returns the position after it. Returns NULL if the varint has more than
 * three bytes. */
static inline const uint8_t *read_short_zigzag(const uint8_t *p, int32_t *out)
{
    uint32_t v = *p++;

    if (v >= 128) {
        v = (v & 127) | (uint32_t)*p << 7;
        if (*p++ >= 128) {
            if (*p >= 128)
                return NULL;
            v = (v & 0x3fff) | (uint32_t)*p++ << 14;
        }
    }
    *out = (int32_t)(v >> 1) ^ -(int32_t)(v & 1);
    return p;
}

/* Returns true and fills *w if the record from `p` to `end` is valid and simple. At least FAST_OVERREAD
 * readable bytes must follow the record. */
static inline bool parse_simple_record(const uint8_t *p, const uint8_t *end, struct record_info *w)
{
    int32_t time_delta, key, value, headers_n = -1;

    p = read_short_zigzag(p + 1, &time_delta); /* behind the attributes */
    if (!p)
        return false;
    p = read_short_zigzag(p, &w->offset_delta);
    if (!p)
        return false;
    p = read_short_zigzag(p, &key);
    if (!p || key < -1 || key > end - p)
        return false;
    w->key = (struct field){p, key};
    p += max(key, 0);
    p = read_short_zigzag(p, &value);
    if (!p || value < -1 || value > end - p)
        return false;
    w->value = (struct field){p, value};
    p += max(value, 0);
    w->time_delta = time_delta;
    return p < end && read_short_zigzag(p, &headers_n) == end && headers_n == 0;
}

/* ---- the streaming path: `left` counts the record's remaining bytes ---- */

/* Makes the stream's next piece the current piece. Returns E_EOF if there is no further piece. */
static enum err decompress_next_piece(struct walk *k)
{
    struct slice next = SLICE_NULL;

    if (!k->stream)
        return E_EOF;

    const enum err err = codec_next(k->stream, &next);

    if (err)
        return err;
    if (next.len == 0)
        return E_EOF;
    k->p = next.p;
    k->end = next.p + next.len;
    k->bytes_left -= (int64_t)next.len;
    return k->bytes_left < 0 ? E_MESSAGE_TOO_LARGE : E_OK;
}

static enum err stream_read_byte(struct walk *k, int64_t *left, uint8_t *out)
{
    if (*left < 1)
        return E_INVALID_RECORD;
    if (k->p == k->end) {
        enum err err = decompress_next_piece(k);

        if (err)
            return err == E_EOF ? E_INVALID_RECORD : err;
    }
    *out = *k->p++;
    --*left;
    return E_OK;
}

/* Reads a signed varint of at most `max` bytes, which is VARINT32_MAX or VARINT64_MAX. */
static enum err stream_read_zigzag(struct walk *k, int64_t *left, size_t max, int64_t *out)
{
    uint8_t b[VARINT64_MAX];
    size_t n = 0;
    const uint8_t *p = b;
    int32_t v32;

    do {
        if (n == max)
            return E_INVALID_RECORD;

        const enum err err = stream_read_byte(k, left, &b[n]);

        if (err)
            return err;
    } while (b[n++] & 128);
    if (max == VARINT64_MAX)
        return varint_read_i64(&p, b + n, out) ? E_OK : E_INVALID_RECORD;
    if (!varint_read_i32(&p, b + n, &v32))
        return E_INVALID_RECORD;
    *out = v32;
    return E_OK;
}

/* Like skip_field(), but across pieces. The field's first bytes are copied to `prefix`, because their piece
 * may be gone before the record ends. */
static enum err stream_skip_field(struct walk *k, int64_t *left, int64_t min_len,
                                  uint8_t prefix[SCHEMA_PREFIX], struct field *out)
{
    int64_t len;
    enum err err = stream_read_zigzag(k, left, VARINT32_MAX, &len);

    if (err)
        return err;
    if (len < min_len || len > *left)
        return E_INVALID_RECORD;
    *out = (struct field){prefix, (int32_t)len};
    for (int i = 0; i < SCHEMA_PREFIX && len > 0; i++, len--) {
        err = stream_read_byte(k, left, &prefix[i]);
        if (err)
            return err;
    }
    *left -= max(len, 0);
    while (len > 0) {
        if (k->p == k->end) {
            err = decompress_next_piece(k);
            if (err)
                return err == E_EOF ? E_INVALID_RECORD : err;
        }
        const size_t n = min((size_t)(k->end - k->p), (size_t)len);

        k->p += n;
        len -= (int64_t)n;
    }
    return E_OK;
}

/* Reads at most `n` headers that lie wholly in this piece and in the record, and returns how many. This is
 * much faster than reading the headers byte by byte. */
static int64_t headers_skip(struct walk *k, int64_t *left, int64_t n, struct record_info *w)
{
    const uint8_t *p = k->p;
    const uint8_t *done = p; /* the end of the last complete header */
    const uint8_t *end = p + min(k->end - p, *left);
    int64_t i = 0;
    struct field name, value;

    for (; i < n && skip_field(&p, end, 0, &name) && skip_field(&p, end, -1, &value); i++) {
        note_header(w, name, value);
        done = p;
    }
    *left -= done - k->p;
    k->p = done;
    return i;
}

/* Reads a record's count of headers, and the headers. */
static enum err stream_parse_headers(struct walk *k, int64_t *left, struct record_info *w)
{
    uint8_t name_prefix[SCHEMA_PREFIX], value_prefix[SCHEMA_PREFIX];
    struct field name, value;
    int64_t n;
    enum err err = stream_read_zigzag(k, left, VARINT32_MAX, &n);

    if (err)
        return err;
    if (n < 0)
        return E_INVALID_RECORD;
    for (int64_t i = 0; i < n; i++) {
        i += headers_skip(k, left, n - i, w);
        if (i == n)
            break;
        /* This header continues in the next piece, or is invalid. */
        err = stream_skip_field(k, left, 0, name_prefix, &name);
        if (!err)
            err = stream_skip_field(k, left, -1, value_prefix, &value);
        if (err)
            return err;
        note_header(w, name, value);
    }
    return E_OK;
}

static enum err stream_parse_record(struct walk *k, struct record_info *w)
{
    int64_t left = VARINT32_MAX; /* enough for the length field, whose value then replaces this number */
    int64_t delta;
    uint8_t attributes;
    enum err err = stream_read_zigzag(k, &left, VARINT32_MAX, &left);

    w->len = (int32_t)left;
    if (!err && left < 0)
        err = E_INVALID_RECORD;
    if (!err)
        err = stream_read_byte(k, &left, &attributes);
    if (!err)
        err = stream_read_zigzag(k, &left, VARINT64_MAX, &w->time_delta);
    if (!err)
        err = stream_read_zigzag(k, &left, VARINT32_MAX, &delta);
    if (!err)
        err = stream_skip_field(k, &left, -1, k->prefixes[RECORD_KEY], &w->key);
    if (!err)
        err = stream_skip_field(k, &left, -1, k->prefixes[RECORD_VALUE], &w->value);
    if (!err)
        err = stream_parse_headers(k, &left, w);
    if (err)
        return err;
    w->offset_delta = (int32_t)delta;
    return left == 0 ? E_OK : E_INVALID_RECORD;
}

/* Reads the next record into *w, on the fastest of the three paths that can read it. */
static inline enum err parse_next_record(struct walk *k, struct record_info *w)
{
    int32_t len;
    const uint8_t *p = k->end - k->p >= FAST_OVERREAD ? read_short_zigzag(k->p, &len) : NULL;
    const bool has_room_to_overread = p && len >= 0 && len <= k->end - p - FAST_OVERREAD;

    w->schema_headers[RECORD_KEY].exists = w->schema_headers[RECORD_VALUE].exists = false;
    if (has_room_to_overread && parse_simple_record(p, p + len, w)) {
        k->p = p + len;
        w->len = len;
        return E_OK;
    }
    p = k->p;
    if (read_zigzag32(&p, k->end, &len) && len >= 0 && len <= k->end - p) {
        k->p = p + len;
        w->len = len;
        return parse_any_record(p, p + len, w) ? E_OK : E_INVALID_RECORD;
    }
    if (!k->stream)
        return E_INVALID_RECORD;
    return stream_parse_record(k, w);
}

/* ---- the rules ---- */

static void fault_add(struct batch_checked *out, int32_t index, int what, int64_t value)
{
    if (out->faults_n < BATCH_FAULTS_MAX)
        out->faults[out->faults_n] = (struct batch_fault){.index = index, .what = what, .value = value};
    out->faults_n++;
}

static bool is_timestamp_in_range(const struct batch_rules *r, int64_t timestamp)
{
    int64_t age;

    if (ckd_sub(&age, r->now_ms, timestamp))
        return false;
    return age <= r->before_max_ms && (age >= 0 || age >= -r->after_max_ms);
}

/* Returns the schema that the record names for its key or its value: in a header, or else in the field's
 * first bytes. */
static inline struct schema_id schema_id_of(const struct record_info *w, enum record_field field)
{
    const struct field f = field == RECORD_KEY ? w->key : w->value;

    if (w->schema_headers[field].exists)
        return w->schema_headers[field].id;
    return schema_id_read(slice_of(f.p, (size_t)f.len), false);
}

/* Returns true unless the topic requires a schema for this field, and the field names none of the allowed
 * schemas. A null field needs no schema. */
static inline bool has_valid_schema(const struct batch_rules *r, const struct record_info *w,
                                    enum record_field field)
{
    const struct schema_ids *ids = r->schemas[field];

    if (!ids || (field == RECORD_KEY ? w->key : w->value).len < 0)
        return true;

    const struct schema_id id = schema_id_of(w, field);
    const int32_t *at = ids->v;

    if (id.number == 0)
        return ids->guids && !uuid_is_zero(id.guid) &&
               bsearch(&id.guid, ids->guids, (size_t)ids->n, sizeof(id.guid), compare_uuids);
    if (ids->n > 0 && at[ids->n - 1] == id.number) /* Most records have the latest schema. */
        return true;
    /* This binary search has no branch, and ends with `at` on the last id that isn't larger. */
    for (int32_t n = ids->n; n > 1; n -= n / 2)
        at += at[n / 2] <= id.number ? n / 2 : 0;
    return ids->n > 0 && *at == id.number;
}

static void add_schema_fault(struct batch_checked *out, int32_t index, const struct record_info *w,
                             enum record_field field)
{
    fault_add(out, index, field == RECORD_KEY ? FAULT_KEY_SCHEMA : FAULT_VALUE_SCHEMA, 0);
    if (out->faults_n <= BATCH_FAULTS_MAX)
        out->faults[out->faults_n - 1].schema = schema_id_of(w, field);
}

/* Applies the topic's rules to one record. Reports at most one fault, in the order of Kafka's checks, and
 * sets *wrong_time if that fault concerns the timestamp. */
static inline void record_check(const struct batch_rules *r, struct batch_checked *out,
                                const struct record_info *w, int32_t index, int64_t timestamp,
                                bool *wrong_time)
{
    if (w->offset_delta != index)
        fault_add(out, index, FAULT_OFFSET, w->offset_delta);
    else if (r->compacted && w->key.len < 0)
        fault_add(out, index, FAULT_KEY, 0);
    else if (!has_valid_schema(r, w, RECORD_KEY))
        add_schema_fault(out, index, w, RECORD_KEY);
    else if (!has_valid_schema(r, w, RECORD_VALUE))
        add_schema_fault(out, index, w, RECORD_VALUE);
    else if (!r->append_time && timestamp != -1) {
        if (is_timestamp_in_range(r, timestamp))
            return;
        fault_add(out, index, FAULT_TIMESTAMP, timestamp);
        *wrong_time = true;
    } else if (out->batch.attributes & BATCH_APPEND_TIME) {
        fault_add(out, index, FAULT_TIMESTAMP_TYPE, timestamp);
        *wrong_time = true;
    }
}

static enum err reject_as_invalid(struct batch_checked *out, const char *why)
{
    out->why = why;
    return E_INVALID_RECORD;
}

/* Reads and checks all records of the batch, and finds their largest timestamp. */
static enum err records_check(const struct batch_rules *r, struct walk *k, struct batch_checked *out)
{
    struct batch_view *v = &out->batch;
    bool append_time = v->attributes & BATCH_APPEND_TIME;
    bool wrong_time = false;
    int32_t len_max = k->stream && r->max_record_bytes > 0 ? r->max_record_bytes : INT32_MAX;
    struct record_info w;
    enum err err;

    for (int32_t i = 0; i < v->count; i++) {
        err = parse_next_record(k, &w);
        if (err)
            return err;
        if (w.len > len_max)
            return reject_as_invalid(out, "a record is larger than max.decompressed.message.bytes");

        /* The sum is unsigned, because a client's timestamps may overflow. */
        const int64_t timestamp =
            append_time ? v->max_timestamp : (int64_t)((uint64_t)v->base_timestamp + (uint64_t)w.time_delta);

        record_check(r, out, &w, i, timestamp, &wrong_time);
        if (timestamp > out->max_timestamp)
            out->max_timestamp = timestamp;
    }
    /* No bytes may follow the last record, neither in this piece nor in a further piece. */
    err = E_OK;
    if (k->p == k->end)
        err = decompress_next_piece(k);
    if (!err)
        return reject_as_invalid(out, "the batch holds more than its count of records");
    if (err != E_EOF)
        return err;
    if (out->faults_n > 0)
        return wrong_time ? E_INVALID_TIMESTAMP : E_INVALID_RECORD;
    return E_OK;
}

/* Returns true if `bytes` starts with a complete header of magic 2. If batch_head() refuses such a header,
 * its offsets or its count are wrong. */
static bool has_v2_header(struct slice bytes)
{
    return bytes.len >= BATCH_HEAD && bytes.p[BATCH_MAGIC_AT] == 2 &&
           (int32_t)get_be32(bytes.p + BATCH_LENGTH_AT) >= BATCH_HEAD - BATCH_PREFIX;
}

/* Checks that the partition's data in the request is exactly one batch of magic 2, with a supported codec. */
static enum err check_single_batch(const struct batch_rules *r, struct slice bytes, struct batch_checked *out)
{
    struct slice rest = bytes;
    struct batch_view second;
    enum err err = batch_next(&rest, &out->batch);

    if (err == E_EOF || err == E_TRUNCATED)
        return reject_as_invalid(out, "a produce request must have a record batch per partition");
    if (err == E_UNSUPPORTED_FOR_MESSAGE_FORMAT)
        return reject_as_invalid(out, "a produce request may only hold record batches of magic 2");
    if (err && has_v2_header(bytes))
        return reject_as_invalid(out, "a batch from a client must begin at offset 0 and hold a record");
    if (err)
        return err;
    if (batch_codec(&out->batch) == CODEC_ZSTD && r->produce_version < 7) {
        out->why = "zstd needs version 7 of the produce request";
        return E_UNSUPPORTED_COMPRESSION_TYPE;
    }
    if (batch_codec(&out->batch) > CODEC_ZSTD) {
        out->why = "there is no such codec";
        return E_UNKNOWN_SERVER_ERROR;
    }
    /* Bytes behind the batch are ignored if they are too few for a second batch. */
    err = batch_next(&rest, &second);
    if (!err || err == E_UNSUPPORTED_FOR_MESSAGE_FORMAT)
        return reject_as_invalid(out, "a produce request may only hold one record batch per partition");
    return err == E_EOF || err == E_TRUNCATED ? E_OK : E_CORRUPT_MESSAGE;
}

static enum err header_check(const struct batch_rules *r, struct batch_checked *out)
{
    const struct batch_view *v = &out->batch;

    if (v->base_offset != 0)
        return reject_as_invalid(out, "the base offset of a batch from a client must be 0");
    if (v->len > (size_t)max(r->max_message_bytes, 0))
        return E_MESSAGE_TOO_LARGE;
    if (!batch_crc_ok(v))
        return E_CORRUPT_MESSAGE;
    if (v->count <= 0)
        return reject_as_invalid(out, "a batch must hold a record");
    if (v->count - 1 != v->last_offset_delta)
        return reject_as_invalid(out, "the batch's offset range and its count of records disagree");
    if (v->attributes & BATCH_CONTROL)
        return reject_as_invalid(out, "clients may not write control records");
    if (v->producer_id > -1 && v->base_sequence < 0)
        return reject_as_invalid(out, "a batch with a producer id needs a sequence number");
    if (v->producer_id <= -1 && v->attributes & BATCH_TRANSACTIONAL)
        return reject_as_invalid(out, "a transactional batch needs a producer id");
    return E_OK;
}

static int64_t max_decompressed_bytes(const struct batch_rules *r, const struct batch_view *v)
{
    if (r->internal)
        return UNPACKED_INTERNAL;
    return min(UNPACKED_ANY + UNPACKED_PER_BYTE * (int64_t)v->len, UNPACKED_MAX);
}

enum err batch_check(const struct batch_rules *rules, struct codec_cache *cache, struct slice bytes,
                     struct batch_checked *out)
{
    struct batch_view *v = &out->batch;

    out->why = NULL;
    out->faults_n = 0;
    out->max_timestamp = -1;

    enum err err = check_single_batch(rules, bytes, out);

    if (!err)
        err = codec_spend(cache, v->len);
    if (!err)
        err = header_check(rules, out);
    if (err)
        return err;
    out->recompress = rules->recompress && rules->codec != batch_codec(v);

    struct walk k = {
        .p = v->p + BATCH_HEAD, .end = v->p + v->len, .bytes_left = max_decompressed_bytes(rules, v)};

    if (batch_codec(v) != CODEC_NONE) {
        k.stream = codec_open(cache, batch_codec(v), slice_of(k.p, (size_t)(k.end - k.p)));
        k.end = k.p; /* There is no piece yet, so the first record takes the streaming path. */
    }
    err = records_check(rules, &k, out);
    if (k.stream) {
        out->recompress |= !codec_is_portable(k.stream);
        codec_close(k.stream);
    }
    if (err == E_CORRUPT_MESSAGE && batch_codec(v) != CODEC_GZIP) {
        out->why = "the batch can't be decompressed";
        return E_UNKNOWN_SERVER_ERROR; /* as in Kafka; clients don't retry after this error */
    }
    if (err)
        return err;
    if (rules->append_time) {
        batch_append_time_set(v, rules->now_ms);
        out->max_timestamp = rules->now_ms;
    } else if (v->max_timestamp != out->max_timestamp || v->attributes & BATCH_APPEND_TIME) {
        batch_max_timestamp_set(v, out->max_timestamp);
    }
    return E_OK;
}

static void schema_fault_text(const struct batch_fault *f, const char *field, const char *subject,
                              struct bytes *out)
{
    char text[GUID_TEXT_LEN + 1];

    bytes_printf(out, "The %s of record %d ", field, f->index);
    if (schema_id_is_none(f->schema))
        bytes_printf(out,
                     "doesn't begin with a schema id; the topic requires one of "
                     "the subject '%s'",
                     subject);
    else
        bytes_printf(out, "has the id %s, which isn't a schema of the subject '%s'",
                     schema_id_text(f->schema, text), subject);
}

void batch_fault_text(const struct batch_rules *rules, const struct batch_fault *f, struct bytes *out)
{
    switch (f->what) {
    case FAULT_KEY:
        bytes_printf(out, "Compacted topic cannot accept message without key");
        break;
    case FAULT_TIMESTAMP:
        bytes_printf(out,
                     "Timestamp %" PRId64
                     " of message with offset %d is out of range. The timestamp should be "
                     "within [%" PRId64 ", %" PRId64 "]",
                     f->value, f->index, (int64_t)((uint64_t)rules->now_ms - (uint64_t)rules->before_max_ms),
                     (int64_t)((uint64_t)rules->now_ms + (uint64_t)rules->after_max_ms));
        break;
    case FAULT_TIMESTAMP_TYPE:
        bytes_printf(out, "Producer should not set timestamp type to LogAppendTime");
        break;
    case FAULT_OFFSET:
        bytes_printf(out, "Offset delta %" PRId64 " where %d was expected", f->value, f->index);
        break;
    case FAULT_KEY_SCHEMA:
        schema_fault_text(f, "key", rules->schemas[RECORD_KEY]->subject, out);
        break;
    case FAULT_VALUE_SCHEMA:
        schema_fault_text(f, "value", rules->schemas[RECORD_VALUE]->subject, out);
        break;
    }
}
