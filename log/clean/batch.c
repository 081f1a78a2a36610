#include "log/clean/batch.h"
#include "log/producers/marker.h"

enum err clean_batch_map(struct clean_map *m, struct heap *h, struct codec_cache *codecs,
                         const struct batch_view *v, int64_t from, size_t record_max, int64_t *end)
{
    struct record_iter it;
    struct record r;
    enum err err;

    *end = v->last_offset + 1;
    if (v->attributes & BATCH_CONTROL)
        return E_OK;
    record_iter_open(&it, h, codecs, v, record_max);
    for (int64_t before = v->base_offset - 1; !(err = record_next(&it, &r)); before = r.offset) {
        /* weir refuses a batch with such offsets, but Kafka may have stored it. */
        if (r.offset <= before || r.offset > v->last_offset)
            clean_map_drop_bitmap(m);
        if (r.key.p && r.offset >= from && r.offset < *end && !clean_map_put(m, r.key, r.offset)) {
            *end = r.offset;
            break;
        }
    }
    record_iter_close(&it);
    return err == E_EOF ? E_OK : err;
}

static bool has_passed_horizon(const struct clean_rules *rules, const struct batch_view *v)
{
    return v->attributes & BATCH_DELETE_HORIZON && rules->now_ms >= v->base_timestamp;
}

static bool clean_may_purge(const struct clean_rules *rules, const struct batch_view *v)
{
    return !rules->no_purges && has_passed_horizon(rules, v);
}

/* How many records at these offsets of the batch are outdated. -1: only their keys can tell. */
static int64_t count_outdated(const struct clean_rules *rules, const struct batch_view *v, int64_t first,
                              int64_t last)
{
    const bool is_mapped = v->base_offset >= rules->map->bitmap_from && v->last_offset < rules->map_end;

    return is_mapped ? clean_map_count_outdated(rules->map, first, last) : -1;
}

static bool record_is_outdated(const struct clean_rules *rules, const struct batch_view *v,
                               const struct record *r)
{
    const int64_t outdated = count_outdated(rules, v, r->offset, r->offset);

    return outdated >= 0 ? outdated : r->offset < clean_map_get(rules->map, r->key);
}

static bool record_is_kept(const struct clean_rules *rules, const struct batch_view *v,
                           const struct record *r)
{
    if (v->attributes & BATCH_CONTROL || r->offset >= rules->map_end)
        return true;
    if (!r->key.p || record_is_outdated(rules, v, r))
        return false;
    return r->value.p || !clean_may_purge(rules, v);
}

/* True if `r`, which is kept, is a tombstone whose delete.retention.ms begins with this cleaning. */
static bool needs_horizon(const struct clean_rules *rules, const struct batch_view *v, const struct record *r)
{
    return !r->value.p && !(v->attributes & BATCH_DELETE_HORIZON) && v->last_offset < rules->map_end;
}

/* Reads up to the first record for which the batch has to be rewritten. E_EOF: there is none. */
static enum err find_change(const struct clean_rules *rules, const struct batch_view *v)
{
    struct record_iter it;
    struct record r;
    enum err err;

    record_iter_open(&it, rules->heap, rules->codecs, v, rules->record_max);
    do
        err = record_next(&it, &r);
    while (!err && record_is_kept(rules, v, &r) && !needs_horizon(rules, v, &r));
    record_iter_close(&it);
    return err;
}

/* Writes nothing if no record is kept. Timestamps count from the delete horizon, so a record that needs one
 * makes it start over. */
static enum err write_kept_records(const struct clean_rules *rules, const struct batch_view *v,
                                   bool new_horizon, struct bytes *out, int32_t *records)
{
    struct batch_spec spec;
    struct batch_builder builder;
    struct record_iter it;
    struct record r;
    enum err err;

    batch_spec_init_from(&spec, v);
    spec.codec = batch_codec(v);
    if (v->attributes & BATCH_DELETE_HORIZON)
        spec.delete_horizon = v->base_timestamp;
    else if (new_horizon &&
             __builtin_add_overflow(rules->now_ms, rules->delete_retention_ms, &spec.delete_horizon))
        spec.delete_horizon = INT64_MAX;
    batch_builder_open(&builder, &spec, out);
    record_iter_open(&it, rules->heap, rules->codecs, v, rules->record_max);
    while (!(err = record_next(&it, &r)))
        if (record_is_kept(rules, v, &r)) {
            if (!new_horizon && needs_horizon(rules, v, &r))
                break;
            batch_builder_copy(&builder, &r);
        }
    record_iter_close(&it);
    *records = builder.count;
    if (err == E_EOF && builder.count > 0)
        batch_builder_close(&builder, rules->codecs);
    else
        batch_builder_cancel(&builder);
    if (!err)
        return write_kept_records(rules, v, true, out, records);
    return err == E_EOF ? E_OK : err;
}

