#include "log/clean/batch.h"
#include "log/producers/marker.h"
#include <stdckdint.h>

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
    int64_t previous_offset = v->base_offset - 1;
    while (!(err = record_next(&it, &r))) {
        /* The bitmap needs rising offsets. weir refuses a batch without them, but Kafka may have stored
         * one. */
        if (r.offset <= previous_offset || r.offset > v->last_offset)
            clean_map_drop_bitmap(m);

        const bool belongs_in_map = r.key.p && r.offset >= from && r.offset <= v->last_offset;
        if (belongs_in_map && !clean_map_put(m, r.key, r.offset)) { /* the map is full */
            *end = r.offset;
            break;
        }
        previous_offset = r.offset;
    }
    record_iter_close(&it);
    return err == E_EOF ? E_OK : err;
}

/* True if the batch has a delete horizon, which takes the place of its base timestamp, and that time has
 * come. */
static bool has_passed_horizon(const struct clean_rules *rules, const struct batch_view *v)
{
    return v->attributes & BATCH_DELETE_HORIZON && rules->now_ms >= v->base_timestamp;
}

static bool may_purge(const struct clean_rules *rules, const struct batch_view *v)
{
    return !rules->no_purges && has_passed_horizon(rules, v);
}

/* Returns how many of the batch's records at the offsets `first` to `last` are outdated, by the map's bitmap.
 * Returns -1 if the bitmap doesn't cover them, so that only their keys can tell. */
static int64_t count_outdated(const struct clean_rules *rules, const struct batch_view *v, int64_t first,
                              int64_t last)
{
    const bool is_mapped = v->base_offset >= rules->map->bitmap_from && v->last_offset < rules->map_end;

    if (!is_mapped)
        return -1;
    return clean_map_count_outdated(rules->map, first, last);
}

/* True if the map has a later record with the same key. The bitmap is asked first, which saves hashing the
 * key. */
static bool record_is_outdated(const struct clean_rules *rules, const struct batch_view *v,
                               const struct record *r)
{
    const int64_t outdated = count_outdated(rules, v, r->offset, r->offset);

    if (outdated >= 0)
        return outdated > 0;
    return r->offset < clean_map_get(rules->map, r->key);
}

static bool record_is_kept(const struct clean_rules *rules, const struct batch_view *v,
                           const struct record *r)
{
    if (v->attributes & BATCH_CONTROL || r->offset >= rules->map_end)
        return true;
    if (!r->key.p || record_is_outdated(rules, v, r))
        return false;
    return r->value.p || !may_purge(rules, v); /* a tombstone stays until its delete horizon */
}

/* True if `r`, a record that is kept, is a tombstone whose delete.retention.ms begins with this
 * compaction. */
static bool needs_horizon(const struct clean_rules *rules, const struct batch_view *v, const struct record *r)
{
    return !r->value.p && !(v->attributes & BATCH_DELETE_HORIZON) && v->last_offset < rules->map_end;
}

/* Looks for a record for which the batch has to be rewritten. Returns E_OK if there is one, and E_EOF if the
 * batch can stay as it is. */
static enum err find_change(const struct clean_rules *rules, const struct batch_view *v)
{
    struct record_iter it;
    struct record r;
    enum err err;

    record_iter_open(&it, rules->heap, rules->codecs, v, rules->record_max);
    while (!(err = record_next(&it, &r)))
        if (!record_is_kept(rules, v, &r) || needs_horizon(rules, v, &r))
            break;
    record_iter_close(&it);
    return err;
}

/* Returns the delete horizon for a batch that gets one now. */
static int64_t new_delete_horizon(const struct clean_rules *rules)
{
    int64_t horizon_ms;

    return ckd_add(&horizon_ms, rules->now_ms, rules->delete_retention_ms) ? INT64_MAX : horizon_ms;
}

/* Appends to `out` a batch with the records of `v` that are kept, and sets *records to their number. It
 * writes nothing if no record is kept. With `sets_horizon`, a batch that has no delete horizon gets one. */
static enum err write_kept_records(const struct clean_rules *rules, const struct batch_view *v,
                                   bool sets_horizon, struct bytes *out, int32_t *records)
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
    else if (sets_horizon)
        spec.delete_horizon = new_delete_horizon(rules);
    batch_builder_open(&builder, &spec, out);
    record_iter_open(&it, rules->heap, rules->codecs, v, rules->record_max);
    while (!(err = record_next(&it, &r)))
        if (record_is_kept(rules, v, &r)) {
            if (!sets_horizon && needs_horizon(rules, v, &r))
                break;
            batch_builder_copy(&builder, &r);
        }
    record_iter_close(&it);
    *records = builder.count;
    if (err == E_EOF && builder.count > 0)
        batch_builder_close(&builder, rules->codecs);
    else
        batch_builder_cancel(&builder);
    /* The loop has stopped at a tombstone that needs a horizon. The timestamps of all records count from the
     * horizon, so the batch has to be written anew. */
    if (!err)
        return write_kept_records(rules, v, true, out, records);
    return err == E_EOF ? E_OK : err;
}

