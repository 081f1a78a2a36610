#include "metadata/batches.h"
#include "base/check.h"
#include "proto/batch.h"
#include "proto/bigend.h"

enum {
    RECORD_BYTES_MAX = 1 << 24, /* of a record in a compressed batch */
    RECORD_OVERHEAD_MAX = 32    /* what a record without key and headers has beside its value */
};
/* The key of a control record has two 16-bit numbers: the version 0, and then the type. */
enum { CONTROL_KEY_BYTES = 4, CONTROL_KEY_TYPE_AT = 2 };

/* Appends a batch of the `n` records to `out`. The batch is compressed unless `codecs` is NULL. */
static void build_batch(const struct batch_place *at, const struct batch_record *v, int n,
                        uint16_t attributes, struct codec_cache *codecs, struct bytes *out)
{
    struct batch_spec spec;

    batch_spec_init(&spec);
    spec.base_offset = at->base_offset;
    spec.leader_epoch = at->epoch;
    spec.attributes = attributes;
    spec.codec = codecs ? CODEC_ZSTD : CODEC_NONE;
    spec.v = v;
    spec.n = n;
    batch_build(codecs, &spec, out);
}

void batches_write_data_packed(const struct batch_place *at, struct slice values, const size_t *ends, int n,
                               struct codec_cache *codecs, struct arena *a, struct bytes *out)
{
    struct batch_record *v = arena_array(a, struct batch_record, n);
    const size_t start = out->len;
    size_t from = 0;
    size_t longest = 0;

    for (int i = 0; i < n; i++) {
        v[i].timestamp = at->now_ms;
        v[i].value = slice_of(values.p + from, ends[i] - from);
        longest = max(longest, v[i].value.len);
        from = ends[i];
    }
    build_batch(at, v, n, 0, codecs, out);
    /* Kafka refuses a batch that is shorter than one of its records. Such a batch is written again,
     * uncompressed. */
    if (codecs && out->len - start < longest + RECORD_OVERHEAD_MAX) {
        out->len = start;
        build_batch(at, v, n, 0, NULL, out);
    }
}

void batches_write_data(const struct batch_place *at, struct slice values, const size_t *ends, int n,
                        struct arena *a, struct bytes *out)
{
    batches_write_data_packed(at, values, ends, n, NULL, a, out);
}

struct control_record control_record_of(enum control_type type, const struct proto_type *t, const void *msg,
                                        struct arena *a)
{
    struct control_record r = {.type = type};
    struct bytes value;

    bytes_init(&value, a->heap);
    const enum err err = proto_encode(t, 0, msg, &value, NULL);

    ASSERT(!err);
    r.value = arena_copy(a, bytes_slice(&value));
    bytes_drop(&value);
    return r;
}

void batches_write_control(const struct batch_place *at, const struct control_record *v, int n,
                           struct arena *a, struct bytes *out)
{
    struct batch_record *r = arena_array(a, struct batch_record, n);

    for (int i = 0; i < n; i++) {
        uint8_t *key = arena_alloc(a, CONTROL_KEY_BYTES);

        put_be16(key + CONTROL_KEY_TYPE_AT, (uint16_t)v[i].type);
        r[i].timestamp = at->now_ms;
        r[i].key = slice_of(key, CONTROL_KEY_BYTES);
        r[i].value = v[i].value;
    }
    build_batch(at, r, n, BATCH_CONTROL, NULL, out);
}

static enum err read_control(const struct record *r, struct control_record *out)
{
    if (r->key.len < CONTROL_KEY_BYTES)
        return E_MALFORMED;
    out->type = (enum control_type)get_be16(r->key.p + CONTROL_KEY_TYPE_AT);
    out->value = r->value;
    return E_OK;
}

/* Decodes a copy of the value, because the record outlives the batch's bytes. */
static enum err read_data(struct slice value, struct arena *a, struct meta_record *out)
{
    const struct slice copy = arena_copy(a, value);

    if (!value.p)
        return E_MALFORMED;
    if (!copy.p)
        return E_NOMEM;
    return record_decode(copy, a, out);
}

/* Decodes all records of a batch into out->control or out->records. The arena has a limit here, so an
 * allocation may fail. */
static enum err read_records(struct record_iter *it, struct arena *a, struct batch_content *out)
{
    struct meta_record *records = NULL;
    struct control_record *control = NULL;

    if (out->is_control)
        out->control = control = arena_array(a, *control, it->batch.count);
    else
        out->records = records = arena_array(a, *records, it->batch.count);
    if (!control && !records)
        return E_NOMEM;
    for (out->n = 0;; out->n++) {
        struct record r;
        enum err err = record_next(it, &r);

        if (err)
            return err == E_EOF ? E_OK : err;
        if (out->is_control)
            err = read_control(&r, &control[out->n]);
        else
            err = read_data(r.value, a, &records[out->n]);
        if (err)
            return err;
    }
}

/* Checks the number of records that a batch claims to have, before memory is allocated for that many. An
 * uncompressed batch can't have more records than bytes. */
static bool is_record_count_valid(const struct batch_view *v, bool is_packed)
{
    const size_t most = is_packed ? BATCHES_PACKED_MAX : v->len;

    return v->count >= 0 && (size_t)v->count <= most;
}

enum err batches_read(struct slice in, struct arena *a, struct batch_content *out, size_t *used)
{
    return batches_read_packed(in, NULL, a, out, used);
}

enum err batches_read_packed(struct slice in, struct codec_cache *codecs, struct arena *a,
                             struct batch_content *out, size_t *used)
{
    struct batch_view v;
    enum err err = batch_view(in, &v);

    if (err)
        return err;
    if (!batch_crc_ok(&v))
        return E_CORRUPT_MESSAGE;
    const bool is_packed = batch_codec(&v) != CODEC_NONE;
    /* Control records point into the batch's bytes, so a control batch must not be compressed. */
    const bool may_be_packed = codecs && !(v.attributes & BATCH_CONTROL);

    if (is_packed && !may_be_packed)
        return E_MALFORMED;
    if (!is_record_count_valid(&v, is_packed))
        return E_MALFORMED;
    *out = (struct batch_content){.base_offset = v.base_offset,
                                  .last_offset = v.last_offset,
                                  .epoch = v.leader_epoch,
                                  .append_ms = v.max_timestamp,
                                  .is_control = v.attributes & BATCH_CONTROL};
    *used = v.len;

    struct record_iter it;

    record_iter_open(&it, a->heap, codecs, &v, is_packed ? RECORD_BYTES_MAX : v.len);
    const size_t arena_max = arena_limit(a, BATCHES_MEMORY_MAX);

    err = read_records(&it, a, out);
    a->max = arena_max;
    record_iter_close(&it);
    return err;
}
