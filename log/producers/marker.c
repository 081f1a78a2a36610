#include "log/producers/marker.h"
#include "proto/bigend.h"

enum { KEY = 4, VALUE = 6 }; /* the bytes of a marker's key and value; marker.h has their layout */

void marker_build(const struct marker *m, int64_t now_ms, struct bytes *out)
{
    uint8_t key[KEY] = {0, 0, 0, m->commit};
    uint8_t value[VALUE] = {0};
    struct batch_record record = {
        .timestamp = now_ms, .key = slice_of(key, sizeof(key)), .value = slice_of(value, sizeof(value))};
    struct batch_spec s;

    put_be32(value + 2, (uint32_t)m->coordinator_epoch);
    batch_spec_init(&s);
    s.producer_id = m->producer_id;
    s.producer_epoch = m->producer_epoch;
    s.base_sequence = -1;
    s.attributes = BATCH_TRANSACTIONAL | BATCH_CONTROL;
    s.v = &record;
    s.n = 1;
    batch_build(NULL, &s, out);
}

bool marker_read(const struct batch_view *v, struct marker *m)
{
    struct record_iter it;
    struct record r;

    if (!(v->attributes & BATCH_CONTROL) || batch_codec(v) != CODEC_NONE)
        return false;
    record_iter_open(&it, NULL, NULL, v, v->len); /* uncompressed, so the iterator needs no close */
    if (record_next(&it, &r) || r.key.len < KEY || r.value.len < VALUE)
        return false;

    const uint16_t type = get_be16(r.key.p + 2);
    if (type > 1) /* another kind of control record, such as the metadata log has */
        return false;
    *m = (struct marker){.producer_id = v->producer_id,
                         .producer_epoch = v->producer_epoch,
                         .commit = type == 1,
                         .coordinator_epoch = (int32_t)get_be32(r.value.p + 2)};
    return true;
}

void producer_batch_from_view(const struct batch_view *v, struct producer_batch *b)
{
    struct marker m;

    *b = (struct producer_batch){
        .producer_id = v->producer_id,
        .base_offset = v->base_offset,
        .last_offset = v->last_offset,
        .max_timestamp = v->max_timestamp,
        .base_sequence = v->base_sequence,
        .epoch = v->producer_epoch,
        .transactional = v->attributes & BATCH_TRANSACTIONAL,
        .control = v->attributes & BATCH_CONTROL,
    };
    if (b->control && marker_read(v, &m)) {
        b->coordinator_epoch = m.coordinator_epoch;
        b->aborts = !m.commit;
    }
}