/* Sets *records to 0, and writes nothing, if no record is kept. */
static enum err compact_records(const struct clean_rules *rules, const struct batch_view *v,
                                struct bytes *out, int32_t *records)
{
    const int64_t outdated = count_outdated(rules, v, v->base_offset, v->last_offset);
    enum err err;

    *records = 0;
    if (v->count == 0 || outdated == v->count)
        return E_OK;
    err = outdated > 0 ? E_OK : find_change(rules, v);
    if (err != E_EOF)
        return err ? err : write_kept_records(rules, v, false, out, records);
    *records = v->count;
    bytes_add(out, v->p, v->len);
    return E_OK;
}

/* Epoch 0 doesn't count, because no replica has records of an earlier one. */
static bool begins_leader_epoch(const struct clean_rules *rules, const struct batch_view *v)
{
    return v->leader_epoch > 0 && v->leader_epoch > epochs_at(rules->epochs, v->base_offset - 1);
}

/* Only transactions that have ended are compacted, and no producer retries a batch of such a transaction. */
static bool may_be_retried(const struct clean_rules *rules, const struct batch_view *v)
{
    struct producer_batch b;
    struct producer_past original;

    if (v->producer_id < 0 || v->attributes & BATCH_TRANSACTIONAL)
        return false;
    producer_batch_from_view(v, &b);
    return producers_check(rules->producers, &b, FROM_CLIENT, &original) == E_DUPLICATE_SEQUENCE_NUMBER &&
           original.last_offset == v->last_offset;
}

static bool must_keep_header(const struct clean_rules *rules, const struct batch_view *v)
{
    if (v->last_offset + 1 >= rules->upto || begins_leader_epoch(rules, v))
        return true;
    if (may_be_retried(rules, v))
        return true;
    return v->producer_id >= 0 && producers_need_batch(rules->producers, v->producer_id, v->producer_epoch,
                                                       v->last_offset, v->attributes & BATCH_CONTROL);
}

/* Writes what stays of a batch that has lost all its records. */
static enum err write_header(const struct clean_rules *rules, const struct batch_view *v, struct bytes *out)
{
    struct batch_spec spec;
    struct record_iter it;
    struct record first;
    enum err err;

    batch_spec_init_from(&spec, v);
    if (!rules->no_empty_batches || v->count == 0) {
        batch_build(NULL, &spec, out);
        return E_OK;
    }
    record_iter_open(&it, rules->heap, rules->codecs, v, rules->record_max);
    if (!(err = record_next(&it, &first))) {
        spec.v = &(struct batch_record){
            .timestamp = first.timestamp, .key = first.key, .offset_delta = first.offset_delta};
        spec.n = 1;
        batch_build(NULL, &spec, out);
    }
    record_iter_close(&it);
    return err;
}

/* Compacts a transaction marker. If the producer state depends on the marker, its record is kept, so that its
 * epochs stay known. */
static enum err compact_marker(const struct clean_rules *rules, const struct batch_view *v, bool obsolete,
                               struct bytes *out, int32_t *records)
{
    bool removed = obsolete && (v->count == 0 || clean_may_purge(rules, v)) && !must_keep_header(rules, v);

    if (obsolete && v->count > 0 && !(v->attributes & BATCH_DELETE_HORIZON))
        return write_kept_records(rules, v, true, out, records);
    if (removed)
        *records = 0;
    else
        bytes_add(out, v->p, v->len);
    return E_OK;
}

/* A batch keeps its delete horizon when its tombstones are gone, so only the records can tell. */
bool clean_is_purge_due(const struct clean_rules *rules, const struct batch_view *v, bool obsolete)
{
    struct record_iter it;
    struct record r;
    bool is_due = false;

    if (!has_passed_horizon(rules, v) || v->count == 0)
        return false;
    if (v->attributes & BATCH_CONTROL)
        return obsolete && !must_keep_header(rules, v);
    if (obsolete)
        return false;
    record_iter_open(&it, rules->heap, rules->codecs, v, rules->record_max);
    while (!is_due && record_next(&it, &r) == E_OK)
        is_due = r.key.p && !r.value.p && r.offset < rules->map_end && !record_is_outdated(rules, v, &r);
    record_iter_close(&it);
    return is_due;
}

enum err clean_batch(const struct clean_rules *rules, const struct batch_view *v, bool obsolete,
                     struct bytes *out, int32_t *records)
{
    enum err err = E_OK;

    *records = v->count;
    if (v->attributes & BATCH_CONTROL)
        return compact_marker(rules, v, obsolete, out, records);
    if (!obsolete && v->base_offset >= rules->map_end) {
        bytes_add(out, v->p, v->len);
        return E_OK;
    }
    if (obsolete)
        *records = 0;
    else
        err = compact_records(rules, v, out, records);
    return !err && *records == 0 && must_keep_header(rules, v) ? write_header(rules, v, out) : err;
}