/* Appends the compacted form of a batch of data to `out`. If no record is kept, it sets *records to 0, and
 * writes nothing. A batch is rewritten only if it changes, and isn't even decompressed if the bitmap shows
 * that all its records are outdated. */
static enum err compact_records(const struct clean_rules *rules, const struct batch_view *v,
                                struct bytes *out, int32_t *records)
{
    const int64_t outdated = count_outdated(rules, v, v->base_offset, v->last_offset);

    *records = 0;
    if (v->count == 0 || outdated == v->count)
        return E_OK;
    if (outdated > 0)
        return write_kept_records(rules, v, false, out, records);

    const enum err err = find_change(rules, v);
    if (!err)
        return write_kept_records(rules, v, false, out, records);
    if (err != E_EOF)
        return err;
    *records = v->count;
    bytes_add(out, v->p, v->len);
    return E_OK;
}

/* True if the batch is the first of its leader epoch. Epoch 0 doesn't count, because no replica has records
 * of an earlier epoch. */
static bool begins_leader_epoch(const struct clean_rules *rules, const struct batch_view *v)
{
    return v->leader_epoch > 0 && v->leader_epoch > epochs_at(rules->epochs, v->base_offset - 1);
}

/* True if the batch is one of its producer's last five, which the producer may send again. Only transactions
 * that have ended are compacted, and no producer retries a batch of such a transaction. */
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

/* True if the batch's header has to stay even without records. batch.h gives the reasons. */
static bool must_keep_header(const struct clean_rules *rules, const struct batch_view *v)
{
    const bool ends_new_segment = v->last_offset + 1 >= rules->upto;

    if (ends_new_segment || begins_leader_epoch(rules, v))
        return true;
    if (may_be_retried(rules, v))
        return true;
    return v->producer_id >= 0 && producers_need_batch(rules->producers, v->producer_id, v->producer_epoch,
                                                       v->last_offset, v->attributes & BATCH_CONTROL);
}

/* Writes what stays of a batch that has lost all its records: the header alone or, if empty batches are
 * forbidden, the header with a tombstone for the batch's first key. */
static enum err write_header(const struct clean_rules *rules, const struct batch_view *v, struct bytes *out)
{
    struct batch_spec spec;
    struct record_iter it;
    struct record first;

    batch_spec_init_from(&spec, v);
    if (!rules->no_empty_batches || v->count == 0) {
        batch_build(NULL, &spec, out);
        return E_OK;
    }
    record_iter_open(&it, rules->heap, rules->codecs, v, rules->record_max);

    const enum err err = record_next(&it, &first);
    if (!err) {
        spec.v = &(struct batch_record){
            .timestamp = first.timestamp, .key = first.key, .offset_delta = first.offset_delta};
        spec.n = 1;
        batch_build(NULL, &spec, out);
    }
    record_iter_close(&it);
    return err;
}

/* Compacts a transaction marker. An obsolete marker first gets a delete horizon, and a later compaction
 * removes it. A marker whose header has to stay keeps its record too, so that the coordinator's epoch stays
 * known. */
static enum err compact_marker(const struct clean_rules *rules, const struct batch_view *v, bool obsolete,
                               struct bytes *out, int32_t *records)
{
    const bool has_horizon = v->attributes & BATCH_DELETE_HORIZON;
    const bool may_go = v->count == 0 || may_purge(rules, v);

    if (obsolete && v->count > 0 && !has_horizon)
        return write_kept_records(rules, v, true, out, records);
    if (obsolete && may_go && !must_keep_header(rules, v))
        *records = 0;
    else
        bytes_add(out, v->p, v->len);
    return E_OK;
}

bool clean_is_purge_due(const struct clean_rules *rules, const struct batch_view *v, bool obsolete)
{
    struct record_iter it;
    struct record r;
    bool is_due = false;

    if (!has_passed_horizon(rules, v) || v->count == 0)
        return false;
    if (v->attributes & BATCH_CONTROL)
        return obsolete && !must_keep_header(rules, v);
    if (obsolete) /* aborted tombstones have deleted nothing, so no copy of the log needs them */
        return false;
    /* A batch keeps its delete horizon when its tombstones are gone, so only the records can tell. */
    record_iter_open(&it, rules->heap, rules->codecs, v, rules->record_max);
    while (!is_due && record_next(&it, &r) == E_OK) {
        const bool is_tombstone = r.key.p && !r.value.p;

        is_due = is_tombstone && r.offset < rules->map_end && !record_is_outdated(rules, v, &r);
    }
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
    if (!err && *records == 0 && must_keep_header(rules, v))
        err = write_header(rules, v, out);
    return err;
}
